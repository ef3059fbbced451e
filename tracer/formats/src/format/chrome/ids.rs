//! Generates deterministic ids for slices without any, by hashing their track and start time.
//!
//! Each async operation is one trace, and so is each top-level slice of a thread.

use std::collections::HashMap;
use std::fmt::Write as _;

use foldhash::fast::RandomState;

use super::slices::Slice;
use super::tracks::Track;
use crate::format::parse::ids::{fnv1a_128, fnv1a_128_after};
use raftlens_model::{SpanId, TraceId};

/// Generator of unique, deterministic ids.
#[derive(Default)]
pub(super) struct Ids {
    /// Number of times that each id was generated.
    counts: HashMap<u64, u64, RandomState>,
    /// The last slice's track and its hash, cached because the next slice is usually on the same
    /// track.
    track_hash: Option<(usize, u128)>,
    text: String,
}

impl Ids {
    pub(super) fn span(&mut self, slice: &Slice, track: &Track) -> SpanId {
        let known = self.track_hash.filter(|(known, _)| *known == slice.track);
        let (_, track_hash) = *self
            .track_hash
            .insert(known.unwrap_or_else(|| (slice.track, fnv1a_128(&place(track)))));
        self.text.clear();
        // Writing to a `String` cannot fail.
        let _ = write!(self.text, "\0{}\0{}", slice.start_ns, slice.begin.name);
        // Runs of one program start alike: Clang's all start at zero, on thread 0 of process 1.
        if let Some(duration_ns) = slice.begin.duration_ns.filter(|_| slice.parent.is_none()) {
            let _ = write!(self.text, "\0{duration_ns}");
        }
        let place = fnv1a_128_after(track_hash, &self.text);
        let mut id = fold_hash(place);
        loop {
            let times = self.counts.entry(id).or_insert(0);
            *times += 1;
            if *times == 1 {
                return SpanId(id);
            }
            id = fold_hash(fnv1a_128_after(place, &format!("\0{times}")));
        }
    }
}

/// Returns the trace id of a top-level slice.
pub(super) fn trace(span_id: SpanId, track: &Track) -> TraceId {
    TraceId(fnv1a_128(&match track {
        Track::Async { .. } => place(track),
        Track::Thread { .. } => format!("{}\0{span_id}", place(track)),
    }))
}

fn place(track: &Track) -> String {
    match track {
        Track::Thread { process, thread } => format!("thread\0{process}\0{thread}"),
        Track::Async { process, category, id, scope } => {
            let process = process.as_deref().unwrap_or_default();
            format!("async\0{process}\0{category}\0{id}\0{scope}")
        }
    }
}

/// Folds both halves of the hash into an id, avoiding zero, which means "no span".
fn fold_hash(hash: u128) -> u64 {
    ((hash >> 64) as u64 ^ hash as u64).max(1)
}
