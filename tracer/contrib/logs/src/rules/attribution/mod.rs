//! Turns the record of a request in a log into wait states, as for a traced read.

pub(crate) mod details;
pub(crate) mod joined;
pub(crate) mod statements;
pub(crate) mod waits;

pub(crate) use crate::readers::is_api_server;
use raftlens_analysis::internal::attribution::{Attribution, Facts, Logged};
use raftlens_analysis::internal::results::{
    ETCD, Evidence, NodeName, PD, STORAGE_CALL, TIDB, wait_label,
};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, Value, WaitState, find};

use crate::readers::{READ_ROUND, STORE_REQUEST};
use crate::rules::attribution::waits::LoggedWaitExt as _;

/// The [`Facts::mode`] of a write's apply phase on one member.
pub(crate) const APPLY: &str = "apply";

/// Returns whether a store is etcd or embeds it, so that etcd's rules explain its requests.
pub(crate) fn runs_etcd(store: &str) -> bool {
    matches!(store, ETCD | PD)
}

/// Returns whether a program calls a store, and runs no Raft itself.
pub(crate) fn is_client(program: &str) -> bool {
    program == TIDB || is_api_server(program)
}

/// Returns whether a mode is only a part of a request: every member applies a write, a statement
/// sends many store requests, and a read waits for a ReadIndex round.
pub(crate) fn is_part(mode: &str) -> bool {
    matches!(mode, APPLY | STORE_REQUEST | READ_ROUND)
}

/// The methods that this crate adds to [`Logged`].
pub(crate) trait LoggedExt: Sized {
    /// Whether a log has the request. Otherwise it is from a span, or stands for an incident in metrics.
    fn has_line(&self) -> bool;

    /// Cites the request's own line.
    fn cite(&self, request: &Attribution, text: String) -> Evidence;

    /// Cites the request's own line, with its error if it failed.
    fn cite_with_error(&self, request: &Attribution, text: String) -> Evidence;
}

impl LoggedExt for Logged {
    fn has_line(&self) -> bool {
        self.line != 0
    }

    fn cite(&self, request: &Attribution, text: String) -> Evidence {
        let time_ns = request.start_ns.saturating_add(request.duration_ns);
        Evidence { node: self.node.clone(), line: self.line, time_ns, text, quote: None }
    }

    fn cite_with_error(&self, request: &Attribution, text: String) -> Evidence {
        match &request.facts.error {
            Some(error) => self.cite(request, format!("{text}, failed with: {error}")),
            None => self.cite(request, text),
        }
    }
}

/// The methods that this crate adds to [`Facts`].
pub(crate) trait FactsExt: Sized {
    /// Returns the name of a wait state, if the log that it is from needs another than the usual one.
    fn logged_wait_label(&self, state: WaitState) -> Option<&'static str>;

    /// Returns whether a wait state is a client's whole call to its store, of which Raft is only a part.
    fn is_storage_call(&self, state: WaitState) -> bool;

    /// Returns the node on which a logged request spent its longest time in a wait state. TiDB logs the
    /// steps of its stores too.
    fn logged_place(&self, state: WaitState) -> Option<ArcStr>;
}

impl FactsExt for Facts {
    fn logged_wait_label(&self, state: WaitState) -> Option<&'static str> {
        if self.is_storage_call(state) {
            return Some(STORAGE_CALL);
        }

        // The time of a write in etcd's storage engine is its apply.
        let is_etcd_write = |logged: &Logged| logged.is_write && runs_etcd(&logged.store);
        (state == WaitState::EngineRead && self.logged.as_deref().is_some_and(is_etcd_write))
            .then(|| wait_label(WaitState::Applying))
    }

    fn is_storage_call(&self, state: WaitState) -> bool {
        state == WaitState::Agreement
            && self.logged.as_ref().is_some_and(|logged| is_client(&logged.store))
    }

    fn logged_place(&self, state: WaitState) -> Option<ArcStr> {
        let logged = self.logged.as_ref()?;
        if self.is_storage_call(state) || state == WaitState::Unattributed {
            return Some(logged.node.name.clone());
        }

        let mut waits = self.waits.iter().flat_map(|waits| &waits.longest);
        Some(match waits.find(|wait| wait.state == state) {
            Some(wait) => wait.node(logged),
            None => logged.node.name.clone(),
        })
    }
}

/// Returns whether the span of a logged request is that of a write.
fn is_write<'a>(span: impl SpanView<'a>) -> bool {
    match span.text(Key::LogRequest).map(|kind| &**kind) {
        None | Some("read" | STORE_REQUEST | READ_ROUND) => false,
        Some("statement") => {
            statements::is_write(span.name(), span.number(Key::WrittenKeys).unwrap_or(0))
        }
        Some(_) => true,
    }
}

/// Attributes the time of the request at span `root` to its waits, which are its children.
pub(crate) fn attribute<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
) -> Option<Attribution> {
    let spans = assembly.traces();
    let span = spans.view(root)?;
    let (start_ns, end_ns) = (span.start_ns(), span.end_ns().max(span.start_ns()));
    let (shares, waits) = waits::divide(assembly, root, (start_ns, end_ns));
    let resource = spans.resources().get(span.resource() as usize);
    let logged = Logged {
        store: resource.and_then(|resource| resource.service_name()).unwrap_or_default().into(),
        node: NodeName::from_resource(resource),
        line: span.number(Key::LogLine).unwrap_or(0),
        is_write: is_write(span),
        bytes: span.number(Key::ResponseBytes),
        keys: span.number(Key::Keys),
    };
    let facts = Facts {
        read_index: span.number(Key::ReadIndex),
        applied_index: span.number(Key::AppliedIndex),
        error: span.text(Key::Error).cloned(),
        mode: span.text(Key::LogRequest).filter(|kind| is_part(kind)).cloned(),
        region: waits.as_ref().and_then(|waits| waits.longest.first()?.region),
        logged: Some(Box::new(logged)),
        waits: waits.map(Box::new),
        version: resource.and_then(|resource| {
            let mut names = ["service.version", "log.releases"].into_iter();
            match names.find_map(|name| find(&resource.attributes, name))? {
                Value::Str(version) => Some(ArcStr::clone(version)),
                _ => None,
            }
        }),
        ..Facts::default()
    };
    let (trace_id, duration_ns) = (span.trace_id(), end_ns - start_ns);
    Some(Attribution { root, trace_id, start_ns, duration_ns, shares, facts, retried: Vec::new() })
}
