//! The file of the recipe that is being edited. It is written only if its recipe is still the one that was read.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use crate::cmd::Usage;
use crate::cmd::source_charts::Loader;
use crate::cmd::source_charts::page::Page;
use crate::cmd::source_charts::published::{Chart, PublishedFiles};

/// A TOML file, or one recipe of a Markdown page.
#[derive(Clone)]
pub(super) struct RecipeFile {
    /// As it was last read or written.
    page: Page,
    pub(super) index: usize,
    pub(super) is_on_disk: bool,
}

/// Someone else has changed the recipe.
#[derive(Debug, thiserror::Error)]
#[error("{} has changed on disk, so nothing was saved", .0.display())]
pub(super) struct ChangedOnDisk(PathBuf);

impl RecipeFile {
    /// Reads the only recipe of a file, or the one at `line`.
    pub(super) fn open(path: &Path, line: Option<usize>) -> Result<RecipeFile> {
        let page = Page::read(path)?;
        ensure!(
            !page.blocks.is_empty(),
            "{}: found no recipe; it is a code block that starts with ```raftlens",
            path.display()
        );

        // A recipe begins one line after its fence.
        let at_line =
            line.and_then(|line| page.blocks.iter().rposition(|it| it.first_line <= line + 1));
        let Some(index) = at_line.or((page.blocks.len() == 1).then_some(0)) else {
            let places = Vec::from_iter(page.blocks.iter().map(|block| page.place(block, 0)));
            bail!(Usage(format!("--edit takes one recipe; pass one of: {}", places.join(", "))));
        };
        Ok(RecipeFile { page, index, is_on_disk: true })
    }

    pub(super) fn unsaved(page: Page) -> RecipeFile {
        RecipeFile { page, index: 0, is_on_disk: false }
    }

    pub(super) fn path(&self) -> &Path {
        &self.page.path
    }

    /// Returns the recipe as it was last read or written.
    pub(super) fn text(&self) -> String {
        recipe_text(&self.page, self.index)
    }

    /// Returns the file as it would be with another recipe, and with a link to its picture.
    pub(super) fn with_text(&self, text: &str) -> Result<Page> {
        let page = self.page.with_new_recipe(self.index, text);
        ensure!(
            page.blocks.len() == self.page.blocks.len()
                && recipe_text(&page, self.index).trim() == text.trim(),
            "{}: the recipe would end its block early; remove ``` or --> from it, and give that its own line",
            self.page.place(&self.page.blocks[self.index], 0)
        );
        Ok(page.with_images(|index| index == self.index))
    }

    /// Reads the file again.
    pub(super) fn reload(&mut self) -> Result<()> {
        let page = Page::read(self.path())?;
        let same = (0..page.blocks.len()).find(|index| recipe_text(&page, *index) == self.text());
        let index =
            same.filter(|_| page.blocks.len() != self.page.blocks.len()).unwrap_or(self.index);
        ensure!(
            same.is_some() || page.blocks.len() == self.page.blocks.len(),
            "{}: recipes were added or removed, and this one has changed; start the editor again",
            self.path().display()
        );

        *self = RecipeFile { page, index, is_on_disk: true };
        Ok(())
    }

    /// Writes a recipe and its picture. The rest of a Markdown page may have changed meanwhile, and is kept.
    pub(super) fn save(&mut self, loader: &mut Loader<'_>, text: &str) -> Result<()> {
        let mut current = self.clone();
        if self.path().exists() {
            let is_unchanged = current.reload().is_ok() && current.text() == self.text();
            ensure!(self.is_on_disk && is_unchanged, ChangedOnDisk(self.path().to_owned()));
        }

        let page = current.with_text(text)?;
        let block = &page.blocks[current.index];
        let mut files = PublishedFiles::default();
        let chart = Chart::new(loader, &page, block)?;
        files.add_picture(loader, chart, page.picture(block))?;
        files.add_page(page.clone());
        files.write().context("nothing was saved, or only the picture")?;

        *self = RecipeFile { page, index: current.index, is_on_disk: true };
        Ok(())
    }
}

fn recipe_text(page: &Page, index: usize) -> String {
    page.blocks[index].text.replace("\r\n", "\n")
}
