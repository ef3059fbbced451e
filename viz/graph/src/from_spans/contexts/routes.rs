//! Applies the routes that rare paths share to the spans of a chart.

use std::collections::BTreeSet;

use foldhash::HashMap;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::routes::{RequestCount, routes, shared_routes};
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{ArcStr, Span, TraceSet};

use crate::from_spans::Scope;

/// A service, and a name without IDs.
type Name = (String, String);

/// The shared routes of one chunk. They also apply to the new paths of later chunks.
#[derive(Clone, Default)]
pub(super) struct Routes {
    shared: BTreeSet<Name>,
    /// The operations of that chunk that keep their names.
    separate: BTreeSet<Name>,
}

impl Routes {
    /// Counts the root spans in `scope`.
    pub(super) fn find(assembly: &Assembly<'_>, scope: &Scope<'_>) -> Routes {
        let traces = assembly.traces();
        let mut by_name: HashMap<(&str, ArcStr), u64> = HashMap::default();
        for at in scope.spans.iter().filter(|at| assembly.parent(**at).is_none()) {
            let span = &traces.spans[*at];
            *by_name.entry((service_of(traces, span), span.operation())).or_default() += 1;
        }

        let mut by_shape: HashMap<Name, u64> = HashMap::default();
        for ((service, name), requests) in by_name {
            *by_shape.entry(without_ids(service, &name)).or_default() += requests;
        }

        let counts =
            Vec::from_iter(by_shape.iter().map(|((service, name), &requests)| RequestCount {
                service,
                name,
                requests,
            }));
        let mut found =
            Routes { separate: by_shape.keys().cloned().collect(), ..Routes::default() };
        for (route, members) in shared_routes(&counts) {
            found.shared.insert((counts[members[0]].service.to_owned(), route));
            for RequestCount { service, name, .. } in members.into_iter().map(|at| counts[at]) {
                found.separate.remove(&(service.to_owned(), name.to_owned()));
            }
        }
        found
    }

    /// Returns the shared route of an operation, if it has one.
    pub(super) fn of(&self, service: &str, name: &str) -> Option<&str> {
        let name = without_ids(service, name);
        if self.shared.is_empty() || self.separate.contains(&name) {
            return None;
        }

        let mut candidates = routes(&name.1).into_iter();
        let (_, route) =
            candidates.find_map(|route| self.shared.get(&(service.to_owned(), route)))?;
        Some(route)
    }
}

fn without_ids(service: &str, name: &str) -> Name {
    (service.to_owned(), shape(name).unwrap_or_else(|| name.to_owned()))
}

/// Returns the service name of a span; empty if it has none.
pub(super) fn service_of<'a>(traces: &'a TraceSet, span: &Span) -> &'a str {
    let resource = traces.resources.get(span.resource as usize);
    resource.and_then(|resource| resource.service_name()).unwrap_or("")
}
