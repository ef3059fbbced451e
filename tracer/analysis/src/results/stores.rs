//! The service names of the stores that logs and metrics tell apart.

pub const ETCD: &str = "etcd";
pub const PD: &str = "PD";
pub const KUBERNETES: &str = "kube-apiserver";
pub const TIDB: &str = "TiDB";
pub const TIKV: &str = "TiKV";
pub const HASHICORP: &str = "hashicorp/raft";
pub const LIBRARIES: [&str; 2] = ["raft-rs", "openraft"];
