//! Explains one Raft read or logged request: its cause, the evidence, and its waits.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::{Attribution, ThreadActivity, critical_path};
use raftlens_analysis::internal::results::figures::{count, time_range};
use raftlens_analysis::internal::results::wait_label;
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::internal::show::short_id;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_tracer::analysis::{
    Analysis, Cause, Confidence, Explanation, OtherCause, Population, Request, WaitState,
};
use raftlens_tracer::model::ArcStr;
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_views::internal::one_request::{ProblemKind, problems};
use raftlens_views::internal::statement_rows::add_statement_rows;
use raftlens_views::internal::waits;
use serde_json::{Value, json};

use super::{findings, request, tree};
use crate::cmd::slow::json::NOT_SLOW;

/// Up to this many reads of a trace are shown one by one; of more, as many groups.
const MAX_SHOWN: usize = 3;

/// Adds the reads and writes of one trace, the worst first. Many are summarized by their cause.
pub(super) fn render_all(
    document: &mut Document,
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    reads: &[&Request],
) {
    let Some(first) = reads.first() else { return };
    let mut view =
        JaegerExport::from_retained(&analysis.spans_around(first.trace_id), analysis).traces;
    for span in view.spans.iter_mut().filter(|span| analysis.store_request(span).is_some()) {
        // That view has one name for the reads of any store, and one for their writes.
        if let Some(at) = assembly.find(span.trace_id, span.span_id) {
            span.name = assembly.traces().spans[at].name.clone();
        }
    }
    let view = Assembly::new(&view);

    let mut reads = reads.to_vec();
    reads.sort_by_key(|read| Reverse((read.class, read.duration_ns)));
    if reads.len() <= MAX_SHOWN {
        return reads.iter().for_each(|read| render(document, analysis, assembly, &view, read));
    }

    let groups = group(&reads);
    for members in groups.iter().take(MAX_SHOWN) {
        render(document, analysis, assembly, &view, members[0]);
    }

    let mut table =
        Table::new([("requests", Right), ("total", Right), ("max", Right), ("cause", Left)]);
    for members in &groups {
        let total_ns = members.iter().map(|read| read.duration_ns).fold(0, u64::saturating_add);
        let cause = members[0].explanation().map_or(NOT_SLOW, |explanation| &explanation.headline);
        table.row([
            &*count(members.len(), noun(members[0])),
            &write_duration(total_ns),
            &write_duration(members[0].duration_ns),
            cause,
        ]);
    }
    document
        .heading(format!("all {} Raft requests of the trace (--json lists each):", reads.len()))
        .table(table);
}

/// Groups reads by class, cause and place, and keeps their order.
fn group<'a>(reads: &[&'a Request]) -> Vec<Vec<&'a Request>> {
    let mut groups: Vec<Vec<&Request>> = Vec::new();
    let mut indices = BTreeMap::new();
    for read in reads {
        let cause =
            read.explanation().map(|explanation| (explanation.label, &explanation.at_fault));
        let index = *indices.entry((noun(read), read.class, cause)).or_insert(groups.len());
        if index == groups.len() {
            groups.push(Vec::new());
        }
        groups[index].push(read);
    }
    groups
}

fn noun(read: &Request) -> &'static str {
    if read.population == Population::Writes { "write" } else { "read" }
}

