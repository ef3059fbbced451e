//! Adds up the requests of one cause by the recorded fault that they lead back to.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::sorting::Order as _;

use crate::account::raft::attribution::Attribution;
use crate::requests::chain::Chain;
use crate::results::cause::{Cause, CauseId};
use crate::results::figures::count;
use crate::stats::periods::length;

/// Maximum number of faults that are told apart. Beyond it, the least harmful half is forgotten.
const MAX_FAULTS: usize = 256;

/// The chains of one cause.
#[derive(Clone, Debug, Default)]
pub(super) struct Chains {
    faults: Vec<Harm>,
    causes: BTreeSet<CauseId>,
    /// The number of requests with a chain.
    requests: u64,
}

/// The requests behind one fault, with the longest of their chains.
#[derive(Clone, Debug)]
struct Harm {
    chain: Chain,
    failed: u64,
    slow: u64,
    /// The number of requests that found no leader, by their store.
    leaderless: BTreeMap<i64, u64>,
    /// Whether the same fault occurred more than once.
    is_repeated: bool,
}

impl Harm {
    fn rank(&self) -> impl Ord + use<> {
        let fault = &self.chain.fault;
        (self.failed + self.slow, length(&fault.period), fault.period.start, fault.store)
    }
}

impl Chains {
    pub(super) fn add(&mut self, request: &Attribution, chain: &Chain) {
        self.requests += 1;
        self.causes.extend(chain.causes());
        if self.faults.len() == MAX_FAULTS {
            self.faults.order_by_key(Harm::rank);
            self.faults.drain(..MAX_FAULTS / 2);
        }

        // Faults that read the same, such as equal fsyncs on one store, are one line.
        let known = self.faults.iter().position(|harm| harm.chain.fault.text == chain.fault.text);
        let position = known.unwrap_or(self.faults.len());
        if known.is_none() {
            self.faults.push(Harm {
                chain: chain.clone(),
                failed: 0,
                slow: 0,
                leaderless: BTreeMap::new(),
                is_repeated: false,
            });
        }

        let harm = &mut self.faults[position];
        let (known, new) = (&harm.chain.fault, &chain.fault);
        harm.is_repeated |=
            known.period.end <= new.period.start || new.period.end <= known.period.start;
        if detail(chain) > detail(&harm.chain) {
            harm.chain.clone_from(chain);
        }
        for link in chain.effects.iter().filter(|link| link.cause == CauseId::NoLeader) {
            *harm.leaderless.entry(link.store).or_default() += 1;
        }
        match request.facts.error {
            Some(_) => harm.failed += 1,
            None => harm.slow += 1,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.requests == 0
    }

    /// Whether any fault had consequences, such as an election.
    pub(super) fn has_effects(&self) -> bool {
        self.faults.iter().any(|harm| !harm.chain.effects.is_empty())
    }

    /// Iterates over the causes in any chain.
    pub(super) fn causes(&self) -> impl Iterator<Item = CauseId> {
        self.causes.iter().copied()
    }

    /// Returns the chain that harmed the most requests in one line. The cause has `all` of them.
    pub(super) fn describe(&self, noun: &str, all: u64) -> Option<String> {
        // The chain of a few requests would misrepresent the others.
        if self.requests * 2 < all {
            return None;
        }

        let Harm { chain, failed, slow, leaderless, is_repeated } =
            self.faults.iter().max_by_key(|harm| harm.rank())?;
        let harm = match (*failed, *slow) {
            (0, slow) => count(slow, &format!("slow {noun}")),
            (failed, 0) => count(failed, &format!("failed {noun}")),
            (failed, slow) => format!("{failed} failed and {slow} slow {noun}s"),
        };

        // That one store knew no leader is a link only for the requests on that store.
        let mut chain = chain.clone();
        chain.effects.retain(|link| {
            let requests = leaderless.get(&link.store).copied().unwrap_or(0);
            link.cause != CauseId::NoLeader || requests * 3 >= (failed + slow) * 2
        });
        if *is_repeated
            && chain.fault.cause.nearest() != Cause::QuorumNetwork
            && !chain.fault.period.is_empty()
        {
            chain.fault.text.push_str(" (repeatedly)");
        }
        let part = if failed + slow < all { "for example, " } else { "" };
        Some(format!("{part}{}", chain.describe(&harm)))
    }
}

/// Ranks the chains of one fault: an election says more than that one store had no leader.
fn detail(chain: &Chain) -> (bool, usize, Option<&str>) {
    let has_election = chain.effects.iter().any(|link| link.cause == CauseId::LeaderChange);
    (has_election, chain.effects.len(), chain.effects.last().map(|link| &*link.text))
}
