//! The catalog of causes, for the outputs in other crates.

pub use crate::report::catalog::{
    Advice, CatalogGroup, Entry, entries, find, groups, search, short_name, store, stores,
};
