//! All that the page shows. `viz/page/src/editor/data.ts` has the same types.

use std::sync::Arc;

use anyhow::Result;
use raftlens_callgraph::internal::recipe::{Recipe, RecipeText};
use raftlens_graph::internal::picker::{CallOutline, OutlineStep, Presence, SourceLines};
use raftlens_viz::from_source::SourceModel;
use serde::{Deserialize, Serialize};

use super::edits::{DrawnStep, Switch};
use super::session::{Drawing, Session};
use crate::cmd::source_charts::outline::{self, Row};

/// The lines before and after a call, which are enough for most statements.
const CONTEXT_LINES: u32 = 3;
/// Most lines of a definition: two screens of an editor.
const MAX_LINES: u32 = 120;
/// The lines shown of a struct or of a span's function, whose end is not recorded.
const OPEN_ENDED_LINES: u32 = 20;
/// Most lines of a function whose body may be short enough to quote: six, with a signature and comments.
const QUOTABLE_LINES: u32 = 14;

/// The part of the tree that the author looks at. Any other step is open if its callees are drawn below it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct TreeState {
    open: Vec<Vec<usize>>,
    closed: Vec<Vec<usize>>,
    selected: Option<Vec<usize>>,
}

#[derive(Serialize)]
pub(super) struct View {
    recipe: RecipeView,
    chart: ChartView,
    rows: Vec<Row>,
    selected: Option<StepView>,
}

#[derive(Serialize)]
struct RecipeView {
    path: String,
    picture_path: String,
    text: String,
    is_on_disk: bool,
    has_edits: bool,
    can_undo: bool,
    can_redo: bool,
    switches: Vec<(Switch, bool)>,
    groups: Vec<String>,
}

#[derive(Serialize)]
struct ChartView {
    title: String,
    svg: String,
    /// In pixels, as are the boxes; none if those are not known.
    size: Option<[f64; 2]>,
    boxes: Vec<NodeBox>,
    warnings: Vec<String>,
}

/// The place of a step in the picture.
#[derive(Serialize)]
struct NodeBox {
    path: Vec<usize>,
    title: String,
    /// Its left and top edges, its width and its height.
    rect: [f64; 4],
}

#[derive(Serialize)]
struct StepView {
    path: Vec<usize>,
    #[serde(flatten)]
    step: OutlineStep,
    /// Whether the chart has steps below it, which could take its place.
    can_fold: bool,
    /// None unless it has a node.
    annotations: Option<Annotations>,
    listings: Vec<Listing>,
}

#[derive(Serialize)]
struct Annotations {
    label: String,
    note: String,
    group: String,
    is_highlighted: bool,
    /// At most one of them applies.
    quote: Option<String>,
    is_body_quoted: Option<bool>,
    /// Those that start or end at it.
    edges: Vec<EdgeView>,
}

#[derive(Serialize)]
struct EdgeView {
    position: usize,
    from: String,
    to: String,
    label: String,
}

/// Some lines of the source, of which `marked_line` has the step.
#[derive(Serialize)]
struct Listing {
    file: String,
    first_line: u32,
    marked_line: u32,
    lines: Vec<String>,
}

/// A function that a search has found.
#[derive(Serialize)]
pub(super) struct MatchView {
    title: String,
    routes: Vec<RouteView>,
    has_more_routes: bool,
}

#[derive(Serialize)]
struct RouteView {
    path: Vec<usize>,
    titles: Vec<String>,
}

impl Session<'_> {
    pub(super) fn view(&mut self, state: &TreeState) -> Result<View> {
        let text = RecipeText::parse(self.text())?;
        let (recipe_view, drawing) = (self.recipe_view(&text), &self.drawing);
        let recipe = &drawing.recipe;
        let model = (!recipe.source.is_empty()).then(|| self.loader.model(recipe)).transpose()?;

        self.loader.with_outline(recipe, |outline| {
            let selected = state.selected.as_deref();
            View {
                recipe: recipe_view,
                chart: chart_view(outline, drawing),
                rows: outline::rows(outline, |path, step| state.is_open(path, step)),
                selected: selected.and_then(|path| step_view(outline, path, recipe, &text, model)),
            }
        })
    }

    pub(super) fn search(&mut self, text: &str) -> Result<Vec<MatchView>> {
        self.loader.with_outline(&self.drawing.recipe, |outline| {
            let route = |path: Vec<usize>| RouteView { titles: outline.titles(&path), path };

            // An author goes on from the steps that the chart has.
            let added_steps = |path: &Vec<usize>| {
                let steps = (1..=path.len()).filter_map(|depth| outline.step(&path[..depth]));
                steps.filter(|step| step.presence == Presence::Absent).count()
            };
            let mut found = outline.search(text.trim());
            if let Some(closest) = found.first_mut() {
                closest.routes.sort_by_cached_key(|path| added_steps(path).max(1));
            }

            let views = found.into_iter().map(|found| MatchView {
                title: found.title,
                routes: found.routes.into_iter().map(route).collect(),
                has_more_routes: found.has_more_routes,
            });
            views.collect()
        })
    }

    fn recipe_view(&self, text: &RecipeText) -> RecipeView {
        let state = |switch: Switch| Some((switch, switch.state(&self.drawing)?));
        RecipeView {
            path: self.file.path().display().to_string(),
            picture_path: self.drawing.picture_path.display().to_string(),
            text: self.text().to_owned(),
            is_on_disk: self.file.is_on_disk,
            has_edits: self.unsaved().is_some(),
            can_undo: self.can_undo(),
            can_redo: self.can_redo(),
            switches: Switch::ALL.into_iter().filter_map(state).collect(),
            groups: text.table("groups").into_iter().map(|(title, _)| title).collect(),
        }
    }
}

