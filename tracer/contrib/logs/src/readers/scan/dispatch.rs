//! Matches a line against its store's messages, and passes it to the node, statement or request trace
//! that it belongs to.

use std::borrow::Cow;

use raftlens_formats::internal::format::{KUBERNETES, LogTime};
use raftlens_model::{NodeEvent, TraceSet};

use super::program::{Program, Role};
use super::warnings::Warnings;
use crate::readers::kubernetes::audit::{Audit, Outcome};
use crate::readers::kubernetes::traces as kube_traces;
use crate::readers::kubernetes::traces::{Header, Traces};
use crate::readers::messages::matcher::{Pattern, StoreMatcher};
use crate::readers::messages::schema::{ErrorTag, EventKind, Field, MessageKind, Store};
use crate::readers::messages::services::{ETCD, KUBERNETES_CLIENT};
use crate::readers::messages::template::Values;
use crate::readers::records::identity::{Author, Identity, IdentityNodes};
use crate::readers::records::node::{Entry, EventRecord};
use crate::readers::records::{details, spans};
use crate::readers::syntax::brackets::{self, Pair};
use crate::readers::syntax::line::{self, Body, Line};
use crate::readers::syntax::pairs;
use crate::readers::tidb::Statements;

/// Number of leading bytes searched for the timestamp of a bracketed line.
const TIMESTAMP_BYTES_MAX: usize = 200;

/// The event of a `Trace[]` that is no request, such as a client's LIST or a run of iptables.
const SLOW_OPERATION: &str = "slow operation";

/// The consumers of the messages of one source.
pub(crate) struct Dispatcher {
    program: Program,
    nodes: IdentityNodes,
    audit: Audit,
    /// Request traces of the Kubernetes API server.
    traces: Traces,
    /// Statements in TiDB's server log.
    pub(crate) statements: Statements,
    /// The year for timestamps without one.
    pub(crate) year: u64,
    /// Whether a timestamp has needed the year that the caller supplied.
    pub(crate) has_yearless_time: bool,
    /// UTC offset for timestamps without a zone, in nanoseconds.
    utc_offset_ns: i64,
    /// Start of the day used for lines without any timestamp.
    day_ns: u64,
    /// Whether any statement was seen.
    has_statements: bool,
    /// Whether it has `Trace[]` lines, which may all be of streams.
    has_trace_lines: bool,
}

/// A line that matched a message.
struct Matched<'a> {
    pattern: &'a Pattern,
    log_time: Option<LogTime>,
    /// The message as logged.
    quote: &'a str,
}

impl Dispatcher {
    /// Creates a dispatcher for a source that is read `days` after the Unix epoch.
    pub(crate) fn new(days: u64, year: u64, is_one_process: bool) -> Dispatcher {
        Dispatcher {
            program: Program::default(),
            nodes: IdentityNodes::new(is_one_process),
            audit: Audit::default(),
            traces: Traces::default(),
            statements: Statements::default(),
            year,
            has_yearless_time: false,
            utc_offset_ns: 0,
            day_ns: days.saturating_mul(86_400_000_000_000),
            has_statements: false,
            has_trace_lines: false,
        }
    }

    /// Takes the further lines as those of `program`.
    pub(crate) fn set_program(&mut self, program: Program, year: u64) {
        (self.program, self.year) = (program, year);
        self.traces.service = Some(program.api_server);
    }

    /// Notes the time of a line that is used.
    pub(crate) fn observe_time(&mut self, time: Option<LogTime>) {
        // The header of a `Trace[]` gives the later lines their year.
        if self.traces.year.is_none() {
            self.has_yearless_time |= time.is_some_and(|time| !time.has_year);
        }
    }

