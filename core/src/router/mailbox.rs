//! A region's bounded mailbox. When it is full, a request fails instead of blocking.
//!
//! Commands and other messages have separate limits, so that a flood of reads cannot crowd out the
//! heartbeats that confirm them.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::mpsc;

use crate::clock::{ClockHandle, Instant};
use crate::error::Error;
use crate::ids::RegionId;
use crate::router::message::PeerMsg;
use crate::trace::spans::{data, enter_function};

/// An item in a poller's run queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduled {
    /// The region has messages.
    Region(RegionId),
    /// The store is stopping.
    Stop,
}

/// Limit on queued messages other than commands; raft-rs resends what is dropped. Apply results are
/// exempt, because they are never resent and writes wait for them.
const MESSAGES_MAX: usize = 65_536;

/// The name of a mailbox in spans: the field that holds its messages.
pub(crate) const MAILBOX: &str = "Queue.messages";

/// Why a message was not enqueued. Contains the message.
#[derive(Debug)]
pub enum TrySendError<T> {
    /// The mailbox is full.
    Full(T),
    /// The region is gone or the store is stopping.
    Disconnected(T),
}

struct Queue<S> {
    /// The region's mailbox, which a Raft thread empties in each poll round.
    messages: VecDeque<PeerMsg<S>>,
    commands: usize,
    /// Since when `messages` has not been empty. Meaningless while it is.
    filled_at: Instant,
    /// The region is in its poller's queue, or being polled.
    scheduled: bool,
    closed: bool,
}

/// The mailbox of one region.
pub struct Mailbox<S> {
    region: RegionId,
    command_capacity: usize,
    queue: Mutex<Queue<S>>,
    /// The pollers' run queue. It holds each region at most once, so its length is bounded by the
    /// number of regions.
    scheduler: mpsc::UnboundedSender<Scheduled>,
    clock: ClockHandle,
    /// Whether its peer has hibernated for so long that it needs few ticks.
    skips_ticks: AtomicBool,
}

