//! The released surface stays usable: the library APIs, the command line, and the output of `convert`.
//!
//! A renamed item keeps a deprecated alias, and a renamed flag a hidden one. The APIs of the store
//! and of the adapters are pinned in their own tests.

mod command_line;
mod convert;

#[rustfmt::skip]
#[allow(unused, deprecated, unused_qualifications, clippy::all, reason = "generated, and only compiled")]
mod api;
