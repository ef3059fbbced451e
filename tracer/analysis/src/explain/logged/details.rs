//! The attributes of log spans that a stream's compact spans do not keep: SQL, digests and quotes.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use raftlens_formats::logs::details::{MESSAGE, MISESTIMATED_TABLE, TAG, WEBHOOK};
use raftlens_model::conventions::is_of_log;
use raftlens_model::{ArcStr, Span, TraceId, TraceSet, Value};

/// The details of one request or node event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::explain) struct Detail {
    /// The span name, such as `range`.
    pub(super) operation: ArcStr,
    /// The request text or SQL.
    pub(super) request: Option<ArcStr>,
    pub(super) digest: Option<ArcStr>,
    pub(super) message: Option<ArcStr>,
    pub(super) tag: Option<ArcStr>,
    pub(super) webhook: Option<ArcStr>,
    pub(super) misestimated_table: Option<ArcStr>,
    /// The number of lines that an event stands for, if it is more than one.
    pub(super) count: Option<u64>,
}

impl Detail {
    fn new(span: &Span) -> Detail {
        let mut detail = Detail { operation: span.name.clone(), ..Detail::default() };
        for attribute in &span.attributes {
            let (field, text) = match (&*attribute.key, &attribute.value) {
                ("request", Value::Str(text)) => (&mut detail.request, text),
                ("tidb.digest", Value::Str(text)) => (&mut detail.digest, text),
                (MESSAGE, Value::Str(text)) => (&mut detail.message, text),
                (TAG, Value::Str(text)) => (&mut detail.tag, text),
                (WEBHOOK, Value::Str(text)) => (&mut detail.webhook, text),
                (MISESTIMATED_TABLE, Value::Str(text)) => (&mut detail.misestimated_table, text),
                ("log.count", Value::Int(count)) => {
                    detail.count = u64::try_from(*count).ok();
                    continue;
                }
                _ => continue,
            };
            *field = Some(text.clone());
        }
        detail
    }
}

/// The details of the records that wait to be explained. Each is removed when it is used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::explain) struct Details(HashMap<TraceId, Detail, RandomState>);

impl Details {
    /// Adds the details of the log records in `batch`.
    pub(in crate::explain) fn collect(&mut self, batch: &TraceSet) {
        if !batch.resources.iter().any(is_of_log) {
            return;
        }
        let is_record = |span: &&Span| {
            span.parent_span_id.is_none()
                && span.attribute("log.request").or_else(|| span.attribute("log.event")).is_some()
        };
        let records = batch.spans.iter().filter(is_record);
        self.0.extend(records.map(|span| (span.trace_id, Detail::new(span))));
    }

    /// Moves all details of `other` here.
    pub(in crate::explain) fn append(&mut self, other: &mut Details) {
        self.0.extend(other.0.drain());
    }

    pub(in crate::explain) fn take(&mut self, id: TraceId) -> Option<Detail> {
        self.0.remove(&id)
    }

    pub(in crate::explain) fn insert(&mut self, id: TraceId, detail: Option<Detail>) {
        self.0.extend(detail.map(|detail| (id, detail)));
    }

    pub(super) fn get(&self, id: TraceId) -> Option<&Detail> {
        self.0.get(&id)
    }
}
