//! Sends traces to a running Jaeger for `convert` and `demo`, and says where to find them.

mod status;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result};
use raftlens_formats::internal::parents::Parents;
use raftlens_model::internal::stored_verdicts;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_net::internal::live::{OtlpSender, SendError};
use raftlens_tracer::model::{self, Attribute, TraceSet, Value};
use raftlens_views::internal::viewer;

use crate::cmd::send::status::Status;
use crate::output::note;

/// The default lookback of a search in the Jaeger UI, in seconds.
const DEFAULT_LOOKBACK_S: u64 = 3_600;

/// The tag by which failed requests are found. The usual `error=true` finds nothing in the in-memory
/// storage of Jaeger 2.12, which takes the text of that query for `false`.
const STATUS_CODE: &str = "otel.status_code";

/// The root spans that were sent for one service.
#[derive(Default)]
struct RootCounts {
    all: usize,
    slow: usize,
    failed: usize,
}

/// Sends the traces of one command, in any number of chunks.
pub(super) struct JaegerSender {
    client: OtlpSender,
    status: Status,
    /// The earliest start of a sent span, in nanoseconds since the Unix epoch.
    earliest_ns: u64,
    /// By service name.
    roots: BTreeMap<String, RootCounts>,
    /// The spans that Jaeger has rejected of requests that it accepted, and its first reason.
    rejected: Option<(u64, String)>,
}

impl JaegerSender {
    /// Prepares to send `total` spans, if their number is known. From now on, an interrupt reports what
    /// has arrived, and ends the process.
    pub(super) fn new(mut client: OtlpSender, total: Option<usize>) -> Result<JaegerSender> {
        if let Some(notice) = client.notice() {
            note!("{notice}");
        }

        let status = Status::default();
        status.report_on_interrupt().context("cannot handle signals")?;

        let observed = status.clone();
        client.observe(move |state| observed.update(state, total));
        Ok(JaegerSender {
            client,
            status,
            earliest_ns: u64::MAX,
            roots: BTreeMap::new(),
            rejected: None,
        })
    }

    /// The same for an OTLP/HTTP URL.
    pub(super) fn to_url(url: &str, total: Option<usize>) -> Result<JaegerSender> {
        JaegerSender::new(OtlpSender::new(url)?, total)
    }

    /// Sends complete traces, and blocks until Jaeger has responded to all. Single rejected spans fail only
    /// [`finish`](Self::finish).
    pub(super) fn send(&mut self, mut traces: TraceSet) -> Result<(), SendError> {
        self.count(&traces);

        // As in a Jaeger file, leave out the links that the UI would take for a parent.
        if Parents::of(&traces).hidden() > 0 {
            traces = viewer::hide_ambiguous_links(&traces);
        }
        tag_failures(&mut traces);
        match self.client.send(traces) {
            Err(SendError::PartlyRejected { rejected, reason, .. }) => {
                self.rejected.get_or_insert((0, reason)).0 += rejected;
                Ok(())
            }
            result => result.inspect_err(|_| self.report_failure()),
        }
    }

    /// Reports on stderr what has arrived of a send that cannot be completed.
    pub(super) fn report_failure(&self) {
        self.status.report_failure();
    }

    /// Counts what a search needs to know about `traces`: their times, and their root spans.
    fn count(&mut self, traces: &TraceSet) {
        for span in &traces.spans {
            self.earliest_ns = self.earliest_ns.min(span.start_ns);
            if span.parent_span_id.is_some() {
                continue;
            }

            let resource = traces.resources.get(span.resource as usize);
            let Some(service) = resource.and_then(|it| it.service_name()) else { continue };
            let is_slow = span.attribute(stored_verdicts::IS_SLOW) == Some(&Value::Bool(true));
            let counts = self.roots.entry(service.to_owned()).or_default();
            counts.all += 1;
            counts.slow += usize::from(is_slow);
            counts.failed += usize::from(span.has_failed());
        }
    }

    /// Reports on stderr that `sent`, such as "3 traces", have arrived, and how to find them at `now`.
    /// Fails if Jaeger has rejected any span.
    pub(super) fn finish(self, sent: &str, now: SystemTime) -> Result<(), SendError> {
        if let Some((rejected, reason)) = self.rejected.clone() {
            self.report_failure();
            return Err(SendError::PartlyRejected { url: self.client.url(), rejected, reason });
        }

        self.status.report_retries();
        if let Some(warning) = self.client.warning() {
            note!("warning from Jaeger: {warning}");
        }

        let since_epoch = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let age = since_epoch.saturating_sub(Duration::from_nanos(self.earliest_ns));
        if age.as_secs() >= DEFAULT_LOOKBACK_S {
            let earliest = jiff::Timestamp::from_nanosecond(self.earliest_ns.into());
            note!(
                "the traces start at {:.0}, before Jaeger's default search of the last hour; set \
                 its Lookback to include that time",
                earliest.unwrap_or_default()
            );
        }

        let url = self.client.url();
        note!(
            "sent {sent} to {url}; in the Jaeger UI (by default on port 16686), {}",
            self.search()
        );
        Ok(())
    }

    /// Describes the searches that find the slow and the failed requests, or else any.
    fn search(&self) -> String {
        let slow = self.service_with_most(|counts| counts.slow);
        let failed = self.service_with_most(|counts| counts.failed);
        let any = self.service_with_most(|counts| counts.all);

        match (slow, failed, any) {
            (Some(slow), Some(failed), _) if slow == failed => {
                format!("search the service {slow} with the tag slow=true or {STATUS_CODE}=ERROR")
            }
            (Some(slow), Some(failed), _) => format!(
                "search the service {slow} with the tag slow=true, or {failed} with {STATUS_CODE}=ERROR"
            ),
            (Some(slow), None, _) => format!("search the service {slow} with the tag slow=true"),
            (None, Some(failed), _) => {
                format!("search the service {failed} with the tag {STATUS_CODE}=ERROR")
            }
            (None, None, Some(any)) => format!("search the service {any}"),
            (None, None, None) => "choose a service under Search".to_owned(),
        }
    }

    /// Returns the service with the highest `count`, unless that is zero.
    fn service_with_most(&self, count: fn(&RootCounts) -> usize) -> Option<&str> {
        let (service, counts) = self.roots.iter().max_by_key(|(_, counts)| count(counts))?;
        (count(counts) > 0).then_some(service.as_str())
    }
}

/// Adds [`STATUS_CODE`] to the failed spans. Jaeger shows their status under that key, but its
/// in-memory storage searches only attributes.
fn tag_failures(traces: &mut TraceSet) {
    for span in &mut traces.spans {
        // A span that has failed only by its response code keeps its unset status.
        let states_error = span.status != model::Status::Unset || span.has(Key::ErrorType);
        if states_error && span.has_failed() && span.attribute(STATUS_CODE).is_none() {
            let value = Value::Str("ERROR".into());
            span.attributes.push(Attribute { key: STATUS_CODE.into(), value });
        }
    }
}
