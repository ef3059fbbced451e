//! Draws the recipes of a page as pictures to publish. Every error has its file and line.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context as _, Result, anyhow, bail};
use percent_encoding::percent_decode_str;
use raftlens_callgraph::internal::recipe;
use raftlens_callgraph::internal::recipe::{Block, Recipe, Snapshot};
use raftlens_render::internal::{Geometry, draw_with_geometry};
use raftlens_viz::from_source::CallFlowError;
use raftlens_viz::{DrawOptions, FlowGraph, Heat};

use super::page::Page;
use super::{Loader, choice, paths};
use crate::output::picture::{HeatArg, PictureArgs, parse_aspect};
use crate::output::{self, file, note};

/// A recipe with its chart. That of a source has no times yet.
pub(crate) struct Chart<'a> {
    page: &'a Page,
    block: &'a Block,
    pub(crate) recipe: Recipe,
    graph: FlowGraph,
    pub(crate) snapshot: Snapshot,
    heat: Heat,
    pub(crate) picture: PictureArgs,
}

/// The picture of a recipe, for the editor.
pub(crate) struct Preview {
    pub(crate) graph: FlowGraph,
    pub(crate) svg: String,
    pub(crate) geometry: Option<Geometry>,
}

impl<'a> Chart<'a> {
    pub(crate) fn new(
        loader: &mut Loader<'_>,
        page: &'a Page,
        block: &'a Block,
    ) -> Result<Chart<'a>> {
        let recipe = page.recipe(block)?;
        let at = |key| move || page.place_of_key(block, key);
        let heat = choice::<HeatArg>("heat", &recipe.heat).with_context(at("heat"))?;
        let mut picture = PictureArgs::to("-");
        let appearance = &mut picture.appearance;
        appearance.no_script = true;
        appearance.direction =
            choice("direction", &recipe.direction).with_context(at("direction"))?;
        appearance.layout =
            choice("layout", &recipe.layout).with_context(at("layout"))?.unwrap_or_default();
        let aspect = recipe.aspect.map(|aspect| parse_aspect(&aspect.to_string())).transpose();
        appearance.aspect = aspect.map_err(anyhow::Error::msg).with_context(at("aspect"))?;

        let (mut graph, snapshot) = match recipe.is_of_spans() {
            true => chart_of_spans(loader, &recipe, page, block)?,
            false => chart_of_source(loader, &recipe, page, block)?,
        };
        graph.annotations.omits_legend = recipe.footer == Some(false);
        let heat = heat.map_or(Heat::None, Heat::from);
        Ok(Chart { page, block, recipe, graph, snapshot, heat, picture })
    }

    /// Whether it draws spans of another version than its source.
    pub(crate) fn has_changed_source(&self) -> bool {
        self.graph.annotations.words.as_ref().is_some_and(|words| words.has_changed_source)
    }

    /// Whether the picture with the snapshot `old` can stand for this chart.
    pub(crate) fn looks_like(&self, old: &Snapshot) -> bool {
        let mut options = self.recipe.options();
        options.title.clone_from(&self.graph.title);
        old.looks_like(&self.snapshot, &self.graph, &options)
    }

    /// Returns the picture, with its times, for a file in `directory`. `source_url` is the template for a
    /// recipe that has none.
    pub(crate) fn render(
        mut self,
        loader: &mut Loader<'_>,
        directory: &Path,
        source_url: Option<&str>,
    ) -> Result<Vec<u8>> {
        self.encode(loader, directory, source_url)
    }

    /// Returns the same picture, with the positions of its nodes.
    pub(crate) fn preview(mut self, loader: &mut Loader<'_>, directory: &Path) -> Result<Preview> {
        let svg = String::from_utf8(self.encode(loader, directory, None)?)?;

        // A recipe may ask for another engine, direction or aspect ratio.
        let source_url = self.picture.appearance.source_url;
        let options = DrawOptions { source_url, heat: self.heat, ..DrawOptions::default() };
        let (placed_svg, geometry) = draw_with_geometry(&self.graph, &options)?;
        Ok(Preview { geometry: (placed_svg == svg).then_some(geometry), svg, graph: self.graph })
    }

    fn encode(
        &mut self,
        loader: &mut Loader<'_>,
        directory: &Path,
        source_url: Option<&str>,
    ) -> Result<Vec<u8>> {
        loader
            .add_times(&self.recipe, &mut self.graph)
            .with_context(|| self.page.place_of_key(self.block, "trace"))?;

        let template = self.recipe.source_url.as_deref().or(source_url);
        self.picture.appearance.source_url = Some(template.unwrap_or("{file}#L{line}").to_owned());

        // The path in a span is of the machine that built the program. Only a template makes it a link.
        for id in Vec::from_iter(self.graph.nodes().map(|(id, _)| id)) {
            let file = &mut self.graph.node_mut(id).file;
            *file = match file.take() {
                recorded
                    if self.recipe.is_of_spans()
                        && !is_in_source(&self.recipe, recorded.as_deref()) =>
                {
                    recorded.filter(|file| template.is_some() && Path::new(file).is_relative())
                }
                file => file.map(|file| linked_path(Path::new(&file), directory, template)),
            };
        }

        let bytes = self.picture.encode(&self.picture.output, &self.graph, self.heat, None)?;
        let (limit, widest) = (self.recipe.options().width, self.recipe.max_picture_width());
        // A chart of spans has warned of that itself.
        let is_too_wide = |width: &f64| *width > widest && !self.recipe.is_of_spans();
        if let Some(width) = svg_width(&bytes).filter(is_too_wide) {
            let layout = if self.recipe.columns { "indent it, or " } else { "" };
            note!(
                "{}: the chart is {width:.0} px wide, so its text shrinks in a column of {limit}; {layout}draw fewer levels or nodes",
                self.page.place(self.block, 0)
            );
        }
        Ok(bytes)
    }
}

