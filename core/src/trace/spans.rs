//! The span and event macros of the read path, and the attributes that they record.
//!
//! | kind | level | when |
//! |---|---|---|
//! | stage: `async_snapshot`, `route`, `propose`, `inspect`, `apply_reads` | INFO | always |
//! | stage of a write: `async_write`, `route`, `propose`, `on_persisted`, `answer_write` | INFO | always |
//! | message: `step`, for a message that a read or write caused | INFO | always |
//! | wait: `raft.apply_wait`; retries: `raft.retry`, `raft.attempt` | INFO | if a request has one |
//! | fact of the store: see `facts.rs` | INFO | if it is rare or slow |
//! | function: every other function in the charts | TRACE | when enabled |
//! | a lease renewal that a reader asks for, as its own trace; the steps of a leader transfer | TRACE | when enabled |
//! | event `case`, `variable`, `struct`: the other chart nodes; `data`: an edge | TRACE | when enabled |
//!
//! Every stage and function carries `owner` (the clusters of its chart node, outermost first, joined by `/`) and
//! `code.function.name` (the node, `Type::function`). Further attributes:
//!
//! | attribute | unit | meaning |
//! |---|---|---|
//! | `raft.store_id`, `raft.region_id`, `raft.peer_id` | | store, region and peer |
//! | `raft.term`, `raft.role`, `raft.commit_index`, `raft.applied_index` | | the peer's state at that time |
//! | `raftlens.queue` | | the queue that a stage or a message came through |
//! | `read.id` | | the `Uuid` of a ReadIndex request |
//! | `read.mode` | | the path that served the read, see `ReadMode` |
//! | `read.policy` | | `ReadLocal`, `ReadIndex`, `StaleRead`, `Propose...` |
//! | `read.index` | | the index that the read waited for, or that of the write |
//! | `write.keys` | | the number of keys that a write changes; an admin command has none |
//! | `lease.state`, `lease.remaining_ns`, `lease.renewed_by` | ns | the lease when it was inspected |
//! | `reject.reason` | | why the local reader failed or redirected the read |
//! | `wait.snapshot_ns` | ns | time to take the engine snapshot |
//! | `wait.mailbox_ns`, `wait.quorum_ns`, `wait.apply_ns` | ns | mailbox, quorum and apply wait of a redirected read or a write; on `answer_write`, the mailbox wait is that of the apply result |
//! | `wait.disk_ns`, `wait.poller_ns` | ns | parts of `wait.mailbox_ns` that the Raft threads spent on disk I/O and on polling regions; on `on_persisted`, of the time since the proposal |
//! | `poller.region_id` | | the region that took most of `wait.poller_ns` |
//! | `wait.apply_disk_ns` | ns | part of `wait.apply_ns` that the Raft threads spent on disk I/O |
//! | `message.kept_ns`, `message.kept_disk_ns`, `message.kept_poller_ns` | ns | delay on the sender, and its disk and polling parts |
//! | `wait.writer_ns`, `wait.fsync_ns` | ns | with a log writer, the queue wait and the fsync of the entry that a write or a follower's read needs |
//! | `message.kept_writer_ns`, `message.kept_fsync_ns` | ns | the same for a message, as parts of `message.kept_disk_ns` |
//! | `wait.install_ns` | ns | part of `wait.apply_ns` spent installing a snapshot |
//! | `wait.reader_snapshot_ns` | ns | time lost on a snapshot that the lease did not cover |
//! | `wait.engine_ns` | ns | reading the engine for a get or a scan, or applying the batch of a write |
//! | `engine.thread` | | the thread that read the engine: `caller` or `raft` |
//! | `engine.block_reads`, `engine.block_read_ns` | , ns | block cache misses, and their read time (scans only) |
//! | `engine.tombstones`, `engine.keys` | | tombstones skipped and keys returned by a scan |
//! | `error.type`, `error` | | `Error::code` and the error message |
//! | `message.type`, `message.from_store` | | type and sender of the message in a `step` |
//! | `quorum.completed_by` | | the store whose ack, or for a write the leader whose fsync, completed the quorum; on `apply_reads` of a leader, on `answer_write`, and for a follower's read on the leader's `step` of that ack |
//! | `quorum.voters`, `quorum.missing` | | beside it, the stores of all voters, and of those whose ack the leader had not handled, as in `1,2,3` |

use std::mem::ManuallyDrop;

