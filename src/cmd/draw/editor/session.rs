//! The state of the editor: each version of the recipe's text, and the picture of the current one.
//!
//! It is here and not in the page, so a tab that is opened again has every edit.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use raftlens_callgraph::internal::recipe::{Recipe, RecipeText};
use raftlens_render::internal::{ChartLayout, Geometry};
use serde::Deserialize;

use super::edits::Edit;
use super::recipe_file::RecipeFile;
use crate::cmd::source_charts::published::Chart;
use crate::cmd::source_charts::{Loader, paths};
use crate::output;

/// What the author does.
#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Action {
    /// Nothing: another part of the tree is to be shown.
    Show,
    Edit {
        edit: Edit,
    },
    /// Replaces the whole text.
    Write {
        text: String,
    },
    Undo,
    Redo,
    /// Takes the recipe on disk as the next version.
    Reload,
    /// `text` is the recipe that the author sees.
    Save {
        text: String,
    },
}

pub(super) struct Session<'a> {
    pub(super) loader: Loader<'a>,
    pub(super) file: RecipeFile,
    /// All of them can be drawn.
    versions: Vec<String>,
    position: usize,
    pub(super) drawing: Drawing,
}

/// One version of the recipe, with its picture.
pub(super) struct Drawing {
    pub(super) recipe: Recipe,
    pub(super) title: String,
    pub(super) is_indented: bool,
    pub(super) svg: String,
    /// None if the recipe asks for a layout whose positions are not known.
    pub(super) geometry: Option<Geometry>,
    pub(super) picture_path: PathBuf,
    /// What `draw` would print.
    pub(super) warnings: Vec<String>,
}

impl Drawing {
    fn new(loader: &mut Loader<'_>, file: &RecipeFile, text: &str) -> Result<Drawing> {
        let page = file.with_text(text)?;
        let block = &page.blocks[file.index];

        let (drawing, warnings) = output::capture_notes(|| -> Result<Drawing> {
            let chart = Chart::new(loader, &page, block)?;
            let picture_path = page.picture(block).context("the recipe's block is not closed")?;
            let recipe = chart.recipe.clone();
            let preview = chart.preview(loader, paths::directory(&picture_path))?;
            Ok(Drawing {
                recipe,
                title: preview.graph.title.clone(),
                is_indented: preview.graph.annotations.layout == ChartLayout::Indented,
                svg: preview.svg,
                geometry: preview.geometry,
                picture_path,
                warnings: Vec::new(),
            })
        });
        Ok(Drawing { warnings, ..drawing? })
    }

    /// Whether it is a tree of a source, which has guards, and chooses its layout by its width.
    pub(super) fn is_of_steps(&self) -> bool {
        !self.recipe.is_of_spans() && !self.is_map()
    }

    pub(super) fn is_map(&self) -> bool {
        self.recipe.style.as_deref() == Some("map")
    }
}

impl<'a> Session<'a> {
    pub(super) fn new(mut loader: Loader<'a>, file: RecipeFile) -> Result<Session<'a>> {
        let text = file.text();

        // What could not be read of a source is printed once, and is no warning about the chart.
        let page = file.with_text(&text)?;
        let recipe = page.recipe(&page.blocks[file.index])?;
        loader.read_inputs(&recipe)?;
        Loader::check_has_outline(&recipe)?;

        let drawing = Drawing::new(&mut loader, &file, &text)?;
        Ok(Session { loader, file, versions: vec![text], position: 0, drawing })
    }

    pub(super) fn text(&self) -> &str {
        &self.versions[self.position]
    }

    pub(super) fn can_undo(&self) -> bool {
        self.position > 0
    }

    pub(super) fn can_redo(&self) -> bool {
        self.position + 1 < self.versions.len()
    }

    /// Returns the recipe, if it has edits that its file lacks.
    pub(super) fn unsaved(&self) -> Option<(&Path, &str)> {
        (self.text().trim() != self.file.text().trim()).then(|| (self.file.path(), self.text()))
    }

    /// Carries out an action. If it fails, the recipe is as before.
    pub(super) fn apply(&mut self, action: Action) -> Result<()> {
        match action {
            Action::Show => Ok(()),
            Action::Edit { edit } => self.edit(&edit),
            Action::Write { text } => self.add_version(text.replace("\r\n", "\n")),
            Action::Undo => self.go_to(self.position.saturating_sub(1)),
            Action::Redo => self.go_to(self.position + usize::from(self.can_redo())),
            Action::Reload => {
                // The file counts as read only once the author sees its recipe.
                let mut file = self.file.clone();
                file.reload()?;
                let before = std::mem::replace(&mut self.file, file);
                self.add_version(self.file.text()).inspect_err(|_| self.file = before)
            }
            Action::Save { text } if text != self.text() => {
                bail!(
                    "another tab has changed the recipe, so nothing was saved; this one now shows it"
                )
            }
            Action::Save { text } => self.file.save(&mut self.loader, &text),
        }
    }

    fn edit(&mut self, edit: &Edit) -> Result<()> {
        let mut text = RecipeText::parse(self.text())?;

        // Otherwise one more step could turn the columns into an indented tree.
        let Drawing { recipe, is_indented, .. } = &self.drawing;
        if self.drawing.is_of_steps() && !recipe.indented && !recipe.columns {
            text.set(if *is_indented { "indented" } else { "columns" }, Some(true));
        }

        edit.apply(&mut self.loader, &self.drawing, &mut text)?;
        self.add_checked_version(text.finish(), |loader, drawing| edit.check(loader, drawing))
    }

    fn add_version(&mut self, text: String) -> Result<()> {
        self.add_checked_version(text, |_, _| Ok(()))
    }

    fn add_checked_version(
        &mut self,
        text: String,
        check: impl FnOnce(&mut Loader<'_>, &Drawing) -> Result<()>,
    ) -> Result<()> {
        if text == self.text() {
            return check(&mut self.loader, &self.drawing);
        }

        let drawing = Drawing::new(&mut self.loader, &self.file, &text)?;
        Loader::check_has_outline(&drawing.recipe)?;
        check(&mut self.loader, &drawing)?;
        self.drawing = drawing;
        self.position += 1;
        self.versions.splice(self.position.., [text]);
        Ok(())
    }

    fn go_to(&mut self, position: usize) -> Result<()> {
        self.drawing = Drawing::new(&mut self.loader, &self.file, &self.versions[position])?;
        self.position = position;
        Ok(())
    }
}
