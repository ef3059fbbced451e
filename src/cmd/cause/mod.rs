//! `raftlens cause`: shows an entry of the catalog of causes, or lists all labels.

#[cfg(test)]
mod page;

use std::process::ExitCode;

use anyhow::Result;
use clap::Args;
use raftlens_tracer::analysis::catalog::{self, Advice, Entry};
use raftlens_tracer::document::Align::Left;
use raftlens_tracer::document::{Document, Table};
use serde_json::{Value, json};

use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::report_args::ColorArgs;
use crate::output;

/// Arguments of `raftlens cause`.
#[derive(Debug, Args)]
pub(crate) struct CauseArgs {
    /// The label of a finding, such as disk_sync or "concurrency limit". Without one, all labels are
    /// listed.
    #[arg(value_name = "LABEL")]
    words: Vec<String>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    #[command(flatten)]
    color: ColorArgs,
}

pub(crate) fn run(args: &CauseArgs) -> Result<ExitCode> {
    // A label of several words needs no quotes.
    let name = args.words.join(" ");
    let entry = if name.is_empty() { None } else { Some(find(&name)?) };

    if args.json {
        let all = || catalog::entries().map(as_json).collect();
        output::pretty_json(&entry.map_or_else(all, as_json));
        return Ok(ExitCode::SUCCESS);
    }

    let mut document = Document::new(args.color.options());
    match entry {
        Some(entry) => render_entry(&mut document, entry),
        None => render_list(&mut document),
    }
    output::document(&document);
    Ok(ExitCode::SUCCESS)
}

/// Returns the entry of a label, or an error that names the related labels.
fn find(name: &str) -> Result<&'static Entry, Usage> {
    if let Some(entry) = catalog::find(name) {
        return Ok(entry);
    }

    let related: Vec<&str> = catalog::search(name).iter().map(|entry| &*entry.label).collect();
    let advice = match related.is_empty() {
        true => "`raftlens cause` lists all labels".to_owned(),
        false => format!("related labels: {}", related.join(", ")),
    };
    Err(Usage(format!("no cause is called `{name}`; {advice}")))
}

fn render_entry(document: &mut Document, entry: &'static Entry) {
    document.finding(&entry.label, &entry.summary);
    document.blank().paragraph(&entry.meaning);
    document.heading("Evidence").paragraph(&entry.evidence);

    document.heading("What to do");
    for step in entry.advice() {
        document.item(describe(step));
    }

    document.heading("It is fixed when").paragraph(&entry.confirm);
    document.blank().help("after a fix, run the same command on new data from the same load");
}

/// Returns a step, after the store that it applies to.
fn describe(step: Advice) -> String {
    match step.store {
        Some(store) => format!("{store}: {}", step.text),
        None => step.text.to_owned(),
    }
}

fn render_list(document: &mut Document) {
    for group in catalog::groups() {
        let mut table = Table::new([("", Left), ("", Left)]);
        for entry in &group.entries {
            table.row([&entry.label, &entry.summary]);
        }
        document.heading(&group.title).table(table);
    }
    document.blank().help("`raftlens cause LABEL` explains one of them");
}

fn as_json(entry: &'static Entry) -> Value {
    let step = |step: Advice| json!({"store": step.store, "text": step.text});
    json!({
        "label": entry.label,
        "summary": entry.summary,
        "meaning": entry.meaning,
        "evidence": entry.evidence,
        "advice": entry.advice().into_iter().map(step).collect::<Value>(),
        "confirm": entry.confirm,
    })
}
