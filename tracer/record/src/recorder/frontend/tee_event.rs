//! Rebuilds an event with a different parent id, because `tracing` events are immutable.

use std::error::Error;
use std::fmt;

use tracing::field::{Field, Value, ValueSet, Visit};
use tracing::{Event, Subscriber};
use tracing_core::span::Id;

/// The number of fields that `tracing` long had as its limit, and a number that its macros cannot expand within the
/// compiler's default recursion limit.
const FEW_FIELDS: usize = 32;
const MAX_FIELDS: usize = 512;

/// Sends a copy of `event` to `subscriber`, as a child of `parent` or without a parent.
pub(crate) fn forward_with_parent(
    event: &Event<'_>,
    parent: Option<Id>,
    subscriber: &impl Subscriber,
) {
    let fields = event.metadata().fields();
    let mut values = TeeEventValues((0..fields.len()).map(|_| None).collect());
    event.record(&mut values);

    // Older versions of `tracing` take only an array. A field without a value is skipped.
    let names = Vec::from_iter(fields.iter());
    let send = |set: &ValueSet<'_>| {
        let event = Event::new_child_of(parent.clone(), event.metadata(), set);
        if subscriber.event_enabled(&event) {
            subscriber.event(&event);
        }
    };
    match names.len() {
        0 => send(&fields.value_set(&[])),
        1..=FEW_FIELDS => send(&fields.value_set(&values.padded::<FEW_FIELDS>(&names))),
        _ => send(&fields.value_set(&values.padded::<MAX_FIELDS>(&names))),
    }
}

/// The values of an event, by field index.
struct TeeEventValues(Vec<Option<Box<dyn Value>>>);

impl TeeEventValues {
    /// Pairs the fields, of which there must be one, with their values.
    fn padded<'a, const N: usize>(
        &'a self,
        fields: &'a [Field],
    ) -> [(&'a Field, Option<&'a dyn Value>); N] {
        std::array::from_fn(|at| {
            (fields.get(at).unwrap_or(&fields[0]), self.0.get(at).and_then(Option::as_deref))
        })
    }

    fn set(&mut self, field: &Field, value: impl Value + 'static) {
        if let Some(place) = self.0.get_mut(field.index()) {
            *place = Some(Box::new(value));
        }
    }
}

/// A preformatted string whose `Debug` output is verbatim.
struct Formatted(String);

impl fmt::Debug for Formatted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Maximum length of a copied chain of errors, which may be cyclic.
const MAX_SOURCES: usize = 64;

/// An owned copy of an error's text and its chain of sources.
struct CopiedError {
    display: String,
    debug: String,
    source: Option<Box<CopiedError>>,
}

impl CopiedError {
    fn new(error: &dyn Error, sources: usize) -> CopiedError {
        let source = error.source().filter(|_| sources > 0);
        CopiedError {
            display: error.to_string(),
            debug: format!("{error:?}"),
            source: source.map(|source| Box::new(CopiedError::new(source, sources - 1))),
        }
    }
}

impl fmt::Display for CopiedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.display)
    }
}

impl fmt::Debug for CopiedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.debug)
    }
}

impl Error for CopiedError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

impl Visit for TeeEventValues {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.set(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.set(field, value);
    }

    fn record_u128(&mut self, field: &Field, value: u128) {
        self.set(field, value);
    }

    fn record_i128(&mut self, field: &Field, value: i128) {
        self.set(field, value);
    }

    fn record_bytes(&mut self, field: &Field, value: &[u8]) {
        self.set(field, Box::<[u8]>::from(value));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.set(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.set(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field, value.to_owned());
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.set(field, Box::new(CopiedError::new(value, MAX_SOURCES)) as Box<dyn Error>);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.set(field, tracing::field::debug(Formatted(format!("{value:?}"))));
    }
}