/// Adds one read. `view` has its waits as spans, as Jaeger and the page show them.
fn render(
    document: &mut Document,
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    view: &Assembly<'_>,
    request: &Request,
) {
    let Some(read) = &request.waits_in(assembly) else { return };
    summary(document, analysis, assembly, request, read);

    // The verdict has the error of a failed read, and its refused attempts.
    let mut logged = problems(assembly, read.root);
    logged.retain(|(problem, _)| problem.kind != ProblemKind::Failure);
    findings::render_problems(document, &logged);
    if let Some(missed) = request.missed_write() {
        let cause = Cause::LinearizabilityViolation;
        document.finding(format!("cause[{}]", cause.as_str()), missed.headline());
        for line in missed.evidence() {
            document.item(line);
        }
    }
    if request.missed_write().is_none() || request.explanation().is_some() {
        verdict(document, analysis, request);
    }

    if !request.is_logged() {
        document.blank().table(super::waits::table(read, request));
    }

    if let Some(times) = read.statement_times() {
        add_statement_rows(document.blank(), &times.rows(), 1, "statement");
    }

    // The spans of any other logged request are its waits already.
    if request.is_logged() && !read.is_statement() || document.is_verbose() {
        let (spans, root) = match view.find(request.trace_id, request.span_id) {
            Some(root) if !request.is_logged() => (view, root),
            _ => (assembly, read.root),
        };
        let (path, end_ns) = (critical_path(spans, root), spans.traces().spans[root].end_ns);
        let tree = tree::table(spans, &path, end_ns, document.is_verbose(), false);
        document.blank().table(tree);
    }

    let is_traced_read = !request.is_logged() && request.population == Population::Reads;
    if let Some(document) = document.if_verbose().filter(|_| is_traced_read) {
        let mut table = Table::new([("", Left), ("", Left)]);
        for (key, value) in answers(read) {
            table.row([label(key), &value]);
        }
        document.heading("read path:").table(table);
        request::render_path(document, assembly, &critical_path(assembly, read.root));
    }

    document.blank();

    // The ordinary latency tail has no cause to give advice on.
    if request.missed_write().is_some() {
        document.help(Cause::LinearizabilityViolation.next_step());
    } else if let Some(explanation) = request.explanation().filter(|_| !request.is_tail()) {
        document.help(explanation.help);
    }
}

/// Adds the cause with its evidence. It has a label only if `raftlens slow` has that cause.
fn verdict(document: &mut Document, analysis: &Analysis, request: &Request) {
    let Some(Explanation { headline, confidence, evidence, wait_state, others, .. }) =
        request.explanation()
    else {
        document.blank().paragraph(NOT_SLOW);
        return;
    };

    match analysis.cause_tag(request) {
        Some(tag) if *confidence == Confidence::Confirmed => document.finding(tag, headline),
        Some(tag) => document.finding(tag, format!("{headline} ({confidence})")),
        None if request.is_tail() => document.heading(format!(
            "within the ordinary latency tail, so no finding; this one: {headline}"
        )),
        None => document.heading(headline),
    };

    // The table has the longest wait.
    let longest =
        wait_state.filter(|_| !request.is_logged()).map(|state| format!("{}: ", wait_label(state)));
    let is_in_table =
        |line: &&String| longest.as_ref().is_some_and(|start| line.starts_with(start));
    for line in evidence.iter().filter(|line| !is_in_table(line)) {
        document.item(line);
    }
    for OtherCause { explanation, lost_ns, .. } in others {
        let (lost, label) = (write_duration(*lost_ns), explanation.label);
        document.item(format!("{lost} of it went to cause[{label}]: {}", explanation.headline));
    }
}

fn summary(
    document: &mut Document,
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    request: &Request,
    read: &Attribution,
) {
    let facts = &read.facts;
    let root = assembly.traces().spans.get(read.root).map_or("request", |span| &span.name);
    let what = match (&facts.logged, facts.region) {
        (Some(logged), _) => format!("{root} on {}", logged.node.name),
        (None, Some(region)) => format!("{root}: {}, region {region}", waits::subject(read)),
        (None, None) => format!("{root}: {}", waits::subject(read)),
    };
    let median = request.p50_ns.map(|ns| waits::median(read, ns)).unwrap_or_default();
    let time = match analysis.logs() {
        Some(logs) if request.is_logged() => {
            let end_ns = read.start_ns.saturating_add(read.duration_ns);
            logs.date_style(&(read.start_ns..end_ns)).time_range(read.start_ns, read.start_ns)
        }
        _ => time_range(read.start_ns, read.start_ns),
    };
    let id = format!("trace {}", short_id(read.trace_id));
    document.summary([id, what, write_duration(read.duration_ns), time, median]);
}

