//! The fields of logs and of etcd's spans that a stream's compact spans omit: SQL, digests, quotes and errors.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::conventions::is_of_log;
use raftlens_model::internal::view::{LOGGED_AUDIT_ID as AUDIT_ID, SpanView};
use raftlens_model::{ArcStr, Span, SpanId, TraceId, TraceSet, Value};

use super::joined::{HELD_MAX, is_server_span};
use crate::readers::details::{TAG, WEBHOOK};

/// The details of one request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Detail {
    /// The span name, such as `range`.
    pub(crate) operation: ArcStr,
    /// The request text or SQL.
    pub(crate) request: Option<ArcStr>,
    pub(crate) digest: Option<ArcStr>,
    pub(crate) tag: Option<ArcStr>,
    pub(crate) webhook: Option<ArcStr>,
    pub(crate) audit_id: Option<ArcStr>,
}

impl Detail {
    fn new(span: &Span) -> Detail {
        let mut detail = Detail { operation: span.name.clone(), ..Detail::default() };
        for attribute in &span.attributes {
            let (field, text) = match (&*attribute.key, &attribute.value) {
                ("request", Value::Str(text)) => (&mut detail.request, text),
                ("tidb.digest", Value::Str(text)) => (&mut detail.digest, text),
                (AUDIT_ID, Value::Str(text)) => (&mut detail.audit_id, text),
                (TAG, Value::Str(text)) => (&mut detail.tag, text),
                (WEBHOOK, Value::Str(text)) => (&mut detail.webhook, text),
                _ => continue,
            };
            *field = Some(text.clone());
        }
        detail
    }
}

/// The details of the records that wait to be explained. Each is removed when it is used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Details {
    records: HashMap<TraceId, Detail, RandomState>,
    /// The errors of etcd's server spans. Without its log they stay unused, so their number is bounded.
    errors: HashMap<(TraceId, SpanId), ArcStr, RandomState>,
}

impl Details {
    /// Adds the details of the log records in `batch`.
    pub(crate) fn collect(&mut self, batch: &TraceSet) {
        let failed = batch.spans.iter().filter(|span| is_server_span(*span) && span.has_failed());
        self.add_errors(
            failed.filter_map(|span| Some(((span.trace_id, span.span_id), span.failure()?))),
        );
        if !batch.resources.iter().any(is_of_log) {
            return;
        }
        let is_record =
            |span: &&Span| span.parent_span_id.is_none() && span.attribute("log.request").is_some();
        let records = batch.spans.iter().filter(is_record);
        self.records.extend(records.map(|span| (span.trace_id, Detail::new(span))));
    }

    /// Moves all details of `other` here.
    pub(crate) fn append(&mut self, other: &mut Details) {
        self.records.extend(other.records.drain());
        self.add_errors(other.errors.drain());
    }

    fn add_errors(&mut self, errors: impl Iterator<Item = ((TraceId, SpanId), ArcStr)>) {
        self.errors.extend(errors.take(HELD_MAX.saturating_sub(self.errors.len())));
    }

    pub(crate) fn take_error(&mut self, span: (TraceId, SpanId)) -> Option<ArcStr> {
        self.errors.remove(&span)
    }

    pub(crate) fn take(&mut self, id: TraceId) -> Option<Detail> {
        self.records.remove(&id)
    }

    pub(crate) fn insert(&mut self, id: TraceId, detail: Option<Detail>) {
        self.records.extend(detail.map(|detail| (id, detail)));
    }

    pub(crate) fn get(&self, id: TraceId) -> Option<&Detail> {
        self.records.get(&id)
    }
}
