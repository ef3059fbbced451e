//! `raftlens check RECIPE`: tells an author what changed in the source or the trace since a chart was drawn.

use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::document::Document;
use raftlens_callgraph::internal::recipe;
use raftlens_callgraph::internal::recipe::{Change, SnapshotChangeKind};
use serde_json::{Value, json};

use crate::cmd::source_charts::Loader;
use crate::cmd::source_charts::page::Page;
use crate::cmd::source_charts::published::{Chart, PublishedFiles, dead_links, read_snapshot};
use crate::output::error_chain;

/// The result for one recipe.
pub(super) struct RecipeOutcome {
    /// `FILE:LINE` of the recipe.
    place: String,
    picture: Option<PathBuf>,
    /// What the picture is compared with.
    subject: &'static str,
    changes: Vec<Change>,
    is_fixed: bool,
}

/// Checks the recipes of a page. With `fix`, it renames and redraws those that then pass, and leaves the
/// others as they are.
pub(super) fn check(
    loader: &mut Loader<'_>,
    mut page: Page,
    fix: bool,
) -> Result<Vec<RecipeOutcome>> {
    let (mut outcomes, mut files) = (Vec::new(), PublishedFiles::default());
    let saved = page.text.clone();
    for index in 0..page.blocks.len() {
        let block = &page.blocks[index];
        let mut outcome = RecipeOutcome {
            place: page.place(block, 0),
            picture: page.picture(block),
            subject: "code",
            changes: Vec::new(),
            is_fixed: false,
        };
        match outcome.compare(loader, &page, index, fix.then_some(&mut files)) {
            Ok(renamed) => page = renamed,
            Err(error) => {
                let invalid = |line: &str| Change {
                    kind: SnapshotChangeKind::Invalid,
                    text: line.to_owned(),
                };
                outcome.changes.extend(error_chain(&error).lines().map(invalid));
            }
        }
        outcomes.push(outcome);
    }

    if fix {
        if page.text != saved {
            files.add_page(page);
        }
        files.write()?;
    }
    Ok(outcomes)
}

impl RecipeOutcome {
    /// Lists the changes for recipe `index`, and adds its new picture to `fixed`. Returns the page with
    /// the new names.
    fn compare(
        &mut self,
        loader: &mut Loader<'_>,
        page: &Page,
        index: usize,
        fixed: Option<&mut PublishedFiles>,
    ) -> Result<Page> {
        let block = &page.blocks[index];
        let recipe = page.recipe(block)?;
        self.subject = match (recipe.is_of_spans(), recipe.source.is_empty()) {
            (true, true) => "trace",
            (true, false) => "trace and the code",
            (false, _) => "code",
        };
        let model = (!recipe.is_of_spans()).then(|| loader.model(&recipe)).transpose();
        let model = model.with_context(|| page.place_of_key(block, "source"))?;
        let old = self
            .picture
            .as_deref()
            .map(read_snapshot)
            .transpose()
            .with_context(|| self.place.clone())?
            .flatten();

        let in_source =
            old.as_ref().zip(model).map(|(old, model)| old.changes(&model, &recipe.options()));
        let (changes, renames) = in_source.unwrap_or_default();
        self.changes = changes;

        let page = page.with_recipe(block, &recipe::renamed(&block.text, &renames));
        let chart = Chart::new(loader, &page, &page.blocks[index])?;

        // Steps without their place would seem to be gone, and `--fix` would drop their words.
        ensure!(
            !chart.has_changed_source(),
            "{}: the source has changed since the trace was recorded; record it again",
            self.place
        );
        self.changes.extend(old.iter().flat_map(|old| old.changes_in_trace(&chart.snapshot)));

        if let Some(picture) = self.picture.as_ref().filter(|_| self.changes.is_empty()) {
            let reason = match old {
                None => Some("does not exist"),
                Some(old) if chart.looks_like(&old) => None,
                Some(_) => Some("has other nodes, notes or labels than the recipe now gives"),
            };
            self.changes.extend(reason.map(|reason| Change {
                kind: SnapshotChangeKind::Outdated,
                text: format!("{} {reason}", picture.display()),
            }));
        }

        // A picture may be older than the snapshots that record files, or its crate may have moved.
        if let Some(picture) = self.picture.as_ref().filter(|_| self.changes.is_empty()) {
            self.changes.extend(dead_links(picture).into_iter().map(|file| Change {
                kind: SnapshotChangeKind::Moved,
                text: format!("{} links to {file}, which no longer exists", picture.display()),
            }));
        }

        if let Some(files) = fixed.filter(|_| !self.changes.is_empty()) {
            files.add_picture(loader, chart, self.picture.clone())?;
            self.is_fixed = true;
        }
        Ok(page)
    }

    pub(super) fn passes(&self) -> bool {
        self.changes.is_empty() || self.is_fixed
    }

    pub(super) fn render(&self, report: &mut Document) {
        let place = &self.place;
        for Change { kind, text } in &self.changes {
            report.line(if *kind == SnapshotChangeKind::Invalid {
                text.clone()
            } else {
                format!("{place}: {}: {text}", kind.name())
            });
        }

        let changes = figures::count(self.changes.len(), "change");
        let summary = match (self.changes.last(), &self.picture) {
            (None, Some(picture)) => format!("{} matches the {}", picture.display(), self.subject),
            (None, None) => format!(
                "all names are in the {}; `raftlens draw` adds a picture to compare its steps with",
                self.subject
            ),
            (Some(last), _) if last.kind == SnapshotChangeKind::Invalid => {
                "needs a manual fix".to_owned()
            }
            (Some(_), _) if self.is_fixed => {
                format!("redrawn after {changes}; review the text around it")
            }
            (Some(_), _) => format!("{changes}; --fix updates the recipe and its picture"),
        };
        report.line(format!("{place}: {summary}"));
    }

    pub(super) fn to_json(&self) -> Value {
        let changes: Vec<Value> = self
            .changes
            .iter()
            .map(|change| json!({ "kind": change.kind.name(), "text": change.text }))
            .collect();
        json!({
            "recipe": self.place,
            "picture": self.picture.as_ref().map(|path| path.display().to_string()),
            "changes": changes,
            "fixed": self.is_fixed,
        })
    }
}
