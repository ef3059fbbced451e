//! The released surface stays usable: the library APIs, the command line, and the output of `convert`.
//!
//! A renamed item keeps a deprecated alias, and a renamed flag a hidden one. The APIs of the store
//! and of the adapters are pinned in their own tests.

mod closed_types;
mod command_line;
mod convert;
mod up_to_date;

#[rustfmt::skip]
#[allow(unused, deprecated, unused_qualifications, clippy::all, reason = "generated, and only compiled")]
mod api;
