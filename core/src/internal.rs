//! What `raftlens-store-sim` uses of the store. It may change in any release.

pub use crate::apply::{Applied, ApplyRes, ApplyTask, ApplyWork, apply};
pub use crate::clock::ClockHandle;
pub use crate::cluster::retry_spans::unsent_read_span;
pub use crate::codec::{MESSAGE_TYPES, message_type_name};
pub use crate::local_reader::delegate::StoreMeta;
pub use crate::local_reader::router::ServerRaftStoreRouter;
pub use crate::local_reader::{Checked, LocalRead, LocalReader, ReadContext};
pub use crate::log_writer::{PendingWrite, WriteGroup, WriteTask};
pub use crate::peer::context::{Effects, PollContext};
pub use crate::peer::create::load_peer;
pub use crate::peer::disk_space::DiskSpace;
pub use crate::peer::{
    EffectSink, Peer, PeerFsm, Polled, ReplacePeer, Resident, Round, RoundWait,
    create_peers_on_messages, handle_messages,
};
pub use crate::peer_storage::{
    ApplyState, PeerStorage, RegionState, conf_state, load_region, load_region_state, load_regions,
    put_region_state,
};
pub use crate::raft_kv::record::{record_error, record_snapshot, record_write};
pub use crate::raft_kv::{Attempt, SubmittedRead};
pub use crate::request::LogCommand;
pub use crate::request::callback::ResponseSlot;
pub use crate::request::checks::check_region_epoch;
pub use crate::router::mailbox::{Mailbox, Scheduled, TrySendError};
pub use crate::router::message::{CasualMessage, PeerMsg, acknowledged_read};
pub use crate::router::message_checks::MessageGate;
pub use crate::router::{NO_REGION, RaftRouter, Router};
pub use crate::snapshot::{Incoming, Outgoing, SnapshotMeta};
pub use crate::trace::facts::{Fact, Ongoing};
pub use crate::trace::thread_log::{ThreadLog, Work};
pub use crate::trace::thread_meter::ThreadMeter;
pub use crate::trace::watchdog::Watchdog;

pub mod reason {
    pub use crate::error::reason::{
        NEW_LEADER, READ_POOL_BUSY, READ_POOL_FULL, SAFE_TS_LAGS, WAITS_FOR_SNAPSHOT,
    };
}
