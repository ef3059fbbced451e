//! Files with recipes: a TOML file has one, and a Markdown page any number.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context as _, Result, anyhow};
use raftlens_callgraph::internal::recipe;
use raftlens_callgraph::internal::recipe::{Block, Recipe};
use raftlens_model::internal::text::with_line_feeds;

use super::paths;
use crate::input::text_file::{self, TextFormat};
use crate::output::file;
use crate::output::picture::file_name;

/// Directories of build output and third-party code, which are not searched.
const SKIPPED_DIRECTORIES: [&str; 2] = ["target", "node_modules"];

/// A file with its recipes.
#[derive(Clone)]
pub(crate) struct Page {
    pub(crate) path: PathBuf,
    pub(crate) text: String,
    pub(crate) blocks: Vec<Block>,
    pub(crate) format: TextFormat,
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension()
        .is_some_and(|own| extensions.iter().any(|extension| own.eq_ignore_ascii_case(extension)))
}

/// Whether a file of this name can have recipes.
pub(crate) fn is_page(path: &Path) -> bool {
    has_extension(path, &["toml", "md", "markdown"]) && !path.is_dir()
}

/// Returns the file `path` if it can have recipes, or the files below the directory that have some.
pub(crate) fn find(path: &Path) -> Result<Vec<Page>> {
    if is_page(path) {
        return Ok(vec![Page::read(path)?]);
    }

    let mut pages = Vec::new();
    for file in files_below(path) {
        pages.extend(Page::read_if_it_has_recipes(&file?)?);
    }
    Ok(pages)
}

/// Returns an error for each directory below `path` that cannot be listed, and then the files in order.
pub(crate) fn files_below(path: &Path) -> Vec<Result<PathBuf>> {
    let (mut errors, mut files) = (Vec::new(), Vec::new());
    let mut directories = Vec::from_iter(path.is_dir().then(|| path.to_owned()));
    while let Some(directory) = directories.pop() {
        let listed = list(&directory, &mut directories, &mut files);
        errors.extend(listed.with_context(|| format!("cannot open {}", directory.display())).err());
    }

    files.sort();
    errors.into_iter().map(Err).chain(files.into_iter().map(Ok)).collect()
}

fn list(
    directory: &Path,
    directories: &mut Vec<PathBuf>,
    files: &mut Vec<PathBuf>,
) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        if name.starts_with('.') || SKIPPED_DIRECTORIES.contains(&name.as_str()) {
            continue;
        }

        if entry.file_type()?.is_dir() {
            directories.push(path);
        } else if path.is_file() {
            files.push(path);
        }
    }
    Ok(())
}

impl Page {
    pub(crate) fn new(path: &Path, text: String) -> Page {
        let text = with_line_feeds(text);
        let mut page =
            Page { path: path.to_owned(), text, blocks: Vec::new(), format: TextFormat::default() };
        page.blocks = match page.is_toml() {
            true => vec![Block { text: page.text.clone(), first_line: 1, ..Block::default() }],
            false => recipe::blocks(&page.text),
        };

        for block in &mut page.blocks {
            block.text = recipe::repaired(&block.text);
        }
        page
    }

    pub(crate) fn read(path: &Path) -> Result<Page> {
        let bytes = fs::read(path).with_context(|| format!("cannot open {}", path.display()))?;
        file::protect(path);

        let (text, format) = text_file::decode(&bytes, path);
        Ok(Page { format, ..Page::new(path, text) })
    }

    /// Reads a file of a directory; none if it has no recipe.
    pub(crate) fn read_if_it_has_recipes(path: &Path) -> Result<Option<Page>> {
        let page = is_page(path).then(|| Page::read(path)).transpose()?;
        Ok(page.filter(Page::has_recipes))
    }

    fn with_text(&self, text: String) -> Page {
        Page { format: self.format, ..Page::new(&self.path, text) }
    }

    fn is_toml(&self) -> bool {
        has_extension(&self.path, &["toml"])
    }

    /// A TOML file is a recipe, even a broken one, if it has the top-level key `source` or `show`, or a
    /// string as its `trace`.
    fn has_recipes(&self) -> bool {
        if !self.is_toml() {
            return !self.blocks.is_empty();
        }
        let mut top_level = self.text.lines().take_while(|line| !line.starts_with('['));
        top_level.any(|line| {
            line.split_once('=').is_some_and(|(key, value)| match key.trim() {
                "trace" => value.trim_start().starts_with(['"', '\'']),
                key => matches!(key, "source" | "show"),
            })
        })
    }

