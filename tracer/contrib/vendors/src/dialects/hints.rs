//! Evaluates the `[[hints]]` and `[[envelopes]]` tables of a mapping for one record.

use raftlens_formats::internal::format::{Record, Unit, read_single};
use raftlens_model::Value;

use crate::mapping::resolve::Lookup as _;
use crate::mapping::rule::{ATTRIBUTE_PREFIX, Field, Origin, Rule};

/// The precedence of a hint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rank {
    /// Before the common field names.
    Preferred,
    /// After them.
    Fallback,
}

/// Returns the first value of `field` that `parse` accepts, and marks the fields that it replaces as
/// used: the source, unless it is nested, and those in `drop`.
pub(super) fn first<'a, T>(
    rules: &'a [Rule],
    (field, rank): (Field, Rank),
    record: &Record<'a>,
    parse: impl Fn(&Value, Option<Unit>) -> Option<T>,
) -> Option<T> {
    applicable(rules, (field, rank), record).find_map(|rule| {
        let (origin, parsed) = rule.fields[field].iter().find_map(|source| {
            let value = record.evaluate(source)?.value;
            Some((&source.origin, read_single(&value, |value| parse(value, source.unit))?))
        })?;
        if let Origin::Path(path) = origin
            && !path.contains('.')
        {
            record.mark_used(path);
        }
        rule.dropped.iter().for_each(|path| record.mark_used(path));
        Some(parsed)
    })
}

/// Returns the rules of this rank that match the record and have a source for the field.
pub(super) fn applicable<'a>(
    rules: &'a [Rule],
    (field, rank): (Field, Rank),
    record: &Record<'_>,
) -> impl Iterator<Item = &'a Rule> {
    let is_fallback = rank == Rank::Fallback;
    rules.iter().filter(move |rule| {
        rule.maps(field) && rule.is_fallback == is_fallback && rule.matches(record)
    })
}

/// Returns the name of the span attribute that holds `field`.
pub(super) fn attribute<'a>(
    rules: &'a [Rule],
    field: Field,
    record: &Record<'_>,
) -> Option<&'a str> {
    rules.iter().find_map(|rule| {
        let name = rule.fields[field].iter().find_map(|source| match &source.origin {
            Origin::Path(path) => path.strip_prefix(ATTRIBUTE_PREFIX),
            Origin::Template(_) => None,
        });
        name.filter(|_| rule.matches(record))
    })
}

/// Returns the unit of a duration that states none.
pub(super) fn duration_unit(rules: &[Rule], record: &Record<'_>) -> Option<Unit> {
    rules.iter().find_map(|rule| rule.duration_unit.filter(|_| rule.matches(record)))
}
