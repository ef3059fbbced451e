//! Programs written against a released `raftlens-openraft` still compile.
#![cfg(feature = "openraft-0_10")]

#[rustfmt::skip]
#[allow(unused, deprecated, unused_qualifications, clippy::all, reason = "generated, and only compiled")]
mod api;