/// Returns one read as JSON, with the steps of its read path and its time by wait state.
pub(super) fn as_json(request: &Request) -> Value {
    let mut object = crate::cmd::slow::json::request(request);
    if let Some(read) = request.waits() {
        object["shares"] = shares_as_json(read);
        if !read.retried.is_empty() {
            object["attempts"] =
                (0..read.retried.len()).map(|at| attempt_as_json(read, at)).collect();
        }
        if let Some(times) = read.statement_times() {
            object["statement_rows"] = json!(times.rows());
        }
        object["answers"] = answers(read)
            .into_iter()
            .map(|(what, answer)| json!({"what": what, "answer": answer}))
            .collect();
    }

    let others = request.explanation().map_or(&[][..], |it| &it.others);
    if !others.is_empty() {
        object["other_causes"] = others.iter().map(other_cause_as_json).collect();
    }
    if let Some(missed) = request.missed_write() {
        object["missed_write"] = json!({
            "trace_id": missed.write.trace_id.to_string(),
            "store_id": missed.write.store,
            "index": missed.write.index,
            "applied_index": missed.applied_index,
            "gap_ns": missed.gap_ns(),
        });
    }
    object
}

fn shares_as_json(read: &Attribution) -> Value {
    let shares = read.by_state().filter(|(_, ns)| *ns > 0);
    shares.map(|(state, ns)| json!({"state": state.as_str(), "ns": ns})).collect()
}

fn attempt_as_json(request: &Attribution, index: usize) -> Value {
    let attempt = &request.retried[index];
    json!({
        "number": request.attempt_number(index),
        "store_id": attempt.facts.store,
        "start_ns": attempt.start_ns,
        "duration_ns": attempt.duration_ns,
        "error": attempt.facts.error_name(),
        "shares": shares_as_json(attempt),
    })
}

fn other_cause_as_json(OtherCause { explanation, lost_ns, .. }: &OtherCause) -> Value {
    json!({
        "cause": explanation.cause.counted_as().as_str(),
        "at_fault": explanation.at_fault,
        "verdict": explanation.headline,
        "lost_ns": lost_ns,
    })
}

