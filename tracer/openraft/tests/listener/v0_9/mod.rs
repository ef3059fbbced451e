//! The scenarios on openraft 0.9, with the storage of its example.

#[path = "../cluster.rs"]
mod cluster;
mod node;
#[path = "../../../examples/cluster/storage.rs"]
mod storage;

use self::cluster::Cluster;
use crate::fault;

crate::test_scenarios!();
