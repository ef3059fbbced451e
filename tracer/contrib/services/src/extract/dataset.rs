//! The rows of an input and of its baseline, with operations and attributes in one id space.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_analysis::internal::detect::OperationName;
use raftlens_analysis::internal::prepare::{AttributeIds, FAILURE, NONE, WARNING};
use raftlens_analysis::{Component, ComponentPart};
use raftlens_model::ArcStr;

use super::row::{Call, Detail, Row};
use super::targets::{self, Target};

/// The sampled requests of an input.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dataset {
    /// Sorted by identity, so that ids do not depend on the order of the input, and followed by the
    /// statements of those that have several.
    operations: Vec<OperationName>,
    /// One for each operation.
    targets: Vec<Target>,
    pub(crate) attributes: AttributeIds,
    /// The input's rows in order of their start, followed by the baseline's.
    pub(crate) rows: Vec<Row>,
    /// The number of the input's rows.
    current: usize,
}

impl Dataset {
    /// Returns the identity of an operation.
    pub(crate) fn identity(&self, operation: u32) -> (String, String) {
        self.operations.get(operation as usize).map(OperationName::identity).unwrap_or_default()
    }

    /// Takes rows whose operation ids index `operations`. `relabel` gets each row whose operations change.
    pub(crate) fn new(
        operations: &[OperationName],
        attributes: AttributeIds,
        [mut rows, baseline]: [Vec<Row>; 2],
        relabel: fn(&mut Row),
    ) -> Self {
        let current = rows.len();
        rows.extend(baseline);

        let (mut operations, new_ids) = distinct_operations(operations);
        for row in &mut rows {
            renumber(row, |old| new_ids.get(old as usize).copied().unwrap_or(NONE));
        }

        let targets = targets::divide(&mut operations, &attributes, &mut rows, relabel);
        Dataset { operations, targets, attributes, rows, current }
    }

    /// Replaces the baseline with the input of another dataset.
    pub(crate) fn with_baseline(mut self, baseline: &Dataset, relabel: fn(&mut Row)) -> Dataset {
        self.rows.truncate(self.current);

        // The baseline's operations get IDs after the input's, until `new` merges the equal ones.
        let offset = self.operations.len() as u32;
        self.operations.extend_from_slice(&baseline.operations);
        let attribute_ids = self.attributes.import(&baseline.attributes);

        let mut rows = baseline.rows[..baseline.current].to_vec();
        for row in &mut rows {
            renumber(row, |old| old.saturating_add(offset));
            for id in &mut row.ids {
                *id = attribute_ids.get(*id as usize).copied().unwrap_or(NONE);
            }
        }

        Dataset::new(&self.operations, self.attributes, [self.rows, rows], relabel)
    }

    /// Returns the input's rows.
    pub(crate) fn current(&self) -> &[Row] {
        &self.rows[..self.current]
    }

    /// Returns the indices of the baseline's rows.
    pub(crate) fn baseline(&self) -> Range<usize> {
        self.current..self.rows.len()
    }

    pub(crate) fn has_baseline(&self) -> bool {
        !self.baseline().is_empty()
    }

    pub(crate) fn row(&self, at: u32) -> &Row {
        &self.rows[at as usize]
    }

    pub(crate) fn operations(&self) -> &[OperationName] {
        &self.operations
    }

    pub(crate) fn service(&self, operation: u32) -> &str {
        self.operations.get(operation as usize).map_or("", |entry| &entry.service)
    }

    pub(crate) fn name(&self, operation: u32) -> &str {
        self.operations.get(operation as usize).map_or("", |entry| &entry.name)
    }

    /// Returns the kind of uninstrumented system that an operation calls, such as `redis`.
    pub(crate) fn backend(&self, operation: u32) -> Option<&str> {
        self.targets.get(operation as usize)?.backend.as_deref()
    }

    /// Returns the operation's name, or its abbreviated statement if the name has several.
    pub(crate) fn distinct_name(&self, operation: u32) -> &str {
        let name = self.targets.get(operation as usize).and_then(|target| target.name.as_deref());
        name.unwrap_or(self.name(operation))
    }

    /// Returns the service and the operation, such as `payment POST bank`.
    pub(crate) fn label(&self, operation: u32) -> String {
        let service = self.service(operation).to_owned();
        let operation = self.distinct_name(operation).to_owned();
        Component { service, operation, ..Component::default() }.to_string()
    }

    /// Names a component; `callee` is an operation id or [`NONE`].
    pub(crate) fn component(&self, operation: u32, part: ComponentPart, callee: u32) -> Component {
        let target = self
            .targets
            .get(operation as usize)
            .filter(|_| !matches!(part, ComponentPart::Transit | ComponentPart::Pause));
        Component {
            backend: target.and_then(|target| target.backend.clone()),
            statement: target.and_then(|target| target.statement.clone()),
            service: self.service(operation).to_owned(),
            operation: self.name(operation).to_owned(),
            part,
            callee: (callee != NONE).then(|| self.service(callee).to_owned()),
        }
    }

    /// Returns the attribute id of a failed call's message. It is interned after any `error=true`.
    pub(crate) fn error_id(&self, row: &Row, call: &Call) -> Option<u32> {
        if !call.has_failed {
            return None;
        }

        let mut ids = row.span_ids(call).iter().rev();
        ids.find_map(|id| self.attributes.find(&[*id], |key| *key == *FAILURE))
    }

    /// Iterates over the attribute ids of the warnings that were logged within a call.
    pub(crate) fn warning_ids(&self, row: &Row, call: &Call) -> impl Iterator<Item = u32> {
        let ids = row.span_ids(call).iter();
        ids.filter_map(|id| self.attributes.find(&[*id], |key| *key == *WARNING))
    }

    /// Whether a flight recorder selected the requests of the input.
    pub(crate) fn is_tail_sampled(&self) -> bool {
        self.current().iter().any(|row| row.is_kept_as_slow || row.is_random_sample)
    }
}

/// Returns one operation per identity, sorted by that, and the new ID of each given operation.
fn distinct_operations(operations: &[OperationName]) -> (Vec<OperationName>, Vec<u32>) {
    let identities = Vec::from_iter(operations.iter().map(OperationName::identity));

    // The first name stands for all that differ only in their IDs.
    let mut names: BTreeMap<&(String, String), &ArcStr> = BTreeMap::new();
    for (identity, operation) in identities.iter().zip(operations) {
        names.entry(identity).or_insert(&operation.name);
    }

    let sorted = Vec::from_iter(names.keys().copied());
    let mut new_ids = Vec::new();
    for identity in &identities {
        new_ids.push(sorted.binary_search(&identity).map_or(NONE, |at| at as u32));
    }

    let mut distinct = Vec::new();
    for ((service, _), name) in names {
        distinct.push(OperationName { service: service.into(), name: name.clone() });
    }
    (distinct, new_ids)
}

/// Replaces each operation ID in a row.
fn renumber(row: &mut Row, id: impl Fn(u32) -> u32) {
    row.root = id(row.root);
    row.calls.iter_mut().for_each(|call| call.operation = id(call.operation));
    row.pauses.iter_mut().for_each(|pauses| pauses.between = pauses.between.map(&id));
    for label in &mut row.labels {
        if let Detail::Lock(_, holder) | Detail::Limit(.., holder) = &mut label.detail {
            *holder = id(*holder);
        }
    }
}
