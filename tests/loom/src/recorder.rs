//! Includes the recorder's source files that access blocks, unchanged.

#[path = "../../../tracer/record/src/recorder/memory/mod.rs"]
mod memory;
#[path = "../../../tracer/record/src/recorder/rules"]
mod rules {
    pub(crate) mod parked;
}

#[path = "recorder_models.rs"]
pub(crate) mod models;
