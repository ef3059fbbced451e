//! Includes the recorder's source files that access blocks, unchanged.

#[path = "../../record/src/recorder/memory/mod.rs"]
mod memory;
#[path = "../../record/src/recorder/rules"]
mod rules {
    pub(crate) mod parked;
}

#[path = "models.rs"]
pub(crate) mod models;
