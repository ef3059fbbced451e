//! Finds the calls between services in the spans of one request.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::CriticalPath;
use raftlens_analysis::internal::stats::periods::{length, overlap};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, SpanKind};

/// The attributes that name the peer of a client span, in the semantic conventions, best first.
const PEER_KEYS: [&str; 8] = [
    "service.peer.name",
    "peer.service",
    "db.system.name",
    "db.system",
    "messaging.system",
    "server.address",
    "net.peer.name",
    "http.host",
];
const URL_KEYS: [&str; 2] = ["url.full", "http.url"];

/// A call from one service to another, or the request itself.
pub(super) struct Call<'a> {
    /// The call during which it was made; the request is its own parent.
    pub(super) parent: usize,
    pub(super) callee: &'a str,
    /// The caller's span, if it has one.
    pub(super) client: Option<usize>,
    /// The callee's span. For an uninstrumented backend it is the client span.
    pub(super) server: usize,
    pub(super) is_backend: bool,
    /// Critical-path time, including that of nested calls, in nanoseconds.
    pub(super) path_ns: u64,
}

/// The calls of a request, parents before children.
pub(super) struct Calls<'a> {
    pub(super) assembly: &'a Assembly<'a>,
    pub(super) all: Vec<Call<'a>>,
    /// The request's spans, parents before children.
    pub(super) spans: Vec<usize>,
    /// The call in whose callee each span ran.
    within: HashMap<usize, usize, RandomState>,
    /// The call that each client or server span stands for.
    ends: HashMap<usize, usize, RandomState>,
    /// Whether all spans are of one service, whose tasks and threads then take the place of services.
    pub(super) is_one_process: bool,
}