impl TreeState {
    fn is_open(&self, path: &[usize], step: &OutlineStep) -> bool {
        let is_selected_below =
            self.selected.as_ref().is_some_and(|it| it.starts_with(path) && it != path);
        let has = |paths: &[Vec<usize>]| paths.iter().any(|own| own == path);
        is_selected_below || has(&self.open) || step.is_open && !has(&self.closed)
    }
}

fn chart_view(outline: &dyn CallOutline, drawing: &Drawing) -> ChartView {
    let mut boxes = Vec::new();
    if let Some(geometry) = &drawing.geometry {
        // A node that stands for several steps selects the first.
        let mut rects = Vec::from_iter(geometry.placed.nodes.iter().map(Some));
        for Row { path, step, .. } in outline::rows(outline, |_, step| step.is_open) {
            for rect in step.nodes.iter().filter_map(|node| rects.get_mut(*node)?.take()) {
                let (x, y) = (geometry.origin.x + rect.x, geometry.origin.y + rect.y);
                let (path, title) = (path.clone(), step.title.clone());
                boxes.push(NodeBox { path, title, rect: [x, y, rect.width, rect.height] });
            }
        }
    }

    ChartView {
        title: drawing.title.clone(),
        svg: drawing.svg.clone(),
        size: drawing.geometry.as_ref().map(|it| [it.size.width, it.size.height]),
        boxes,
        warnings: drawing.warnings.clone(),
    }
}

fn step_view(
    outline: &dyn CallOutline,
    path: &[usize],
    recipe: &Recipe,
    text: &RecipeText,
    model: Option<Arc<SourceModel>>,
) -> Option<StepView> {
    let step = outline.step(path)?;
    let own = DrawnStep { outline, step: &step };

    let mut listings = Vec::new();
    if let Some(model) = model {
        listings.extend(step.call_site.iter().filter_map(|at| listing(&model, at, true)));
        listings.extend(step.definition.iter().filter_map(|at| listing(&model, at, false)));
    }

    let has_drawn_callee = outline.callees(path).iter().any(|it| it.presence != Presence::Absent);
    Some(StepView {
        path: path.to_vec(),
        can_fold: has_drawn_callee && !step.is_fixed,
        annotations: (!step.nodes.is_empty()).then(|| annotations(&own, recipe, text)),
        listings,
        step,
    })
}

fn annotations(own: &DrawnStep<'_>, recipe: &Recipe, text: &RecipeText) -> Annotations {
    let entry = |key| own.entry(text, key).map(|(_, text)| text).unwrap_or_default();

    let mut edges = Vec::new();
    for (position, edge) in recipe.edges.iter().cloned().enumerate() {
        if own.is_named(&edge.from) || own.is_named(&edge.to) {
            edges.push(EdgeView { position, from: edge.from, to: edge.to, label: edge.label });
        }
    }

    let has_code = own.step.definition.is_some() && !recipe.source.is_empty();
    let is_short = own.step.definition.iter().all(|it| it.last_line - it.line < QUOTABLE_LINES);
    let is_quoted = own.is_listed(text, "quote");
    Annotations {
        label: entry("names"),
        note: entry("notes"),
        group: own.group(text).unwrap_or_default(),
        is_highlighted: own.is_listed(text, "highlight"),
        quote: (has_code && recipe.is_of_spans()).then(|| entry("quote")),
        is_body_quoted: (has_code && !recipe.is_of_spans() && (is_short || is_quoted))
            .then_some(is_quoted),
        edges,
    }
}

/// Returns the lines of a call or a definition. Only a file of the source has any, whatever file a span names.
fn listing(model: &SourceModel, at: &SourceLines, is_call: bool) -> Option<Listing> {
    let text = model.outlines().texts.get(at.file.as_str())?;
    let (first_line, count) = match at.last_line - at.line {
        _ if is_call => (at.line.saturating_sub(CONTEXT_LINES).max(1), 2 * CONTEXT_LINES + 1),
        0 => (at.line, OPEN_ENDED_LINES),
        further => (at.line, MAX_LINES.min(further + 1)),
    };

    let lines =
        Vec::from_iter(text.lines().skip(first_line.checked_sub(1)? as usize).take(count as usize));
    let filled = lines.iter().filter(|line| !line.trim().is_empty());
    let indent =
        filled.map(|line| line.len() - line.trim_start_matches([' ', '\t']).len()).min()?;

    let lines =
        lines.iter().map(|line| line.get(indent..).unwrap_or_default().to_owned()).collect();
    Some(Listing { file: at.file.clone(), first_line, marked_line: at.line, lines })
}
