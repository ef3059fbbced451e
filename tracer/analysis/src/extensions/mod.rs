//! Finds the detectors of the contrib crates that the program links. The stages reach those only from here.
//!
//! A contrib crate registers itself at link time. Every method of these traits has a default, so `()` is the
//! extension that finds nothing. Metrics describe the nodes of logs, and are asked by that extension.

mod logs;
mod services;

use std::any::Any;
use std::sync::LazyLock;

pub use logs::{LogDetector, LogExtension, LogState, LoggedFindings, Spans};
pub use services::{Explained, RequestAt, Search, ServiceDetector, ServiceExtension, ServiceState};

/// What a contrib crate submits to [`inventory`].
pub enum Registration {
    /// The extension for logs and metrics.
    Logs(&'static dyn LogExtension),
    /// The extension for the requests of services.
    Services(&'static dyn ServiceExtension),
}

inventory::collect!(Registration);

/// The extensions of this build.
#[derive(Default)]
struct Registered {
    logs: Option<&'static dyn LogExtension>,
    services: Option<&'static dyn ServiceExtension>,
}

static REGISTERED: LazyLock<Registered> = LazyLock::new(|| {
    let mut registered = Registered::default();
    for registration in inventory::iter::<Registration> {
        match registration {
            Registration::Logs(extension) => registered.logs = Some(*extension),
            Registration::Services(extension) => registered.services = Some(*extension),
        }
    }
    registered
});

pub(crate) fn logs() -> &'static dyn LogExtension {
    REGISTERED.logs.unwrap_or(&())
}

pub(crate) fn services() -> &'static dyn ServiceExtension {
    REGISTERED.services.unwrap_or(&())
}

pub(crate) fn has_logs() -> bool {
    REGISTERED.logs.is_some()
}

pub(crate) fn has_services() -> bool {
    REGISTERED.services.is_some()
}

/// A value that a stage holds for an extension, which alone knows its type.
#[derive(Default)]
pub struct Slot(Option<Box<dyn Any + Send + Sync>>);

impl Slot {
    /// Returns the value, which starts as its default.
    ///
    /// # Panics
    /// If an earlier call has named another type.
    pub fn get<T: Any + Default + Send + Sync>(&mut self) -> &mut T {
        let value = self.0.get_or_insert_with(|| Box::new(T::default()));
        value.downcast_mut().expect("one extension uses a slot, with one type")
    }
}
