//! What the other crates of raftlens share, by the module that has it. It may change in any release.

#[cfg(feature = "full")]
pub mod calendar {
    pub use crate::calendar::*;
}
#[cfg(feature = "full")]
pub mod delimited {
    pub use crate::delimited::*;
}
pub mod export {
    pub use crate::export::*;
}
#[cfg(feature = "full")]
pub mod extensions {
    pub use crate::extensions::*;
}
#[cfg(feature = "full")]
pub mod format {
    pub use crate::format::*;
}
#[cfg(feature = "full")]
pub mod parents {
    pub use crate::parents::*;
}
#[cfg(feature = "full")]
pub mod threads {
    pub use crate::threads::*;
}
