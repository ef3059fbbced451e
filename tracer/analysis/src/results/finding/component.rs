//! Where time was spent: an operation of a service, and the part of its time.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::results::place::Place;

/// A part of requests whose time is measured on its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Component {
    /// The service; empty if the input names none. Pods of one deployment are one service.
    pub service: String,
    /// The operation; empty if the whole service is meant.
    pub operation: String,
    /// Which time of the operation.
    pub part: ComponentPart,
    /// The called service, for [`ComponentPart::Transit`].
    pub callee: Option<String>,
    /// The uninstrumented system that the time is spent in, such as `postgresql`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backend: Option<String>,
    /// The database statement, with `?` for its literals.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub statement: Option<String>,
}

impl Component {
    /// Returns the place in which its time is spent; `None` if the input names no service.
    pub fn place(&self) -> Option<Place> {
        if let (ComponentPart::SelfTime, Some(system)) = (self.part, &self.backend) {
            return Some(Place::Backend { name: system.clone(), system: system.clone() });
        }
        if self.service.is_empty() {
            return None;
        }

        let service = Place::Service(self.service.clone());
        match (self.part, &self.callee) {
            (ComponentPart::Transit, Some(callee)) => {
                Some(Place::link(service, Place::Service(callee.clone())))
            }
            _ => Some(service),
        }
    }
}

impl fmt::Display for Component {
    /// Writes the service and the operation, such as `payment POST bank`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.service.is_empty() || self.operation.is_empty() { "" } else { " " };
        write!(f, "{}{separator}{}", self.service, self.operation)
    }
}

/// The kinds of time that an operation has.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum ComponentPart {
    /// Time not covered by child spans.
    #[default]
    SelfTime,
    /// A client span's time outside the server span: network, proxies and accept queues.
    Transit,
    /// Time between the end of a producer span and the start of its consumer.
    Queue,
    /// The whole duration, including child spans.
    Request,
    /// Time before the span in which its predecessor had ended, such as the interval of a poll.
    Pause,
}
