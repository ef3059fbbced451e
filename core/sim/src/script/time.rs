//! Script commands that advance time: `run`, `at`, `elect` and `settle`.

use std::time::Duration;

use raftlens_core::LeaseState;

use crate::command::mistake::Mistake;
use crate::command::words::Words;
use crate::script::stage::Stage;
use crate::world::World;
use crate::world::requests::{OpId, OpResult};

/// Timeout of `run until`: a few elections.
const WAIT_TIMEOUT: Duration = Duration::from_millis(600);
/// The same with TiKV's timing.
const TIKV_WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A condition that a script waits for.
#[derive(Debug)]
enum Until {
    /// `n2 leads`, or `n2,n3 lead` for any one of them.
    Leads { nodes: Vec<u64>, region: u64 },
    /// `lease n1 expired`.
    Lease { node: u64, region: u64, state: LeaseState },
    /// `r2 gone`: no node has a peer of the region.
    Gone(u64),
    /// `n2 r1 covers m`: that peer's range has the key. `r1 covers m`: according to PD.
    Covers { node: Option<u64>, region: u64, key: Vec<u8> },
    /// `n4 has r1` or `n4 lacks r1` for a peer; `n4 installs r1` for a snapshot.
    Has { node: u64, region: u64, what: &'static str },
    /// `late answered`.
    Answered(OpId),
}

impl Until {
    fn holds(&self, world: &World) -> bool {
        match self {
            Until::Leads { nodes, region } => nodes
                .iter()
                .any(|node| world.replica(*node, *region).is_some_and(|peer| peer.is_leader)),
            Until::Lease { node, region, state } => {
                world.lease_state(*node, *region) == Some(*state)
            }
            Until::Gone(region) => {
                (1..=world.nodes()).all(|node| world.replica(node, *region).is_none())
            }
            Until::Covers { node: None, region, key } => world.region_for(key) == *region,
            Until::Covers { node: Some(node), region, key } => {
                world.region_on(*node, *region).is_some_and(|region| region.contains(key))
            }
            Until::Has { node, region, what: "has" } => world.has_replica(*node, *region),
            Until::Has { node, region, what: "lacks" } => !world.has_replica(*node, *region),
            Until::Has { node, region, .. } => world.is_installing_snapshot(*node, *region),
            Until::Answered(op) => *world.result(*op) != OpResult::Pending,
        }
    }
}

impl Stage {
    /// `elect n1`: campaigns until the node is the leader.
    pub(super) fn elect(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        let (node, region) = (self.node(words)?, self.region(words)?);
        self.world.elect(node, region).map_err(|error| Mistake::NoLeader { node, error })?;
        Ok(Vec::new())
    }

    /// `run 25ms`, `run to 15ms after every 100ms`, `run until n2,n3 lead`.
    pub(super) fn run(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        if !words.peek().is_some_and(|word| word.starts_with(char::is_alphabetic)) {
            let span = words.span("a duration, such as 25ms")?;
            words.end()?;
            self.world.run_for(span);
            return Ok(Vec::new());
        }
        match words.one_of("argument", &["to", "until"])? {
            "to" => self.run_to(words),
            _ => self.run_until(words),
        }
    }

    /// `settle` or `settle 2s`: ends all faults, releases held messages and waits for convergence.
    /// A lagging peer or an unavailable region is a violation.
    pub(super) fn settle(&mut self, words: &mut Words<'_>) -> String {
        let limit = words.maybe_span().unwrap_or(self.world.settle_max());
        match self.world.expect_convergence(limit) {
            Some(after) => format!("everybody has caught up after {} ms", after.as_millis()),
            None => "somebody is stuck".to_owned(),
        }
    }

    /// `at 3204ms`: runs until that true time, unless it has passed.
    pub(super) fn run_to_moment(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        let at = words.span("a time, such as 3204ms")?;
        // A request is submitted one nanosecond after the preceding event.
        let until_ns = u64::try_from(at.as_nanos()).unwrap_or(u64::MAX).saturating_sub(1);
        self.world.run_until(until_ns);
        Ok(Vec::new())
    }

    /// Runs to the next true time with a given offset and period. Leaders check their quorum once
    /// per election timeout, so one partitioned just after a check stays leader for almost two.
    fn run_to(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        let after = words.span("a duration")?;
        words.one_of("word", &["after"])?;
        words.one_of("word", &["every"])?;
        let every = words.span("a duration")?;
        words.end()?;
        let (after_ns, every_ns) = (after.as_nanos() as u64, every.as_nanos() as u64);
        if every_ns == 0 {
            let what = "a nonzero duration";
            return Err(Mistake::BadForm { word: "0".to_owned(), what });
        }
        let until_ns = self.world.now_ns().next_multiple_of(every_ns).saturating_add(after_ns);
        self.world.run_until(until_ns);
        Ok(Vec::new())
    }

    fn run_until(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        let first = words.word("a condition, such as `n2 leads`")?;
        let until = if first == "lease" {
            let (node, region) = (self.node(words)?, self.region(words)?);
            let state = match words.one_of("lease state", &["valid", "suspect", "expired"])? {
                "valid" => LeaseState::Valid,
                "suspect" => LeaseState::Suspect,
                _ => LeaseState::Expired,
            };
            Until::Lease { node, region, state }
        } else if words.flag("answered") {
            Until::Answered(self.request(first)?)
        } else if words.flag("gone") {
            Until::Gone(self.known().region_named(first)?)
        } else if words.flag("covers") {
            let region = self.known().region_named(first)?;
            Until::Covers { node: None, region, key: words.key()? }
        } else {
            let nodes = self.known().nodes_named(first)?;
            let region = self.region(words)?;
            match (
                words.one_of(
                    "condition",
                    &["leads", "lead", "covers", "has", "lacks", "installs"],
                )?,
                &nodes[..],
            ) {
                ("covers", [node]) => {
                    Until::Covers { node: Some(*node), region, key: words.key()? }
                }
                (what @ ("has" | "lacks" | "installs"), [node]) => {
                    Until::Has { node: *node, region: self.region(words)?, what }
                }
                _ => Until::Leads { nodes, region },
            }
        };
        let default = if self.is_tikv { TIKV_WAIT_TIMEOUT } else { WAIT_TIMEOUT };
        let limit = words.maybe_span().unwrap_or(default);
        words.end()?;
        let began_ns = self.world.now_ns();
        let holds = self.world.run_while(limit, |world| until.holds(world));
        let after_ms = (self.world.now_ns() - began_ns) / 1_000_000;
        let mut came = match holds {
            true => format!("after {after_ms} ms"),
            false => format!("not within {limit:?}"),
        };
        if let Until::Leads { nodes, region } = &until
            && nodes.len() > 1
            && let Some(leader) = self.world.leader(*region)
        {
            came = format!("n{leader}, {came}");
        }
        Ok(vec![came])
    }
}
