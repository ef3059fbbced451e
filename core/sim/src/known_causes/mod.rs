//! Fault injection with ground truth: runs with zero, one or two known causes of slow reads.
//!
//! ```text
//! seed --> simulated, stores: the cluster    --+
//!      --> clients: the workload               +--> course: the schedule --> traces, ground truth
//!      --> cause: type, location, strength;  --+
//!          plan: its steps
//! ```
//!
//! The seed determines the workload, location, strength and timing. The analysis sees only the
//! traces, and is scored against the returned [`Planted`].
//!
//! `cause` is the table of causes. Their steps (`nodes`, `leaders`, `replicas`) are commands that
//! both a simulated cluster and real stores can execute.
//!
//! # Examples
//!
//! ```
//! use raftlens_core::Tracer;
//! use raftlens_store_sim::known_causes::{Cause, Plant, run_planted};
//! use raftlens_store_sim::{TrueTime, Watch};
//!
//! let causes = Plant::These(vec![Cause::DiskSync]);
//! let watch = Watch { time: TrueTime::default(), story: 0..0 };
//! let injected = run_planted(1, &causes, Tracer::default(), watch)?;
//! assert_eq!(injected[0].ailment, Cause::DiskSync);
//! # Ok::<(), raftlens_store_sim::SimError>(())
//! ```

mod cause;
mod clients;
mod cluster;
mod course;
mod leaders;
mod nodes;
mod plan;
mod replicas;
mod simulated;
mod stores;
mod stores_data;

use std::ops::Range;

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;

pub use self::cause::{Cause, UnknownCause};
pub use self::simulated::run_planted;
pub use self::stores::{PlantedInStores, StoresError, run_planted_in_stores};

/// The recorded interval, in nanoseconds of true time. Leaders are elected before it starts.
pub const RECORDED_NS: Range<u64> = 1_000_000_000..3_600_000_000;

/// The ground truth for one injected cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planted {
    /// The cause.
    pub ailment: Cause,
    /// The affected node, or the first of several. A slow quorum needs a fault on every follower.
    pub node: u64,
    /// The region that is read.
    pub region: u64,
    /// Start and end, in nanoseconds of true time.
    pub span_ns: Range<u64>,
    /// The injected delay, in nanoseconds; zero if the cause is not a delay.
    pub strength_ns: u64,
}

/// The causes to inject in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plant {
    /// These causes; empty for a fault-free run.
    These(Vec<Cause>),
    /// Chosen by the seed: none in one run of five, two in another, and otherwise one.
    Random,
}

impl Plant {
    /// Parses `random`, `none`, or one or two comma-separated causes.
    ///
    /// # Errors
    /// [`UnknownCause`] for an unknown name or more than two causes.
    pub fn parse(text: &str) -> Result<Plant, UnknownCause> {
        match text {
            "random" => return Ok(Plant::Random),
            "none" => return Ok(Plant::These(Vec::new())),
            _ => {}
        }
        let words = text.split(',').map(str::trim);
        let mut causes: Vec<Cause> = words.map(str::parse).collect::<Result<_, _>>()?;
        causes.sort_unstable();
        causes.dedup();
        match causes.len() > CAUSES_MAX {
            true => Err(UnknownCause(text.to_owned())),
            false => Ok(Plant::These(causes)),
        }
    }

    /// Selects at most two of the possible causes.
    fn causes(&self, possible: &[Cause], rng: &mut SmallRng) -> Vec<Cause> {
        // Always draw, so that the rest of the random sequence does not depend on the selection.
        let mut any = || possible.choose(rng).copied();
        let (first, second) = (any(), any());
        let dice = rng.random_range(0..5);
        match self {
            Plant::These(causes) => causes.clone(),
            Plant::Random if dice == 0 => Vec::new(),
            Plant::Random if dice == 1 && first != second => {
                first.into_iter().chain(second).collect()
            }
            Plant::Random => first.into_iter().collect(),
        }
    }
}

/// With more causes, the effects could not be separated.
const CAUSES_MAX: usize = 2;