/// Returns the text label for a JSON key of [`answers`].
fn label(key: &'static str) -> &'static str {
    match key {
        "served by" => "read mode",
        "sent to the raftstore for" => "local read rejected",
        "carrier" => "ReadIndex batch",
        "acknowledged by" => "heartbeat acks",
        "follower hop" => "follower ReadIndex",
        "retries, changes of roles" => "retries, errors",
        "delayed by others" => "blocked by",
        key => key,
    }
}

/// Describes each step of the last attempt from the read's trace alone, under its JSON key. Missing
/// data is marked as not recorded.
fn answers(request: &Attribution) -> Vec<(&'static str, String)> {
    let (read, facts) = (request.last_attempt(), &request.last_attempt().facts);
    let not_recorded = || "not recorded".to_owned();
    let text = |value: &Option<ArcStr>| value.as_deref().map_or_else(not_recorded, str::to_owned);
    let time = |state| write_duration(read.in_state_ns(state));
    let start = read.shares.first().map_or(0, |share| share.from_ns);
    let since = |at: u64| write_duration(at.saturating_sub(start));
    let lease = match (&facts.lease, facts.lease_remaining_ns) {
        (None, _) => not_recorded(),
        (Some(state), remaining) => {
            let left = remaining.and_then(|ns| u64::try_from(ns).ok()).map(write_duration);
            let left = left.map(|time| format!(", {time} left")).unwrap_or_default();
            let by = facts.lease_renewed_by.as_deref();
            let by = by.map(|source| format!(", last renewed by {source}")).unwrap_or_default();
            format!("{state}{left}{by}")
        }
    };
    let acks: Vec<_> = facts
        .acks
        .iter()
        .map(|ack| format!("store {} after {}", ack.store, since(ack.at_ns)))
        .collect();
    let requests: Vec<_> = facts.read_index_requests_ns.iter().map(|at| since(*at)).collect();
    let retries = match (requests.len(), &facts.error) {
        (0 | 1, None) if request.facts.is_retried() => {
            format!("the client retried after an error: {}", text(&request.facts.reject))
        }
        (0 | 1, None) => "none recorded".to_owned(),
        (0 | 1, Some(error)) => error.to_string(),
        (count, _) => {
            format!("ReadIndex reached the leader {count} times, after {}", requests.join(", "))
        }
    };
    let hop = match facts.leader {
        None => "none recorded".to_owned(),
        Some(leader) => format!(
            "request to store {leader} {}, response {}, queued {}",
            time(WaitState::AskLeader),
            time(WaitState::LeaderAnswer),
            time(WaitState::HopMailbox)
        ),
    };
    let batch = match (facts.batch_leader, facts.batch) {
        (Some((trace, span)), reads) => {
            format!("led by span {span} of trace {trace}, batch of {reads} reads")
        }
        (None, 0 | 1) if facts.joined_renewal => "joined a lease renewal".to_owned(),
        (None, 0 | 1) => "not batched".to_owned(),
        (None, reads) if facts.joined_renewal => {
            format!("joined a lease renewal, batch of {reads} reads")
        }
        (None, reads) => format!("batch leader of {reads} reads"),
    };
    let last = facts.last.as_ref().map(|(name, store)| match store {
        Some(store) => format!("{name} on store {store}"),
        None => name.to_string(),
    });
    let listed =
        |items: Vec<String>| if items.is_empty() { not_recorded() } else { items.join(", ") };
    vec![
        ("served by", text(&facts.mode)),
        ("sent to the raftstore for", text(&facts.reject)),
        ("lease", lease),
        ("mailbox, poll batch", mailbox(read)),
        ("carrier", batch),
        ("acknowledged by", listed(acks)),
        (
            "quorum, apply, head of line",
            format!(
                "{}, {}, {}",
                time(WaitState::Quorum),
                write_duration(
                    read.in_state_ns(WaitState::ApplyLag) + read.in_state_ns(WaitState::Install)
                ),
                time(WaitState::HeadOfLine)
            ),
        ),
        ("follower hop", hop),
        ("retries, changes of roles", retries),
        (
            "snapshot",
            match facts.mode.as_deref() {
                Some("lease_shared") => "shared with an earlier read".to_owned(),
                _ => time(WaitState::EngineSnapshot),
            },
        ),
        ("last stage", last.unwrap_or_else(not_recorded)),
        ("delayed by others", delayed_by(read)),
    ]
}

/// Describes the read's wait in the mailbox and the poll batch, and the Raft thread's activity
/// during it.
fn mailbox(read: &Attribution) -> String {
    let time = |state| write_duration(read.in_state_ns(state));
    let waits = format!("{}, {}", time(WaitState::Mailbox), time(WaitState::PollBatch));
    let Some(stay) = read.facts.stay else { return waits };
    let (Some(disk), Some(poller)) = (stay.disk_ns, stay.poller_ns) else { return waits };
    let off_cpu = stay.wait_ns.saturating_sub(disk).saturating_sub(poller);
    let [disk, poller, off_cpu] = [disk, poller, off_cpu].map(write_duration);
    format!("{waits}; Raft thread: disk I/O {disk}, polling regions {poller}, off-CPU {off_cpu}")
}

/// Describes the other requests that delayed the read.
fn delayed_by(read: &Attribution) -> String {
    let mut others = Vec::new();
    if let Some((trace, span)) = read.facts.in_front {
        others.push(format!("the read ahead, span {span} of trace {trace}"));
    }
    for stay in read.facts.stays() {
        if let (ThreadActivity::Poller, Some(region), Some(store)) =
            (stay.largest().0, stay.region, stay.store)
        {
            others.push(format!("region {region} on the Raft thread of store {store}"));
        }
    }
    if let Some((trace, span)) = read.facts.batch_leader {
        others.push(format!("its batch leader, span {span} of trace {trace}"));
    }
    if others.is_empty() { "none recorded".to_owned() } else { others.join("; ") }
}
