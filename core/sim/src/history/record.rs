//! Records operations at the client, without locking on the request path.

use std::sync::{Arc, Mutex, PoisonError};

use raftlens_core::Instant;

use super::{History, Op, OpKind};

/// A history that is being recorded, shared by its clones. Each client gets a [`Recorder`].
#[derive(Clone, Debug, Default)]
pub struct HistoryRecord {
    ops: Arc<Mutex<Vec<Op>>>,
}

impl HistoryRecord {
    /// Creates an empty history.
    pub fn new() -> Self {
        HistoryRecord::default()
    }

    /// Creates a recorder for one client. Its operations are added when it is dropped.
    pub fn recorder(&self, client: u64) -> Recorder {
        Recorder { client, ops: Vec::new(), record: self.clone() }
    }

    /// Takes the operations of all dropped recorders, sorted by invocation time.
    pub fn take(&self) -> History {
        let mut ops = std::mem::take(&mut *self.ops.lock().unwrap_or_else(PoisonError::into_inner));
        ops.sort_by_key(|op| (op.invoked_ns, op.client));
        History { ops }
    }
}

/// Records the operations of one client, which may be concurrent.
#[derive(Debug)]
pub struct Recorder {
    client: u64,
    /// `None` for an operation that was rejected.
    ops: Vec<Option<Op>>,
    record: HistoryRecord,
}

/// Identifies an invocation in a [`Recorder`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallId(usize);

impl Recorder {
    /// Records the invocation of a write. Call it before sending the request.
    pub fn call_write(
        &mut self,
        key: impl Into<Vec<u8>>,
        value: impl Into<Vec<u8>>,
        now: Instant,
    ) -> CallId {
        self.call(key.into(), OpKind::Write(value.into()), now)
    }

    /// Records the invocation of a read. Call it before sending the request.
    pub fn call_read(&mut self, key: impl Into<Vec<u8>>, now: Instant) -> CallId {
        self.call(key.into(), OpKind::Read(None), now)
    }

    /// Records that a write returned. Read `now` after the response has arrived.
    pub fn write_returned(&mut self, call: CallId, now: Instant) {
        if let Some(op) = self.op(call) {
            op.returned_ns = Some(now.as_ns());
        }
    }

    /// Records that a read returned. Read `now` after the response has arrived.
    pub fn read_returned(&mut self, call: CallId, value: Option<Vec<u8>>, now: Instant) {
        if let Some(op) = self.op(call) {
            op.kind = OpKind::Read(value);
            op.returned_ns = Some(now.as_ns());
        }
    }

    /// Removes an operation that certainly had and will have no effect. After a timeout that is not
    /// certain, so leave the operation pending instead.
    pub fn refused(&mut self, call: CallId) {
        if let Some(op) = self.ops.get_mut(call.0) {
            *op = None;
        }
    }

    fn call(&mut self, key: Vec<u8>, kind: OpKind, now: Instant) -> CallId {
        let invoked_ns = now.as_ns();
        self.ops.push(Some(Op { client: self.client, key, kind, invoked_ns, returned_ns: None }));
        CallId(self.ops.len() - 1)
    }

    fn op(&mut self, call: CallId) -> Option<&mut Op> {
        self.ops.get_mut(call.0)?.as_mut()
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        let mut all = self.record.ops.lock().unwrap_or_else(PoisonError::into_inner);
        all.extend(self.ops.drain(..).flatten());
    }
}
