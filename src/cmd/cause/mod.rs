//! `raftlens cause`: shows or searches the entries of the catalog of causes, or lists all labels.

#[cfg(test)]
mod page;

use std::collections::BTreeSet;
use std::process::ExitCode;

use anyhow::Result;
use clap::Args;
use raftlens_analysis::internal::report::catalog;
use raftlens_analysis::internal::report::catalog::{Advice, Entry};
use raftlens_analysis::internal::show::document::Align::Left;
use raftlens_analysis::internal::show::document::{Document, Table};
use serde_json::{Value, json};

use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::report_args::ColorArgs;
use crate::output;

/// Arguments of `raftlens cause`.
#[derive(Debug, Args)]
pub(crate) struct CauseArgs {
    /// The label of a finding, such as disk_sync or "concurrency limit", or words to search for, such
    /// as NOSPACE. Without any, all labels are listed.
    #[arg(value_name = "LABEL")]
    words: Vec<String>,
    /// Show the advice for this system, such as etcd, TiKV or Vault.
    #[arg(long, value_name = "NAME", value_parser = parse_store)]
    store: Option<&'static str>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    #[command(flatten)]
    color: ColorArgs,
}

pub(crate) fn run(args: &CauseArgs) -> Result<ExitCode> {
    // A label of several words needs no quotes.
    let name = args.words.join(" ");
    let found = if name.is_empty() { Vec::new() } else { find(&name)? };
    let as_json = |entry| as_json(entry, args.store);

    if args.json {
        let all = || catalog::entries().map(as_json).collect();
        output::pretty_json(&found.first().copied().map_or_else(all, as_json));
        return Ok(ExitCode::SUCCESS);
    }

    let mut document = Document::new(args.color.options());
    match &found[..] {
        [] => render_list(&mut document),
        [entry, others @ ..] => {
            render_entry(&mut document, entry, args.store);
            render_others(&mut document, &name, others);
        }
    }
    output::document(&document);
    Ok(ExitCode::SUCCESS)
}

/// Returns the entry of a label, or else those that contain a text, the best first.
fn find(name: &str) -> Result<Vec<&'static Entry>, Usage> {
    let found = catalog::find(name).map_or_else(|| catalog::search(name), |entry| vec![entry]);
    if found.is_empty() {
        return Err(Usage(format!(
            "no cause mentions `{name}`; `raftlens cause` lists all labels"
        )));
    }
    Ok(found)
}

fn parse_store(name: &str) -> Result<&'static str, String> {
    catalog::store(name).ok_or_else(|| format!("one of {}", short_names(catalog::stores())))
}

/// Lists stores as `--store` takes them, each once.
fn short_names(stores: impl Iterator<Item = &'static str>) -> String {
    let names: BTreeSet<&str> = stores.map(catalog::short_name).collect();
    Vec::from_iter(names).join(", ")
}

fn render_entry(document: &mut Document, entry: &'static Entry, store: Option<&'static str>) {
    document.finding(&entry.label, &entry.summary);
    document.blank().paragraph(&entry.meaning);
    document.heading("Evidence").paragraph(&entry.evidence);

    document.heading("What to do");
    let (shown, of_others): (Vec<Advice>, Vec<Advice>) =
        advice(entry, store).into_iter().partition(|step| step.store.is_none() || store.is_some());
    for step in shown {
        document.item(step.text);
    }
    if !of_others.is_empty() {
        let stores = short_names(of_others.iter().filter_map(|step| step.store));
        document.item(format!("`--store NAME` gives the advice for {stores}"));
    }

    document.heading("It is fixed when").paragraph(&entry.confirm);
    document.blank().help("after a fix, run the same command on new data from the same load");
}

fn advice(entry: &'static Entry, store: Option<&'static str>) -> Vec<Advice> {
    store.map_or_else(|| entry.advice(), |store| entry.advice_for(store))
}

/// Lists the further entries that a search found.
fn render_others(document: &mut Document, text: &str, others: &[&Entry]) {
    if others.is_empty() {
        return;
    }

    let mut table = Table::new([("", Left), ("", Left)]);
    for entry in others {
        table.row([&entry.label, &entry.summary]);
    }
    document.heading(format!("Other entries that mention \"{text}\"")).table(table);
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

fn as_json(entry: &'static Entry, store: Option<&'static str>) -> Value {
    let step = |step: Advice| json!({"store": step.store, "text": step.text});
    json!({
        "label": entry.label,
        "summary": entry.summary,
        "meaning": entry.meaning,
        "evidence": entry.evidence,
        "advice": advice(entry, store).into_iter().map(step).collect::<Value>(),
        "confirm": entry.confirm,
    })
}
