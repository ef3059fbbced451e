//! Converts span and event fields to attributes. A repeated field replaces the earlier value.

use std::error::Error;
use std::fmt;

use raftlens_model::{Attribute, Value};
use tracing::field::{Field, Visit};

#[derive(Debug, Default)]
pub(super) struct SimulatedFields(pub(super) Vec<Attribute>);

impl SimulatedFields {
    pub(super) fn set(&mut self, key: &str, value: Value) {
        match self.0.iter_mut().find(|attribute| &*attribute.key == key) {
            Some(known) => known.value = value,
            None => self.0.push(Attribute { key: key.into(), value }),
        }
    }

    /// Returns the event's explicit name, else its message, else its source location.
    pub(super) fn event_name(&mut self, name: &'static str) -> String {
        if !name.starts_with("event ") {
            return name.to_owned();
        }
        let message = self.0.iter().position(|attribute| &*attribute.key == "message");
        match message.map(|index| self.0.remove(index).value) {
            Some(Value::Str(text)) => text.to_string(),
            Some(_) | None => name.to_owned(),
        }
    }
}

impl Visit for SimulatedFields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        let value = match i64::try_from(value) {
            Ok(value) => Value::Int(value),
            Err(_) => Value::Str(value.to_string().into()),
        };
        self.set(field.name(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.set(field.name(), Value::Int(value));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.set(field.name(), Value::Bool(value));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.set(field.name(), Value::Double(value));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field.name(), Value::Str(value.into()));
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.set(field.name(), Value::Str(value.to_string().into()));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.set(field.name(), Value::Str(format!("{value:?}").into()));
    }
}