    /// Processes a line. Returns whether it has the duration that its message needs, or `None` for
    /// a message that is to be listed as unrecognized.
    pub(crate) fn take(
        &mut self,
        matcher: &StoreMatcher,
        line: &Line<'_>,
        number: u64,
        traces: &mut TraceSet,
    ) -> Option<bool> {
        let store = matcher.store;
        let bracketed = match &line.body {
            Body::Text(text) if store.is_bracketed => Some(brackets::fields(text)?),
            // PD embeds etcd and logs its messages in PD's own format.
            Body::Text(text) if text.starts_with('[') && store.name == ETCD => {
                brackets::fields(text)
            }
            _ => None,
        };
        let mut values = Values::default();
        let text = line.message().unwrap_or_default();
        let matched = self.match_message(matcher, line, bracketed.as_deref(), &mut values);
        let Some(Matched { pattern, log_time, quote }) = matched else {
            // The line was cut inside the first field of a request.
            return matcher.starts_request(text).then_some(false);
        };
        for capture in &pattern.message.captures {
            if let Some(value) = line.texts().find_map(|text| capture.find(text)) {
                values.set(capture.field, Cow::Borrowed(value));
            }
        }
        if store.is_hclog {
            values.take_pairs(store, text);
        }
        if !store.id_prefix.is_empty() {
            values.name_members(&store.id_prefix);
        }
        match pattern.kind {
            MessageKind::Statement => {
                let fields = bracketed.unwrap_or_else(|| pairs::fields(text));
                let at_ns = log_time.map_or(0, |log_time| log_time.ns);
                self.statements.add_fields(&fields, at_ns, number, traces);
                self.has_statements = true;
                return Some(true);
            }
            MessageKind::Trace => {
                // A JSON record has all lines of a trace in its message.
                let take = |text| self.take_trace_line(store, text, number, traces);
                return Some(text.lines().map(take).fold(true, |all, is_read| all & is_read));
            }
            // Controllers and kubelets serve health checks and metrics with the same library.
            MessageKind::Request(_) if self.is_client(store) && !text.contains("/api") => {
                return None;
            }
            MessageKind::Waits if values.waits.is_empty() => values.take_steps_in(store, text),
            _ => {}
        }
        self.observe_time(log_time);
        if store.name == KUBERNETES && matches!(pattern.kind, MessageKind::Request(_)) {
            self.program.role = Role::ApiServer;
        }
        let service = match bracketed {
            Some(_) => self.program.bracketed_service(store, text),
            None => self.program.service_for(store, pattern.message.is_of_client),
        };
        let node = self.nodes.identify(Author {
            service,
            member: values.get(Field::Member),
            name: values.get(Field::Name),
            at_ns: log_time.map(|log_time| log_time.ns),
        });
        if store.is_hclog {
            node.note_aliases(pattern.kind, &values);
        }
        // The banner of a process start has no time.
        if store.is_hclog && log_time.is_none() && pattern.kind == MessageKind::Identity {
            return Some(true);
        }
        if pattern.message.is_about_self && values.get(Field::Peer).is_none() {
            values.set(Field::Peer, Cow::Borrowed(details::SELF));
        }
        // A line without a timestamp inherits the previous one.
        let (at_ns, resolution_ns) = log_time.map_or(
            (if node.last_ns() > 0 { node.last_ns() } else { self.day_ns }, u64::MAX),
            |log_time| (log_time.in_utc(self.utc_offset_ns).ns, log_time.resolution_ns),
        );
        let is_annotation = match pattern.kind {
            MessageKind::Identity | MessageKind::Startup | MessageKind::GossipJoin => {
                store.is_hclog
            }
            MessageKind::Event(kind) => kind.is_role(),
            _ => false,
        };
        node.observe_line(at_ns, number, is_annotation);
        if let Some(version) = values.get(Field::Version) {
            node.identity.set_version(version);
        }
        if let Body::Fields(fields) = &line.body
            && let Some((_, caller)) = fields.iter().find(|(key, _)| key == "caller")
        {
            node.identity.infer_release(caller, store);
        }
        let (kind, message) = (pattern.kind, pattern.message);
        let has_error = |row: &&ErrorTag| row.errors.iter().any(|error| text.contains(error));
        let tag =
            message.tag.as_deref().or_else(|| Some(&store.error_tags.iter().find(has_error)?.tag));
        if !node.run_timers(message, at_ns, &mut values) {
            return Some(true);
        }
        let entry = Entry { at_ns, resolution_ns, line: number, kind, store, quote, tag };
        if let Some(event) = &message.also {
            node.take(
                &Entry { kind: MessageKind::Event(EventKind::new(event)), ..entry },
                &values,
                traces,
            );
        }
        let has_duration = node.take(&entry, &values, traces);
        // The request is counted, but its error is not understood.
        (kind != MessageKind::Event(EventKind::FAILED_REQUEST)).then_some(has_duration)
    }

