//! The released surface stays usable: the library APIs, the command line, and the output of `convert`.
//!
//! A renamed item keeps a deprecated alias, and a renamed flag a hidden one. The API of
//! `raftlens-core` is pinned in that crate's own tests.

#![allow(deprecated, reason = "released names may be deprecated")]

#[macro_use]
#[path = "../../../core/tests/released_names/macros.rs"]
mod macros;

mod command_line;
mod convert;

#[rustfmt::skip]
#[allow(unused, clippy::all, reason = "generated, and only compiled")]
mod tracer;

#[rustfmt::skip]
#[allow(unused, clippy::all, reason = "generated, and only compiled")]
mod viz;
