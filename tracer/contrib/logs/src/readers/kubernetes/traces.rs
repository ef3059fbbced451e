//! Parses the multi-line request traces in the log of the Kubernetes API server:
//!
//! ```text
//! I0312 09:14:04.690746  1 trace.go:205] Trace[7]: "List" url:/api/v1/pods (12-Mar-2021 09:13:57.882) (total time: 6911ms):
//! Trace[7]: ---"Listing from storage done" 5412ms (09:14:03.190)
//! Trace[7]: ---"Writing http response done" count:41220 1499ms (09:14:04.690)
//! Trace[7]: [6.911402018s] [6.911402018s] END
//! ```

use std::collections::BTreeMap;

use raftlens_formats::internal::calendar::year_of;
use raftlens_formats::internal::format::node_spans::number;
use raftlens_formats::internal::format::{
    KUBERNETES, id_of, parse_duration, parse_timestamp, resource, text,
};
use raftlens_model::{ArcStr, Span, SpanId, SpanKind, Status, TraceId, TraceSet, WaitState};

use super::storage_traces::StorageTraces;
use crate::readers::records::details;

/// End times within this many nanoseconds count as simultaneous.
pub(super) const SAME_NS: u64 = 5_000_000;
/// Maximum number of concurrently open requests.
const OPEN_MAX: usize = 1_024;
/// Subresources whose requests stream until the client disconnects.
pub(crate) const LONG_RUNNING: [&str; 5] = ["exec", "attach", "portforward", "log", "proxy"];
/// Maps words in a step's name to its wait state; the first match wins. Most steps are named after
/// the work that they completed.
const STEPS: [(&str, WaitState); 17] = [
    ("APF queue", WaitState::Queue),
    // Admission webhooks are called before the write.
    ("webhook", WaitState::Admission),
    ("About to store object in database", WaitState::Admission),
    ("About to Encode", WaitState::Admission),
    // Such a step has the time before the work that it names. Only a response follows a storage call.
    ("About to write a response", WaitState::Agreement),
    ("About to ", WaitState::Unattributed),
    ("Writing http response", WaitState::Client),
    ("Write call", WaitState::Client),
    ("storage", WaitState::Agreement),
    ("etcd", WaitState::Agreement),
    ("Transaction committed", WaitState::Agreement),
    ("Txn call", WaitState::Agreement),
    ("database", WaitState::Agreement),
    ("initial value restored", WaitState::Agreement),
    ("Extracted", WaitState::Agreement),
    // k3s had its database behind the same interface.
    ("SQL", WaitState::Agreement),
    ("", WaitState::Unattributed),
];

/// A request with lines still to come.
#[derive(Debug, Default)]
pub(crate) struct OpenTrace {
    pub(crate) name: String,
    pub(crate) detail: String,
    pub(crate) audit_id: Option<String>,
    /// Whether it has the key of an object, which storage steps log from 1.25 on.
    pub(crate) has_key: bool,
    pub(crate) start_ns: u64,
    pub(crate) took_ns: u64,
    pub(crate) line: u64,
    pub(crate) steps: Vec<(String, u64)>,
    /// The enclosing step of the next steps, and its remaining self time.
    pub(crate) around: Option<(String, u64)>,
    /// The last enclosing step that ended: its index, and its end as a time of day.
    pub(crate) ended: Option<(usize, u64)>,
    pub(crate) keys: Option<u64>,
    pub(crate) bytes: Option<u64>,
    /// The webhook that took longest, with its duration.
    pub(crate) webhook: Option<(u64, String)>,
    /// The error of a step that failed.
    pub(crate) error: Option<String>,
}