    /// Returns whether a message of `store` comes from a client of the Kubernetes API.
    fn is_client(&self, store: &'static Store) -> bool {
        self.program.service_for(store, false) == KUBERNETES_CLIENT
    }

    /// Finds the message of a line and collects its `values`.
    fn match_message<'a>(
        &self,
        matcher: &'a StoreMatcher,
        line: &'a Line<'_>,
        bracketed: Option<&'a [Pair<'a>]>,
        values: &mut Values<'a>,
    ) -> Option<Matched<'a>> {
        let (fields, log_time) = match (&line.body, bracketed) {
            (Body::Fields(fields), _) => (&fields[..], line.log_time),
            (Body::Text(text), Some(fields)) => {
                // The limit may fall inside a character.
                let mut ends = (0..=text.len().min(TIMESTAMP_BYTES_MAX)).rev();
                let head = ends.find_map(|end| text.get(..end)).unwrap_or_default();
                // Fields may hold timestamps of their own.
                let head = head.split_once("] [\"").map_or(head, |(head, _)| head);
                (fields, line::last_timestamp(head, self.year).or(line.log_time))
            }
            (Body::Text(text), _) => {
                let (pattern, start) = matcher.message(text, line, values)?;
                let (before, quote) = text.split_at_checked(start)?;
                let log_time = line::last_timestamp(before, self.year).or(line.log_time);
                return Some(Matched { pattern, log_time, quote });
            }
        };
        values.take_fields(matcher.store, fields);
        let (_, message) = fields.iter().find(|(key, _)| line::is_message(key))?;
        if let (Body::Text(text), true) = (&line.body, matcher.store.is_bracketed) {
            // Numbers without a field of their own are extracted from the response.
            values.set(Field::Response, Cow::Borrowed(text));
        }
        // Some messages are in the error field, or in any other of a bracketed line.
        let is_searched = |key: &str| matcher.store.is_bracketed || matches!(key, "error" | "err");
        let others = fields.iter().filter(|(key, _)| !line::is_message(key) && is_searched(key));
        let mut texts = [message].into_iter().chain(others.map(|(_, value)| value));
        texts.find_map(|text| {
            let (pattern, _) = matcher.message(text, line, values)?;
            Some(Matched { pattern, log_time, quote: text })
        })
    }

    /// Processes a line of a Kubernetes request trace. Returns `false` for a header without a time,
    /// and for the end of a request without a header.
    fn take_trace_line(
        &mut self,
        store: &'static Store,
        text: &str,
        number: u64,
        traces: &mut TraceSet,
    ) -> bool {
        self.has_trace_lines = true;
        if self.traces.lacks_header(text) {
            return false;
        }
        match self.traces.line(text, (number, self.year), traces) {
            Some(Header::OfRequest) => self.program.role = Role::ApiServer,
            Some(Header::OfOperation { name, took }) => {
                let (at_ns, mut values) = (self.traces.ended_ns.unwrap_or(0), Values::default());
                values.set(Field::Took, Cow::Borrowed(took));
                let entry = Entry::of_event(SLOW_OPERATION, store, name, (at_ns, number));
                self.take_event(&entry, &values, true, traces);
            }
            None => {}
        }
        self.year = self.traces.year.unwrap_or(self.year);
        let Some(ended_ns) = self.traces.ended_ns.take() else {
            return !kube_traces::is_header(text);
        };
        // A header is written when the request has ended, which reveals the local time zone.
        let before = text.split("Trace[").next().unwrap_or_default();
        if let Some(logged) = line::last_timestamp(before, self.year) {
            self.utc_offset_ns = logged.utc_offset_ns(ended_ns).unwrap_or(self.utc_offset_ns);
        }
        true
    }

    /// Processes a line of a Kubernetes audit log. Returns `false` if it is damaged.
    pub(crate) fn take_audit_event(
        &mut self,
        matcher: &StoreMatcher,
        line: &str,
        number: u64,
        traces: &mut TraceSet,
    ) -> bool {
        self.program.role = Role::ApiServer;
        match self.audit.read(line, number) {
            Outcome::Slow(request) => self.traces.emit(*request, traces),
            Outcome::Rejected { at_ns, request } => {
                let entry = Entry::of_event("busy", matcher.store, &request, (at_ns, number));
                self.take_event(&entry, &Values::default(), false, traces);
            }
            Outcome::Ordinary => {}
            Outcome::Damaged => return false,
        }
        true
    }

    /// Adds an event of a Kubernetes component that no message of its table describes.
    fn take_event(
        &mut self,
        entry: &Entry<'_>,
        values: &Values<'_>,
        is_of_client: bool,
        traces: &mut TraceSet,
    ) {
        let service = self.program.service_for(entry.store, is_of_client);
        let node = self.nodes.identify(Author { service, ..Author::default() });
        node.observe_line(entry.at_ns, entry.line, false);
        node.take(entry, values, traces);
    }

    /// Emits everything that is buffered. `range_ns` has the times of the first and the last line.
    pub(crate) fn finish(
        &mut self,
        range_ns: (Option<u64>, Option<u64>),
        warnings: &mut Warnings,
        traces: &mut TraceSet,
    ) {
        // A request may have shown only now that the client is an API server.
        if self.program.role == Role::ApiServer && !self.nodes.is_empty() {
            self.nodes.identify(Author { service: self.program.api_server, ..Author::default() });
        }
        self.nodes.finish(traces);
        self.traces.finish(traces);
        self.statements.finish(traces);

        let range_ns =
            self.audit.period_ns.map_or(range_ns, |(first, last)| (Some(first), Some(last)));
        let service = match self.program.service {
            None | Some(KUBERNETES_CLIENT) if self.program.role == Role::ApiServer => {
                Some(self.program.api_server)
            }
            service => service.or(self.has_trace_lines.then_some(KUBERNETES)),
        };

        // Without a known message or a timestamp, a text only mentions a program, as a process list does.
        let mut unnamed = service.map(|service| Identity::new(service, None));
        let last_ns = range_ns.1.or(range_ns.0).unwrap_or(self.day_ns);
        if let Some(identity) = self.nodes.only() {
            let last_line = EventRecord::new(EventKind::LAST_LINE, (last_ns, last_ns), 0);
            if range_ns.1.is_some() {
                spans::event(identity, &last_line, traces);
            }
        } else if let Some(identity) = &mut unnamed
            && self.nodes.is_empty()
            && !self.has_statements
            && !self.traces.has_emitted
            && range_ns != (None, None)
        {
            let first_ns = range_ns.0.unwrap_or(last_ns).min(last_ns);
            spans::event(
                identity,
                &EventRecord::new(NodeEvent::Log, (first_ns, last_ns), 1),
                traces,
            );
        }
        for mut group in warnings.take() {
            if group.end_ns == 0 {
                (group.start_ns, group.end_ns) = (last_ns, last_ns);
            }
            if let Some(identity) = self.nodes.default_node().or(unnamed.as_mut()) {
                spans::event(identity, &group, traces);
            }
        }
    }

    /// Resets the resource indices after a batch was emitted.
    pub(crate) fn reset_resources(&mut self) {
        self.nodes.reset_resources();
        self.traces.reset_resources();
        self.statements.reset_batch();
    }
}
