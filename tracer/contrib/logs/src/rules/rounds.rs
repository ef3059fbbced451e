//! Adds the records of store logs to a round, and joins them with the spans of the same requests.

use std::mem;

use raftlens_analysis::internal::analysis::{Round, Rounds, is_selected, top};
use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::detect::{Pending, ReadJudge, SpanContext};
use raftlens_analysis::internal::prepare::LinkedTracePart;
use raftlens_analysis::internal::results::{ETCD, NodeName};
use raftlens_analysis::{Place, Population, Request, Retain};
use raftlens_model::SpanId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::stored_verdicts::Verdicts;
use raftlens_model::internal::view::{SpanSet, SpanView};

use crate::readers::STORE_REQUEST;
use crate::rules::attribution::details::Details;
use crate::rules::attribution::is_part;
use crate::rules::attribution::joined::{self, Joined, JoinedRecord};
use crate::rules::extension::JudgeExt as _;
use crate::rules::incident_groups;
use crate::rules::incidents::incidents;
use crate::rules::node_records::NodeRecord;
use crate::rules::tables::is_server_error;

/// Maximum number of partial requests from logs, such as applied writes, retained for the report.
const PARTS_MAX: usize = 20_000;

/// What was decoded from the batches of one round.
#[derive(Default)]
pub(super) struct Decoded {
    pub(super) records: Vec<NodeRecord>,
    pub(super) details: Details,
}

/// The records of logs that are not judged yet.
#[derive(Default)]
pub(crate) struct PendingRecords {
    /// Partial requests, such as writes applied by a member. Reported only if no log line covers a
    /// whole request.
    partial_requests: Vec<(Attribution, SpanId)>,
    /// Logged requests that may have a second record, in etcd's traces or in another log.
    pub(super) joined: Joined,
    pub(super) details: Details,
}

/// The state of the rounds, with the records that it holds for this crate.
pub(super) struct LogRounds<'a> {
    reads: &'a mut ReadJudge,
    writes: &'a mut ReadJudge,
    spans: &'a mut SpanContext,
    stored_verdicts: &'a mut Verdicts,
    retain: Retain,
    pub(super) logged: &'a mut PendingRecords,
}

