//! Identifies the node that logged a line. One file may hold the logs of several nodes,
//! concatenated or interleaved.

use super::attributes::{RELEASES, resource, text};
use super::matcher::KUBERNETES;
use super::node::Node;
use super::schema::Store;
use raftlens_model::TraceSet;

/// Maximum number of nodes per input. Further ones are merged, since their ids must change for
/// another reason.
const NODES_MAX: usize = 64;

/// The known identifiers of a node.
#[derive(Debug, Default)]
pub(super) struct Identity {
    service: &'static str,
    /// The pod or host in the envelope of its lines.
    source: Option<String>,
    /// The name that the node logs.
    name: Option<String>,
    /// Its member id.
    member: Option<String>,
    /// Its version, if it logged that before anything else.
    version: Option<String>,
    /// The releases that match its log format.
    releases: Option<&'static str>,
    /// The identity used in its spans, fixed when the first one is built.
    frozen: Option<FrozenIdentity>,
    /// Its resource index in the current batch.
    resource: Option<u32>,
}

/// A node's identity in all its spans. It is frozen, because later changes would make it another
/// node.
#[derive(Clone, Debug)]
struct FrozenIdentity {
    instance: Option<String>,
    member: Option<String>,
    version: Option<String>,
    releases: Option<&'static str>,
}

impl Identity {
    /// Records the version that the node logged.
    pub(super) fn set_version(&mut self, version: &str) {
        self.version = Some(version.to_owned());
    }

    /// Infers the release from the source file named in a line.
    pub(super) fn infer_release(&mut self, caller: &str, store: &'static Store) {
        let known = store.releases.iter().find(|release| caller.starts_with(&release.caller));
        self.releases = self.releases.or(known.map(|release| &*release.versions));
    }

    /// Creates a node with the logged name or, without one, to be named after its file.
    pub(super) fn new(service: &'static str, name: Option<&str>) -> Identity {
        Identity { service, name: name.map(str::to_owned), ..Identity::default() }
    }

    /// The node's resource in `traces`.
    pub(super) fn resource(&mut self, traces: &mut TraceSet) -> u32 {
        if let Some(resource) = self.resource {
            return resource;
        }
        let frozen = self.frozen.get_or_insert_with(|| FrozenIdentity {
            instance: self.name.clone().or_else(|| self.source.clone()),
            member: self.member.clone(),
            version: self.version.clone(),
            releases: self.releases.filter(|_| self.version.is_none()),
        });
        let place = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
        let mut resource = resource(
            self.service,
            frozen.instance.as_deref(),
            frozen.member.as_deref(),
            frozen.version.as_deref(),
        );
        resource.attributes.extend(frozen.releases.map(|releases| text(RELEASES, releases)));
        traces.resources.push(resource);
        self.resource = Some(place);
        place
    }

    /// Resets the resource index for the next batch.
    pub(super) fn reset_resource(&mut self) {
        self.resource = None;
    }

    /// Returns the seed that distinguishes its span ids from those of other nodes.
    pub(super) fn seed(&self) -> &str {
        let names = [&self.member, &self.name, &self.source];
        names.into_iter().flatten().next().map_or("", |name| name)
    }
}

/// The nodes that appear in an input.
#[derive(Default)]
pub(super) struct Nodes {
    nodes: Vec<Node>,
    /// The node of the most recent line.
    current: usize,
}

/// Returns whether a line's identifier is compatible with a node's known one.
fn fits(known: Option<&str>, logged: Option<&str>) -> bool {
    known.is_none() || logged.is_none() || known == logged
}

impl Nodes {
    /// Returns the node that logged a line, from the line's envelope and fields.
    pub(super) fn identify(
        &mut self,
        store: &'static Store,
        source: Option<&str>,
        member: Option<&str>,
        name: Option<&str>,
    ) -> &mut Node {
        let may_be = |node: &Node, has_same_source: bool| {
            let known = &node.identity;
            has_same_source == (known.source.as_deref() == source)
                && fits(known.source.as_deref(), source)
                && fits(known.member.as_deref(), member)
                && fits(known.name.as_deref(), name)
        };
        // In a concatenated file, only some lines may name their source.
        let nearest = [true, false].into_iter().find_map(|has_same_source| {
            let is_current =
                self.nodes.get(self.current).is_some_and(|node| may_be(node, has_same_source));
            let mut nodes = self.nodes.iter();
            is_current
                .then_some(self.current)
                .or_else(|| nodes.position(|node| may_be(node, has_same_source)))
        });
        self.current = match nearest {
            Some(at) => at,
            None if self.nodes.len() < NODES_MAX => {
                self.nodes.push(Node::default());
                self.nodes.len() - 1
            }
            None => 0,
        };
        let node = &mut self.nodes[self.current];
        let known = &mut node.identity;
        // Kubernetes components may log to the same file as their data store.
        // etcd and TiKV share some messages of their Raft libraries.
        let is_shared = known.service == "etcd" && store.name == "TiKV";
        if store.name != KUBERNETES && !is_shared || known.service.is_empty() {
            if known.service == KUBERNETES {
                (known.frozen, known.resource) = (None, None);
            }
            known.service = &store.name;
        }
        for (place, logged) in
            [(&mut known.source, source), (&mut known.member, member), (&mut known.name, name)]
        {
            if let (None, Some(logged)) = (&place, logged) {
                *place = Some(logged.to_owned());
            }
        }
        node
    }

    pub(super) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Returns the node of an input that has exactly one.
    pub(super) fn only(&mut self) -> Option<&mut Identity> {
        let [node] = &mut self.nodes[..] else { return None };
        Some(&mut node.identity)
    }

    /// Returns the node with this pod or host in the envelope of its lines, or else the first one.
    pub(super) fn by_source(&mut self, source: Option<&str>) -> Option<&mut Identity> {
        let index = self.nodes.iter().position(|node| node.identity.source.as_deref() == source);
        Some(&mut self.nodes.get_mut(index.unwrap_or(0))?.identity)
    }

    /// Flushes all buffered spans.
    pub(super) fn finish(&mut self, traces: &mut TraceSet) {
        self.nodes.iter_mut().for_each(|node| node.finish(traces));
    }

    /// Resets the resource indices for the next batch.
    pub(super) fn reset_resources(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.identity.reset_resource());
    }
}
