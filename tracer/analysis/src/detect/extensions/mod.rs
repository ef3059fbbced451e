//! What the detectors ask the contrib crates.

mod logs;
mod services;

pub(crate) use logs::logs;
pub use logs::{LogDetection, LogDetector, LogState};
pub(crate) use services::services;
pub use services::{Search, ServiceDetection, ServiceDetector, ServiceState};