/// The request traces that are being parsed.
#[derive(Debug, Default)]
pub(crate) struct Traces {
    /// `None` for a trace that is no request.
    open: BTreeMap<String, Option<OpenTrace>>,
    storage: StorageTraces,
    /// The service name of the API server, if it is known.
    pub(crate) service: Option<&'static str>,
    pub(crate) has_emitted: bool,
    /// The ID in the last header. If that was damaged, it has been counted already.
    last_header: String,
    /// The year of the last request; other lines omit theirs.
    pub(crate) year: Option<u64>,
    /// End time of the request whose header was read, in UTC if the header has a zone.
    pub(crate) ended_ns: Option<u64>,
    /// Send time and size of the last response whose size was logged.
    answer: (u64, u64),
    /// Resource index of the API server in the current batch.
    resource: Option<u32>,
}

/// The first line of a trace.
pub(crate) enum Header<'a> {
    /// A request that the API server served, or a part of one.
    OfRequest,
    /// Anything else that took long, in any component.
    OfOperation { name: &'a str, took: &'a str },
}

/// Returns whether a header with this name is that of a request to an API server.
fn is_request(name: &str, header: &str) -> bool {
    /// The first words of the traces of `k8s.io/apiserver`, in its handlers, storage and admission.
    const NAMES: [&str; 13] = [
        "Get",
        "List",
        "Watch",
        "Create",
        "Update",
        "Patch",
        "Delete",
        "Connect",
        "GuaranteedUpdate",
        "SerializeObject",
        "cacher",
        "Call mutating",
        "Call validating",
    ];

    let is_start = |start: &&str| {
        name.strip_prefix(start).is_some_and(|rest| !rest.starts_with(char::is_alphabetic))
    };
    NAMES.iter().any(is_start)
        || name.contains("etcd")
        || ["audit-id:", " url:/", ",url:/"].iter().any(|field| header.contains(field))
}

impl OpenTrace {
    /// Adds a step. From 1.26 on steps are nested, in brackets that span several lines.
    fn step(&mut self, text: &str, name: &str) {
        if text.starts_with("[\"") {
            self.leave();
            self.has_key |= text.contains("key:/");
            let (took_ns, start_ns) = (took(text), parse_step_start(text));
            self.webhook =
                self.webhook.take().max(field_in(text, "webhook:").map(|name| (took_ns, name)));
            // The enclosing step was logged earlier, and keeps only the remainder.
            if let Some((at, end_ns)) = self.ended
                && start_ns < end_ns
                && let Some((_, left_ns)) = self.steps.get_mut(at)
            {
                *left_ns = left_ns.saturating_sub(took_ns);
            }
            self.ended = Some((self.steps.len(), start_ns.saturating_add(took_ns)));
            self.around = Some((name.to_owned(), took_ns));
        } else if text.contains("---\"") {
            let took_ns = took(text);
            let name = match &mut self.around {
                Some((around, left_ns)) => {
                    *left_ns = left_ns.saturating_sub(took_ns);
                    format!("{around}: {name}")
                }
                None => name.to_owned(),
            };
            self.steps.push((name, took_ns));
            self.error = self.error.take().or_else(|| error_in(text));
            self.keys = self.keys.or(number_after(text, "count:"));
            self.bytes = self.bytes.max(number_after(text, "size:"));
        }
        if text.ends_with(")]") {
            self.leave();
        }
    }

    pub(super) fn end_ns(&self) -> u64 {
        self.start_ns.saturating_add(self.took_ns)
    }

    pub(super) fn is_read(&self) -> bool {
        // The watch cache serves only reads.
        ["List", "Get", "Watch", "list ", "get ", "cacher"]
            .iter()
            .any(|word| self.name.starts_with(word))
            || ["method:GET", "verb:GET", "verb:LIST"].iter().any(|word| self.detail.contains(word))
    }

    /// Whether the request is for a streaming subresource of a pod, a service or a node.
    fn is_long_running(&self) -> bool {
        let Some((_, path)) = self.detail.split_once("/api/v1/") else { return false };
        let path = path.split(['"', ',', ' ', '?']).next().unwrap_or_default();
        let position = if path.starts_with("namespaces/") { 4 } else { 2 };
        path.split('/').nth(position).is_some_and(|name| LONG_RUNNING.contains(&name))
    }

