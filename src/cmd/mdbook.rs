//! `raftlens mdbook`: an mdBook preprocessor that replaces each recipe by its chart.
//!
//! mdBook writes `[context, book]` as JSON to standard input, and reads the book back. The JSON is
//! edited in place, so one command serves mdBook 0.4 and 0.5, whose libraries each accept only their own.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use serde_json::Value;

use crate::cmd::Usage;
use crate::cmd::source_charts::page::Page;
use crate::cmd::source_charts::published::{Chart, Failures};
use crate::cmd::source_charts::{Loader, paths};
use crate::input::input_options::InputOptions;
use crate::output::{self, note};

const SETUP: &str = "mdBook runs this command; add [preprocessor.raftlens] with command = \"raftlens mdbook\" to book.toml";

/// The classes that mdBook gives the `html` element for its built-in themes.
const LIGHT_THEMES: &str = ".light,.rust";
const DARK_THEMES: &str = ".coal,.navy,.ayu";

/// Arguments of `raftlens mdbook`.
#[derive(Debug, Args)]
pub(crate) struct MdbookArgs {
    /// How mdBook asks whether a renderer is supported.
    #[arg(value_parser = ["supports"], requires = "renderer")]
    query: Option<String>,
    /// The renderer. Charts are drawn for `html` and `markdown`; others keep the recipes and their images.
    renderer: Option<String>,
}

struct Book<'a> {
    loader: Loader<'a>,
    /// The directory of the chapters.
    directory: PathBuf,
    source_url: Option<String>,
    charts: usize,
    has_local_links: bool,
    failures: Failures,
}

pub(crate) fn run(args: &MdbookArgs, input_options: &InputOptions) -> Result<ExitCode> {
    if let Some(renderer) = &args.renderer {
        return Ok(if matches!(renderer.as_str(), "html" | "markdown") {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        });
    }
    ensure!(!std::io::stdin().is_terminal(), Usage(SETUP.to_owned()));
    let (context, mut content): (Value, Value) =
        serde_json::from_reader(std::io::stdin().lock())
            .with_context(|| format!("standard input is not a book; {SETUP}"))?;

    let config = &context["config"];
    let root = Path::new(context["root"].as_str().unwrap_or("."));
    let mut book = Book {
        loader: Loader::new(input_options, false),
        directory: root.join(config["book"]["src"].as_str().unwrap_or("src")),
        source_url: source_url(config),
        charts: 0,
        has_local_links: false,
        failures: Failures::default(),
    };
    // The second name is that of mdBook 0.4.
    for key in ["items", "sections"] {
        book.replace_in_chapters(content.get_mut(key))?;
    }
    book.failures.finish()?;

    if book.has_local_links {
        note!(
            "nodes link to local files; set source-url under [preprocessor.raftlens] to publish the book"
        );
    }
    output::text(&content.to_string());
    Ok(ExitCode::SUCCESS)
}

/// Returns the book's template for links, or one for its repository on GitHub or GitLab.
fn source_url(config: &Value) -> Option<String> {
    if let Some(template) = config["preprocessor"]["raftlens"]["source-url"].as_str() {
        return Some(template.to_owned());
    }
    let repository =
        config["output"]["html"]["git-repository-url"].as_str()?.split("/tree/").next()?;
    Some(format!(
        "{}/blob/HEAD/{{file}}#L{{line}}",
        repository.trim_end_matches('/').trim_end_matches(".git")
    ))
}

impl Book<'_> {
    fn replace_in_chapters(&mut self, items: Option<&mut Value>) -> Result<()> {
        let items = items.and_then(Value::as_array_mut).into_iter().flatten();
        for chapter in items.filter_map(|item| item.get_mut("Chapter")) {
            if let (Some(path), Some(text)) =
                (chapter["source_path"].as_str(), chapter["content"].as_str())
            {
                let page = Page::new(&self.directory.join(path), text.to_owned());
                chapter["content"] = self.replace_recipes(&page)?.into();
            }
            self.replace_in_chapters(chapter.get_mut("sub_items"))?;
        }
        Ok(())
    }

    /// Returns the page with a chart in the place of each recipe and its image.
    fn replace_recipes(&mut self, page: &Page) -> Result<String> {
        let (mut text, mut copied) = (String::new(), 0);
        for block in &page.blocks {
            let chart = Chart::new(&mut self.loader, page, block);
            let Some(chart) = self.failures.record(chart) else { continue };
            self.has_local_links |= self.source_url.is_none()
                && chart.recipe.source_url.is_none()
                && !chart.recipe.source.is_empty();
            let svg = chart.render(
                &mut self.loader,
                paths::directory(&page.path),
                self.source_url.as_deref(),
            );
            let Some(svg) = self.failures.record(svg) else { continue };
            self.charts += 1;

            text += &page.text[copied..block.range.start];
            // A blank line ends the HTML block.
            text += &format!(
                "{}\n{prefix}\n{prefix}",
                inline(&String::from_utf8(svg)?, self.charts),
                prefix = block.prefix
            );
            copied = block.image.as_ref().map_or(block.range.end, |image| image.range.end);
        }
        Ok(text + &page.text[copied..])
    }
}

/// Returns a line of a chart's style sheet. One that sets its colours is also repeated for the themes of
/// mdBook, whose switch overrides the browser's preference.
fn with_themes(line: &str) -> String {
    let dark = line
        .strip_prefix("@media (prefers-color-scheme:dark){")
        .and_then(|rest| rest.strip_suffix('}'));
    let (rule, themes) = match dark {
        Some(rule) => (rule, DARK_THEMES),
        None => (line, LIGHT_THEMES),
    };

    match rule.starts_with(".raftlens-chart{--") {
        true => format!("{line}html:is({themes}) {rule}"),
        false => line.to_owned(),
    }
}

/// Returns an SVG as one line of HTML. Unlike those of an image, its links can be followed.
fn inline(svg: &str, number: usize) -> String {
    let mut html = String::new();
    let mut is_style = false;
    for line in svg
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with("<?xml") && !line.starts_with("<metadata"))
    {
        is_style = line.starts_with("<style") || is_style && !line.starts_with("</style");
        // Only a tooltip has a line break inside its text.
        if !is_style && !line.starts_with('<') {
            html += "&#10;";
        }
        // The style sheet of a later chart may lack this rule, and would override it.
        if is_style && line.starts_with(".highlight ") {
            html += ".raftlens ";
        }
        // A later preprocessor must not take a note for a directive such as `{{#include}}`.
        html += &if is_style { with_themes(line) } else { line.replace('{', "&#123;") };
    }

    // IDs must be unique on the page that has all chapters. Texts have their quotes escaped.
    for attribute in [" id=\"", " data-from=\"", " data-to=\""] {
        html = html.replace(attribute, &format!("{attribute}c{number}-"));
    }
    let html = html.replacen(
        "chart-title chart-desc",
        &format!("c{number}-chart-title c{number}-chart-desc"),
        1,
    );
    format!(
        "<div class=\"raftlens\">{}</div>",
        html.replacen("<svg ", "<svg style=\"max-width:100%;height:auto\" ", 1)
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_highlight_outranks_the_style_sheet_of_a_later_chart() {
        let svg = "<svg >\n<style>\n.box .shape{}\n.highlight .shape{}\n</style>\n</svg>";
        assert!(super::inline(svg, 1).contains("}.raftlens .highlight .shape{}"));
    }
}
