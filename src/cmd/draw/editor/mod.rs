//! `raftlens draw --edit`: a page in which an author picks the steps of a chart.
//!
//! The page has no logic of charts. It sends what the author did, and shows the answer.
//!
//! | job | where |
//! |---|---|
//! | keep the recipe's text with its history, and draw it | `session.rs` |
//! | change that text as the author asks | `edits.rs` |
//! | describe the tree, the chart and the selected step | `view.rs` |
//! | read and write the recipe and its picture | `recipe_file.rs` |
//! | take requests | `server.rs` |

mod edits;
mod recipe_file;
mod server;
mod session;
mod view;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Result, bail, ensure};
use raftlens_callgraph::internal::recipe::Recipe;

use super::{DrawArgs, from_source, recipes};
use crate::cmd::Usage;
use crate::cmd::source_charts::page::{Page, is_page};
use crate::cmd::source_charts::{Loader, paths};
use crate::input::input_options::InputOptions;
use crate::output::picture::file_name;
use crate::output::{self, note, progress};
use recipe_file::RecipeFile;
use session::Session;

pub(super) fn run(args: &DrawArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let file = match saved_recipe(args.inputs()) {
        Some((path, line)) => {
            recipes::reject_options(args)?;
            RecipeFile::open(path, line)?
        }
        None => new_recipe(args)?,
    };

    let mut session = Session::new(Loader::new(input_options, args.verbose), file)?;
    progress::stop();
    server::serve(&mut session, !args.no_open)?;

    // The tab may have been closed long ago.
    if let Some((path, text)) = session.unsaved() {
        note!("{}: the last edits were not saved; this is the recipe with them:", path.display());
        output::write_and_report("-", text.as_bytes())?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the file of the recipe that the inputs name, and the line in `page.md:12`.
fn saved_recipe(inputs: &[String]) -> Option<(&Path, Option<usize>)> {
    let [input] = inputs else { return None };
    let with_line =
        input.rsplit_once(':').and_then(|(path, line)| Some((path, line.parse().ok()?)));
    let (path, line) = with_line.map_or((&**input, None), |(path, line)| (path, Some(line)));
    is_page(Path::new(path)).then_some((Path::new(path), line))
}

/// Returns the options of the command as a recipe that is not on disk yet.
fn new_recipe(args: &DrawArgs) -> Result<RecipeFile> {
    if let Some(page) = args.inputs().iter().find(|input| is_page(Path::new(input))) {
        bail!(Usage(format!("--edit: {page} is a recipe, and must be the only input")));
    }
    let mut recipe = from_source::recipe_of_inputs(args, "--edit")?;

    // Guards take most of the room of a first chart, and an author who picks its steps rarely wants them.
    if !recipe.is_of_spans() && recipe.is_call_flow() && recipe.style.as_deref() != Some("map") {
        recipe.guards = Some(false);
    }

    let path = args.save_recipe.clone().unwrap_or_else(|| unused_name(&recipe));
    recipes::check_new_recipe(&recipe, &path)?;
    ensure!(
        !path.exists(),
        Usage(format!(
            "{0} exists; edit it with `raftlens draw {0} --edit`, or use another name",
            path.display()
        ))
    );

    paths::rebase(&mut recipe, Path::new("."), paths::directory(&path));
    Ok(RecipeFile::unsaved(Page::new(&path, recipe.to_toml()?)))
}

/// Names a recipe in the working directory after its root.
fn unused_name(recipe: &Recipe) -> PathBuf {
    let root = recipe.root.as_deref().and_then(|root| root.rsplit("::").next());
    let stem = file_name(root.unwrap_or("flow")).replace('.', "-");

    let numbered = (2..).map(|number| format!("{stem}-{number}"));
    let mut names =
        std::iter::once(stem.clone()).chain(numbered).map(|it| PathBuf::from(it + ".toml"));
    names.find(|path| !path.exists() && !path.with_extension("svg").exists()).unwrap_or_default()
}