impl<'a> Calls<'a> {
    pub(super) fn new(assembly: &'a Assembly<'a>, root: usize) -> Calls<'a> {
        let (within, ends) = (HashMap::default(), HashMap::default());
        let mut calls = Calls {
            assembly,
            all: Vec::new(),
            spans: vec![root],
            within,
            ends,
            is_one_process: false,
        };
        calls.is_one_process = assembly
            .descendants(root)
            .into_iter()
            .all(|at| calls.service(at) == calls.service(root));
        calls.add(0, calls.service(root), None, root);
        let mut next = 0;
        while let Some(at) = calls.spans.get(next).copied() {
            next += 1;
            let call = calls.within(at).unwrap_or(0);
            // What a client span starts, such as a DNS lookup, runs in the caller.
            let is_backend = calls.all[call].is_backend && calls.all[call].server == at;
            let call = if is_backend { calls.all[call].parent } else { call };
            let linked = assembly.followers(at).iter().map(|link| link.to);
            let linked = linked.filter(|to| {
                assembly.is_handed_over(*to) && calls.span(*to).trace_id == calls.span(at).trace_id
            });
            let children: Vec<usize> =
                assembly.children(at).iter().copied().chain(linked).collect();
            let concurrent = calls.concurrent(&children);
            for child in children {
                if !calls.within.contains_key(&child) {
                    calls.visit((at, call), child, concurrent.contains(&child));
                }
            }
        }
        calls
    }

    /// Returns the siblings that share most of their time with another, in a request of one process.
    fn concurrent(&self, siblings: &[usize]) -> HashSet<usize> {
        if !self.is_one_process {
            return HashSet::new();
        }
        let mut siblings = siblings.to_vec();
        siblings.sort_by_key(|at| self.span(*at).start_ns);

        let (mut found, mut latest) = (HashSet::new(), None);
        for at in siblings {
            let own = self.time_ns(at);
            if let Some(other) = latest
                && overlap(&self.time_ns(other), &own)
                    > length(&own).min(length(&self.time_ns(other))) / 2
            {
                found.extend([other, at]);
            }
            if latest.is_none_or(|other| self.span(other).end_ns < own.end) {
                latest = Some(at);
            }
        }
        found
    }

    /// Returns the name of the thread or task of a span, if that is not its parent's. A task is named
    /// after its outermost span.
    fn task(&self, parent: usize, at: usize, is_concurrent: bool) -> Option<&'a str> {
        if !self.is_one_process {
            return None;
        }

        let [outer, own] = [parent, at].map(|at| self.span(at).text("thread.name"));
        if outer.is_some() && own.is_some() && outer != own {
            return own;
        }

        // The slices of one thread in a profile overlap only by rounding.
        let [outer, own] = [parent, at].map(|at| self.span(at).attribute("thread.id"));
        let is_on_thread = own.is_some() && own == outer && self.span(at).scope_name.is_empty();
        (is_concurrent && !is_on_thread || self.assembly.is_handed_over(at))
            .then_some(&self.span(at).name)
    }

    fn visit(&mut self, (parent, call): (usize, usize), at: usize, is_concurrent: bool) {
        self.spans.push(at);
        let service = self.service(at);
        if service != self.service(parent) {
            let is_client = matches!(self.span(parent).kind, SpanKind::Client | SpanKind::Producer);
            let is_free = is_client && !self.ends.contains_key(&parent);
            self.add(call, service, is_free.then_some(parent), at);
        } else if let Some(backend) = self.backend(at) {
            self.add(call, backend, Some(at), at);
        } else if let Some(task) = self.task(parent, at, is_concurrent) {
            self.add(call, task, None, at);
        } else {
            self.within.insert(at, call);
        }
    }

    /// Returns the peer of a client span whose callee recorded no span.
    fn backend(&self, at: usize) -> Option<&'a str> {
        let is_local = |child: &usize| {
            self.service(*child) == self.service(at)
                && !matches!(self.span(*child).kind, SpanKind::Client | SpanKind::Server)
        };
        let span = self.span(at);
        if span.kind != SpanKind::Client || !self.assembly.children(at).iter().all(is_local) {
            return None;
        }
        let host = || {
            let (_, rest) = URL_KEYS.iter().find_map(|key| span.text(key))?.split_once("://")?;
            rest.split(['/', '?']).next()?.rsplit('@').next()
        };
        let peer = PEER_KEYS.iter().find_map(|key| span.text(key)).or_else(host);
        peer.filter(|peer| *peer != self.service(at))
    }

    fn add(&mut self, parent: usize, callee: &'a str, client: Option<usize>, server: usize) {
        let (at, is_backend) = (self.all.len(), client == Some(server));
        self.all.push(Call { parent, callee, client, server, is_backend, path_ns: 0 });
        self.within.insert(server, at);
        self.ends.extend(client.into_iter().chain([server]).map(|span| (span, at)));
    }

    /// Adds the time of `path` to the calls that it passes through.
    pub(super) fn measure(&mut self, path: &CriticalPath) {
        for step in &path.steps {
            if let Some(call) = self.of(step.span).or(self.within(step.span)) {
                self.all[call].path_ns += step.duration_ns();
            }
        }
        for at in (1..self.all.len()).rev() {
            let Call { parent, path_ns, .. } = self.all[at];
            self.all[parent].path_ns += path_ns;
        }
    }

    pub(super) fn span(&self, at: usize) -> &'a Span {
        &self.assembly.traces().spans[at]
    }

    pub(super) fn service(&self, at: usize) -> &'a str {
        let resource = self.assembly.traces().resources.get(self.span(at).resource as usize);
        resource.and_then(|resource| resource.service_name()).unwrap_or("service")
    }

    pub(super) fn operation(&self, at: usize) -> String {
        operation_of(self.assembly, at).to_string()
    }

    /// Returns the operation of a span without the IDs in its name.
    pub(super) fn shape(&self, at: usize) -> String {
        let name = self.operation(at);
        shape(&name).unwrap_or(name)
    }

    pub(super) fn time_ns(&self, at: usize) -> Range<u64> {
        let span = self.span(at);
        span.start_ns..span.end_ns.max(span.start_ns)
    }

    /// Whether the caller or the callee recorded a call as failed.
    pub(super) fn has_failed(&self, call: usize) -> bool {
        let call = &self.all[call];
        call.client.into_iter().chain([call.server]).any(|at| self.span(at).has_failed())
    }

    /// Returns the time of a call as its caller saw it.
    pub(super) fn outer_ns(&self, call: usize) -> Range<u64> {
        self.time_ns(self.all[call].client.unwrap_or(self.all[call].server))
    }

    /// Returns the call in whose callee a span ran.
    pub(super) fn within(&self, span: usize) -> Option<usize> {
        self.within.get(&span).copied()
    }

    /// Returns the call of which a span is the client or the server span.
    pub(super) fn of(&self, span: usize) -> Option<usize> {
        self.ends.get(&span).copied()
    }

    /// Returns the call that a span stands for, looking through wrappers with one child.
    pub(super) fn below(&self, span: usize) -> Option<usize> {
        let only_child = |at: &usize| match self.assembly.children(*at) {
            [child] => Some(*child),
            _ => None,
        };
        std::iter::successors(Some(span), only_child).find_map(|at| self.of(at))
    }

    /// Whether the self time of a span is the transit time of a call. A message travels only after its
    /// producer span.
    pub(super) fn is_transit(&self, span: usize) -> bool {
        self.span(span).kind != SpanKind::Producer
            && self.of(span).is_some_and(|call| self.all[call].server != span)
    }

    /// Iterates from a call up to, and without, the request.
    pub(super) fn ancestors(&self, call: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(call), |at| Some(self.all[*at].parent)).take_while(|at| *at != 0)
    }
}
