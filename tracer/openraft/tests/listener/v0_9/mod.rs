//! The scenarios on openraft 0.9, with the storage of its example.

mod node;
#[path = "../../../examples/cluster/storage.rs"]
mod storage;

use self::node::Cluster;
use crate::fault;

crate::test_scenarios!();