use tracing::callsite::{Callsite as _, DefaultCallsite};
use tracing::span::EnteredSpan;

/// Creates a stage span, which is always enabled. Its chart node is `$function`, in the clusters
/// `$owner`.
macro_rules! stage_span {
    (root: $name:literal, $owner:literal, $function:literal $(, $($fields:tt)*)?) => {
        tracing::info_span!(
            parent: None, $name, owner = $owner, code.function.name = $function $(, $($fields)*)?
        )
    };
    ($name:literal, $owner:literal, $function:literal $(, $($fields:tt)*)?) => {
        tracing::info_span!($name, owner = $owner, code.function.name = $function $(, $($fields)*)?)
    };
}

/// Like `stage_span!`, but cheaper, for the stages that every lease read passes.
///
/// Fields recorded later are listed by name after `later`: `lean_stage_span!("async_snapshot",
/// "RaftKV", "RaftKv::async_snapshot", of_store: "raft.store_id" = id; later: "read.mode",
/// "error")`. `of_store` is any identifier that the values do not use.
///
/// The macros of `tracing` pass each such field to the subscriber as `Empty` for every span, and
/// most read stages leave a dozen of them unused.
macro_rules! lean_stage_span {
    (
        $name:literal, $owner:literal, $function:literal
        $(, $field:ident: $key:literal = $value:expr)* ; later: $($later:literal),*
    ) => {{
        use tracing::level_filters::{LevelFilter, STATIC_MAX_LEVEL};
        static METADATA: tracing::Metadata<'static> = tracing::Metadata::new(
            $name,
            module_path!(),
            tracing::Level::INFO,
            Some(file!()),
            Some(line!()),
            Some(module_path!()),
            tracing::field::FieldSet::new(
                &["owner", "code.function.name", $($key,)* $($later,)*],
                tracing::callsite::Identifier(&CALLSITE),
            ),
            tracing::metadata::Kind::SPAN,
        );
        static CALLSITE: tracing::callsite::DefaultCallsite =
            tracing::callsite::DefaultCallsite::new(&METADATA);
        static FIELDS: std::sync::OnceLock<
            Option<[tracing::field::Field; 2 + [$($key),*].len()]>
        > = std::sync::OnceLock::new();
        let is_wanted = tracing::Level::INFO <= STATIC_MAX_LEVEL
            && tracing::Level::INFO <= LevelFilter::current()
            && $crate::trace::spans::is_wanted(&CALLSITE);
        let fields = METADATA.fields();
        let known = || Some([
            fields.field("owner")?, fields.field("code.function.name")?, $(fields.field($key)?),*
        ]);
        match is_wanted.then(|| FIELDS.get_or_init(known)) {
            Some(Some([of_owner, of_function, $($field),*])) => {
                let values = [
                    (of_owner, Some(&$owner as &dyn tracing::field::Value)),
                    (of_function, Some(&$function as &dyn tracing::field::Value)),
                    $(($field, Some(&$value as &dyn tracing::field::Value))),*
                ];
                tracing::Span::new(&METADATA, &fields.value_set(&values))
            }
            _ => tracing::Span::none(),
        }
    }};
}

/// Creates a function span. It is enabled only at level TRACE and only inside another span, so that
/// a store's background work starts no traces.
macro_rules! function_span {
    ($name:literal, $owner:literal, $function:literal $(, $($fields:tt)*)?) => {
        if $crate::trace::spans::function_spans_enabled() && $crate::trace::spans::is_inside_span() {
            tracing::trace_span!(
                $name, owner = $owner, code.function.name = $function $(, $($fields)*)?
            )
        } else {
            tracing::Span::none()
        }
    };
}

/// Like `function_span!`, and enters the span until the guard is dropped. A read passes a dozen of
/// these, so below level TRACE each costs one comparison instead of a disabled span.
macro_rules! enter_function {
    ($($what:tt)*) => {
        $crate::trace::spans::Entered::new(
            $crate::trace::spans::function_spans_enabled()
                .then(|| $crate::trace::spans::function_span!($($what)*).entered()),
        )
    };
}

/// The guard of an optional function span. Its exit code is kept off the hot path.
pub(crate) struct Entered(ManuallyDrop<Option<EnteredSpan>>);

impl Entered {
    #[inline(always)]
    pub(crate) fn new(span: Option<EnteredSpan>) -> Self {
        Entered(ManuallyDrop::new(span))
    }
}

