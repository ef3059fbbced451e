//! A collapsed group node and its members.

use serde::ser::{Serialize, SerializeStruct as _, Serializer};

use crate::graph::flow_graph::NodeId;

/// A collapsed group: one node that represents several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CollapsedGroup {
    /// Its node in the collapsed graph.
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMember {
    /// Its original enclosing clusters, outermost first.
    pub owner: Vec<String>,
    /// Its identity.
    pub identity: String,
    /// Call count.
    pub calls: u64,
    /// Total duration, including callees, in nanoseconds.
    pub total_ns: u64,
    /// Whether that is a lower bound, since some of its calls were dropped.
    pub is_sampled: bool,
}

// Not derived: the macro would be a tenth of the build time that this crate adds to a program.
impl Serialize for CollapsedGroup {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut group = serializer.serialize_struct("CollapsedGroup", 6)?;
        group.serialize_field("at", &(self.at.index() as u64))?;
        group.serialize_field("name", &self.name)?;
        group.serialize_field("members", &self.members)?;
        group.serialize_field("calls", &self.calls)?;
        group.serialize_field("failures", &self.failures)?;
        group.serialize_field("total_ns", &self.total_ns)?;
        group.end()
    }
}

impl Serialize for GroupMember {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut member = serializer.serialize_struct("GroupMember", 4)?;
        member.serialize_field("owner", &self.owner)?;
        member.serialize_field("identity", &self.identity)?;
        member.serialize_field("calls", &self.calls)?;
        member.serialize_field("total_ns", &self.total_ns)?;
        member.end()
    }
}