    /// Returns `FILE:LINE` for a line of a recipe, which counts from 0.
    pub(crate) fn place(&self, block: &Block, line: usize) -> String {
        format!("{}:{}", self.path.display(), block.first_line + line)
    }

    pub(crate) fn place_of_key(&self, block: &Block, key: &str) -> String {
        self.place(block, recipe::line_of_key(&block.text, key))
    }

    /// Parses a recipe, and makes its paths relative to the working directory.
    pub(crate) fn recipe(&self, block: &Block) -> Result<Recipe> {
        let mut recipe = Recipe::parse(&block.text)
            .map_err(|error| anyhow!("{}: {error}", self.place(block, error.line)))?;
        paths::rebase(&mut recipe, paths::directory(&self.path), Path::new("."));

        // A chart in a page is read in its column of text.
        if recipe.is_of_spans() && !self.is_toml() {
            recipe.width = Some(recipe.options().width);
        }
        Ok(recipe)
    }

    /// Returns the SVG file of a recipe; none for a block without an image.
    pub(crate) fn picture(&self, block: &Block) -> Option<PathBuf> {
        if self.is_toml() {
            return Some(self.path.with_extension("svg"));
        }
        block.image.as_ref().map(|image| self.path.with_file_name(&image.path))
    }

    /// Returns the page with an image after each valid recipe that has none, and whose index `is_chosen`.
    pub(crate) fn with_images(&self, is_chosen: impl Fn(usize) -> bool) -> Page {
        let stem = file_name(&self.path.file_stem().unwrap_or_default().to_string_lossy());
        let newline = if self.text.contains("\r\n") { "\r\n" } else { "\n" };
        let mut text = self.text.clone();
        for (index, block) in self.blocks.iter().enumerate() {
            if !is_chosen(index) || self.picture(block).is_some() {
                continue;
            }

            // Drawing the recipe reports its error.
            let Ok(recipe) = self.recipe(block) else { continue };
            let subject =
                file_name(recipe.root.as_ref().or(recipe.to.as_ref()).map_or("", String::as_str));
            let numbered = (2..).map(|number| format!("{stem}-{subject}-{number}.svg"));
            let name = std::iter::once(format!("{stem}-{subject}.svg"))
                .chain(numbered)
                .find(|name| !text.contains(name))
                .unwrap_or_default();

            let blank = format!("{newline}{}", block.prefix.trim_end());
            let next_line = self.text[block.range.end..].lines().nth(1).unwrap_or("");
            let after = if next_line.trim_matches([' ', '>']).is_empty() { "" } else { &blank };
            let image = format!(
                "{blank}{newline}{}![{}]({name}){after}",
                block.prefix,
                escape(&super::title(&recipe))
            );
            text.insert_str(block.range.end + text.len() - self.text.len(), &image);
        }
        self.with_text(text)
    }

    /// Returns the page with any other text in place of a recipe.
    pub(crate) fn with_new_recipe(&self, index: usize, new: &str) -> Page {
        let block = &self.blocks[index];
        let newline = if self.text.contains("\r\n") { "\r\n" } else { "\n" };
        let new_lines = new.lines().map(|line| match line.is_empty() {
            true => format!("{}{newline}", block.prefix.trim_end()),
            false => format!("{}{line}{newline}", block.prefix),
        });

        let mut lines: Vec<String> = self.text.split_inclusive('\n').map(str::to_owned).collect();
        let first = block.first_line - 1;
        let count = if self.is_toml() { lines.len() } else { block.text.lines().count() };
        lines.splice(first..lines.len().min(first + count), new_lines);
        self.with_text(lines.concat())
    }

    /// Returns the page with another text of one recipe, which has as many lines.
    pub(crate) fn with_recipe(&self, block: &Block, new: &str) -> Page {
        let mut lines: Vec<String> = self.text.split_inclusive('\n').map(str::to_owned).collect();
        for (line, (old, new)) in
            lines.iter_mut().skip(block.first_line - 1).zip(block.text.lines().zip(new.lines()))
        {
            if old == new {
                continue;
            }

            // The recipe may have plain spaces where the page has no-break spaces.
            if !line.contains(old.trim()) {
                *line = line.replace('\u{a0}', " ");
            }
            *line = line.replacen(old.trim(), new.trim(), 1);
        }
        self.with_text(lines.concat())
    }
}

/// Escapes text for the description of a Markdown image.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        escaped.extend(r"\[]<>`*&".contains(character).then_some('\\'));
        escaped.push(if character.is_control() { ' ' } else { character });
    }
    escaped
}
