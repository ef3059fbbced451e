//! Finds and reads the files that the arguments of `raftlens check` name.

use std::path::Path;

use anyhow::{Error, Result, bail};
use raftlens_analysis::internal::results::figures;
use raftlens_check::internal::ChartLanguage;

use super::CheckArgs;
use crate::cmd::Usage;
use crate::cmd::source_charts::page::{self, Page};
use crate::input::written_charts::NamedFile;
use crate::output::note;

const NEEDS_EVIDENCE: &str = "--source or --trace is required to check a chart; to check a trace file, use --trace FILE alone";

/// What is to be checked.
#[derive(Default)]
pub(super) struct Files {
    /// The files with hand-written charts.
    pub(super) charts: Vec<NamedFile>,
    /// The files that can have recipes.
    pub(super) pages: Vec<Page>,
    /// One for each file that cannot be read.
    pub(super) errors: Vec<Error>,
}

impl Files {
    /// Fails only if the arguments do not fit together.
    pub(super) fn find(args: &CheckArgs) -> Result<Files> {
        if args.source.is_empty() && args.deny_cycles.is_some() {
            bail!(Usage("--source is required to check cycles".to_owned()));
        }

        let has_evidence = !args.source.is_empty() || args.trace.is_some();
        let mut files = Files::default();
        for path in &args.charts {
            if path.is_dir() {
                files.add_directory(path, has_evidence)?;
            } else if has_evidence || page::is_page(path) {
                files.add_file(path, has_evidence);
            } else {
                bail!(Usage(NEEDS_EVIDENCE.to_owned()));
            }
        }
        files.charts.iter().for_each(NamedFile::report_skipped);

        let has_recipes = files.pages.iter().any(|page| !page.blocks.is_empty());
        let fault = if !files.charts.is_empty()
            || !files.errors.is_empty()
            || args.deny_cycles.is_some()
        {
            return Ok(files);
        } else if has_recipes && (has_evidence || args.precise.is_some()) {
            "a recipe names its own source; omit --source, --precise and --trace"
        } else if has_recipes {
            return Ok(files);
        } else if has_evidence {
            "found no chart; in Markdown, it is a code block that starts with ```mermaid or ```dot"
        } else {
            "found no recipe; it is a code block that starts with ```raftlens. A hand-written chart needs --source or --trace"
        };
        Err(Usage(fault.to_owned()).into())
    }

    fn add_file(&mut self, path: &Path, has_evidence: bool) {
        if !page::is_page(path) {
            return self.add_charts(path);
        }

        let Some(page) = self.record(Page::read(path)) else { return };
        self.pages.push(page);
        if has_evidence && ChartLanguage::of_path(path).is_some() {
            self.add_charts(path);
        }
    }

    /// Adds the recipes and the Markdown files below a directory, and the DOT and Mermaid files directly in it.
    fn add_directory(&mut self, directory: &Path, has_evidence: bool) -> Result<()> {
        let (pages_before, errors_before) = (self.pages.len(), self.errors.len());
        let (mut own, mut deeper, mut markdown) = (Vec::new(), 0, Vec::new());
        for file in page::files_below(directory) {
            let Some(path) = self.record(file) else { continue };
            let Some(page) = self.record(Page::read_if_it_has_recipes(&path)) else { continue };
            self.pages.extend(page);

            match ChartLanguage::of_path(&path) {
                None => {}
                Some(ChartLanguage::Markdown) => markdown.push(path),
                Some(_) if path.parent() == Some(directory) => own.push(path),
                Some(_) => deeper += 1,
            }
        }

        // The DOT file of a recipe is its output, and not hand-written.
        let recipes = &self.pages[pages_before..];
        own.retain(|chart| recipes.iter().all(|page| page.path != chart.with_extension("toml")));

        let name = directory.display();
        let has_recipes = self.pages.len() > pages_before;
        if !has_recipes
            && self.errors.len() == errors_before
            && own.is_empty()
            && markdown.is_empty()
        {
            bail!(Usage(format!("{name}: no .dot, .gv, .mmd or .md file in this directory")));
        }

        if has_evidence {
            own.iter().chain(&markdown).for_each(|path| self.add_charts(path));
            if deeper > 0 {
                let files = figures::count(deeper, "DOT or Mermaid file");
                note!("{name}: skipped {files} in its subdirectories; name those to check them");
            }
        } else if !own.is_empty() && has_recipes {
            note!("{name}: its DOT and Mermaid files are checked only with --source or --trace");
        } else if !own.is_empty() {
            bail!(Usage(NEEDS_EVIDENCE.to_owned()));
        }
        Ok(())
    }

    fn add_charts(&mut self, path: &Path) {
        let named = self.record(NamedFile::read(path, &[]));
        self.charts.extend(named.filter(|named| !named.is_empty()));
    }

    /// Returns the value of `result`, or keeps its error.
    fn record<T>(&mut self, result: Result<T>) -> Option<T> {
        result.map_err(|error| self.errors.push(error)).ok()
    }
}
