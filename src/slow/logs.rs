//! Text and JSON reports on slow requests found in store logs.

use std::collections::BTreeSet;

use raftlens_tracer::explain::logged::Occurrence;
use raftlens_tracer::explain::{Explained, Group, ReadTotals};
use raftlens_tracer::model::TraceId;
use raftlens_tracer::write_duration;
use serde_json::{Value, json};

use crate::input_names::to_paste;
use crate::output::{note, say};
use crate::slow::json as slow_json;

/// Maximum number of verdicts and locations listed per group.
const MAX_KINDS: usize = 3;

/// Whether the input was logs instead of traces.
pub(crate) fn are_read(explained: &Explained) -> bool {
    let groups = [&explained.reads, &explained.writes].into_iter().flat_map(ReadTotals::groups);
    let mut slowest = groups.filter_map(|(_, group)| group.slowest.first());
    !explained.reads.logs().is_empty() || slowest.any(|slowest| slowest.read.facts.logged.is_some())
}

/// Prints the costliest cause with its next step, then slow reads and writes by cause.
pub(crate) fn tell(explained: &Explained, inputs: &[&str], top: usize) {
    let groups = [&explained.reads, &explained.writes].into_iter().flat_map(ReadTotals::groups);
    let most = groups.max_by_key(|(_, group)| group.total_ns);
    if let Some((name, first)) = most.and_then(|(name, it)| Some((name, it.slowest.first()?))) {
        say!("{name}: {}", first.verdict.sentence);
        say!("  next: {}\n", first.next_step());
    }
    let logs = explained.reads.logs();
    warn(explained);
    let names: BTreeSet<&str> = logs.nodes().map(|node| &*node.name).collect();
    if !names.is_empty() {
        say!("logs of {}", names.into_iter().collect::<Vec<_>>().join(", "));
    }
    for line in logs.clock_lines() {
        say!("{line}");
    }
    for line in logs.measured_lines() {
        say!("{line}");
    }
    let has_requests = explained.reads.count() + explained.writes.count() > 0;
    if !has_requests {
        say!("no slow requests: nothing in these logs says that one took long");
    }
    for (is_write, totals) in [(false, &explained.reads), (true, &explained.writes)] {
        let what = Noun::new(totals, is_write);
        if totals.count() > 0 {
            say!("\n{}, {} failed", what.count(totals.count()), totals.failed());
        }
        print_groups(totals, what, inputs, top);
    }
    if !has_requests {
        print_occurrences(&logs.occurrences(), top);
    }
}

/// Prints on stderr which parts of the logs were ignored.
fn warn(explained: &Explained) {
    for warning in explained.reads.logs().warnings() {
        note!("{warning}");
    }
}

/// Prints node events that may have blocked requests, when no slow request was logged.
fn print_occurrences(occurrences: &[Occurrence], top: usize) {
    if !occurrences.is_empty() {
        say!("but this happened, and requests may have waited for it:");
    }
    for it in occurrences.iter().take(top) {
        let times = if it.count == 1 { String::new() } else { format!(", {} times", it.count) };
        let took = it.longest_ns.map(|ns| format!(", up to {}", write_duration(ns)));
        say!("\n{} of {}{times}{}", it.what.as_str(), it.node.name, took.unwrap_or_default());
        say!("    - {}", it.place);
        if let Some(next) = it.next {
            say!("  next: {next}");
        }
    }
}

/// Singular and plural noun for the slow items.
#[derive(Clone, Copy)]
struct Noun {
    one: &'static str,
    many: &'static str,
}