impl<'a> LogRounds<'a> {
    pub(super) fn new(rounds: &'a mut Rounds) -> LogRounds<'a> {
        let Rounds { reads, writes, spans, stored_verdicts, retain, logged, .. } = rounds;
        LogRounds { reads, writes, spans, stored_verdicts, retain: *retain, logged: logged.get() }
    }

    /// Begins a round that has logs, and returns whether one of them is etcd's.
    pub(super) fn begin_logs(
        &mut self,
        parts: &[Assembly<'_, LinkedTracePart<'_>>],
        round: &Round,
    ) -> bool {
        self.reads.logs().note_assumed_years(&round.records.resources);
        if !joined::has_etcd_log(&round.records.resources) {
            return false;
        }

        parts.iter().for_each(|assembly| self.add_etcd_spans(assembly, &round.due));
        true
    }

    /// Adds a logged request, or holds it if it may have a second record.
    pub(super) fn add_or_hold(&mut self, request: Attribution, span: SpanId) {
        let detail = self.logged.details.take(request.trace_id);
        if self.reads.is_in_period(request.start_ns)
            && let Some(record) = self.logged.joined.hold(JoinedRecord { request, span, detail })
        {
            self.add_logged(record);
        }
    }

    /// Judges the logged requests that had to wait for the end of the input.
    pub(super) fn judge_rest_of_logs(&mut self) {
        let mut joined = mem::take(&mut self.logged.joined);
        let logs = self.reads.logs();
        let records = joined.finish(&|name| logs.node(name).is_some());
        logs.traced = joined.durations;
        logs.unjoined = joined.overflow;
        logs.aliases = joined.aliases;
        self.reads.totals.joined = joined.pairs;
        for record in records {
            self.add_logged(record);
        }

        // Parts of requests count only at times for which the logs have no whole one.
        let (has_reads, has_writes) = (self.reads.totals.logged > 0, self.writes.totals.logged > 0);
        for (part, span) in mem::take(&mut self.logged.partial_requests) {
            // Any statement sends store requests, whether it reads or writes.
            let is_of_statement = part.facts.mode.as_deref() == Some(STORE_REQUEST);
            let (judge, has_whole) = match part.facts.is_write() {
                true => (&mut self.writes, has_writes),
                false if is_of_statement => (&mut self.reads, has_reads || has_writes),
                false => (&mut self.reads, has_reads),
            };
            if !has_whole || !judge.logs().requests.may_have_whole(&part) {
                judge.add(Pending::new(part, span, None), self.spans);
            } else {
                self.reads.logs().skip_part(&part);
            }
        }

        // Logs without any request are judged by their events.
        if self.reads.totals.logged + self.writes.totals.logged == 0 {
            let events = incidents(self.writes.logs());
            if events.is_empty() {
                for (entry, explanation) in incident_groups::entries(self.writes.logs()) {
                    self.writes.totals.add_to_group(&entry, &explanation);
                }
            }
            for event in events {
                self.writes.add_stand_in(event, self.spans);
            }
        }
    }

    /// Passes the records of nodes to both judges, and holds the details until their requests are due.
    pub(super) fn add_decoded(&mut self, decoded: &mut Decoded) {
        self.logged.details.append(&mut decoded.details);
        for record in mem::take(&mut decoded.records) {
            self.reads.logs().add(record.clone());
            self.writes.logs().add(record);
        }
    }

    /// Adds etcd's server spans, which are second records of the requests in its log.
    fn add_etcd_spans(&mut self, assembly: &Assembly<'_, LinkedTracePart<'_>>, due: &[bool]) {
        let set = assembly.traces();
        for (at, span) in set.views().enumerate() {
            let is_wanted = set.is_among(due, at)
                && joined::is_server_span(span)
                && self.reads.is_in_period(span.start_ns())
                && is_selected(assembly, || top(assembly, at));
            if !is_wanted {
                continue;
            }

            let key = (span.trace_id(), span.span_id());
            let error =
                self.logged.details.take_error(key).filter(|error| is_server_error(ETCD, error));
            let is_held = self.logged.joined.add_span(
                span,
                set.resources(),
                error,
                self.reads.logs().threshold_ns,
            );
            if let Some(history) = &mut self.spans.history {
                let period = span.start_ns()..span.end_ns();
                if !is_held {
                    history.add_request(None, &period, span.trace_id(), None);
                }
                let node = NodeName::from_resource(set.resources().get(span.resource() as usize));
                history.add_served(&Place::Node(node.name.to_string()), period);
            }
            if !is_held && self.retain == Retain::Requests {
                let population = if joined::is_server_write(span) {
                    Population::Writes
                } else {
                    Population::Reads
                };
                self.reads.totals.requests.push(Request::new(
                    key,
                    population,
                    span.start_ns(),
                    span.duration_ns(),
                ));
            }
        }
    }

    fn add_logged(&mut self, record: JoinedRecord) {
        let JoinedRecord { request, span, detail } = record;
        let operation = detail.as_ref().map_or("", |detail| &detail.operation);
        self.reads.logs().count_request(&request, operation);
        self.writes.logs().count_request(&request, operation);

        let is_partial = request.facts.mode.as_deref().is_some_and(is_part);
        if is_partial && self.logged.partial_requests.len() >= PARTS_MAX {
            return self.reads.logs().skip_part(&request);
        }
        let judge = if request.facts.is_write() { &mut self.writes } else { &mut self.reads };
        judge.logs().details.insert(request.trace_id, detail);
        let stored_verdict = self.stored_verdicts.remove(&(request.trace_id, span));
        match is_partial {
            true => self.logged.partial_requests.push((request, span)),
            false => judge.add(Pending::new(request, span, stored_verdict), self.spans),
        }
    }
}
