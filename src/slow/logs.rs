//! What the logs of a store say of slow requests, as lines for a person at a terminal, and as JSON.

use std::collections::BTreeSet;

use raftlens_tracer::explain::logged::Occurrence;
use raftlens_tracer::explain::{Explained, Group, ReadTotals};
use raftlens_tracer::model::TraceId;
use raftlens_tracer::write_duration;
use serde_json::{Value, json};

use crate::input_names::to_paste;
use crate::output::{note, say};
use crate::slow::json as slow_json;

/// Sentences and places of a group that are told.
const MAX_KINDS: usize = 3;

/// Whether logs were read, and no traces.
pub(crate) fn are_read(explained: &Explained) -> bool {
    let groups = [&explained.reads, &explained.writes].into_iter().flat_map(ReadTotals::groups);
    let mut slowest = groups.filter_map(|(_, group)| group.slowest.first());
    !explained.reads.logs().is_empty() || slowest.any(|it| it.read.facts.logged.is_some())
}

/// The cause that cost most in one line, with what to do; then slow reads and slow writes, each with its
/// cause.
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
        let what = What::of(totals, is_write);
        if totals.count() > 0 {
            say!("\n{}, {} failed", what.count(totals.count()), totals.failed());
        }
        tell_groups(totals, what, inputs, top);
    }
    if !has_requests {
        tell_occurrences(&logs.occurrences(), top);
    }
}

/// Prints on stderr which parts of the logs were ignored.
fn warn(explained: &Explained) {
    for warning in explained.reads.logs().warnings() {
        note!("{warning}");
    }
}

/// What happened to the nodes, where no request is told that it may have held up.
fn tell_occurrences(occurrences: &[Occurrence], top: usize) {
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

/// What was slow.
#[derive(Clone, Copy)]
struct What {
    one: &'static str,
    many: &'static str,
}

impl What {
    fn of(totals: &ReadTotals, is_write: bool) -> What {
        let groups = totals.groups();
        let first = groups.first().and_then(|(_, group)| group.slowest.first());
        let mut told = groups.iter().flat_map(|(_, group)| &group.slowest);
        let mut of_store = |store: &str| {
            told.all(|it| it.read.facts.logged.as_ref().is_some_and(|it| *it.store == *store))
                && first.is_some()
        };
        let (one, many) = match first.and_then(|it| it.read.facts.mode.as_deref()) {
            Some("apply") => {
                ("write that a member was slow to apply", "writes that members were slow to apply")
            }
            Some("request to a store") => ("slow request to a store", "slow requests to stores"),
            Some("event") => (
                "thing that took too long, and no request",
                "things that took too long, and no requests",
            ),
            _ if is_write => ("slow write", "slow writes"),
            // A database logs statements, which read and write.
            _ if of_store("TiDB") => ("slow statement", "slow statements"),
            _ => ("slow read", "slow reads"),
        };
        What { one, many }
    }

    fn count(self, count: usize) -> String {
        format!("{count} {}", if count == 1 { self.one } else { self.many })
    }
}

fn tell_groups(totals: &ReadTotals, what: What, inputs: &[&str], top: usize) {
    let groups = totals.groups();
    for (name, group) in groups.iter().take(top) {
        tell_group(name, group, what, inputs);
    }
    if groups.len() > top {
        say!("\n{} more groups: --top {}", groups.len() - top, groups.len());
    }
}

fn tell_group(name: &str, group: &Group, what: What, inputs: &[&str]) {
    let Some(first) = group.slowest.first() else { return };
    // What only happened has no end.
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
    // What only happened to a node is no trace of its own.
    if first.read.trace_id != TraceId::default() {
        say!("  see:  raftlens explain {} {}", to_paste(inputs), first.read.trace_id);
    }
}

/// The same as JSON: reads as those of traces are told, and what there is beside them.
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
            "verdict": first.map(|it| &it.verdict.sentence),
            "evidence": first.map(|it| &it.verdict.evidence),
            "next": first.map(|it| it.next_step()),
        })
    });
    let writes: Vec<Value> = writes.collect();
    let occurrences = logs.occurrences();
    let occurrences = occurrences.iter().take(top).map(|it| {
        json!({
            "node": &*it.node.name,
            "what": it.what.as_str(),
            "count": it.count,
            "longest_ns": it.longest_ns,
            "place": it.place,
            "next": it.next,
        })
    });
    if let Value::Object(found) = &mut found {
        // Whoever asks for the cause finds it at one place, whatever was slow.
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
