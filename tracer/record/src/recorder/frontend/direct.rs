//! The direct API, for paths so hot that `tracing`'s dispatch overhead matters.
//!
//! ```
//! use raftlens_record::recorder::{FlightRecorder, Kind};
//! use raftlens_record::kind;
//!
//! static READ: Kind = kind!("kv.read", "key", "region");
//! static LOCAL: Kind = kind!("local_read");
//!
//! let recorder = FlightRecorder::builder().build();
//! recorder.keep_all_for(std::time::Duration::from_secs(60));
//! let read = recorder.start(&READ, |values| values.text(0, "k1").int(1, 7));
//! {
//!     let _local = read.child(&LOCAL, |values| values);
//! }
//! drop(read);
//! let kept = recorder.kept();
//! let names: Vec<_> = kept.spans.iter().map(|span| &*span.name).collect();
//! assert_eq!(names, ["kv.read", "local_read"]);
//! ```

use std::ops::Range;

use crate::context::TraceContext;
use crate::recorder::FlightRecorder;
use crate::recorder::frontend::listener::Timestamp;
use crate::recorder::kind::Kind;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::entry::{END, START};
use crate::recorder::memory::fields::Fields;
use crate::recorder::memory::thread;
use crate::recorder::recording::{Parent, Recording};
use crate::recorder::rules::reasons::Reason;

/// The values of a span's fields, by their index in its [`Kind`].
pub struct Values<'a, 'b>(&'a mut Fields<'b>);

impl Values<'_, '_> {
    /// Sets field `index` to a string.
    #[inline(always)]
    pub fn text(self, index: usize, value: &str) -> Self {
        self.0.text(index, value);
        self
    }

    /// Sets field `index` to an integer.
    #[inline(always)]
    pub fn int(self, index: usize, value: i64) -> Self {
        self.0.int(index, value);
        self
    }

    /// Sets field `index` to an unsigned integer; beyond `i64::MAX` it is shown as text.
    #[inline(always)]
    pub fn unsigned(self, index: usize, value: u64) -> Self {
        self.0.unsigned(index, value);
        self
    }

    /// Sets field `index` to a float.
    #[inline(always)]
    pub fn float(self, index: usize, value: f64) -> Self {
        self.0.float(index, value);
        self
    }

    /// Sets field `index` to a boolean.
    #[inline(always)]
    pub fn boolean(self, index: usize, value: bool) -> Self {
        self.0.boolean(index, value);
        self
    }
}

/// A small, `Copy` reference to a span, to send with a request and start child spans elsewhere. It
/// refers to nothing once its trace has finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadContext(pub(super) SpanRef);

/// A guard that keeps a span open until it is dropped, on any thread.
#[must_use = "the span ends when the guard is dropped"]
pub struct SpanGuard<'a> {
    recording: &'a Recording,
    span: SpanRef,
}

impl FlightRecorder {
    /// Starts a trace.
    #[inline]
    pub fn start(
        &self,
        kind: &'static Kind,
        values: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>,
    ) -> SpanGuard<'_> {
        begin(&self.0.recording, Parent::None, kind, values)
    }

    /// Starts a child of `parent`, which may be open on another thread.
    #[inline]
    pub fn start_under(
        &self,
        parent: ReadContext,
        kind: &'static Kind,
        values: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>,
    ) -> SpanGuard<'_> {
        begin(&self.0.recording, Parent::Span(parent.0), kind, values)
    }
}

#[inline(always)]
fn begin<'r>(
    recording: &'r Recording,
    parent: Parent,
    kind: &'static Kind,
    values: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>,
) -> SpanGuard<'r> {
    let callsite = kind.callsite();
    let span = thread::with(|thread| {
        recording.begin(thread, parent, callsite, |fields| {
            values(Values(fields));
        })
    });
    SpanGuard { recording, span }
}

impl<'r> SpanGuard<'r> {
    /// Starts a child span.
    #[inline]
    pub fn child(
        &self,
        kind: &'static Kind,
        values: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>,
    ) -> SpanGuard<'r> {
        begin(self.recording, Parent::Span(self.span), kind, values)
    }

    /// Returns a reference for starting child spans elsewhere.
    pub fn context(&self) -> ReadContext {
        ReadContext(self.span)
    }

    /// Returns the span's context, for messages and links; `None` if the span was dropped for lack
    /// of space.
    pub fn trace_context(&self) -> Option<TraceContext> {
        self.recording.context_of(self.span)
    }

    /// Links the span to one that it follows from.
    pub fn link(&self, from: TraceContext, kind: &str) {
        self.recording.link_on_this_thread(self.span, from, kind);
    }

    /// Moves this root span into the trace of `from`, and links it to `from`. Its context must not
    /// have been requested yet. Returns `false` if it is not a root span and was only linked.
    pub fn follow(&self, from: TraceContext, kind: &str) -> bool {
        let joined = self.recording.join(self.span, from, false);
        self.link(from, kind);
        joined
    }

    /// Sets fields after the span has started. The indices are those of the span's kind.
    pub fn set(&self, values: impl for<'a, 'b> FnOnce(Values<'a, 'b>) -> Values<'a, 'b>) {
        thread::with(|thread| {
            self.recording.record_fields(thread, self.span, |fields| {
                values(Values(fields));
            });
        });
    }

    /// Ends the span, and gives it the times of work that is already over.
    pub fn finish_as(self, period: Range<Timestamp>) {
        let Some((block, at)) = self.recording.span(self.span) else { return };
        block.set(at + START, period.start.0);
        // Zero would mean that the span has not ended.
        block.set(at + END, period.end.0.max(period.start.0).max(1));
    }

    /// Forces the span's trace to be kept.
    pub fn keep(&self) {
        self.recording.keep_when_it_ends(self.span, Reason::Manual);
    }
}

impl Drop for SpanGuard<'_> {
    #[inline]
    fn drop(&mut self) {
        thread::with(|thread| self.recording.drop_handle(thread, self.span));
    }
}

impl std::fmt::Debug for SpanGuard<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SpanGuard({:?})", self.span)
    }
}
