//! The direct API, for paths so hot that `tracing`'s dispatch overhead matters.
//!
//! ```
//! use raftlens_record::recorder::{FlightRecorder, Kind};
//! use raftlens_record::kind;
//!
//! static READ: Kind = kind!("kv.read", "key", "region");
//! static LOCAL: Kind = kind!("local_read");
//! static CHECK: Kind = kind!("check");
//! static SNAPSHOT: Kind = kind!("snapshot");
//!
//! let recorder = FlightRecorder::builder().build();
//! recorder.keep_all_for(std::time::Duration::from_secs(60));
//! let mut read = recorder.start(&READ, |values| values.text(0, "k1").int(1, 7));
//! {
//!     let _local = read.child(&LOCAL, |values| values);
//! }
//! // Sequential stages cost one clock read each.
//! read.mark(&CHECK);
//! read.mark(&SNAPSHOT);
//! drop(read);
//! let kept = recorder.kept();
//! let names: Vec<_> = kept.spans.iter().map(|span| &*span.name).collect();
//! assert_eq!(names, ["kv.read", "local_read", "check", "snapshot"]);
//! ```

use std::ops::Range;

use crate::context::TraceContext;
use crate::recorder::FlightRecorder;
use crate::recorder::frontend::listener::Timestamp;
use crate::recorder::kind::Kind;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::CELL_WORDS;
use crate::recorder::memory::entry::{
    CALLSITE, END, Kind as EntryKind, MARKS_BASE, MARKS_CELLS, MARKS_WORDS, MAX_MARKS, SPAN, START,
    Tag,
};
use crate::recorder::memory::fields::Fields;
use crate::recorder::memory::sync::Ordering;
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
    marks: Marks,
}

/// The write position of the next mark.
#[derive(Clone, Copy)]
struct Marks {
    block: u32,
    at: usize,
    base: u64,
    count: usize,
}

const NO_MARKS: Marks = Marks { block: 0, at: 0, base: 0, count: MAX_MARKS };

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
    SpanGuard { recording, span, marks: NO_MARKS }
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
    #[doc(hidden)]
    pub fn finish_as(self, period: Range<Timestamp>) {
        let Some((block, at)) = self.recording.span(self.span) else { return };
        block.set(at + START, period.start.0);
        // Zero would mean that the span has not ended.
        block.set(at + END, period.end.0.max(period.start.0).max(1));
    }

    /// Forces the span's trace to be kept.
    #[doc(hidden)]
    pub fn keep(&self) {
        self.recording.keep_when_it_ends(self.span, Reason::Manual);
    }

    /// Starts a stage and ends the previous one.
    #[inline]
    pub fn mark(&mut self, stage: &'static Kind) {
        let now = self.recording.timer.clock.now();
        if self.marks.count == MAX_MARKS && !self.more_marks(now) {
            return;
        }
        let Marks { block, at, base, count } = self.marks;
        let block = self.recording.pool.block(block);
        let mark = now.saturating_sub(base) << 16 | u64::from(stage.callsite() & 0xffff);
        block.set(at + MARKS_WORDS + count, mark);
        block.word(at + CALLSITE).store(count as u64 + 1, Ordering::Release);
        self.marks.count += 1;
    }

    /// Claims an entry for more marks. The next mark ends the last stage of the previous entry.
    #[cold]
    fn more_marks(&mut self, now: u64) -> bool {
        let (recording, span) = (self.recording, self.span);
        let pool = &recording.pool;
        let claimed = thread::with(|thread| {
            let claimed = pool.claim(span, MARKS_CELLS, thread, recording);
            let place = claimed.inspect_err(|_| recording.count_dropped(span)).ok()?;
            // The span itself keeps the trace alive from here on.
            pool.release(place.root, thread, recording);
            Some(place)
        });
        let Some(place) = claimed else { return false };
        let block = recording.pool.block(place.at.block());
        let at = place.at.cell() * CELL_WORDS;
        block.set(at + CALLSITE, 0);
        block.set(at + SPAN, self.span.0);
        block.set(at + MARKS_BASE, now);
        let tag = Tag::new(block.state().generation(), EntryKind::Marks, MARKS_CELLS, MAX_MARKS);
        block.word(at).store(tag.0, Ordering::Release);
        self.marks = Marks { block: place.at.block(), at, base: now, count: 0 };
        true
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
