//! Counts the spans that a recorder has marked as unfinished, as one of a sample, or as possibly cancelled.

use raftlens_model::internal::open_spans::{OPEN, OpenSpans, UNPROVEN_CANCELLATION};
use raftlens_model::internal::view::recorded::{KEPT, SAMPLED};
use raftlens_model::{Span, Value};

use super::{ContextId, ContextTree};

/// Whether the flight recorder has selected a trace for these reasons, and has not kept all.
pub fn is_tail_sampled(reasons: &Value) -> bool {
    reasons
        .as_str()
        .is_some_and(|reasons| reasons.split(',').all(|it| it != "manual" && it != "open"))
}

impl ContextTree {
    /// Adds the marks of a span to its context.
    pub(super) fn add_marks(&mut self, id: ContextId, span: &Span) {
        for attribute in &span.attributes {
            match (&*attribute.key, &attribute.value) {
                (OPEN, Value::Bool(true)) => {
                    let figures = &mut self.contexts[id].figures;
                    figures.unfinished += 1;
                    figures.longest_unfinished_ns =
                        figures.longest_unfinished_ns.max(span.duration_ns());
                }
                (SAMPLED, Value::Bool(true)) => {
                    self.contexts[id].figures.is_sample = true;
                    if let Some(caller) = self.contexts[id].caller {
                        self.contexts[caller].figures.lacks_callees = true;
                    }
                }
                (KEPT, reasons) => self.is_tail_sample |= is_tail_sampled(reasons),
                (UNPROVEN_CANCELLATION, Value::Int(callsite)) => {
                    *self.unproven_cancellations.entry((id, *callsite as u32)).or_default() += 1;
                }
                _ => {}
            }
        }
    }

    /// Counts the cancellations that later calls have proven.
    pub(super) fn settle_cancellations(&mut self, recorder: &dyn OpenSpans) {
        for ((id, callsite), count) in std::mem::take(&mut self.unproven_cancellations) {
            if recorder.proves_cancellations(callsite) {
                self.contexts[id].figures.cancellations += count;
            }
        }
    }
}
