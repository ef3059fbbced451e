//! `raftlens draw RECIPE` and `--save-recipe`: draws the charts of TOML files and Markdown pages.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::terminal;
use raftlens_callgraph::internal::recipe::Recipe;

use super::{DrawArgs, from_source};
use crate::cmd::Usage;
use crate::cmd::source_charts::page::{self};
use crate::cmd::source_charts::published::{Chart, Failures, PublishedFiles};
use crate::cmd::source_charts::{Loader, paths};
use crate::input::input_options::InputOptions;
use crate::output::{self, note};

pub(super) use crate::cmd::source_charts::page::Page;

/// Returns the pages with recipes in the inputs; `None` if they have none.
pub(super) fn find_pages(args: &DrawArgs) -> Result<Option<Vec<Page>>> {
    let found = args
        .inputs()
        .iter()
        .map(|input| page::find(Path::new(input)))
        .collect::<Result<Vec<_>>>()?;
    if found.iter().all(Vec::is_empty) {
        return Ok(None);
    }
    if let Some(other) = found.iter().position(Vec::is_empty) {
        bail!(Usage(format!(
            "{}: has no recipe, unlike the other inputs; draw it separately",
            args.inputs()[other]
        )));
    }
    let pages = found.concat();
    ensure!(
        pages.iter().any(|page| !page.blocks.is_empty()),
        "{}: found no recipe; it is a code block that starts with ```raftlens",
        args.input()
    );
    reject_options(args)?;
    Ok(Some(pages))
}

/// Draws the recipes of some pages.
pub(super) fn draw_pages(
    args: &DrawArgs,
    pages: &[Page],
    input_options: &InputOptions,
) -> Result<ExitCode> {
    let mut loader = Loader::new(input_options, args.verbose);
    if !args.outline {
        draw(args, &mut loader, pages, PublishedFiles::default())?;
        return Ok(ExitCode::SUCCESS);
    }

    let mut failures = Failures::default();
    for page in pages {
        for block in &page.blocks {
            let Some(recipe) = failures.record(page.recipe(block)) else { continue };
            failures.record(
                print_outline(args, &mut loader, &recipe).with_context(|| page.place(block, 0)),
            );
        }
    }
    failures.finish()?;
    Ok(ExitCode::SUCCESS)
}

/// Fails if an option would make the picture differ from its recipe.
pub(super) fn reject_options(args: &DrawArgs) -> Result<()> {
    let given = from_source::recipe(args);
    if let Some(line) = given.to_toml()?.lines().next() {
        bail!(Usage(format!("a recipe takes no such option; add this line to it: {line}")));
    }
    ensure!(
        args.trace_id.is_none()
            && args.save_recipe.is_none()
            && args.service.is_empty()
            && args.chart.is_empty()
            && args.previous.is_none(),
        Usage(
            "--trace-id, --service, --chart, --previous and --save-recipe do not apply to a recipe"
                .to_owned()
        )
    );
    Ok(())
}

/// Draws all charts, and then writes them together with `files`.
fn draw(
    args: &DrawArgs,
    loader: &mut Loader<'_>,
    pages: &[Page],
    mut files: PublishedFiles,
) -> Result<()> {
    let picture = &args.picture;
    let blocks: Vec<_> =
        pages.iter().flat_map(|page| page.blocks.iter().map(move |block| (page, block))).collect();

    // `-` is also the default of `-o`, so only the command line tells whether it was asked for.
    let is_stdout = std::env::args_os()
        .any(|argument| argument == "-" || argument == "-o-" || argument == "--output=-");
    if is_stdout || picture.output != "-" || picture.format.is_some() {
        let ([(page, block)], false) = (&blocks[..], picture.is_dir()) else {
            bail!(Usage("-o and -f write one recipe to one file; without them, each chart is written beside its recipe".to_owned()));
        };
        let mut chart = Chart::new(loader, page, block)?;
        chart.picture.output.clone_from(&picture.output);
        (chart.picture.format, chart.picture.appearance.scale) =
            (picture.format, picture.appearance.scale);
        let bytes = chart.render(loader, paths::directory(Path::new(&picture.output)), None)?;
        files.write()?;
        return output::write_and_report(&picture.output, &bytes);
    }

    let mut failures = Failures::default();
    for page in pages {
        let linked = page.with_images(|_| true);
        for (block, linked_block) in page.blocks.iter().zip(&linked.blocks) {
            let Some(chart) = failures.record(Chart::new(loader, page, block)) else { continue };
            failures.record(files.add_picture(loader, chart, linked.picture(linked_block)));
        }
        if linked.text != page.text {
            files.add_page(linked);
        }
    }
    failures.finish()?;

    if files.write()? == 0 {
        note!("{} up to date", figures::count(blocks.len(), "chart"));
    }
    Ok(())
}

/// Fails if the recipe of a command could not be drawn again from the file `path`.
pub(super) fn check_new_recipe(recipe: &Recipe, path: &Path) -> Result<()> {
    let name = path.display();
    ensure!(
        path.extension().is_some_and(|extension| extension == "toml"),
        Usage(format!("--save-recipe {name}: the name must end in .toml"))
    );
    ensure!(
        recipe.trace.as_ref().is_none_or(|trace| Path::new(trace).exists()),
        Usage("the trace of a recipe must be a file; `raftlens convert` saves the traces of a backend".to_owned())
    );
    Ok(())
}

/// Writes the recipe of a command to `path`, and draws it.
pub(super) fn save(
    args: &DrawArgs,
    loader: &mut Loader<'_>,
    mut recipe: Recipe,
    path: &Path,
) -> Result<()> {
    let name = path.display();
    check_new_recipe(&recipe, path)?;
    if path.exists() {
        let old = std::fs::read_to_string(path).with_context(|| format!("cannot open {name}"))?;
        let saved = Recipe::parse(&old).ok().and_then(|recipe| recipe.to_toml().ok());
        ensure!(
            saved == Some(old),
            "{name} has text that --save-recipe did not write; edit it, or use another name"
        );
    }

    paths::rebase(&mut recipe, Path::new("."), paths::directory(path));
    let page = Page::new(path, recipe.to_toml()?);
    let mut files = PublishedFiles::default();
    files.add_page(page.clone());
    draw(args, loader, &[page], files)
}

pub(super) fn print_outline(
    args: &DrawArgs,
    loader: &mut Loader<'_>,
    recipe: &Recipe,
) -> Result<()> {
    if args.json {
        return loader.print_outline_as_json(recipe);
    }
    ensure!(
        !recipe.is_of_spans(),
        "--outline: this recipe draws spans; pass its trace instead, as in `raftlens draw {} --outline`",
        recipe.trace.as_deref().unwrap_or_default()
    );
    let model = loader.model(recipe)?;
    loader.report(None);
    output::text(&terminal::document(&model.outline(&loader.options(recipe)?)?));
    Ok(())
}