/// Whether the file of a node is one that was read from the source of a recipe.
fn is_in_source(recipe: &Recipe, file: Option<&str>) -> bool {
    let is_below = |file: &Path| recipe.source.iter().any(|path| file.starts_with(path));
    file.map(Path::new).is_some_and(|file| is_below(file) && file.is_file())
}

fn chart_of_source(
    loader: &mut Loader<'_>,
    recipe: &Recipe,
    page: &Page,
    block: &Block,
) -> Result<(FlowGraph, Snapshot)> {
    let at = |key| move || page.place_of_key(block, key);
    let model = loader.model(recipe).with_context(at("source"))?;
    loader.report(None);

    let mut graph = if recipe.is_call_flow() {
        let chart =
            model.call_flow_with_snapshot(&loader.options(recipe).with_context(at("trace"))?);
        chart.map_err(|error| with_places(page, block, &error))?.graph
    } else {
        loader.overview(recipe).with_context(at(if recipe.by.is_some() { "by" } else { "root" }))?
    };
    for warning in graph.warnings() {
        note!("{}: {warning}", page.place_of_key(block, "notes"));
    }

    let snapshot = Snapshot::of(&mut graph);
    Ok((graph, snapshot))
}

fn chart_of_spans(
    loader: &mut Loader<'_>,
    recipe: &Recipe,
    page: &Page,
    block: &Block,
) -> Result<(FlowGraph, Snapshot)> {
    use raftlens_viz::CallFlowError::{AllHidden, Expand, Step};

    let at = |key| move || page.place_of_key(block, key);
    let source = loader.span_source(recipe).with_context(at("source"))?;
    let chart = loader.chart_of_spans(recipe, source).with_context(at("trace"))?;
    let mut graph = chart.map_err(|error| {
        let line = match &error {
            Step(error) => recipe::line_of_name(&block.text, error.name()),
            Expand(error) => recipe::line_of_name(&block.text, &error.name),
            AllHidden => recipe::line_of_key(&block.text, "hide"),
            _ => recipe::line_of_key(&block.text, "root"),
        };
        anyhow!("{}: {error}", page.place(block, line))
    })?;
    for warning in graph.warnings() {
        note!("{}: {warning}", page.place(block, 0));
    }

    let snapshot = Snapshot::of_spans(&mut graph, &block.text);
    Ok((graph, snapshot))
}

/// Returns an error with one line for each wrong name of a recipe, each with its place.
fn with_places(page: &Page, block: &Block, error: &CallFlowError) -> anyhow::Error {
    let line =
        |part| format!("{}: {part}", page.place(block, recipe::line_of_error(&block.text, part)));
    anyhow!("{}", error.parts().iter().map(line).collect::<Vec<_>>().join("\n"))
}

/// Returns the local source files that a picture links to and that do not exist.
pub(crate) fn dead_links(picture: &Path) -> BTreeSet<String> {
    let svg = fs::read_to_string(picture).unwrap_or_default();
    let links = svg.split("href=\"").skip(1).filter_map(|rest| rest.split(['"', '#']).next());

    // A link with a scheme or an absolute path is not for this checkout to judge.
    let local =
        links.filter(|link| link.ends_with(".rs") && !link.contains(':') && !link.starts_with('/'));
    local
        .map(|link| percent_decode_str(link).decode_utf8_lossy().replace("&amp;", "&"))
        .filter(|file| !paths::directory(picture).join(file).exists())
        .collect()
}

