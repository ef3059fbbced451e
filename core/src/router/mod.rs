//! Stage `route`: delivers requests and messages to the mailbox of their region.

pub(crate) mod mailbox;
pub(crate) mod message;
pub(crate) mod message_checks;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use tokio::sync::mpsc;

use crate::clock::Instant;
use crate::ids::RegionId;
use crate::request::callback::RaftCommand;
use crate::router::mailbox::{Mailbox, Scheduled, TrySendError};
use crate::router::message::{PeerMsg, RaftMessage};
use crate::trace::context::{TraceContext, Tracer};
use crate::trace::spans::{data, enter_function, record, stage_span, variable};

/// Maps regions to mailboxes.
pub struct Router<S> {
    normals: Arc<RwLock<BTreeMap<RegionId, Arc<Mailbox<S>>>>>,
    unknown: Arc<UnknownRegions>,
}

/// Messages for regions without a mailbox, queued for a poller.
#[derive(Default)]
struct UnknownRegions {
    messages: Mutex<VecDeque<Box<RaftMessage>>>,
    scheduler: Option<mpsc::UnboundedSender<Scheduled>>,
}

/// Limit on queued messages for unknown regions. Senders resend what is dropped.
const UNKNOWN_MAX: usize = 1024;

/// A region ID that is never used. Scheduling it starts a poll round without a region.
pub const NO_REGION: RegionId = RegionId(0);

impl<S> Clone for Router<S> {
    fn clone(&self) -> Self {
        Router { normals: Arc::clone(&self.normals), unknown: Arc::clone(&self.unknown) }
    }
}

impl<S> Router<S> {
    pub(crate) fn new() -> Self {
        Router { normals: Arc::default(), unknown: Arc::default() }
    }

    /// Creates a router that wakes a poller for messages to regions without a mailbox.
    pub fn with_scheduler(scheduler: mpsc::UnboundedSender<Scheduled>) -> Self {
        let unknown = UnknownRegions { scheduler: Some(scheduler), ..UnknownRegions::default() };
        Router { unknown: Arc::new(unknown), ..Router::new() }
    }

    /// Delivers a message from another store. A message for an unknown region may create a peer.
    pub fn deliver(&self, message: Box<RaftMessage>) {
        let region = message.region_id;
        if self.mailbox(region).is_some() {
            self.post(region, PeerMsg::RaftMessage(message));
            return;
        }
        let Some(scheduler) = &self.unknown.scheduler else { return };
        let mut messages = self.unknown.messages.lock().unwrap_or_else(PoisonError::into_inner);
        if messages.len() < UNKNOWN_MAX {
            messages.push_back(message);
            let _ = scheduler.send(Scheduled::Region(NO_REGION));
        }
    }

