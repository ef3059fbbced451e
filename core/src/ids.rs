//! Newtypes for store, peer and region IDs, and the generator of read IDs.
//!
//! A read ID identifies a ReadIndex request in raft-rs. As in TiKV, it is a random UUID. The generator has
//! an injected seed, which needs no system call and makes a simulation reproducible.

use std::fmt;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use uuid::Uuid;

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0)
            }
        }
    };
}

id!(
    /// The ID of a store, a node of the cluster.
    StoreId
);
id!(
    /// The ID of a peer, the replica of one region on one store. Never reused.
    PeerId
);
id!(
    /// The ID of a region, the key range of one Raft group.
    RegionId
);

/// Generates read IDs, which are unique in a cluster if every generator has its own seed.
#[derive(Debug)]
pub struct ReadIdGen(IdSource);

#[derive(Clone, Debug)]
enum IdSource {
    Random(SmallRng),
    /// The log of a simulation names a read by this count, and the order of the IDs is part of a seed's run.
    #[cfg(feature = "sim")]
    Counted {
        prefix: u64,
        count: u64,
    },
}

impl ReadIdGen {
    /// Creates a generator. `seed` must be unique in the cluster.
    pub fn new(seed: u64) -> Self {
        ReadIdGen(IdSource::Random(SmallRng::seed_from_u64(seed)))
    }

    /// Creates the generator of a simulated store, whose IDs ascend. `prefix` must be unique in the cluster.
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn counted(prefix: u64) -> Self {
        ReadIdGen(IdSource::Counted { prefix, count: 0 })
    }

    /// A version 4 UUID, which raft-rs returns with the read index.
    pub fn new_v4(&mut self) -> Uuid {
        let bytes = match &mut self.0 {
            IdSource::Random(random) => random.random(),
            #[cfg(feature = "sim")]
            IdSource::Counted { prefix, count } => {
                *count += 1;
                (u128::from(*prefix) << 64 | u128::from(*count)).to_be_bytes()
            }
        };
        uuid::Builder::from_random_bytes(bytes).into_uuid()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_random_and_repeat_with_the_same_seed() {
        let (mut first, mut second) = (ReadIdGen::new(7), ReadIdGen::new(7));
        let ids: Vec<_> = (0..1000).map(|_| first.new_v4()).collect();
        assert_eq!(ids, (0..1000).map(|_| second.new_v4()).collect::<Vec<_>>());
        assert_eq!(ids.iter().collect::<std::collections::BTreeSet<_>>().len(), 1000);
        assert_ne!(ReadIdGen::new(8).new_v4(), ids[0]);

        // All bits vary, apart from the six of the version and the variant.
        let varying = ids.iter().fold(0, |bits, id| bits | (id.as_u128() ^ ids[0].as_u128()));
        assert_eq!((varying.count_ones(), ids[0].get_version_num()), (122, 4));
    }
}