/// Returns what `{file}` stands for in a link from `directory`.
fn linked_path(file: &Path, directory: &Path, template: Option<&str>) -> String {
    match template {
        None => paths::relative(file, directory),
        Some(url) if is_editor_link(url) => paths::real(file).to_string_lossy().into_owned(),
        Some(_) => paths::relative(file, paths::repository(file).as_deref().unwrap_or(directory)),
    }
}

/// Whether a link template opens an editor, which needs the absolute path of a local file.
pub(crate) fn is_editor_link(template: &str) -> bool {
    template.contains("://") && !template.starts_with("http")
}

fn svg_width(picture: &[u8]) -> Option<f64> {
    str::from_utf8(picture).ok()?.split_once("viewBox=\"0 0 ")?.1.split(' ').next()?.parse().ok()
}

/// Returns the snapshot in a picture; none if there is no such file. Another picture is an error, because
/// it would be overwritten.
pub(crate) fn read_snapshot(picture: &Path) -> Result<Option<Snapshot>> {
    let svg = match fs::read(picture) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes.with_context(|| format!("cannot open {}", picture.display()))?,
    };
    let svg = String::from_utf8_lossy(&svg);
    match Snapshot::from_svg(&svg) {
        None if svg.contains("class=\"raftlens-chart\"") => Ok(Some(Snapshot::default())),
        None => bail!(
            "{} is not a chart of raftlens, and would be overwritten; delete it or use another name",
            picture.display()
        ),
        snapshot => Ok(snapshot),
    }
}

/// The errors of several recipes, so that one run reports them all.
#[derive(Default)]
pub(crate) struct Failures(Vec<anyhow::Error>);

impl Failures {
    /// Returns the value of `result`, or keeps its error.
    pub(crate) fn record<T>(&mut self, result: Result<T>) -> Option<T> {
        result.map_err(|error| self.0.push(error)).ok()
    }

    /// Prints all errors but the last, and fails with that one.
    pub(crate) fn finish(mut self) -> Result<()> {
        let Some(last) = self.0.pop() else { return Ok(()) };
        self.0.iter().for_each(output::error);
        Err(last)
    }
}

/// Files that are written only once all of them are ready.
#[derive(Default)]
pub(crate) struct PublishedFiles {
    pictures: Vec<(PathBuf, Vec<u8>)>,
    pages: Vec<Page>,
}

impl PublishedFiles {
    /// Draws the picture of a recipe.
    pub(crate) fn add_picture(
        &mut self,
        loader: &mut Loader<'_>,
        chart: Chart<'_>,
        path: Option<PathBuf>,
    ) -> Result<()> {
        let place = chart.page.place(chart.block, 0);
        let path = path.with_context(|| format!("{place}: the recipe's block is not closed"))?;
        read_snapshot(&path).with_context(|| place.clone())?;
        if self.pictures.iter().any(|(other, _)| paths::real(other) == paths::real(&path)) {
            bail!(
                "{place}: another recipe is also drawn to {}; rename one of the images",
                path.display()
            );
        }

        let svg = chart.render(loader, paths::directory(&path), None)?;
        self.pictures.push((path, svg));
        Ok(())
    }

    pub(crate) fn add_page(&mut self, page: Page) {
        self.pages.push(page);
    }

    /// Writes the files that have changed, and returns their number.
    pub(crate) fn write(self) -> Result<usize> {
        // A page that cannot be encoded fails before any file has changed.
        let mut pages = Vec::new();
        for page in self.pages {
            let content = page.format.encode(&page.text, &page.path)?;
            pages.push((page.path, content));
        }

        Ok(write_changed(&self.pictures, |path, svg| file::write(path, svg))?
            + write_changed(&pages, |path, text| file::edit(path, text))?)
    }
}

/// Writes the files whose content differs, and returns their number.
fn write_changed(
    files: &[(PathBuf, Vec<u8>)],
    write: fn(&Path, &[u8]) -> Result<()>,
) -> Result<usize> {
    let mut count = 0;
    for (path, content) in files.iter().filter(|(path, content)| !file::is_current(path, content)) {
        fs::create_dir_all(paths::directory(path))
            .with_context(|| format!("cannot write {}", path.display()))?;
        write(path, content)?;
        note!("wrote {}", path.display());
        count += 1;
    }
    Ok(count)
}
