//! The Jaeger export, and traces prepared for viewers.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod jaeger_export;
mod viewer;
