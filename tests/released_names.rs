//! The released surface stays usable: the library APIs, the command line, and the output of `convert`.
//!
//! A renamed item keeps a deprecated alias, and a renamed flag a hidden one. The API of
//! `raftlens-core` is pinned in that crate's own tests.

#![allow(clippy::unwrap_used, reason = "a test may panic")]
#![allow(deprecated, reason = "released names may be deprecated")]

#[macro_use]
#[path = "../core/tests/released_names/macros.rs"]
mod macros;

#[path = "released_names/command_line.rs"]
mod command_line;
#[path = "released_names/convert.rs"]
mod convert;

#[rustfmt::skip]
#[allow(unused, clippy::all, reason = "generated, and only compiled")]
#[path = "released_names/tracer.rs"]
mod tracer;

#[rustfmt::skip]
#[allow(unused, clippy::all, reason = "generated, and only compiled")]
#[path = "released_names/viz.rs"]
mod viz;