impl<S> Mailbox<S> {
    pub fn new(
        region: RegionId,
        command_capacity: usize,
        scheduler: mpsc::UnboundedSender<Scheduled>,
        clock: ClockHandle,
    ) -> Self {
        let queue = Queue {
            messages: VecDeque::new(),
            commands: 0,
            filled_at: Instant::default(),
            scheduled: false,
            closed: false,
        };
        Mailbox {
            skips_ticks: AtomicBool::new(false),
            region,
            command_capacity,
            queue: Mutex::new(queue),
            scheduler,
            clock,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue<S>> {
        // Code under this lock cannot panic halfway.
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Enqueues the message and wakes a Raft thread. Returns it if there is no room.
    pub fn try_send(&self, message: PeerMsg<S>) -> Result<(), TrySendError<PeerMsg<S>>> {
        let _span = matches!(message, PeerMsg::RaftCommand(_))
            .then(|| enter_function!("try_send", "RaftRouter/Router", "Mailbox::try_send"));
        let mut queue = self.lock();
        if queue.closed {
            return Err(TrySendError::Disconnected(message));
        }
        if matches!(message, PeerMsg::RaftCommand(_)) {
            if queue.commands >= self.command_capacity {
                return Err(TrySendError::Full(message));
            }
            queue.commands += 1;
            data!(to = MAILBOX);
        } else if queue.messages.len() - queue.commands >= MESSAGES_MAX
            && !matches!(message, PeerMsg::ApplyRes(_))
        {
            return Err(TrySendError::Full(message));
        }
        if queue.messages.is_empty() {
            queue.filled_at = self.clock.0.monotonic_raw_now();
        }
        queue.messages.push_back(message);
        let was_scheduled = std::mem::replace(&mut queue.scheduled, true);

        // The woken thread may take this one's CPU, and needs the lock first.
        drop(queue);
        if !was_scheduled {
            // The poller is gone only if the store is stopping, and the mailbox is then closed too.
            let _ = self.scheduler.send(Scheduled::Region(self.region));
        }
        Ok(())
    }

    pub(crate) fn skips_ticks(&self) -> bool {
        self.skips_ticks.load(Ordering::Relaxed)
    }

    pub(crate) fn set_skips_ticks(&self, skips_ticks: bool) {
        self.skips_ticks.store(skips_ticks, Ordering::Relaxed);
    }

    /// Since when messages have waited here without a break; `None` if it is empty.
    pub fn waiting_since(&self) -> Option<Instant> {
        let queue = self.lock();
        (!queue.messages.is_empty()).then_some(queue.filled_at)
    }

    /// Moves up to `max` messages into `into`, in FIFO order.
    pub(crate) fn take(&self, max: usize, into: &mut Vec<PeerMsg<S>>) {
        let mut queue = self.lock();
        let count = max.min(queue.messages.len());
        let mut commands = 0;
        for message in queue.messages.drain(..count) {
            commands += usize::from(matches!(message, PeerMsg::RaftCommand(_)));
            into.push(message);
        }
        queue.commands -= commands;
    }

    /// Removes the last message if it is a command, so that the simulator can send it later.
    #[cfg(feature = "sim")]
    pub fn take_last_command(&self) -> Option<PeerMsg<S>> {
        let mut queue = self.lock();
        let PeerMsg::RaftCommand(_) = queue.messages.back()? else { return None };
        queue.commands -= 1;
        queue.messages.pop_back()
    }

    /// Ends a poll. Reschedules the region if it has new messages or `unfinished` is set.
    pub fn release(&self, unfinished: bool) {
        let mut queue = self.lock();
        let is_scheduled = (unfinished || !queue.messages.is_empty()) && !queue.closed;
        queue.scheduled = is_scheduled;

        drop(queue);
        if is_scheduled {
            let _ = self.scheduler.send(Scheduled::Region(self.region));
        }
    }

    /// Closes the mailbox of a destroyed peer and fails its commands with `RegionNotFound` (rule
    /// N3).
    pub(crate) fn close_removed(&self) {
        for message in self.close_and_take() {
            if let PeerMsg::RaftCommand(command) = message {
                command.callback.fail(Error::RegionNotFound(self.region), 0);
            }
        }
    }

    /// Closes the mailbox and drops its messages. Dropped callbacks respond with an error.
    pub(crate) fn close(&self) {
        drop(self.close_and_take());
    }

    fn close_and_take(&self) -> VecDeque<PeerMsg<S>> {
        {
            let mut queue = self.lock();
            queue.closed = true;
            queue.commands = 0;
            std::mem::take(&mut queue.messages)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::ManualClock;
    use crate::request::callback::Callback;
    use crate::request::callback::RaftCommand;
    use crate::request::{Body, RaftCmdRequest, ReadCommand, RequestHeader};

    fn command() -> (PeerMsg<()>, tokio::sync::oneshot::Receiver<crate::ReadResponse<()>>) {
        let (callback, receiver) = Callback::read(RegionId(1));
        let request = RaftCmdRequest {
            header: RequestHeader::default(),
            body: Body::Read(ReadCommand::Snap),
        };
        let (sent_at, trace, deadline) = (Instant::default(), None, None);
        let command = RaftCommand { request, callback, sent_at, trace, deadline };
        (PeerMsg::RaftCommand(Box::new(command)), receiver)
    }

    fn clock() -> ClockHandle {
        ClockHandle(std::sync::Arc::new(ManualClock::new(Instant::default())))
    }

    #[test]
    fn full_mailbox_accepts_ticks() {
        let (scheduler, _pollers) = mpsc::unbounded_channel();
        let mailbox = Mailbox::new(RegionId(1), 2, scheduler, clock());
        let mut receivers = Vec::new();
        for _ in 0..2 {
            let (message, receiver) = command();
            mailbox.try_send(message).unwrap();
            receivers.push(receiver);
        }
        assert!(matches!(mailbox.try_send(command().0), Err(TrySendError::Full(_))));
        mailbox.try_send(PeerMsg::Tick).unwrap();

        let mut taken = Vec::new();
        mailbox.take(1, &mut taken);
        mailbox.try_send(command().0).unwrap();
        mailbox.take(10, &mut taken);
        assert_eq!(taken.len(), 4);
    }

    #[test]
    fn a_region_is_scheduled_once_until_released() {
        let (scheduler, mut pollers) = mpsc::unbounded_channel();
        let mailbox: Mailbox<()> = Mailbox::new(RegionId(9), 2, scheduler, clock());
        mailbox.try_send(PeerMsg::Tick).unwrap();
        mailbox.try_send(PeerMsg::Tick).unwrap();
        assert_eq!(pollers.try_recv().ok(), Some(Scheduled::Region(RegionId(9))));
        assert!(pollers.try_recv().is_err());
        let mut taken = Vec::new();
        mailbox.take(1, &mut taken);
        mailbox.release(false);
        assert_eq!(
            pollers.try_recv().ok(),
            Some(Scheduled::Region(RegionId(9))),
            "one message was left"
        );
        mailbox.take(1, &mut taken);
        mailbox.release(false);
        assert!(pollers.try_recv().is_err());
        mailbox.release(true);
        assert!(pollers.try_recv().is_ok(), "unfinished");
    }

    #[test]
    fn close_fails_queued_commands() {
        let (scheduler, _pollers) = mpsc::unbounded_channel();
        let mailbox = Mailbox::new(RegionId(1), 2, scheduler, clock());
        let (message, mut receiver) = command();
        mailbox.try_send(message).unwrap();
        mailbox.close();
        let answer = receiver.try_recv().expect("an answer").result;
        assert_eq!(answer.unwrap_err(), Error::Stopped(RegionId(1)));
        assert!(matches!(mailbox.try_send(PeerMsg::Tick), Err(TrySendError::Disconnected(_))));
    }
}
