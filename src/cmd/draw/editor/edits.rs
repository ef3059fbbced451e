//! Turns what an author does in the page into a change of the recipe's text.

use anyhow::{Context as _, Result, ensure};
use raftlens_callgraph::internal::recipe::RecipeText;
use raftlens_graph::internal::picker::{CallOutline, OutlineStep, PickError, Presence, match_rank};
use raftlens_render::internal::StatedEdge;
use serde::{Deserialize, Serialize};

use super::session::Drawing;
use crate::cmd::source_charts::Loader;

/// A change of the recipe.
#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Edit {
    Pick {
        path: Vec<usize>,
        presence: Presence,
    },
    /// Removes every step but the roots.
    Clear,
    Annotate {
        path: Vec<usize>,
        annotation: Annotation,
    },
    RemoveEdge {
        position: usize,
    },
    Title {
        text: String,
    },
    Switch {
        switch: Switch,
        is_on: bool,
    },
}

/// What an author says about a drawn step. An empty text removes it.
#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Annotation {
    Label {
        text: String,
    },
    Note {
        text: String,
    },
    Group {
        text: String,
    },
    /// Some code of a span's function.
    Quote {
        text: String,
    },
    /// The whole body of a function of a source.
    QuoteBody {
        is_on: bool,
    },
    Highlight {
        is_on: bool,
    },
    Edge {
        to: String,
        label: String,
    },
}

/// A key of the whole recipe that is on or off.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Switch {
    Indented,
    Guards,
    Comments,
    Footer,
}

impl Edit {
    pub(super) fn apply(
        &self,
        loader: &mut Loader<'_>,
        drawing: &Drawing,
        text: &mut RecipeText,
    ) -> Result<()> {
        let recipe = &drawing.recipe;
        match self {
            Edit::Pick { path, presence } => {
                text.apply(&loader.with_outline(recipe, |outline| outline.pick(path, *presence))??);
            }
            Edit::Clear => {
                text.apply(&loader.with_outline(recipe, |outline| outline.pick_roots())?)
            }
            Edit::Annotate { path, annotation } => {
                loader.with_outline(recipe, |outline| annotation.apply(outline, path, text))??;
            }
            Edit::RemoveEdge { position } => remove_edge(loader, drawing, *position, text)?,
            Edit::Title { text: title } => text.set("title", non_empty(title)),
            Edit::Switch { switch, is_on } => switch.set(*is_on, drawing, text),
        }
        Ok(())
    }

    /// Fails if a step of spans is still drawn after it was removed. The picks of a source are tried beforehand.
    pub(super) fn check(&self, loader: &mut Loader<'_>, drawing: &Drawing) -> Result<()> {
        let Edit::Pick { path, presence: Presence::Absent } = self else { return Ok(()) };
        if !drawing.recipe.is_of_spans() {
            return Ok(());
        }

        match loader.with_outline(&drawing.recipe, |outline| outline.step(path))? {
            Some(step) if step.presence == Presence::Drawn => {
                Err(PickError::Inexact(step.title).into())
            }
            _ => Ok(()),
        }
    }
}

/// Removes a stated edge, with the steps that only it leads to.
fn remove_edge(
    loader: &mut Loader<'_>,
    drawing: &Drawing,
    position: usize,
    text: &mut RecipeText,
) -> Result<()> {
    ensure!(position < drawing.recipe.edges.len(), "that edge is no longer in the recipe");
    let picks =
        loader.with_outline(&drawing.recipe, |outline| outline.pick_without_edge(position))?;

    text.remove_edge(position);
    picks.inspect(|picks| text.apply(picks));
    Ok(())
}

impl Switch {
    pub(super) const ALL: [Switch; 4] =
        [Switch::Indented, Switch::Guards, Switch::Comments, Switch::Footer];

    /// Returns whether it is on; none if it does not apply to this chart.
    pub(super) fn state(self, drawing: &Drawing) -> Option<bool> {
        let recipe = &drawing.recipe;
        match self {
            Switch::Indented => (!drawing.is_map()).then_some(drawing.is_indented),
            Switch::Guards => drawing.is_of_steps().then_some(recipe.guards != Some(false)),
            Switch::Comments => {
                (!recipe.source.is_empty()).then_some(recipe.comments.as_deref() != Some("off"))
            }
            Switch::Footer => Some(recipe.footer != Some(false)),
        }
    }

