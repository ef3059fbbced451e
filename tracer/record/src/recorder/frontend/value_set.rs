//! Rebuilds the values of a span or an event, which `tracing` makes immutable, without copying or formatting any.
//!
//! A visitor may borrow a value only during its callback. So the callback of each value visits the set again
//! for the next one, and links it into a list on the stack. The innermost call has all of them. That takes
//! quadratic time in the number of fields, which is small, and neither allocation nor `unsafe`.

use std::error::Error;
use std::fmt::Debug;

use tracing::field::{Empty, Field, FieldSet, Value, ValueSet, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata};
use tracing_core::callsite::DefaultCallsite;

/// The number of fields that `tracing` long had as its limit.
const FEW_FIELDS: usize = 32;
/// The most values that are rebuilt. The macros cannot expand as many within the compiler's default recursion limit.
pub(super) const MAX_FIELDS: usize = 512;

/// Older versions of `tracing` take only an array of values. They ignore the entries of another callsite.
static PADDING_CALLSITE: DefaultCallsite = DefaultCallsite::new(&PADDING);
static PADDING: Metadata<'static> = tracing_core::metadata! {
    name: "padding",
    target: module_path!(),
    level: Level::TRACE,
    fields: &["padding"],
    callsite: &PADDING_CALLSITE,
    kind: tracing_core::metadata::Kind::EVENT,
};

/// The values that a subscriber is given.
#[derive(Clone, Copy)]
pub(super) enum Values<'a> {
    Span(&'a Attributes<'a>),
    Record(&'a Record<'a>),
    Event(&'a Event<'a>),
}

/// One of them.
#[derive(Clone, Copy)]
pub(super) enum Borrowed<'a> {
    /// A number, a string or an error.
    Typed(&'a dyn Value),
    /// A message, or a value with the sigil `%` or `?`.
    Formatted(&'a dyn Debug),
}

/// Chooses what stands for a formatted value in the new set.
pub(super) trait Wrap {
    /// Calls `next` with the replacement of `value`.
    fn wrap(&self, value: &dyn Debug, next: &mut dyn FnMut(&dyn Debug));
}

/// Keeps each value as it is.
struct Unwrapped;

impl Wrap for Unwrapped {
    fn wrap(&self, value: &dyn Debug, next: &mut dyn FnMut(&dyn Debug)) {
        next(value);
    }
}

/// A value, and those before it.
struct Link<'a> {
    position: usize,
    field: &'a Field,
    value: &'a dyn Value,
    previous: Option<&'a Link<'a>>,
}

impl Values<'_> {
    /// Calls `act` with each value, in order.
    pub(super) fn for_each(self, act: &mut dyn FnMut(&Field, Borrowed<'_>)) {
        let visitor = &mut EachValue(act);
        match self {
            Values::Span(attributes) => attributes.record(visitor),
            Values::Record(record) => record.record(visitor),
            Values::Event(event) => event.record(visitor),
        }
    }

    /// Calls `act` once, with an equal set whose formatted values have passed `wrapper`.
    pub(super) fn rebuild<R>(
        self,
        wrapper: &dyn Wrap,
        act: &mut dyn FnMut(&ValueSet<'_>) -> R,
    ) -> R {
        self.link_next(None, wrapper, act)
    }

    fn link_next<R>(
        self,
        previous: Option<&Link<'_>>,
        wrapper: &dyn Wrap,
        act: &mut dyn FnMut(&ValueSet<'_>) -> R,
    ) -> R {
        let position = previous.map_or(0, |link| link.position + 1);
        let (mut visited, mut result) = (0, None);

        self.for_each(&mut |field, value| {
            visited += 1;
            if visited != position + 1 || position == MAX_FIELDS {
                return;
            }

            let mut link = |value: &dyn Value| {
                let link = Link { position, field, value, previous };
                result = Some(self.link_next(Some(&link), wrapper, act));
            };
            match value {
                Borrowed::Typed(value) => link(value),
                Borrowed::Formatted(value) => {
                    wrapper.wrap(value, &mut |wrapped| link(&tracing::field::debug(wrapped)));
                }
            }
        });

        match result {
            Some(result) => result,
            None if position.max(self.declared().len()) <= FEW_FIELDS => {
                self.finish::<FEW_FIELDS, R>(previous, act)
            }
            None => self.finish::<MAX_FIELDS, R>(previous, act),
        }
    }

    /// Returns the fields of the callsite. A `record` call does not have them.
    fn declared(&self) -> &FieldSet {
        match self {
            Values::Span(attributes) => attributes.metadata().fields(),
            Values::Event(event) => event.metadata().fields(),
            Values::Record(_) => PADDING.fields(),
        }
    }

    /// Calls `act` with the set of the linked values. Its arrays must not be in each frame of the recursion.
    #[inline(never)]
    fn finish<const N: usize, R>(
        self,
        last: Option<&Link<'_>>,
        act: &mut dyn FnMut(&ValueSet<'_>) -> R,
    ) -> R {
        let (Some(last), Some(padding)) = (last, PADDING.fields().iter().next()) else {
            return act(&self.declared().value_set(&[]));
        };
        let links = || std::iter::successors(Some(last), |link| link.previous);

        // No visitor sees a span's `Empty` fields, but `Attributes::contains` does.
        let mut empty = [const { None }; N];
        if let Values::Span(attributes) = self {
            let given = attributes.fields().iter().filter(|field| attributes.contains(field));
            let unvisited = given.filter(|field| links().all(|link| link.field != field));
            for (place, field) in empty.iter_mut().zip(unvisited) {
                *place = Some(field);
            }
        }

        let mut entries: [(&Field, Option<&dyn Value>); N] = [(&padding, None); N];
        for link in links() {
            entries[link.position] = (link.field, Some(link.value));
        }
        for (entry, field) in entries[last.position + 1..].iter_mut().zip(empty.iter().flatten()) {
            *entry = (field, Some(&Empty));
        }

        // A set takes only the values of its own callsite.
        match self {
            Values::Record(_) => {
                act(&FieldSet::new(&[], last.field.callsite()).value_set(&entries))
            }
            Values::Span(_) | Values::Event(_) => act(&self.declared().value_set(&entries)),
        }
    }
}

/// Calls `act` with a copy of `event` that is a child of `parent`, or has no parent.
pub(super) fn with_parent<R>(
    event: &Event<'_>,
    parent: Option<Id>,
    act: impl Fn(&Event<'_>) -> R,
) -> R {
    Values::Event(event).rebuild(&Unwrapped, &mut |values| {
        act(&Event::new_child_of(parent.clone(), event.metadata(), values))
    })
}

/// Passes each value to a function, with its type.
struct EachValue<'a>(&'a mut dyn FnMut(&Field, Borrowed<'_>));

impl Visit for EachValue<'_> {
    fn record_u64(&mut self, field: &Field, value: u64) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_u128(&mut self, field: &Field, value: u128) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_i128(&mut self, field: &Field, value: i128) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_bytes(&mut self, field: &Field, value: &[u8]) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    // A logger may downcast an error, which would fail on a wrapper.
    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        (self.0)(field, Borrowed::Typed(&value));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        (self.0)(field, Borrowed::Formatted(value));
    }
}
