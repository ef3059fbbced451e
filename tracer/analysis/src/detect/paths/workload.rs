//! Identifies an operation across restarts: by the deployment of a Kubernetes pod, whose name survives them.

use raftlens_model::ArcStr;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::pod_names::workload;

/// An operation of a service.
#[derive(Clone, Debug, Default)]
pub struct OperationName {
    pub service: ArcStr,
    pub name: ArcStr,
}

impl OperationName {
    /// Returns what identifies the operation across pods and inputs.
    pub fn identity(&self) -> (String, String) {
        let name = shape(&self.name).unwrap_or_else(|| self.name.to_string());
        (workload(&self.service).to_owned(), name)
    }
}