impl Noun {
    fn new(totals: &ReadTotals, is_write: bool) -> Noun {
        let groups = totals.groups();
        let first = groups.first().and_then(|(_, group)| group.slowest.first());
        let mut told = groups.iter().flat_map(|(_, group)| &group.slowest);
        let mut of_store = |store: &str| {
            told.all(|slowest| {
                slowest.read.facts.logged.as_ref().is_some_and(|logged| *logged.store == *store)
            }) && first.is_some()
        };
        let (one, many) = match first.and_then(|slowest| slowest.read.facts.mode.as_deref()) {
            Some("apply") => {
                ("write that a member was slow to apply", "writes that members were slow to apply")
            }
            Some("request to a store") => ("slow request to a store", "slow requests to stores"),
            Some("event") => (
                "thing that took too long, and no request",
                "things that took too long, and no requests",
            ),
            _ if is_write => ("slow write", "slow writes"),
            // A database logs statements, which may both read and write.
            _ if of_store("TiDB") => ("slow statement", "slow statements"),
            _ => ("slow read", "slow reads"),
        };
        Noun { one, many }
    }

    fn count(self, count: usize) -> String {
        format!("{count} {}", if count == 1 { self.one } else { self.many })
    }
}

fn print_groups(totals: &ReadTotals, what: Noun, inputs: &[&str], top: usize) {
    let groups = totals.groups();
    for (name, group) in groups.iter().take(top) {
        print_group(name, group, what, inputs);
    }
    if groups.len() > top {
        say!("\n{} more groups: --top {}", groups.len() - top, groups.len());
    }
}

fn print_group(name: &str, group: &Group, what: Noun, inputs: &[&str]) {
    let Some(first) = group.slowest.first() else { return };
    // Point events have no duration.
    let time = match group.total_ns {
        0 => String::new(),
        ns => format!(", {} together", write_duration(ns)),
    };
    say!("\n{name}: {}{time}", what.count(group.count));
    let sentences = group.sentences();
    for (sentence, count) in sentences.iter().take(MAX_KINDS).filter(|_| sentences.len() > 1) {
        say!("  {count} of {}: {sentence}", group.count);
    }
    let places = group.places();
    let shown = places.iter().take(MAX_KINDS).map(|(place, count)| format!("{place} ({count})"));
    say!("  asked: {}", shown.collect::<Vec<_>>().join(", "));
    let slowest = match first.read.duration_ns {
        0 => "one of them".to_owned(),
        ns => format!("the slowest, {}", write_duration(ns)),
    };
    say!("  {slowest}: {}", first.verdict.sentence);
    for line in &first.verdict.evidence {
        say!("    - {line}");
    }
    say!("  next: {}", first.next_step());
    // A node event has no trace.
    if first.read.trace_id != TraceId::default() {
        say!("  see:  raftlens explain {} {}", to_paste(inputs), first.read.trace_id);
    }
}

/// The report as JSON: reads in the same form as for traces, plus log-specific fields.
pub(crate) fn as_json(explained: &Explained, top: usize) -> Value {
    warn(explained);
    let mut found = slow_json::reads(explained, top);
    let logs = explained.reads.logs();
    let nodes = logs.nodes().map(|node| json!({"name": &*node.name, "file": &*node.file}));
    let writes = explained.writes.groups().into_iter().take(top).map(|(name, group)| {
        let first = group.slowest.first();
        json!({
            "name": name,
            "count": group.count,
            "total_ns": group.total_ns,
            "verdict": first.map(|slowest| &slowest.verdict.sentence),
            "evidence": first.map(|slowest| &slowest.verdict.evidence),
            "next": first.map(|slowest| slowest.next_step()),
        })
    });
    let writes: Vec<Value> = writes.collect();
    let occurrences = logs.occurrences();
    let occurrences = occurrences.iter().take(top).map(|event| {
        json!({
            "node": &*event.node.name,
            "what": event.what.as_str(),
            "count": event.count,
            "longest_ns": event.longest_ns,
            "place": event.place,
            "next": event.next,
        })
    });
    if let Value::Object(found) = &mut found {
        // Keep causes under `groups` even if only writes were slow.
        if explained.reads.count() == 0 {
            found.insert("groups".to_owned(), writes.clone().into());
        }
        found.insert("occurrences".to_owned(), occurrences.collect());
        found.insert("nodes".to_owned(), nodes.collect());
        found.insert("measured".to_owned(), logs.measured_lines().into());
        found.insert("writes".to_owned(), explained.writes.count().into());
        found.insert("write_groups".to_owned(), writes.into());
    }
    found
}
