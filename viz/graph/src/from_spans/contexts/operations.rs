//! Decides which spans are one operation. Names that differ only in IDs are; functions of one name in
//! different places are not.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use foldhash::HashMap;
use raftlens_model::conventions::{FILE, FUNCTION, LINE, OWNER, TITLE};
use raftlens_model::internal::adoption::is_request;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::client_names::{STATEMENT_KEYS, derived_name, first_table};
use raftlens_model::internal::operation_names::{OperationName, shape};
use raftlens_model::internal::profile;
use raftlens_model::internal::request_names::ROUTE;
use raftlens_model::internal::view::{SpanView as _, integer};
use raftlens_model::{ArcStr, Span, SpanEvent, SpanKind, TraceSet};
use raftlens_render::internal::{EdgeKind, FlowNode};

use super::routes::{Routes, service_of};
use crate::from_spans::contexts::attributes::{
    edge_kind, event_kind, event_text, node_title, source_line, split_owner,
};
use crate::from_spans::contexts::discriminators::Discriminators;
use crate::from_spans::sites::site_of;
use crate::from_spans::{Scope, names};
use crate::span_source::{Placement, SpanSite};

/// What the spans, events or waits of one operation have in common.
#[derive(Clone, Debug, Default)]
pub struct Operation {
    /// Its names, kind and source location. The owner is only one that the spans state.
    pub node: FlowNode,
    pub service: String,
    /// Its module or type; empty if the spans name none.
    pub module: String,
    /// The database system that it calls, such as `redis`.
    pub(crate) database: Option<String>,
    /// The table in the statement of its first span.
    pub(crate) table: Option<String>,
    /// The name of its spans, if a recipe or its route names it instead.
    pub(crate) renamed_from: Option<String>,
    pub is_client: bool,
    pub(crate) is_wait: bool,
    /// Whether it is an event that passes a value, and calls nothing.
    pub(crate) is_data: bool,
    /// Whether it is from a profile, and whether its spans may be the polls of a future.
    pub(crate) is_slice: bool,
    pub(crate) may_be_poll: bool,
    /// Whether its spans are async slices, whose parents and ends the reader has matched by their times.
    pub(crate) is_async_slice: bool,
    /// Whether they are async slices or the jobs of an event loop, whose nesting records no call.
    pub(crate) is_interleaved: bool,
    /// Whether its spans are the start of a request: a server's, a consumer's or a Raft store's.
    pub is_request: bool,
    /// Whether they are other work of a Raft store than a request, such as a round of its thread.
    pub(crate) is_store_work: bool,
    /// Whether it stands for all that exceeds the limits of the tree.
    pub is_rest: bool,
    /// Whether it stands for a whole run, whose steps have no common parent.
    pub is_run: bool,
    /// The code that creates its spans. In a comparison, that is of the later run.
    pub(crate) site: SpanSite,
    /// For an event or a wait: the operation of its span.
    pub outer: Option<usize>,
    /// What a source says about it, and its node without that.
    pub(crate) placement: Placement,
    pub(super) recorded: Option<Box<FlowNode>>,
    /// Its name with the IDs that do not vary, if it has any IDs.
    pattern: Option<OperationName>,
}

impl Operation {
    /// Whether one of its spans below another is a further call.
    pub(crate) fn has_recorded_parents(&self) -> bool {
        !self.may_be_poll && !self.is_interleaved
    }

    /// Returns the name of its spans, as they were recorded.
    pub(crate) fn recorded_name(&self) -> &str {
        &self.recorded.as_deref().unwrap_or(&self.node).identity
    }
}

/// The spans with which a request to a Raft store begins: those of TiKV, and those of the Raft span convention.
const STORE_REQUESTS: [&str; 5] =
    ["async_snapshot", "async_write", "raft.read", "raft.write", "raft.retry"];

fn is_store_work(span: &Span) -> bool {
    let is_served = matches!(span.kind, SpanKind::Server | SpanKind::Consumer);
    is_request(span) && !is_served && !STORE_REQUESTS.contains(&&*span.name)
}

/// What tells an operation from all others, in any chunk.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Key {
    Span {
        service: String,
        place: OperationPlace<String>,
        name: String,
    },
    /// An event or a wait, by the operation of its span.
    Inner {
        of: usize,
        name: String,
    },
    Rest,
    Run,
}

