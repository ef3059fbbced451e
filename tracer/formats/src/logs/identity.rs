//! Whose log it is: one file may hold those of several nodes, one after the other or line by line.

use super::attributes::{RELEASES, resource, text};
use super::kube::NAME as KUBERNETES;
use super::node::Node;
use super::service;
use super::table::Store;
use raftlens_model::TraceSet;

/// More nodes than this in one input are taken for one: ids in it change for another reason.
const NODES_MAX: usize = 64;

/// What is known of a node's name.
#[derive(Debug, Default)]
pub(super) struct Identity {
    service: &'static str,
    /// What stands around its lines: a pod or a machine.
    source: Option<String>,
    /// What it calls itself.
    name: Option<String>,
    /// Its id as a member.
    member: Option<String>,
    /// The version that it runs, as long as it said that before anything else.
    version: Option<String>,
    /// The releases whose log looks like its own.
    releases: Option<&'static str>,
    /// What its spans say, since the first one was made.
    told: Option<Told>,
    /// The resource in the batch that is being made.
    resource: Option<u32>,
}

/// How the node is called in all spans: what is learnt afterwards would make it another node.
#[derive(Clone, Debug)]
struct Told {
    instance: Option<String>,
    member: Option<String>,
    version: Option<String>,
    releases: Option<&'static str>,
}

impl Identity {
    /// The node says which version it runs.
    pub(super) fn runs(&mut self, version: &str) {
        self.version = Some(version.to_owned());
    }

    /// A line names the file of the source that logged it.
    pub(super) fn is_logged_by(&mut self, caller: &str, store: &Store) {
        let known = store.releases.iter().find(|(file, _)| caller.starts_with(file));
        self.releases = self.releases.or(known.map(|(_, releases)| *releases));
    }

    /// A node whose log says what it is called, or leaves that to the name of its file.
    pub(super) fn new(service: &'static str, name: Option<&str>) -> Identity {
        Identity { service, name: name.map(str::to_owned), ..Identity::default() }
    }

    /// The node's resource in `traces`.
    pub(super) fn resource(&mut self, traces: &mut TraceSet) -> u32 {
        if let Some(resource) = self.resource {
            return resource;
        }
        let told = self.told.get_or_insert_with(|| Told {
            instance: self.name.clone().or_else(|| self.source.clone()),
            member: self.member.clone(),
            version: self.version.clone(),
            releases: self.releases.filter(|_| self.version.is_none()),
        });
        let place = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
        let mut resource = resource(
            self.service,
            told.instance.as_deref(),
            told.member.as_deref(),
            told.version.as_deref(),
        );
        resource.attributes.extend(told.releases.map(|it| text(RELEASES, it)));
        traces.resources.push(resource);
        self.resource = Some(place);
        place
    }

    /// The next batch has resources of its own.
    pub(super) fn forget_resource(&mut self) {
        self.resource = None;
    }

    /// What tells its spans from those of other nodes.
    pub(super) fn seed(&self) -> &str {
        let names = [&self.member, &self.name, &self.source];
        names.into_iter().flatten().next().map_or("", |name| name)
    }
}

/// The nodes whose lines an input has.
#[derive(Default)]
pub(super) struct Nodes {
    nodes: Vec<Node>,
    /// Whose line came last.
    current: usize,
}

/// Whether a node may be what is known of one that logged a line.
fn fits(known: Option<&str>, said: Option<&str>) -> bool {
    known.is_none() || said.is_none() || known == said
}

impl Nodes {
    /// The node that logged a line, by what stands around the line and what it says of the node.
    pub(super) fn of(
        &mut self,
        store: &Store,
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
        // Some lines of a file that was put together may say where they came from, and others not.
        let nearest = [true, false].into_iter().find_map(|has_same_source| {
            let is_current =
                self.nodes.get(self.current).is_some_and(|it| may_be(it, has_same_source));
            let mut nodes = self.nodes.iter();
            is_current
                .then_some(self.current)
                .or_else(|| nodes.position(|it| may_be(it, has_same_source)))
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
        // Programs of Kubernetes log into the same file as what holds their data.
        if store.name != KUBERNETES || known.service.is_empty() {
            if known.service == KUBERNETES {
                (known.told, known.resource) = (None, None);
            }
            known.service = service(store);
        }
        for (place, said) in
            [(&mut known.source, source), (&mut known.member, member), (&mut known.name, name)]
        {
            if let (None, Some(said)) = (&place, said) {
                *place = Some(said.to_owned());
            }
        }
        node
    }

    /// Gives what was held back.
    pub(super) fn finish(&mut self, traces: &mut TraceSet) {
        self.nodes.iter_mut().for_each(|node| node.finish(traces));
    }

    /// The next batch has resources of its own.
    pub(super) fn forget_resources(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.identity.forget_resource());
    }
}