    /// Closes the enclosing step with its self time.
    fn leave(&mut self) {
        if let Some(around) = self.around.take() {
            self.ended = self.ended.map(|(_, end_ns)| (self.steps.len(), end_ns));
            self.steps.push(around);
        }
    }
}

/// Parses `[5.73s] [2.1s] Listing from storage done`: a step's end offset, duration and name.
fn parse_legacy_step(text: &str) -> Option<(u64, &str)> {
    let (_, behind) = text.strip_prefix('[')?.split_once("] [")?;
    let (took, name) = behind.split_once("] ")?;
    Some((parse_duration(took)?, name))
}

/// Returns whether `line` is the first line of a request and lacks the total time at its end.
pub(crate) fn is_truncated_header(line: &str) -> bool {
    let total = || line.split_once("(total time: ").is_some_and(|(_, rest)| rest.contains(')'));
    is_header(line) && !total()
}

/// Returns whether `line` is the first line of a request.
pub(crate) fn is_header(line: &str) -> bool {
    line.contains(" trace.go:") && line.contains("]: \"")
}

/// Returns the wait state of a step.
pub(super) fn state_of(step: &str, has_key: bool) -> WaitState {
    // From 1.25 on admission ends at `About to Encode`, and this step waits for a lease from etcd.
    // Before that it may be either, and so has no wait state.
    if has_key && step.ends_with("Transaction prepared") {
        return WaitState::Agreement;
    }
    STEPS
        .iter()
        .find(|(words, _)| step.contains(words))
        .map_or(WaitState::Unattributed, |step| step.1)
}

/// Parses a step's duration: `---"Listing from storage done" count:3 5412ms (09:14:03.190)`.
fn took(step: &str) -> u64 {
    let before = step.rsplit_once(" (").map_or(step, |(before, _)| before);
    before.rsplit(' ').next().and_then(parse_duration).unwrap_or(0)
}

/// Parses the error of `---"Txn call failed" err:context canceled 14997ms (17:40:02.172)`.
fn error_in(step: &str) -> Option<String> {
    let (_, behind) = step.split_once(" failed\" err:")?;
    let (error, _took) = behind.rsplit_once(" (")?.0.rsplit_once(' ')?;
    Some(error.chars().take(400).collect())
}

/// Parses the start of an enclosing step, as a time of day: `(09:41:35.165)`.
fn parse_step_start(step: &str) -> u64 {
    let time = step.rsplit_once(" (").map_or("", |(_, time)| time);
    let parts = time.trim_end_matches([')', ']']).split([':', '.']);
    let numbers = parts.filter_map(|part| part.parse::<u64>().ok());
    // Hours, minutes, seconds and milliseconds.
    numbers
        .zip([3_600_000, 60_000, 1_000, 1])
        .map(|(number, ms)| number.saturating_mul(ms))
        .sum::<u64>()
        * 1_000_000
}

/// Returns the value after a key such as `webhook:`.
fn field_in(step: &str, key: &str) -> Option<String> {
    step.split_once(key)?.1.split([',', ' ']).next().map(str::to_owned)
}

/// Returns the number after `name`.
fn number_after(step: &str, name: &str) -> Option<u64> {
    let behind = step.split_once(name)?.1;
    behind.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}

/// Returns the text between `from` and `to`.
fn between<'a>(text: &'a str, from: &str, to: &str) -> Option<&'a str> {
    text.split_once(from)?.1.split(to).next()
}

/// `12-Mar-2021 09:13:57.883`, or `started: 2018-02-09 15:09:29.078 +0000 UTC`.
fn start_of(text: &str, year: u64) -> Option<u64> {
    if let Some(log_time) = between(text, "(started: ", ")") {
        return parse_timestamp(log_time.as_bytes(), year).map(|log_time| log_time.ns);
    }
    let (_, behind) =
        text.rsplit_once(") (total time: ").map(|(before, _)| before.rsplit_once('('))??;
    let (date, time) = behind.split_once(' ')?;
    let mut parts = date.split('-');
    let (day, month, year_of) = (parts.next()?, parts.next()?, parts.next()?);
    parse_timestamp(format!("{month} {day} {time}").as_bytes(), year_of.parse().ok()?)
        .map(|log_time| log_time.ns)
}