/// Where a span was created.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct OperationPlace<T> {
    owner: Option<T>,
    module: Option<T>,
    line: Option<i64>,
    database: Option<T>,
    is_client: bool,
}

/// The operations of the chunks so far.
#[derive(Clone, Default)]
pub(super) struct Operations {
    pub(super) all: Vec<Operation>,
    indices: HashMap<Key, usize>,
    /// Chosen by the first chunk, so that all chunks group their spans alike.
    pub(super) discriminators: Option<Discriminators>,
    /// The routes that rare paths share, by service. The first chunk chooses them too.
    routes: Option<Routes>,
    ignores_line_numbers: bool,
    /// The number from which all further operations are one. A program can make new names for ever.
    pub(super) max_count: Option<usize>,
    /// Whether spans that name one function differ by their lines, as their words from a source do.
    pub(super) has_source: bool,
    /// A new name with placeholders for attributes, by span name.
    pub(super) templates: BTreeMap<String, String>,
}

impl Operations {
    /// Prepares for the spans of a chunk.
    pub(super) fn namer<'a>(&mut self, assembly: &Assembly<'a>, scope: &Scope<'_>) -> Namer<'a> {
        let traces = assembly.traces();
        let discriminators =
            self.discriminators.get_or_insert_with(|| Discriminators::find(assembly, scope));
        self.routes.get_or_insert_with(|| Routes::find(assembly, scope));
        let mut namer = Namer {
            traces,
            discriminators: discriminators.clone(),
            templates: self.templates.clone(),
            has_source: self.has_source,
            spans: HashMap::default(),
            events: HashMap::default(),
            lines: HashMap::default(),
        };

        if self.ignores_line_numbers {
            for span in &traces.spans {
                let SpanKey { name, place, .. } = namer.key(span);
                namer.lines.entry((name, place.module)).or_default().extend(place.line);
            }
        }
        namer
    }

    /// Tells functions of one name apart by their order in their module, as two versions of a program need.
    pub(super) fn ignore_line_numbers(&mut self) {
        self.ignores_line_numbers = true;
    }

    /// Returns the wait `name` of an operation.
    pub(super) fn of_wait(&mut self, of: usize, name: &str) -> usize {
        self.of_titled_wait(of, format!("{} wait", name.replace('_', " ")))
    }

    pub(super) fn of_titled_wait(&mut self, of: usize, title: String) -> usize {
        let identity = format!("{title} of {}", self.all[of].node.identity);

        let node = FlowNode { identity, title, ..FlowNode::default() };
        let wait = self.inner(of, node);
        self.all[wait].is_wait = true;
        wait
    }

    /// Returns the operation of a wait by its title, if the spans of the operation `of` have recorded that.
    pub(super) fn find_wait(&self, of: usize, title: &str) -> Option<usize> {
        let name = format!("{title} of {}", self.all[of].node.identity);
        self.indices.get(&Key::Inner { of, name }).copied()
    }

    /// Returns the operation of all spans beyond the limits of the tree.
    pub(super) fn rest(&mut self) -> usize {
        let name = "all further spans".to_owned();
        let node = FlowNode { identity: name.clone(), title: name, ..FlowNode::default() };
        self.index(Key::Rest, |_| Operation { node, is_rest: true, ..Operation::default() })
    }

    /// Returns the operation of a whole run.
    pub(super) fn run(&mut self) -> usize {
        let name = profile::RUN.to_owned();
        let node = FlowNode { identity: name.clone(), title: name, ..FlowNode::default() };
        self.index(Key::Run, |_| Operation { node, is_run: true, ..Operation::default() })
    }

    /// Returns an event or a wait, which has the owner of its span unless it states one.
    fn inner(&mut self, of: usize, mut node: FlowNode) -> usize {
        self.index(Key::Inner { of, name: node.identity.clone() }, |all| {
            let Operation { node: outer, service, module, .. } = all[of].clone();
            if node.owner.is_empty() {
                node.owner = outer.owner;
            }
            (node.file, node.line) = (outer.file, outer.line);
            let site =
                SpanSite { name: node.identity.clone(), is_event: true, ..SpanSite::default() };
            Operation { node, service, module, site, outer: Some(of), ..Operation::default() }
        })
    }

