//! Infers a mapping for JSON or a table in which no known field names match.
//!
//! Each list of rows gets a candidate rule from the [roles](super::roles) of its columns. Rules whose
//! rows turn out not to be work, such as songs or syntax trees, are then dropped.

use std::collections::HashMap;

use raftlens_model::Value;

use super::links::{Node, link};
use super::roles::{Column, RoleTable, Roles, is_date};
use super::rows::{List, Rows, holds_steps};
use crate::generic::key_words::Words;
use crate::mapping::Mapping;
use crate::mapping::resolve::Object;
use crate::mapping::rule::{
    ANY, Epoch, Field, MAX_PATH_BYTES, Origin, RECORD_KEY, Rule, Source, TOP_LEVEL,
};

/// Maximum number of rules, and of sources per field, which keeps a printed mapping on one screen
/// or two. An input has more lists only if their keys are data, such as trace ids.
const MAX_ITEMS: usize = 16;

/// Extends `mapping` by the rules for the rows in `values`.
pub(super) fn extend(mapping: &mut Mapping, values: &[Value]) {
    let all = Rows::new(values, &[]);
    let tables: Vec<RoleTable<'_>> =
        all.lists.iter().map(|list| RoleTable::new(list, &all)).collect();
    let roles: Vec<Option<Roles<'_>>> = tables.iter().map(Roles::infer).collect();
    let candidate = |(list, roles): (&List<'_>, &Option<Roles<'_>>)| {
        let has_keys = list.rows.iter().any(|row| all.rows[*row].key.is_some());
        (list.key.len() <= MAX_PATH_BYTES).then_some(rule(list.key, roles.as_ref()?, has_keys))
    };
    let rules: Vec<Option<Rule>> = all.lists.iter().zip(&roles).map(candidate).collect();
    let is_work = lists_of_work(&all, &roles, &rules);
    let found =
        rules.into_iter().zip(is_work).filter_map(|(rule, is_work)| rule.filter(|_| is_work));
    let mut rules: Vec<Rule> =
        std::mem::take(&mut mapping.rules).into_iter().chain(found).collect();
    if rules.len() > 2 * MAX_ITEMS || rules.iter().any(|rule| rule.paths == [ANY]) {
        let nested = rules.iter_mut().filter(|rule| rule.paths != [TOP_LEVEL]);
        nested.for_each(|rule| rule.paths = vec![ANY.to_owned()]);
    }
    let mut indices = HashMap::new();
    for rule in rules {
        let index = *indices.entry(rule.paths.clone()).or_insert(mapping.rules.len());
        match mapping.rules.get_mut(index) {
            Some(known) => merge(known, rule),
            None => mapping.rules.push(rule),
        }
    }
}

/// Adds the sources of `other` as further alternatives.
fn merge(rule: &mut Rule, other: Rule) {
    for (known, sources) in rule.fields.0.iter_mut().zip(other.fields.0) {
        for source in sources {
            if known.len() < MAX_ITEMS && known.iter().all(|known| known.origin != source.origin) {
                known.push(source);
            }
        }
    }
}

/// Writes the roles of the columns of the list under `key` as a rule.
fn rule(key: &str, roles: &Roles<'_>, has_keys: bool) -> Rule {
    let path = if key.is_empty() { TOP_LEVEL } else { key };
    let mut rule =
        Rule { paths: vec![path.to_owned()], is_nested: holds_steps(key), ..Rule::default() };
    let source = |column: &Column<'_>| Source::new(Origin::Path(column.path()));
    // The magnitude of a date determines its unit.
    let offset_unit = |column: &Column<'_>| column.words.unit().filter(|_| !column.mostly(is_date));
    let has_offsets = roles.starts.iter().any(|column| offset_unit(column).is_some());
    let start = |column: &&Column<'_>| match offset_unit(column) {
        unit @ Some(_) => Source { unit, epoch: Some(Epoch::Trace), ..source(column) },
        None => Source { may_be_end: !column.words.is_start(), ..source(column) },
    };
    let end = |column: &&Column<'_>| Source {
        unit: offset_unit(column).filter(|_| has_offsets),
        ..source(column)
    };
    let duration = |column: &&Column<'_>| Source { unit: column.words.unit(), ..source(column) };
    let own_key = has_keys.then(|| Source::new(Origin::Path(RECORD_KEY.to_owned())));
    let fields = &mut rule.fields;
    fields[Field::Name].extend(own_key.into_iter().chain(roles.names.iter().copied().map(source)));
    fields[Field::Start].extend(roles.starts.iter().map(start));
    fields[Field::End].extend(roles.ends.iter().map(end));
    fields[Field::Duration].extend(roles.durations.iter().map(duration));
    fields[Field::TraceId].extend(roles.trace.map(source));
    match (roles.parent, roles.parent_index) {
        (Some((parents, keys)), _) => {
            fields[Field::Key].push(source(keys));
            fields[Field::ParentKey].push(source(parents));
        }
        (None, Some(indices)) => fields[Field::ParentIndex].push(source(indices)),
        (None, None) => fields[Field::Depth].extend(roles.depth.map(source)),
    }
    rule
}

/// Returns for each list whether its columns describe work, or its rows have parents or children.
fn lists_of_work(all: &Rows<'_>, roles: &[Option<Roles<'_>>], rules: &[Option<Rule>]) -> Vec<bool> {
    let has_calls = |list: usize| roles[list].as_ref().is_some_and(|roles| roles.describes_calls);
    let has_work = |list: usize| roles[list].as_ref().is_some_and(|roles| roles.is_work);
    let mut is_work: Vec<bool> =
        (0..roles.len()).map(|list| has_work(list) && has_calls(list)).collect();
    // Linking the rows can only add lists, and in most inputs there are none to add.
    if rules.iter().zip(&is_work).all(|(rule, is_work)| rule.is_none() || *is_work) {
        return is_work;
    }
    let nodes = all.rows.iter().enumerate().map(|(at, row)| {
        let object = Object { entries: row.entries, key: row.key, ..Object::default() };
        Node::new(at, rules[row.list].as_ref()?.resolve(object))
    });
    let mut nodes: Vec<Option<Node<'_>>> = nodes.collect();
    link(all, &mut nodes);
    for (row, node) in all.rows.iter().zip(&nodes) {
        let Some((node, parent)) = node.as_ref().and_then(|node| Some((node, node.parent?))) else {
            continue;
        };
        let (list, parent_list) = (row.list, all.rows[parent].list);
        // Syntax trees have starts and ends too, and albums have songs.
        let start = node.record.fields[Field::Start].as_ref().map(|found| &found.source.origin);
        let is_timed = node.record.get(Field::Duration).is_some()
            || node.dates_ns().is_some()
            || matches!(start, Some(Origin::Path(path)) if Words::new(path).is_time());
        if is_timed
            && (has_calls(list) || row.key.is_some())
            && (list == parent_list || node.record.rule.is_nested || is_work[list])
        {
            (is_work[list], is_work[parent_list]) = (true, true);
        }
    }
    is_work
}