    fn set(self, is_on: bool, drawing: &Drawing, text: &mut RecipeText) {
        match self {
            Switch::Indented => {
                text.set("indented", is_on.then_some(true));
                text.set("columns", (!is_on && drawing.is_of_steps()).then_some(true));
            }
            Switch::Guards => text.set("guards", (!is_on).then_some(false)),
            Switch::Comments => text.set("comments", (!is_on).then_some("off")),
            Switch::Footer => text.set("footer", (!is_on).then_some(false)),
        }
    }
}

/// A drawn step, and the names by which a recipe already means it.
pub(super) struct DrawnStep<'a> {
    pub(super) outline: &'a dyn CallOutline,
    pub(super) step: &'a OutlineStep,
}

impl DrawnStep<'_> {
    pub(super) fn is_named(&self, name: &str) -> bool {
        self.outline.nodes_named(name).iter().any(|node| self.step.nodes.contains(node))
    }

    /// Returns its name and its text in a table. A name for one call comes before one for all calls of a function.
    pub(super) fn entry(&self, text: &RecipeText, key: &str) -> Option<(String, String)> {
        let own = text.table(key).into_iter().filter(|(name, _)| self.is_named(name));
        let (name, texts) = own.max_by_key(|(name, _)| name.len())?;
        Some((name, texts.concat()))
    }

    pub(super) fn is_listed(&self, text: &RecipeText, key: &str) -> bool {
        text.list(key).iter().any(|name| self.is_named(name))
    }

    pub(super) fn group(&self, text: &RecipeText) -> Option<String> {
        let mut groups = text.table("groups").into_iter();
        Some(groups.find(|(_, names)| names.iter().any(|name| self.is_named(name)))?.0)
    }

    fn without_own(&self, mut names: Vec<String>) -> Vec<String> {
        names.retain(|name| !self.is_named(name));
        names
    }
}

impl Annotation {
    fn apply(
        &self,
        outline: &dyn CallOutline,
        path: &[usize],
        text: &mut RecipeText,
    ) -> Result<()> {
        let step = outline.step(path).ok_or(PickError::NoSuchStep)?;
        let name = outline.name(path).context("that step has no name")?;
        ensure!(!step.nodes.is_empty(), "{} is not in the chart; tick it first", step.title);

        // A first draft draws some calls through their wrappers, and has no name for those.
        let own = DrawnStep { outline, step: &step };
        if !own.is_named(&name) {
            text.apply(&outline.pick(path, Presence::Drawn)?);
        }

        let set_text = |text: &mut RecipeText, key, value: &str| {
            let name = own.entry(text, key).map_or(name.clone(), |(known, _)| known);
            text.set_text(key, &name, non_empty(value));
        };
        let set_listed = |text: &mut RecipeText, key, is_on: bool| {
            let mut names = own.without_own(text.list(key));
            names.extend(is_on.then(|| name.clone()));
            text.set_list(key, &names);
        };

        match self {
            Annotation::Label { text: label } => set_text(text, "names", label),
            Annotation::Note { text: note } => set_text(text, "notes", note),
            Annotation::Quote { text: code } => set_text(text, "quote", code),
            Annotation::QuoteBody { is_on } => set_listed(text, "quote", *is_on),
            Annotation::Highlight { is_on } => set_listed(text, "highlight", *is_on),
            Annotation::Group { text: title } => move_to_group(&own, name, non_empty(title), text),
            Annotation::Edge { to, label } => {
                let to = non_empty(to).context("an edge needs the step that it leads to")?;
                check_is_one_function(outline, to)?;
                text.add_edge(&StatedEdge {
                    from: name,
                    to: to.to_owned(),
                    label: label.trim().to_owned(),
                });
            }
        }
        Ok(())
    }
}

/// The head of a new edge is outside the chart, so nothing else tells which function is meant.
fn check_is_one_function(outline: &dyn CallOutline, name: &str) -> Result<()> {
    if !outline.nodes_named(name).is_empty() {
        return Ok(());
    }

    let mut titles = Vec::from_iter(outline.search(name).into_iter().map(|found| found.title));
    titles.retain(|title| match_rank(title, name).is_some_and(|(class, _)| class == 0));
    ensure!(
        titles.len() < 2 || titles.iter().any(|title| title == name),
        "{name} names several functions; enter one of: {}",
        titles.join(", ")
    );
    Ok(())
}

fn move_to_group(own: &DrawnStep<'_>, name: String, title: Option<&str>, text: &mut RecipeText) {
    for (other, names) in text.table("groups") {
        text.set_group(&other, &own.without_own(names));
    }

    let Some(title) = title else { return };
    let members = text.table("groups").into_iter().find(|(known, _)| known == title);
    let mut names = members.map(|(_, names)| names).unwrap_or_default();
    names.push(name);
    text.set_group(title, &names);
}

fn non_empty(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}