    fn index(&mut self, key: Key, new: impl FnOnce(&[Operation]) -> Operation) -> usize {
        *self.indices.entry(key).or_insert_with(|| {
            self.all.push(new(&self.all));
            self.all.len() - 1
        })
    }
}

/// All that decides the operation of a span, borrowed from it.
#[derive(PartialEq, Eq)]
struct SpanKey<'a> {
    resource: u32,
    name: ArcStr,
    renamed_from: Option<&'a str>,
    function: Option<&'a str>,
    discriminator: Option<&'a str>,
    place: OperationPlace<&'a str>,
}

impl Hash for SpanKey<'_> {
    /// Skips the fields that a span lacks, which are most. This runs for every span.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let OperationPlace { owner, module, line, database, .. } = self.place;
        state.write_i64(line.unwrap_or(0) << 32 | i64::from(self.resource));
        state.write(self.name.as_bytes());
        for text in [self.function, self.discriminator, owner, module, database].iter().flatten() {
            state.write(text.as_bytes());
        }
    }
}

/// Looks up the operations of one chunk. It has a million spans but few names, so each is examined once.
pub(super) struct Namer<'a> {
    traces: &'a TraceSet,
    discriminators: Discriminators,
    templates: BTreeMap<String, String>,
    has_source: bool,
    spans: HashMap<SpanKey<'a>, usize>,
    events: HashMap<(usize, &'a str), usize>,
    /// The lines of each name in each module, if only their order counts.
    lines: HashMap<(ArcStr, Option<&'a str>), BTreeSet<i64>>,
}

impl<'a> Namer<'a> {
    pub(super) fn of_span(&mut self, operations: &mut Operations, span: &'a Span) -> usize {
        let key = self.key(span);
        if let Some(known) = self.spans.get(&key) {
            return *known;
        }

        let name = match (key.function, key.discriminator) {
            (Some(function), _) => function.to_owned(),
            (None, Some(discriminator)) => format!("{} {discriminator}", key.name),
            (None, None) => key.name.to_string(),
        };
        let service = service_of(self.traces, span);
        let route = operations.routes.as_ref().and_then(|routes| routes.of(service, &name));
        let name = route.map_or(name, str::to_owned);
        let without_ids = shape(&name).filter(|_| key.function.or(key.renamed_from).is_none());

        let OperationPlace { owner, module, mut line, database, is_client } = key.place;
        if let Some(lines) = self.lines.get(&(key.name.clone(), module)) {
            line = line.map(|line| lines.range(..line).count() as i64);
        }
        let global = Key::Span {
            service: service.to_owned(),
            place: OperationPlace {
                owner: owner.map(str::to_owned),
                module: module.map(str::to_owned),
                line,
                database: database.map(str::to_owned),
                is_client,
            },
            name: without_ids.clone().unwrap_or_else(|| name.clone()),
        };
        let is_full = operations.max_count.is_some_and(|max| operations.all.len() >= max);
        if is_full && !operations.indices.contains_key(&global) {
            return operations.rest();
        }

        let index = operations.index(global, |_| Operation {
            node: Self::node(span, &key, &name),
            service: service.to_owned(),
            module: module.unwrap_or("").to_owned(),
            is_client,
            database: database.map(str::to_owned),
            table: STATEMENT_KEYS
                .iter()
                .find_map(|key| first_table(span.text(key)?))
                .map(str::to_owned),
            renamed_from: key.renamed_from.map(str::to_owned),
            is_slice: profile::is_slice(span),
            may_be_poll: span.may_be_poll(),
            is_async_slice: span.attribute(profile::TASK).is_some(),
            is_request: is_request(span) || span.attribute(ROUTE).is_some(),
            is_store_work: is_store_work(span),
            is_run: span.name == profile::RUN,
            pattern: without_ids.map(|_| OperationName::new(name.as_str().into())),
            ..Operation::default()
        });

        // Only an ID that varies is replaced.
        let Operation { node, pattern, site, recorded, .. } = &mut operations.all[index];
        let node = recorded.as_deref_mut().unwrap_or(node);
        *site = site_of(span);
        if let Some(pattern) = pattern
            && pattern.add(&name)
        {
            let FlowNode { identity, title, .. } = Self::node(span, &key, pattern.as_str());
            (node.identity, node.title) = (identity, title);
        }

        self.spans.insert(key, index);
        index
    }

    /// Returns the operation of an event, if that is drawn.
    pub(super) fn of_event(
        &mut self,
        operations: &mut Operations,
        of: usize,
        event: &'a SpanEvent,
    ) -> Option<usize> {
        let (kind, identity) = (event_kind(event)?, event_text(event, TITLE)?);

        Some(*self.events.entry((of, identity)).or_insert_with(|| {
            let owner = event_text(event, OWNER).map(split_owner).unwrap_or_default();
            let title = node_title(identity, &owner);

            let node = FlowNode {
                identity: identity.to_owned(),
                title,
                kind: kind.node_kind(),
                owner,
                ..FlowNode::default()
            };
            let index = operations.inner(of, node);
            operations.all[index].is_data = edge_kind(event) == EdgeKind::Data;
            index
        }))
    }

    fn key(&self, span: &'a Span) -> SpanKey<'a> {
        let mut place = OperationPlace {
            is_client: span.kind == SpanKind::Client,
            ..OperationPlace::default()
        };
        let (mut function, mut route) = (None, None);

        // The second names are those of earlier semantic conventions.
        for attribute in &span.attributes {
            match &*attribute.key {
                OWNER => place.owner = attribute.value.as_str(),
                ROUTE => route = attribute.value.as_str(),
                FUNCTION => function = attribute.value.as_str(),
                "code.module.name" | "code.namespace" => place.module = attribute.value.as_str(),
                profile::CATEGORY => place.module = profile::module_of(span),
                LINE | "code.lineno" => place.line = integer(&attribute.value),
                "db.system.name" | "db.system" => place.database = attribute.value.as_str(),
                _ => {}
            }
        }

        // The readers of span logs keep the target as the scope.
        place.module =
            place.module.or_else(|| Some(&*span.scope_name).filter(|scope| scope.contains("::")));

        // Without a function name, `owner` is just an argument.
        place.owner = place.owner.filter(|_| function.is_some());

        // A span such as `GET /orders` may also name its handler, but reports use its own name.
        let function =
            function.filter(|function| place.owner.is_some() || function.ends_with(&*span.name));
        place.line = place.line.filter(|_| place.owner.is_none() || self.has_source);

        // An author's name comes before the route that the recorder has found.
        let new_name = self.templates.get(&*span.name).and_then(|it| names::filled(it, span));
        let mut new_name = new_name.as_deref().or(route).map(ArcStr::from);

        // A request is named as in reports. With a source, its node is the function of the span.
        let is_function = function.is_some() || self.has_source;
        if new_name.is_none() && !place.is_client && !is_function {
            new_name = derived_name(span).map(ArcStr::from);
        }
        if let Some(name) = new_name {
            return SpanKey {
                resource: span.resource,
                name,
                renamed_from: Some(&span.name),
                function: None,
                discriminator: None,
                place,
            };
        }

        // The place already tells two files apart, with a better name.
        let is_file = |value: &str| place.module.is_some() && span.text(FILE) == Some(value);
        let discriminator = self.discriminators.value(span);

        SpanKey {
            resource: span.resource,
            name: if place.is_client { span.operation() } else { span.name.clone() },
            renamed_from: None,
            function,
            discriminator: discriminator.filter(|value| function.is_none() && !is_file(value)),
            place,
        }
    }

    fn node(span: &Span, key: &SpanKey<'_>, name: &str) -> FlowNode {
        let owner = key.place.owner.map(split_owner).unwrap_or_default();
        let title = match key.function {
            _ if name.is_empty() => "(unnamed)".to_owned(),
            Some(_) => node_title(name, &owner),
            // The name of an operation, such as `GET /users::all`, has no type to leave out.
            None => name.to_owned(),
        };

        FlowNode {
            identity: name.to_owned(),
            title,
            owner,
            file: span.text(FILE).or_else(|| span.text("code.filepath")).map(str::to_owned),
            line: source_line(span).or_else(|| u32::try_from(key.place.line?).ok()),
            ..FlowNode::default()
        }
    }
}
