//! What the other crates of raftlens share, by the module that has it. It may change in any release.

pub mod attribution {
    pub use crate::attribution::*;
}
pub mod analysis {
    pub use crate::analysis::*;
}
pub mod detect {
    pub use crate::detect::*;
}
pub mod extensions {
    pub use crate::extensions::*;
}
pub mod prepare {
    pub use crate::prepare::*;
}
pub mod report {
    pub use crate::report::*;
}
pub mod requests {
    pub use crate::requests::*;
}
pub mod results {
    pub use crate::results::*;
}
pub mod show {
    pub use crate::show::*;
}
pub mod stats {
    pub use crate::stats::*;
}
pub mod tuning {
    pub use crate::tuning::*;
}