impl Drop for Entered {
    #[inline(always)]
    fn drop(&mut self) {
        if self.0.is_some() {
            leave(&mut self.0);
        }
    }
}

#[cold]
#[inline(never)]
fn leave(span: &mut Option<EnteredSpan>) {
    drop(span.take());
}

/// Creates a root function span: of a poll round that reads are waiting for, or of a reader's request
/// for a lease renewal.
macro_rules! round_span {
    ($name:literal, $owner:literal, $function:literal, $store:expr) => {
        tracing::trace_span!(
            parent: None, $name, owner = $owner, code.function.name = $function,
            raft.store_id = $store.0 as i64
        )
    };
}

/// Creates a function span in the trace `$trace`, whose work has come through `$queue`. It is disabled
/// without a trace.
macro_rules! continued_span {
    ($name:literal, $owner:literal, $function:literal, $ctx:expr, $trace:expr, $kind:expr, $queue:expr) => {
        match $trace {
            None => tracing::Span::none(),
            trace => {
                let span = tracing::trace_span!(
                    parent: None, $name, owner = $owner, code.function.name = $function,
                    raftlens.queue = $queue, raft.store_id = $ctx.store_id.0 as i64
                );
                $ctx.tracer.follow(&span, trace, $kind);
                span
            }
        }
    };
}

/// Whether the subscriber is interested in a callsite.
#[inline]
pub(crate) fn is_wanted(callsite: &'static DefaultCallsite) -> bool {
    let interest = callsite.interest();
    interest.is_always()
        || (interest.is_sometimes()
            && tracing::dispatcher::get_default(|dispatch| dispatch.enabled(callsite.metadata())))
}

/// Whether any subscriber takes spans of the level of the stages.
#[inline]
pub(crate) fn stage_spans_enabled() -> bool {
    tracing::level_filters::LevelFilter::current() >= tracing::level_filters::LevelFilter::INFO
}

/// Whether function spans are enabled.
#[inline(always)]
pub(crate) fn function_spans_enabled() -> bool {
    tracing::level_filters::LevelFilter::current() >= tracing::level_filters::LevelFilter::TRACE
}

/// Whether there is a current span to be the parent of a function span.
pub(crate) fn is_inside_span() -> bool {
    !tracing::Span::current().is_none()
}

/// Records several fields of a span at once: `record_fields!(span, of_mode: "read.mode" = mode)`.
/// `of_mode` is any identifier that the values do not use.
///
/// Each call site must serve the spans of one `stage_span!`, because it caches the field lookup.
/// `tracing::record_all!` repeats that lookup for every span, which is a third of the cost.
macro_rules! record_fields {
    ($span:expr, $($field:ident: $name:literal = $value:expr),+ $(,)?) => {
        if let Some(metadata) = $span.metadata() {
            static FIELDS: std::sync::OnceLock<Option<[tracing::field::Field; [$($name),+].len()]>> =
                std::sync::OnceLock::new();
            let fields = metadata.fields();
            let found = FIELDS.get_or_init(|| Some([$(fields.field($name)?),+]));
            if let Some([$($field),+]) = found {
                let values = [$(($field, Some(&$value as &dyn tracing::field::Value))),+];
                $span.record_all(&fields.value_set(&values));
            }
        }
    };
}

/// Emits an event for a branch taken: `case!("LeaseState::Valid", "Peer")`.
macro_rules! case {
    ($title:expr, $owner:literal $(, from = $from:expr)?) => {
        tracing::trace!(title = $title, owner = $owner, $(from = $from, flow = "call",)? "case")
    };
}

/// Emits an event for a value that is read or created without a function of its own.
macro_rules! variable {
    ($title:expr, $owner:literal $(, $key:ident = $value:expr)*) => {
        tracing::trace!(title = $title, owner = $owner, $($key = $value,)* "variable")
    };
}

/// Emits an event for a struct that is read or created.
macro_rules! record {
    ($title:expr, $owner:literal $(, $key:ident = $value:expr)*) => {
        tracing::trace!(title = $title, owner = $owner, $($key = $value,)* "struct")
    };
}

/// Emits an event for a value that passes between this function and another node: `data!(from = "Ready")`.
macro_rules! data {
    ($direction:ident = $node:expr) => {
        tracing::trace!($direction = $node, "data")
    };
}

pub(crate) use {
    case, continued_span, data, enter_function, function_span, lean_stage_span, record,
    record_fields, round_span, stage_span, variable,
};
