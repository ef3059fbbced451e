//! What the other crates of raftlens share, by the module that has it. It may change in any release.

#[cfg(feature = "live")]
pub mod live {
    pub use crate::live::*;
}
#[cfg(any(feature = "live", feature = "receiver"))]
pub mod otlp {
    pub use crate::otlp::*;
}
#[cfg(feature = "receiver")]
pub mod receiver {
    pub use crate::receiver::*;
}