/// Returns the year in the first header among some lines. The other lines of klog have none.
pub(crate) fn year_in_header(lines: &[u8]) -> Option<u64> {
    let found = memchr::memmem::find(lines, b") (total time: ")?;
    let start = memchr::memrchr(b'\n', &lines[..found]).map_or(0, |end| end + 1);
    let line = lines[start..].split(|byte| *byte == b'\n').next()?;
    year_of(start_of(&String::from_utf8_lossy(line), 0)?)
}

impl Traces {
    /// Returns whether `body` is the last line of a request whose header was not read.
    pub(crate) fn lacks_header(&self, body: &str) -> bool {
        body.trim_end().ends_with("END")
            && between(body, "Trace[", "]:")
                .is_some_and(|id| !self.open.contains_key(id) && id != self.last_header)
    }

    /// Parses a line, and returns it if it is a header. A request is emitted at its last line.
    pub(crate) fn line<'a>(
        &mut self,
        body: &'a str,
        at: (u64, u64),
        traces: &mut TraceSet,
    ) -> Option<Header<'a>> {
        let (id, rest) = body.split_once("Trace[")?.1.split_once("]:")?;
        if is_header(body) {
            id.clone_into(&mut self.last_header);
        }

        let rest = rest.trim();
        if rest.contains("(total time: ") {
            // Old versions omit the last line of a trace if it is short, so many stay open.
            if self.open.len() >= OPEN_MAX {
                self.close_all(traces);
            }
            return self.header(id, rest, at);
        }
        if rest.ends_with("END") {
            let open = self.open.remove(id)??;
            self.close(open, traces);
            return None;
        }

        let open = self.open.get_mut(id)?.as_mut()?;
        match parse_legacy_step(rest) {
            Some((took_ns, name)) => open.steps.push((name.to_owned(), took_ns)),
            None => open.step(rest, between(rest, "\"", "\"").unwrap_or_default()),
        }
        None
    }

    /// Opens the trace whose header has `rest` after its id.
    fn header<'a>(
        &mut self,
        id: &str,
        rest: &'a str,
        (line, year): (u64, u64),
    ) -> Option<Header<'a>> {
        // `1097m` is what truncation leaves of `1097ms)`.
        let (took, _) = rest.split_once("(total time: ")?.1.split_once(')')?;
        let (took_ns, start_ns) = (parse_duration(took)?, start_of(rest, year)?);
        self.year = year_of(start_ns);
        self.ended_ns = Some(start_ns.saturating_add(took_ns));

        let name = between(rest, "\"", "\"").unwrap_or_default();
        if !is_request(name, rest) {
            self.open.insert(id.to_owned(), None);
            return Some(Header::OfOperation { name, took });
        }

        let detail = rest.split(" (").next().unwrap_or(rest);
        let open = OpenTrace {
            name: name.to_owned(),
            detail: detail.chars().take(400).collect(),
            audit_id: field_in(rest, "audit-id:"),
            has_key: rest.contains("key:/"),
            start_ns,
            took_ns,
            line,
            webhook: field_in(rest, "webhook:").map(|name| (took_ns, name)),
            ..OpenTrace::default()
        };
        self.open.insert(id.to_owned(), Some(open));
        Some(Header::OfRequest)
    }

    /// Adds the trace of a request.
    pub(crate) fn emit(&mut self, open: OpenTrace, traces: &mut TraceSet) {
        if open.is_long_running() {
            return;
        }
        self.has_emitted = true;

        let place = *self.resource.get_or_insert_with(|| {
            let place = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
            traces.resources.push(resource(self.service.unwrap_or(KUBERNETES), None, None, None));
            place
        });
        let mut open = open;
        open.leave();
        // The response size is logged by the serialization trace, which ends at the same time.
        let end_ns = open.start_ns.saturating_add(open.took_ns);
        match open.bytes {
            Some(bytes) => self.answer = (end_ns, bytes),
            None if self.answer.0.abs_diff(end_ns) <= SAME_NS => open.bytes = Some(self.answer.1),
            None => {}
        }
        let is_read = open.is_read();
        let line = open.line.to_le_bytes();
        let id = id_of(&[open.detail.as_bytes(), &open.start_ns.to_le_bytes(), &line]);
        let root = Span {
            trace_id: TraceId(id),
            span_id: SpanId((id as u64).max(1)),
            name: ArcStr::from(&*open.name),
            kind: SpanKind::Server,
            start_ns: open.start_ns,
            end_ns: open.start_ns.saturating_add(open.took_ns),
            resource: place,
            scope_name: "raftlens.log".into(),
            ..Span::default()
        };
        let mut now = root.start_ns;
        let mut spans = Vec::with_capacity(open.steps.len());
        // `List etcd3` is all storage, and has no steps.
        let whole = [(open.name.clone(), open.took_ns)];
        let steps = if open.steps.is_empty() { &whole[..] } else { &open.steps };
        for (at, (name, took_ns)) in steps.iter().enumerate() {
            let end_ns = now.saturating_add(*took_ns).min(root.end_ns);
            let state = state_of(name, open.has_key);
            let child = id_of(&[&id.to_le_bytes(), &at.to_le_bytes()]);
            spans.push(Span {
                trace_id: root.trace_id,
                span_id: SpanId((child as u64).max(1)),
                parent_span_id: Some(root.span_id),
                name: ArcStr::from(&**name),
                kind: SpanKind::Internal,
                start_ns: now,
                end_ns,
                resource: place,
                scope_name: root.scope_name.clone(),
                attributes: vec![text("wait.state", state.as_str())],
                ..Span::default()
            });
            now = end_ns;
        }
        let is_most =
            |layer: &&str| steps.iter().any(|(name, ns)| name == layer && *ns > open.took_ns / 2);
        let tag = [details::AUTHORIZATION, details::AUTHENTICATION].into_iter().find(is_most);
        let mut root = root;
        root.attributes = vec![
            text("log.request", if is_read { "read" } else { "write" }),
            number("log.line", open.line),
            text("request", open.detail),
        ];
        root.attributes.extend(
            open.audit_id.map(|id| text(raftlens_model::internal::view::LOGGED_AUDIT_ID, id)),
        );
        root.attributes.extend(open.keys.map(|keys| number("engine.keys", keys)));
        root.attributes.extend(open.bytes.map(|bytes| number("response.bytes", bytes)));
        root.attributes.extend(open.webhook.map(|(_, name)| text(details::WEBHOOK, name)));
        root.attributes.extend(tag.map(|tag| text(details::TAG, tag)));
        if let Some(error) = open.error {
            root.attributes.push(text("error", &*error));
            root.status = Status::Error(error.into());
        }
        traces.spans.push(root);
        traces.spans.append(&mut spans);
    }

    /// Emits the requests that are unfinished at the end of the log.
    pub(crate) fn finish(&mut self, traces: &mut TraceSet) {
        self.close_all(traces);
        for call in self.storage.finish() {
            self.emit(call, traces);
        }
    }

    /// Ends a trace, and emits it unless it may be a part of a later one.
    fn close(&mut self, mut open: OpenTrace, traces: &mut TraceSet) {
        open.leave();
        self.has_emitted |= !open.is_long_running();
        for complete in self.storage.add(open) {
            self.emit(complete, traces);
        }
    }

    /// Ends all open traces, in the order of their lines.
    fn close_all(&mut self, traces: &mut TraceSet) {
        let open = std::mem::take(&mut self.open).into_values().flatten();
        let by_line: BTreeMap<_, _> = open.map(|open| (open.line, open)).collect();
        for open in by_line.into_values() {
            self.close(open, traces);
        }
    }

    /// Resets the resource indices for the next batch.
    pub(crate) fn reset_resources(&mut self) {
        self.resource = None;
    }
}
