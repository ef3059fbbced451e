//! Identifies the node that logged a line by the ids and names in the lines. A source without labels
//! may hold the logs of several nodes, concatenated or interleaved.

use raftlens_formats::internal::format::{RELEASES, resource, text};
use raftlens_model::TraceSet;

use super::details::UNIDENTIFIED_MEMBER;
use super::node::Node;
use crate::readers::messages::schema::Store;
use crate::readers::messages::services::{ETCD, PD, rank};

/// Maximum number of nodes per source. Further ones are merged, since their ids must change for
/// another reason.
const NODES_MAX: usize = 64;
/// Between concatenated logs, time goes back by more than this many nanoseconds.
const REWIND_NS: u64 = 2_000_000_000;

/// The known identifiers of a node.
#[derive(Debug, Default)]
pub(crate) struct Identity {
    service: &'static str,
    /// Whether other nodes share its source, so that the name of that cannot be its own.
    shares_source: bool,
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
    pub(crate) fn set_version(&mut self, version: &str) {
        self.version = Some(version.to_owned());
    }

    /// Infers the release from the source file named in a line.
    pub(crate) fn infer_release(&mut self, caller: &str, store: &'static Store) {
        let known = store.releases.iter().find(|release| caller.starts_with(&release.caller));
        self.releases = self.releases.or(known.map(|release| &*release.versions));
    }

    /// Creates a node with the logged name or, without one, to be named after its file.
    pub(crate) fn new(service: &'static str, name: Option<&str>) -> Identity {
        Identity { service, name: name.map(str::to_owned), ..Identity::default() }
    }

    /// The node's resource in `traces`.
    pub(crate) fn resource(&mut self, traces: &mut TraceSet) -> u32 {
        if let Some(resource) = self.resource {
            return resource;
        }
        let frozen = self.frozen.get_or_insert_with(|| FrozenIdentity {
            instance: self
                .name
                .clone()
                .or_else(|| self.member.clone().filter(|_| self.shares_source)),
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
    pub(crate) fn reset_resource(&mut self) {
        self.resource = None;
    }

    /// Returns the seed that distinguishes its span ids from those of other nodes.
    pub(crate) fn seed(&self) -> &str {
        let names = [&self.member, &self.name];
        names.into_iter().flatten().next().map_or("", |name| name)
    }
}

/// The nodes that appear in a source.
#[derive(Default)]
pub(crate) struct IdentityNodes {
    nodes: Vec<Node>,
    /// The node of the most recent line.
    current: usize,
    /// Whether labels say that one process wrote all lines, even if its member id changes.
    is_one_process: bool,
    /// The node of the lines without an id, once the lines of several members have alternated.
    unidentified: Option<usize>,
}

/// What a line says about its author.
#[derive(Clone, Copy, Default)]
pub(crate) struct Author<'a> {
    pub(crate) service: &'static str,
    pub(crate) member: Option<&'a str>,
    pub(crate) name: Option<&'a str>,
    /// When it was logged, in nanoseconds since the Unix epoch.
    pub(crate) at_ns: Option<u64>,
}

/// Returns whether a line's identifier is compatible with a node's known one.
fn fits(known: Option<&str>, logged: Option<&str>) -> bool {
    known.is_none() || logged.is_none() || known == logged
}

impl IdentityNodes {
    pub(crate) fn new(is_one_process: bool) -> IdentityNodes {
        IdentityNodes { is_one_process, ..IdentityNodes::default() }
    }

    /// Returns the node that logged a line.
    pub(crate) fn identify(&mut self, author: Author<'_>) -> &mut Node {
        // Which name belongs to which id is a guess among interleaved lines.
        let author = Author { name: author.name.filter(|_| self.unidentified.is_none()), ..author };
        self.current = match self.unidentified {
            Some(unidentified) if author.member.is_none() => unidentified,
            _ => self.find(author).unwrap_or_else(|| self.add()),
        };

        let node = &mut self.nodes[self.current];
        let known = &mut node.identity;
        // etcd and TiKV share some messages of their Raft libraries.
        let is_shared = matches!(known.service, ETCD | PD) && author.service == "TiKV";
        if rank(author.service) > rank(known.service) {
            (known.frozen, known.resource) = (None, None);
        }
        if rank(author.service) >= rank(known.service) && !is_shared {
            known.service = author.service;
        }
        for (place, logged) in [(&mut known.member, author.member), (&mut known.name, author.name)]
        {
            if let (None, Some(logged)) = (&place, logged) {
                *place = Some(logged.to_owned());
            }
        }
        node
    }

    /// Returns the node that fits a line, which is the current one if that does.
    fn find(&mut self, author: Author<'_>) -> Option<usize> {
        let may_be = |index: &usize| {
            let known = self.nodes.get(*index).map(|node| &node.identity);
            Some(*index) != self.unidentified
                && known.is_some_and(|known| {
                    fits(known.member.as_deref(), author.member)
                        && fits(known.name.as_deref(), author.name)
                })
        };
        let found = [self.current].into_iter().chain(0..self.nodes.len()).find(may_be)?;

        // An earlier member returns while time goes on. Every line of a Raft library has an id.
        let last_ns = self.nodes[self.current].last_ns();
        let goes_on = author.at_ns.is_some_and(|ns| ns.saturating_add(REWIND_NS) >= last_ns);
        if found != self.current
            && goes_on
            && matches!(author.service, ETCD | PD)
            && !self.is_one_process
        {
            self.note_interleaving();
        }
        Some(found)
    }

    fn note_interleaving(&mut self) {
        if self.unidentified.is_some() || self.nodes.len() >= NODES_MAX {
            return;
        }
        self.nodes.iter_mut().for_each(|node| node.identity.name = None);

        let unidentified = self.add();
        self.nodes[unidentified].identity.name = Some(UNIDENTIFIED_MEMBER.to_owned());
        self.unidentified = Some(unidentified);
    }

    /// Adds a node, and returns its index.
    fn add(&mut self) -> usize {
        if self.nodes.len() >= NODES_MAX {
            return 0;
        }

        self.nodes.push(Node::default());
        let shares_source = self.nodes.len() > 1 && !self.is_one_process;
        self.nodes.iter_mut().for_each(|node| node.identity.shares_source = shares_source);
        self.nodes.len() - 1
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Returns the node of an input that has exactly one.
    pub(crate) fn only(&mut self) -> Option<&mut Identity> {
        let [node] = &mut self.nodes[..] else { return None };
        Some(&mut node.identity)
    }

    /// Returns the node to which lines without a known message count.
    pub(crate) fn default_node(&mut self) -> Option<&mut Identity> {
        let node = self.nodes.get_mut(self.unidentified.unwrap_or(0))?;
        Some(&mut node.identity).filter(|identity| !identity.service.is_empty())
    }

    /// Flushes all buffered spans.
    pub(crate) fn finish(&mut self, traces: &mut TraceSet) {
        self.nodes.iter_mut().for_each(|node| node.finish(traces));
    }

    /// Resets the resource indices for the next batch.
    pub(crate) fn reset_resources(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.identity.reset_resource());
    }
}
