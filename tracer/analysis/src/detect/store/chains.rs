//! Adds up the requests of one cause by the fault that they lead back to.

use std::collections::BTreeSet;

use crate::attribution::raft::attribution::Attribution;
use crate::requests::chain::Chain;
use crate::results::cause::Cause;
use crate::results::figures::count;
use crate::results::place::Place;
use crate::stats::periods::length;

/// Maximum number of faults that are told apart. Beyond it, the least harmful half is forgotten.
const MAX_FAULTS: usize = 256;

/// The chains of one cause.
#[derive(Clone, Debug, Default)]
pub(super) struct Chains {
    faults: Vec<Harm>,
    causes: BTreeSet<Cause>,
    /// The number of requests with a chain.
    requests: u64,
}

/// The requests that met the same consequences of one fault, with the chain of its longest occurrence.
#[derive(Clone, Debug)]
struct Harm {
    chain: Chain,
    place: Option<Place>,
    failed: u64,
    slow: u64,
    /// The time that they lost, in nanoseconds.
    lost_ns: u64,
    /// Whether it occurred more than once, and whether those occurrences read differently.
    is_repeated: bool,
    has_varied: bool,
}

impl Harm {
    fn rank(&self) -> impl Ord + use<> {
        let fault = &self.chain.fault;

        // A failure counts as much as a second, so that the rejections of an outage outweigh its few waits.
        let harm_ns = self.lost_ns.saturating_add(self.failed.saturating_mul(1_000_000_000));
        (harm_ns, self.failed + self.slow, length(&fault.period), fault.period.start, fault.store)
    }

    /// Whether both have one fault and the same consequences. The length of a fault may vary.
    fn is_alike(&self, other: &Harm) -> bool {
        let [own, others] = [self, other].map(|Harm { chain, place, .. }| {
            (
                (chain.fault.name, chain.fault.store, place),
                chain.effects.iter().map(|link| &link.text),
            )
        });
        own.0 == others.0 && own.1.eq(others.1)
    }

    fn join(&mut self, other: &Harm) {
        self.failed += other.failed;
        self.slow += other.slow;
        self.lost_ns = self.lost_ns.saturating_add(other.lost_ns);

        let (known, new) = (&self.chain.fault, &other.chain.fault);

        // A mere moment in which a store was found down may lie in any of its outages.
        let are_apart =
            known.period.end <= new.period.start || new.period.end <= known.period.start;
        let is_another = are_apart && !known.period.is_empty() && !new.period.is_empty();
        self.is_repeated |= is_another || other.is_repeated;
        self.has_varied |= known.text != new.text || other.has_varied;
        if (length(&new.period), new.period.start) > (length(&known.period), known.period.start) {
            self.chain.clone_from(&other.chain);
        }
    }
}

impl Chains {
    /// Adds a request, whose main place at fault is `place`, and which lost `lost_ns` nanoseconds there.
    pub(super) fn add(
        &mut self,
        request: &Attribution,
        chain: &Chain,
        place: Option<&Place>,
        lost_ns: u64,
    ) {
        self.requests += 1;
        self.causes.extend(chain.causes());

        let failed = u64::from(request.facts.error.is_some());
        self.add_harm(&Harm {
            chain: chain.clone(),
            place: place.cloned(),
            failed,
            slow: 1 - failed,
            lost_ns,
            is_repeated: false,
            has_varied: false,
        });
    }

    pub(super) fn merge(&mut self, other: &Chains) {
        self.requests += other.requests;
        self.causes.extend(&other.causes);
        other.faults.iter().for_each(|harm| self.add_harm(harm));
    }

    fn add_harm(&mut self, harm: &Harm) {
        if let Some(known) = self.faults.iter_mut().find(|known| known.is_alike(harm)) {
            return known.join(harm);
        }
        if self.faults.len() == MAX_FAULTS {
            self.faults.sort_by_key(Harm::rank);
            self.faults.drain(..MAX_FAULTS / 2);
        }
        self.faults.push(harm.clone());
    }

    /// Whether at least half of so many requests have a chain. That of a few would misrepresent the others.
    pub(super) fn covers(&self, requests: u64) -> bool {
        self.requests * 2 >= requests
    }

    pub(super) fn is_empty(&self) -> bool {
        self.requests == 0
    }

    /// Whether any fault had consequences, such as an election.
    pub(super) fn has_effects(&self) -> bool {
        self.faults.iter().any(|harm| !harm.chain.effects.is_empty())
    }

    /// Iterates over the causes in any chain.
    pub(super) fn causes(&self) -> impl Iterator<Item = Cause> {
        self.causes.iter().copied()
    }

    /// Returns the chain that did the most harm in one line. The cause has `all` of them.
    pub(super) fn describe(&self, noun: &str, all: u64) -> Option<String> {
        if !self.covers(all) {
            return None;
        }

        let Harm { chain, failed, slow, is_repeated, has_varied, .. } =
            self.faults.iter().max_by_key(|harm| harm.rank())?;
        let harm = match (*failed, *slow) {
            (0, slow) => count(slow, &format!("slow {noun}")),
            (failed, 0) => count(failed, &format!("failed {noun}")),
            (failed, slow) => format!("{failed} failed and {slow} slow {noun}s"),
        };

        let mut chain = chain.clone();
        if *is_repeated && *has_varied {
            chain.fault.text.push_str(" (the longest of several)");
        } else if *is_repeated
            && chain.fault.cause.nearest() != Cause::QuorumNetwork
            && !chain.fault.period.is_empty()
        {
            chain.fault.text.push_str(" (repeatedly)");
        }
        let part = if failed + slow < all { "for example, " } else { "" };
        Some(format!("{part}{}", chain.describe(&harm)))
    }
}
