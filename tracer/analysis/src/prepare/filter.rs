//! Restricts the analysis to requests with a given service, operation or attribute values.

use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Attribute, Resource, Span, Value};

/// Selects requests, as a Jaeger search does: one span must match both `service` and `operation`,
/// and each attribute condition must hold on some span or resource of the request.
///
/// ```
/// # use raftlens_analysis::{Filter, Options};
/// let mut options = Options::default();
/// options.filter = Filter::default().service("checkout").attribute("region", "eu-2")?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    service: Option<String>,
    operation: Option<String>,
    attributes: Vec<(String, String)>,
}

/// A [`Filter`] has more attribute conditions than are supported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a filter can have at most {CONDITIONS_MAX} attribute conditions; remove some")]
pub struct TooManyConditions;

/// Each condition has a bit of a `u16`, and so have the service and operation together.
const CONDITIONS_MAX: usize = 15;

impl Filter {
    /// Requires a span of this service.
    #[must_use]
    pub fn service(self, name: impl Into<String>) -> Self {
        Filter { service: Some(name.into()), ..self }
    }

    /// Requires a span with this name, in which `*` stands for an id, as in reports.
    #[must_use]
    pub fn operation(self, name: impl Into<String>) -> Self {
        Filter { operation: Some(name.into()), ..self }
    }

    /// Requires an attribute whose value, written as text, is `value`.
    ///
    /// # Errors
    ///
    /// `TooManyConditions` from the sixteenth on.
    pub fn attribute(
        mut self,
        key: impl Into<String>,
        value: impl Into<String>,
    ) -> Result<Self, TooManyConditions> {
        self.attributes.push((key.into(), value.into()));
        if self.attributes.len() > CONDITIONS_MAX { Err(TooManyConditions) } else { Ok(self) }
    }

    /// Whether it selects every request.
    pub fn is_empty(&self) -> bool {
        self.service.is_none() && self.operation.is_none() && self.attributes.is_empty()
    }

    /// Returns the union of [`matches`](Self::matches) that a selected request has.
    pub(crate) fn required(&self) -> u16 {
        u16::MAX >> (CONDITIONS_MAX - self.attributes.len())
    }

    /// Returns a bit for each condition that a span meets.
    pub(crate) fn matches(&self, span: &Span, resource: Option<&Resource>) -> u16 {
        let service = resource.and_then(Resource::service_name);
        let is_named = |wanted: &String| {
            let name = span.operation();
            **wanted == *span.name || **wanted == *name || shape(&name).as_ref() == Some(wanted)
        };
        let is_wanted = self.service.as_deref().is_none_or(|wanted| Some(wanted) == service)
            && self.operation.as_ref().is_none_or(is_named);
        let resource_attribute_ids = resource.map_or(&[][..], |resource| &resource.attributes);
        let holds = |(key, value): &(String, String)| {
            let mut attributes = span.attributes.iter().chain(resource_attribute_ids);
            attributes.any(|attribute| *attribute.key == **key && equals(attribute, value))
        };
        let bits =
            (1..).zip(&self.attributes).map(|(bit, condition)| u16::from(holds(condition)) << bit);
        bits.sum::<u16>() | u16::from(is_wanted)
    }
}

fn equals(attribute: &Attribute, text: &str) -> bool {
    match &attribute.value {
        Value::Str(value) => **value == *text,
        Value::Bool(value) => text.parse() == Ok(*value),
        Value::Int(value) => text.parse() == Ok(*value),
        Value::Double(value) => text.parse() == Ok(*value),
        Value::Bytes(_) | Value::Array(_) | Value::Map(_) => false,
    }
}
