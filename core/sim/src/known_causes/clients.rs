//! The workload of a run with injected causes: an open loop of random requests without retries. A
//! cause can change the clients' behaviour.

use std::sync::Arc;
use std::time::Duration;

use raftlens_core::Region;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::known_causes::cluster::PlantedCluster;
use crate::world::requests::{AskRead, Request, RequestBody};

/// A request type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Leader,
    Scan,
    Quorum,
    Replica,
    Index,
    Write,
}

/// Requests that a cause adds to the random workload.
#[derive(Clone, Debug)]
pub(super) struct Ask {
    pub(super) kind: Kind,
    pub(super) key: Vec<u8>,
    /// The target node; `None` for the usual choice.
    pub(super) node: Option<u64>,
    /// Number of concurrent requests.
    pub(super) count: usize,
    /// The value size of a write, which then gets a key of its own.
    pub(super) bytes: Option<usize>,
}

impl Ask {
    /// One request to a region.
    pub(super) fn new(kind: Kind, region: &Region) -> Ask {
        Ask { kind, key: key_of(region), node: None, count: 1, bytes: None }
    }
}

/// A temporary change in client behaviour.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Behaviour {
    /// No requests go to this region.
    AvoidRegion { region: u64 },
    /// No replica reads go to this node.
    AvoidNode { node: u64 },
    /// Most replica reads go to this node.
    PreferNode { node: u64 },
    /// Clients treat this node as the leader.
    BelieveLeader { region: u64, leader: u64 },
    /// Clients use this stale region metadata.
    RememberRegion(Arc<Region>),
    /// Clients use this timeout for quorum reads.
    GiveUpAfter(Duration),
}

/// The key that clients use in a region.
pub(super) fn key_of(region: &Region) -> Vec<u8> {
    [region.start_key.as_slice(), b"0"].concat()
}

/// A key after that one and after all keys written next to it.
pub(super) fn key_after(region: &Region) -> Vec<u8> {
    [region.start_key.as_slice(), b"5"].concat()
}

/// The workload generator.
#[derive(Debug)]
pub(super) struct Clients {
    /// A separate generator, so that the workload does not depend on the injected cause.
    rng: SmallRng,
    /// One key per initial region.
    keys: Vec<Vec<u8>>,
    /// The percentage of each read type. The rest are writes.
    mix: [(u32, Kind); 5],
    gap: Duration,
    value_bytes: usize,
    writes: u64,
    pub(super) behaviours: Vec<Behaviour>,
}

impl Clients {
    pub(super) fn new(seed: u64, cluster: &impl PlantedCluster) -> Clients {
        let mut rng = SmallRng::seed_from_u64(seed ^ 0x10ad);
        let mix = [
            (rng.random_range(25..40), Kind::Leader),
            (rng.random_range(6..12), Kind::Scan),
            (rng.random_range(15..25), Kind::Quorum),
            (rng.random_range(10..20), Kind::Replica),
            (rng.random_range(2..8), Kind::Index),
        ];
        Clients {
            keys: cluster.pd().regions().iter().map(|region| key_of(region)).collect(),
            mix,
            gap: rng.random_range(cluster.pace().gap),
            value_bytes: rng.random_range(8..200),
            writes: 0,
            behaviours: Vec::new(),
            rng,
        }
    }

    /// The time until the next request. Arrivals are a Poisson process.
    pub(super) fn next_gap(&mut self) -> Duration {
        let chance: f64 = self.rng.random_range(1.0e-9..1.0);
        self.gap.mul_f64(-chance.ln()).max(Duration::from_nanos(1))
    }

    /// Sends one request of a random type to a random region.
    pub(super) fn arrive(&mut self, cluster: &mut impl PlantedCluster) {
        let mut roll = self.rng.random_range(0..100);
        let drawn = self.mix.into_iter().find(|(share, _)| {
            let is_it = roll < *share;
            roll = roll.saturating_sub(*share);
            is_it
        });
        let kind = drawn.map_or(Kind::Write, |(_, kind)| kind);
        let key = self.keys[self.rng.random_range(0..self.keys.len())].clone();
        let region = cluster.pd().region_for(&key).map(|(region, _)| region.id);
        let is_avoided = |behaviour: &Behaviour| matches!(behaviour, Behaviour::AvoidRegion { region: avoided } if Some(*avoided) == region);
        if !self.behaviours.iter().any(is_avoided) {
            self.ask(cluster, &Ask { kind, key, node: None, count: 1, bytes: None });
        }
    }

    pub(super) fn ask(&mut self, cluster: &mut impl PlantedCluster, ask: &Ask) {
        let requests = (0..ask.count).filter_map(|_| self.request(cluster, ask)).collect();
        cluster.ask(requests);
    }

    fn request(&mut self, cluster: &impl PlantedCluster, ask: &Ask) -> Option<Request> {
        let mut key = ask.key.clone();
        let remembered = self.behaviours.iter().find_map(|behaviour| match behaviour {
            Behaviour::RememberRegion(region) if region.contains(&key) => Some(Arc::clone(region)),
            _ => None,
        });
        let known = || cluster.pd().region_for(&key).map(|(region, _)| region);
        let region = remembered.or_else(known)?;
        let node = ask.node.unwrap_or_else(|| self.node_for(ask.kind, region.id, cluster));
        let body = match ask.kind {
            Kind::Leader => RequestBody::Read(AskRead::Leader),
            Kind::Scan => RequestBody::Read(AskRead::Scan),
            Kind::Quorum => RequestBody::Read(AskRead::Quorum),
            Kind::Replica => RequestBody::Read(AskRead::Replica),
            Kind::Index => RequestBody::Read(AskRead::Index { consumer: node }),
            Kind::Write => {
                self.writes += 1;
                let mut value = format!("{}.", self.writes).into_bytes();
                value.resize(ask.bytes.unwrap_or(value.len() + self.value_bytes), b'.');
                if ask.bytes.is_some() {
                    key.extend_from_slice(format!("{:06}", self.writes).as_bytes());
                }
                RequestBody::Write(value)
            }
        };
        let patience = self.behaviours.iter().find_map(|behaviour| match behaviour {
            Behaviour::GiveUpAfter(span) => Some(*span),
            _ => None,
        });
        let deadline = patience.filter(|_| ask.kind == Kind::Quorum);
        let request = Request::new(node, region.id, &key, body);
        Some(Request { deadline, as_known: Some(region), ..request })
    }

    /// Chooses the target node: the leader or some follower, or any node if there is no leader.
    fn node_for(&mut self, kind: Kind, region: u64, cluster: &impl PlantedCluster) -> u64 {
        let preferred = self.behaviours.iter().find_map(|behaviour| match behaviour {
            Behaviour::PreferNode { node } => Some(*node),
            _ => None,
        });
        let believed = self.behaviours.iter().find_map(|behaviour| match behaviour {
            Behaviour::BelieveLeader { region: of, leader } if *of == region => Some(*leader),
            _ => None,
        });
        let is_of_replica = matches!(kind, Kind::Replica | Kind::Index);
        let known = match is_of_replica {
            true => preferred.filter(|_| self.rng.random_range(0..4) > 0),
            false => believed.or_else(|| cluster.leader(region)),
        };
        let any = self.rng.random_range(1..=cluster.nodes());
        let is_avoided =
            |node: &u64| self.behaviours.contains(&Behaviour::AvoidNode { node: *node });
        let mut others = (any..=cluster.nodes()).chain(1..any);
        known.or_else(|| others.find(|node| !is_avoided(node))).unwrap_or(any)
    }
}
