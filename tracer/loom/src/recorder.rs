//! The files of the recorder that touch blocks, as they are.

#[path = "../../record/src/recorder/memory/mod.rs"]
mod memory;
#[path = "../../record/src/recorder/rules"]
mod rules {
    pub(crate) mod parked;
}

#[path = "models.rs"]
pub(crate) mod models;
