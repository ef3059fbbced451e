//! The service names that the readers treat specially, and their rank.

use raftlens_formats::internal::format::KUBERNETES;
use raftlens_metrics::readers::{CONTAINER, HOST, PROCESS};

/// The service names of etcd, and of TiDB's Placement Driver, which embeds it.
pub(crate) const ETCD: &str = "etcd";
pub(crate) const PD: &str = "PD";
/// The service name of a log that no message table knows.
pub const UNKNOWN_PROGRAM: &str = "unknown";
/// The service name of a controller, a kubelet or another program that calls the API server.
pub const KUBERNETES_CLIENT: &str = "Kubernetes client";
/// The service name of an API server that kube-apiserver delegates to, such as openshift-apiserver.
pub(crate) const EXTENSION_API_SERVER: &str = "extension-apiserver";

/// Returns whether a service name is that of a Kubernetes API server.
pub fn is_api_server(service: &str) -> bool {
    matches!(service, KUBERNETES | EXTENSION_API_SERVER)
}

/// Ranks the services that one process may log for: k3s is a client, an API server and a store.
pub fn rank(service: &str) -> u8 {
    match service {
        "" | UNKNOWN_PROGRAM => 0,
        KUBERNETES_CLIENT | PROCESS | CONTAINER | HOST => 1,
        KUBERNETES | EXTENSION_API_SERVER => 2,
        _ => 3,
    }
}
