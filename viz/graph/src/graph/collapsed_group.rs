//! A collapsed group node and its members.

use serde::Serialize;

use crate::graph::flow_graph::NodeId;

/// A collapsed group: one node that represents several.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CollapsedGroup {
    /// Its node in the collapsed graph.
    #[serde(serialize_with = "serialize_node_id")]
    pub at: NodeId,
    /// The name used to expand it.
    pub name: String,
    /// Its members, by descending time.
    pub members: Vec<GroupMember>,
    /// Total call count of the members.
    pub calls: u64,
    /// Number of those calls that failed.
    pub failures: u64,
    /// Total duration as seen by callers outside the group, in nanoseconds.
    pub total_ns: u64,
}

/// A member node of a collapsed group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GroupMember {
    /// Its original enclosing clusters, outermost first.
    pub owner: Vec<String>,
    /// Its identity.
    pub identity: String,
    /// Call count.
    pub calls: u64,
    /// Total duration, including callees, in nanoseconds.
    pub total_ns: u64,
}

fn serialize_node_id<S: serde::Serializer>(id: &NodeId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(id.index() as u64)
}
