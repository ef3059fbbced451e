//! Finds the code that the source reader has not seen, and that may define a name which the source lacks.
//!
//! A macro or a file that could not be read may define any name. A file in another language, or Rust outside the
//! crates, defines only names that it spells, so it is searched for them.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use raftlens_source::SkippedSource;

use super::code::{Code, is_same_file};
use super::code_text::CodeTextSearch;
use crate::ChartLanguage;
use crate::names::last_segment;

/// Directories of build output and of other people's packages.
const SKIPPED_DIRECTORIES: [&str; 2] = ["target", "node_modules"];
/// The extensions of prose, pictures and recordings. They repeat names, also former ones, and define none.
const NOT_CODE: [&str; 12] =
    ["txt", "rst", "adoc", "svg", "html", "pdf", "json", "jsonl", "log", "csv", "toml", "lock"];

/// A name that is not in the source.
pub(super) struct MissingName<'a> {
    pub(super) path: &'a str,
    /// The file that must define it, if its node links to one.
    pub(super) file: Option<&'a str>,
}

impl MissingName<'_> {
    fn may_be_in(&self, file: &str) -> bool {
        self.file.is_none_or(|linked| is_same_file(file, linked))
    }
}

impl Code<'_> {
    /// Returns the first place, in `file` if given, at which the reader may have missed items.
    pub(super) fn gap(&self, file: Option<&str>) -> Option<&SkippedSource> {
        let mut gaps = self.graph.left_out.iter().chain(&self.outlines.generators);
        gaps.find(|gap| file.is_none_or(|file| is_same_file(&gap.file, file)))
    }

    /// Says for each name where it may be defined after all, as the end of a sentence.
    pub(super) fn possible_definitions(&self, names: &[MissingName<'_>]) -> Vec<Option<String>> {
        let in_gap = |name: &MissingName<'_>| {
            let SkippedSource { file, line, why, .. } = self.gap(name.file)?;
            Some(format!("{file}:{line} may define it ({why})"))
        };
        let mut places = Vec::from_iter(names.iter().map(in_gap));
        if places.iter().all(Option::is_some) {
            return places;
        }

        let mut search = CodeTextSearch::new(names.iter().map(|name| last_segment(name.path)));
        for path in self.unread_files() {
            search.forget_found();
            read_into(&mut search, &path);

            let file = path.to_string_lossy();
            for (name, place) in names.iter().zip(&mut places) {
                if name.may_be_in(&file) && search.has_found(last_segment(name.path)) {
                    place.get_or_insert_with(|| format!("{file} may define it"));
                }
            }
        }
        places
    }

    /// Returns the files in the directories of the source that may be code, and that the reader has not read.
    fn unread_files(&self) -> Vec<PathBuf> {
        let read = self.outlines.texts.keys();
        let read: HashSet<PathBuf> =
            read.filter_map(|file| fs::canonicalize(&**file).ok()).collect();

        let (mut files, mut directories) = (Vec::new(), self.paths.to_vec());
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                let (path, name) = (entry.path(), entry.file_name());
                let name = name.to_string_lossy();
                if name.starts_with('.') || SKIPPED_DIRECTORIES.contains(&&*name) {
                    continue;
                }

                // A link to a directory is not followed, because it may lead to an ancestor.
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    directories.push(path);
                } else if may_be_code(&path) {
                    files.push(path);
                }
            }
        }

        files.retain(|path| fs::canonicalize(path).is_ok_and(|real| !read.contains(&real)));
        files.sort();
        files
    }
}

fn may_be_code(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    path.is_file()
        && ChartLanguage::of_path(path).is_none()
        && !NOT_CODE.iter().any(|other| extension == *other)
}

/// Searches a file, unless it is binary. Like Git, it takes a NUL byte near the start for that.
fn read_into(search: &mut CodeTextSearch, path: &Path) {
    let Ok(mut file) = File::open(path).map(BufReader::new) else { return };
    if file.fill_buf().is_ok_and(|start| start.contains(&0)) {
        return;
    }
    for line in file.split(b'\n').map_while(Result::ok) {
        search.read(&String::from_utf8_lossy(&line));
    }
}
