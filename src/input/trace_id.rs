//! Parses and resolves trace IDs and ID prefixes from the command line.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use anyhow::Result;
use raftlens_analysis::internal::analysis::Replayed;
use raftlens_analysis::internal::prepare::TraceQuery;
use raftlens_model::internal::view::LOGGED_AUDIT_ID;
use raftlens_tracer::analysis::{Analysis, Input};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::args::usage::Usage;

/// Hexadecimal digits in a full ID.
const DIGITS: usize = 32;
/// Maximum number of IDs listed for an ambiguous prefix.
const MAX_LISTED: usize = 5;
/// The attributes with the audit ID of a Kubernetes request: in its spans, and from its log lines.
const AUDIT_KEYS: [&str; 2] = ["audit-id", LOGGED_AUDIT_ID];

/// Parses a full ID.
pub(crate) fn parse(text: &str) -> Result<TraceId> {
    parse_hex(text).ok_or_else(|| {
        Usage(format!("trace id {text}: give up to {DIGITS} hexadecimal digits")).into()
    })
}

fn parse_hex(text: &str) -> Option<TraceId> {
    let digits = text.len() <= DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    u128::from_str_radix(text, 16).ok().filter(|_| digits).map(TraceId)
}

/// Resolves `query` to a trace: an exact ID, in the input's or raftlens' notation, or else a unique
/// prefix. A well-formed ID that matches no trace is returned as is.
pub(crate) fn find(traces: &TraceSet, query: &str) -> Result<TraceId> {
    let found = among(traces.spans.iter().map(|span| span.trace_id), query)?;
    if let Some(id) = found.or_else(|| by_audit_id(traces, &query.to_ascii_lowercase())) {
        return Ok(id);
    }

    if query.split('-').map(str::len).eq([8, 4, 4, 4, 12]) {
        let message = format!(
            "{query}: no trace or audit ID; without spans, only requests of 500 ms or more are kept"
        );
        return Err(Usage(message).into());
    }
    parse(query)
}

/// Returns the one of `ids` that `text` is, or is the start or the lower half of. Fails if there are several.
pub(crate) fn among(ids: impl Iterator<Item = TraceId>, text: &str) -> Result<Option<TraceId>> {
    let query = TraceQuery::new(text);
    let has_lower_half = |id: TraceId| query.equals(TraceId(u128::from(id.0 as u64)));
    let mut found: BTreeSet<TraceId> =
        ids.filter(|id| query.matches(*id) || has_lower_half(*id)).collect();

    // The lower 64 bits are the last resort. They are all that a system with 64-bit IDs shows.
    if found.iter().any(|id| query.matches(*id)) {
        found.retain(|id| query.matches(*id));
    }
    let exact = found.iter().find(|id| query.equals(**id));
    if exact.is_some() || found.len() <= 1 {
        return Ok(exact.or(found.first()).copied());
    }

    let listed: Vec<_> = found.iter().take(MAX_LISTED).map(ToString::to_string).collect();
    let more = if found.len() > MAX_LISTED { ", ..." } else { "" };
    Err(Usage(format!(
        "trace id {text}: ambiguous, {} traces match: {}{more}",
        found.len(),
        listed.join(", ")
    ))
    .into())
}

/// Whether any span in the `inputs` of an analysis has `text` as its trace ID or audit ID.
pub(crate) fn occurs(analysis: &Analysis, inputs: Vec<Input>, text: &str) -> Result<bool> {
    let (query, start) = (TraceQuery::new(text), text.to_ascii_lowercase());
    let mut occurs = false;
    analysis.replay(inputs, Replayed { traces: None, is_verbatim: true }, &mut |chunk| {
        occurs = chunk.spans.iter().any(|span| query.matches(span.trace_id))
            || by_audit_id(&chunk, &start).is_some();
        if occurs { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    Ok(occurs)
}

/// Returns the trace of the Kubernetes request whose audit ID starts with `start`. Its spans say more
/// than its log lines, and so come first.
fn by_audit_id(traces: &TraceSet, start: &str) -> Option<TraceId> {
    /// The first group of a UUID, which is rarely ambiguous.
    const MIN_LENGTH: usize = 8;

    let mut keys = AUDIT_KEYS.iter().filter(|_| start.len() >= MIN_LENGTH);
    keys.find_map(|key| with_prefix(traces, key, start))
}

/// Returns the trace of the spans and that of the log lines of the Kubernetes request in `trace`.
pub(crate) fn records_of(traces: &TraceSet, trace: TraceId) -> Option<[TraceId; 2]> {
    let mut own = traces.spans.iter().filter(|span| span.trace_id == trace);
    let id = own.find_map(|span| {
        AUDIT_KEYS.iter().find_map(|key| span.text(key).filter(|id| !id.is_empty()))
    })?;
    let [traced, logged] = AUDIT_KEYS.map(|key| with_prefix(traces, key, id));
    Some([traced?, logged?])
}

/// Returns the trace of the longest span whose attribute starts with `start`.
fn with_prefix(traces: &TraceSet, key: &str, start: &str) -> Option<TraceId> {
    let spans =
        traces.spans.iter().filter(|span| span.text(key).is_some_and(|id| id.starts_with(start)));
    spans.max_by_key(|span| span.duration_ns()).map(|span| span.trace_id)
}

#[cfg(test)]
// Test helpers may panic.
#[allow(clippy::unwrap_used)]
mod tests {
    use raftlens_formats::internal::format::foreign_trace_id;
    use raftlens_tracer::model::Span;

    use super::*;

    #[test]
    fn id_prefixes_are_resolved() {
        let ids = [0x4bf9_2f35_77b3_4da6_a3ce_929d_0e0e_4736, 0x4bff << 112, 0x0a1b_2c3d_4e5f_6071];
        let span = |id: &u128| Span { trace_id: TraceId(*id), ..Span::default() };
        let traces = TraceSet { spans: ids.iter().map(span).collect(), ..TraceSet::default() };
        for (query, expected) in [
            ("4bf92f3577b34da6a3ce929d0e0e4736", ids[0]),
            ("4BF92F35", ids[0]),
            ("4bff", ids[1]),
            ("0a1b2c3d4e5f6071", ids[2]),
            ("0a1b", ids[2]),
            ("a1b2", ids[2]),
            // No match: the caller reports that.
            ("77", 0x77),
        ] {
            assert_eq!(find(&traces, query).unwrap(), TraceId(expected), "{query}");
        }
        let error = find(&traces, "4bf").unwrap_err().to_string();
        assert!(error.contains("2 traces match: 4bf92f35"), "{error}");
        assert!(find(&traces, "xyz").unwrap_err().to_string().contains("hexadecimal"));
    }

    #[test]
    fn foreign_ids_are_resolved() {
        let id = foreign_trace_id("urn:trace-7");
        let spans = vec![Span { trace_id: id, ..Span::default() }];
        let traces = TraceSet { spans, ..TraceSet::default() };
        assert_eq!(find(&traces, "urn:trace-7").unwrap(), id);
    }
}
