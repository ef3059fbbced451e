//! What the detectors ask the contrib crates.

mod logs;
mod services;

pub(crate) use logs::logs;
pub use logs::{LogDetection, LogDetector, LogState};
pub use services::{Search, ServiceDetection, ServiceDetector};
pub(crate) use services::{ServiceState, has_services, services};
