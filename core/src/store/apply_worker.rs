//! The apply threads. Each region is always applied by the same thread.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use tokio::sync::mpsc;

use crate::apply::{ApplyTask, apply};
use crate::clock::ClockHandle;
use crate::engine::Engine;
use crate::error::Error;
use crate::router::Router;
use crate::router::mailbox::Scheduled;
use crate::router::message::PeerMsg;
use crate::store::poller::broken;
use crate::trace::thread_meter::ThreadMeter;
use crate::trace::watchdog::Watchdog;

/// Pauses and resumes a store's apply threads, to inject apply lag.
#[derive(Clone, Default)]
pub struct ApplyGate(Arc<(Mutex<GateState>, Condvar)>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum GateState {
    #[default]
    Open,
    Closed,
    /// The store is stopping, so the gate can no longer be closed.
    Disabled,
}

impl ApplyGate {
    fn lock(&self) -> MutexGuard<'_, GateState> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, state: GateState) {
        let mut current = self.lock();
        if *current != GateState::Disabled {
            *current = state;
        }
        self.0.1.notify_all();
    }

    /// Pauses applying committed entries.
    pub fn close(&self) {
        self.set(GateState::Closed);
    }

    /// Resumes applying committed entries.
    pub fn open(&self) {
        self.set(GateState::Open);
    }

    pub(crate) fn disable(&self) {
        self.set(GateState::Disabled);
    }

    fn pass(&self) {
        let mut state = self.lock();
        while *state == GateState::Closed {
            state = self.0.1.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

impl fmt::Debug for ApplyGate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ApplyGate({:?})", *self.lock())
    }
}

/// One apply thread.
pub(crate) struct ApplyWorker<E: Engine> {
    pub(crate) engine: E,
    pub(crate) clock: ClockHandle,
    pub(crate) router: Router<E::Snapshot>,
    pub(crate) tasks: mpsc::UnboundedReceiver<ApplyTask>,
    pub(crate) gate: ApplyGate,
    pub(crate) watchdog: Watchdog,
    pub(crate) wake: mpsc::UnboundedSender<Scheduled>,
    pub(crate) failure: Arc<OnceLock<Error>>,
}

impl<E: Engine> ApplyWorker<E> {
    /// Runs apply tasks until the pollers have exited.
    pub(crate) fn run(mut self) {
        let ended = catch_unwind(AssertUnwindSafe(|| self.apply_until_stopped()));
        if let Err(error) = ended.unwrap_or_else(|panic| Err(broken("apply", panic.as_ref()))) {
            // A store that cannot apply must stop serving its stale data.
            tracing::error!(%error, "apply failed, stopping the store");
            self.watchdog.stop(Some(&error));
            let _ = self.failure.set(error);
            self.router.close();
            let _ = self.wake.send(Scheduled::Stop);
        }
    }

    fn apply_until_stopped(&mut self) -> Result<(), Error> {
        let mut meter = ThreadMeter::of_this_thread();
        while let Some(task) = self.tasks.blocking_recv() {
            self.gate.pass();
            let region = task.region_id;
            let started_at = self.clock.0.monotonic_raw_now();
            let result = apply(&self.engine, task)?;
            let (finished_at, lap) = meter.lap_now(|| self.clock.0.monotonic_raw_now());
            self.watchdog.on_applied(lap, finished_at);

            // The result is dropped only if the store is stopping or the peer is destroyed.
            if let Some(mut result) = result {
                result.applying = Some(started_at..finished_at);
                self.router.post(region, PeerMsg::ApplyRes(result));
            }
        }
        Ok(())
    }
}