    /// Drains the messages for regions without a mailbox.
    pub fn take_unknown(&self) -> VecDeque<Box<RaftMessage>> {
        let mut messages = self.unknown.messages.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut *messages)
    }

    pub fn register(&self, region: RegionId, mailbox: Arc<Mailbox<S>>) {
        self.normals.write().unwrap_or_else(PoisonError::into_inner).insert(region, mailbox);
    }

    /// Closes a region's mailbox, if any, and fails its queued commands.
    pub fn unregister(&self, region: RegionId) {
        let mailbox = self.normals.write().unwrap_or_else(PoisonError::into_inner).remove(&region);
        if let Some(mailbox) = mailbox {
            mailbox.close_removed();
        }
    }

    /// Closes all mailboxes and fails their queued commands.
    pub fn close(&self) {
        let mailboxes: Vec<_> = {
            let mut normals = self.normals.write().unwrap_or_else(PoisonError::into_inner);
            std::mem::take(&mut *normals).into_values().collect()
        };
        mailboxes.iter().for_each(|mailbox| mailbox.close());
    }

    pub fn mailbox(&self, region: RegionId) -> Option<Arc<Mailbox<S>>> {
        self.normals.read().unwrap_or_else(PoisonError::into_inner).get(&region).cloned()
    }

    pub fn regions(&self) -> Vec<RegionId> {
        self.normals.read().unwrap_or_else(PoisonError::into_inner).keys().copied().collect()
    }

    /// Sends the store's tick with this number to its regions. One that has long hibernated gets only every
    /// `hibernated_interval`th, each region in its own phase.
    pub fn tick(&self, number: u64, hibernated_interval: u64) {
        let normals = self.normals.read().unwrap_or_else(PoisonError::into_inner);
        for (region, mailbox) in normals.iter() {
            let is_due = number.wrapping_add(region.0).is_multiple_of(hibernated_interval);
            if is_due || !mailbox.skips_ticks() {
                // The next tick replaces one that a full mailbox drops.
                let _ = mailbox.try_send(PeerMsg::Tick);
            }
        }
    }

    /// Since when a message has waited in any mailbox.
    pub fn waiting_since(&self) -> Option<Instant> {
        let normals = self.normals.read().unwrap_or_else(PoisonError::into_inner);
        normals.values().filter_map(|mailbox| mailbox.waiting_since()).min()
    }

    /// One router serves all regions of the store. This sends a command, with the spans that the
    /// charts show; other messages use [`Router::post`].
    fn send(&self, region: RegionId, message: PeerMsg<S>) -> Result<(), TrySendError<PeerMsg<S>>> {
        let _span = enter_function!("send", "RaftRouter/Router", "Router::send");
        self.try_send(region, message)
    }

    fn try_send(
        &self,
        region: RegionId,
        message: PeerMsg<S>,
    ) -> Result<(), TrySendError<PeerMsg<S>>> {
        let _span = enter_function!("try_send", "RaftRouter/Router", "Router::try_send");
        match self.check_do(region) {
            Some(mailbox) => mailbox.try_send(message),
            None => Err(TrySendError::Disconnected(message)),
        }
    }

    /// Finds the region's mailbox in `Router.normals`.
    fn check_do(&self, region: RegionId) -> Option<Arc<Mailbox<S>>> {
        let _span = enter_function!("check_do", "RaftRouter/Router", "Router::check_do");
        data!(from = "RaftCmdRequest::get_region_id");
        self.mailbox(region)
    }

    /// Sends a message that no client waits for. It is dropped if the mailbox is full or missing:
    /// Raft tolerates message loss, and ticks and casual messages are repeated.
    pub fn post(&self, region: RegionId, message: PeerMsg<S>) -> bool {
        self.mailbox(region).is_some_and(|mailbox| mailbox.try_send(message).is_ok())
    }
}

impl<S> fmt::Debug for Router<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.regions()).finish()
    }
}

/// Sends commands from a caller's thread to the Raft threads.
pub struct RaftRouter<S> {
    router: Router<S>,
    tracer: Tracer,
}

impl<S> Clone for RaftRouter<S> {
    fn clone(&self) -> Self {
        RaftRouter { router: self.router.clone(), tracer: self.tracer.clone() }
    }
}

impl<S> RaftRouter<S> {
    pub fn new(router: Router<S>, tracer: Tracer) -> Self {
        RaftRouter { router, tracer }
    }

    /// Sends a command to its region. Returns it if the mailbox is full or missing.
    pub(crate) fn send(
        &self,
        mut command: RaftCommand<S>,
    ) -> Result<(), TrySendError<Box<RaftCommand<S>>>> {
        let span = stage_span!(
            "route",
            "RaftRouter",
            "RaftRouter::send",
            raft.region_id = command.request.header.region_id.0 as i64
        );
        command.trace = self.tracer.context_of(&span);
        let _entered = span.enter();
        self.send_raft_command(command)
    }

    fn send_raft_command(
        &self,
        command: RaftCommand<S>,
    ) -> Result<(), TrySendError<Box<RaftCommand<S>>>> {
        let _span =
            enter_function!("send_raft_command", "RaftRouter", "RaftRouter::send_raft_command");
        let region = command.request.get_region_id();
        variable!("RaftCmdRequest::get_region_id", "RaftRouter");
        let message = PeerMsg::RaftCommand(Box::new(command));
        record!("PeerMsg::RaftCommand", "RaftRouter");
        let unboxed = |message| match message {
            PeerMsg::RaftCommand(command) => command,
            _ => unreachable!("the mailbox returns the message it was given"),
        };
        self.router.send(region, message).map_err(|error| match error {
            TrySendError::Full(message) => TrySendError::Full(unboxed(message)),
            TrySendError::Disconnected(message) => TrySendError::Disconnected(unboxed(message)),
        })
    }

    /// Returns the context that lets the receiver of a message continue the trace of `span`.
    pub(crate) fn context_of(&self, span: &tracing::Span) -> Option<TraceContext> {
        self.tracer.context_of(span)
    }

    /// Sends a message that no client waits for. It is dropped if the mailbox is full.
    pub(crate) fn post(&self, region: RegionId, message: PeerMsg<S>) -> bool {
        self.router.post(region, message)
    }
}

impl<S> fmt::Debug for RaftRouter<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.router, f)
    }
}
