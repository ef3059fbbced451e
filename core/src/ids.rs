//! Newtypes for store, peer and region IDs, and the generator of read IDs.
//!
//! A read ID identifies a ReadIndex request in raft-rs. TiKV draws a random `Uuid::new_v4` for each
//! read. Here it is an injected prefix plus a counter, which needs no system call and makes a
//! simulation reproducible from its seed.

use std::fmt;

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

/// Generates read IDs, which are unique in a cluster if every generator has its own prefix.
#[derive(Debug)]
pub struct ReadIdGen {
    prefix: u64,
    count: u64,
}

impl ReadIdGen {
    /// Creates a generator. `prefix` must be unique in the cluster.
    pub fn new(prefix: u64) -> Self {
        ReadIdGen { prefix, count: 0 }
    }

    /// The UUID that raft-rs returns with the read index. It is a counter, with the version and
    /// variant bits of a v4 UUID so that tools display it as one.
    pub fn new_v4(&mut self) -> Uuid {
        self.count += 1;
        let (high, low) = (self.prefix.to_be_bytes(), self.count.to_be_bytes());
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&high);
        bytes[8..].copy_from_slice(&low);
        uuid::Builder::from_random_bytes(bytes).into_uuid()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_and_repeat_with_the_same_prefix() {
        let (mut first, mut second) = (ReadIdGen::new(7), ReadIdGen::new(7));
        let ids: Vec<_> = (0..1000).map(|_| first.new_v4()).collect();
        assert_eq!(ids, (0..1000).map(|_| second.new_v4()).collect::<Vec<_>>());
        assert_eq!(ids.iter().collect::<std::collections::BTreeSet<_>>().len(), 1000);
        assert_ne!(ReadIdGen::new(8).new_v4(), ids[0]);
    }
}
