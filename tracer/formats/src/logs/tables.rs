//! The compiled message tables of all stores, which prefilter lines and match messages.

use std::sync::OnceLock;

use aho_corasick::{AhoCorasick, MatchKind};

use super::before_3::{TIDB_TEXT, TIKV_TEXT};
use super::cockroach::COCKROACH;
use super::etcd::ETCD;
use super::hashicorp::HASHICORP;
use super::kine::KINE;
use super::kube::KUBE;
use super::kudu::KUDU;
use super::nats::NATS;
use super::table::{Message, Store};
use super::template::{Template, Values};
use super::tikv::{PD, TIDB, TIFLASH, TIKV};

/// Maximum number of lines that a copied record is wrapped into.
const BROKEN_MAX: usize = 20;

/// All supported stores.
const STORES: [&Store; 13] = [
    &ETCD, &KUBE, &TIDB_TEXT, &TIKV, &TIFLASH, &PD, &TIDB, &TIKV_TEXT, &HASHICORP, &NATS, &KINE,
    &COCKROACH, &KUDU,
];

/// Returns whether `span_name` is that of a known store's server span.
pub(super) fn is_request_of_store(span_name: &str) -> bool {
    STORES.iter().any(|store| !store.requests.is_empty() && span_name.starts_with(store.requests))
}

/// A store's compiled message templates.
pub(super) struct Known {
    pub(super) store: &'static Store,
    messages: Vec<(Template, &'static Message)>,
}

/// The prefilter that finds relevant lines.
pub(super) struct Tables {
    markers: AhoCorasick,
    stores: Vec<Known>,
    /// For each marker, the store that has it.
    owners: Vec<usize>,
}

impl Tables {
    /// Returns the tables, which are built on first use.
    pub(super) fn get() -> Option<&'static Tables> {
        static TABLES: OnceLock<Option<Tables>> = OnceLock::new();
        TABLES.get_or_init(Tables::new).as_ref()
    }

    fn new() -> Option<Tables> {
        let (mut markers, mut owners, mut stores) = (Vec::new(), Vec::new(), Vec::new());
        for (at, store) in STORES.into_iter().enumerate() {
            let template = |it: &'static Message| (Template::new(it.text), it);
            let messages: Vec<_> = store.messages.iter().map(template).collect();
            for (template, message) in &messages {
                markers.push(message.marker.unwrap_or_else(|| template.marker()));
                owners.push(at);
            }
            stores.push(Known { store, messages });
        }
        let markers = AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(markers);
        Some(Tables { markers: markers.ok()?, stores, owners })
    }

    /// Returns whether any line may be from a known store.
    pub(super) fn looks_known(&self, bytes: &[u8]) -> bool {
        let mut looks = STORES.iter().flat_map(|store| store.looks);
        looks.any(|look| memchr::memmem::find(bytes, look.as_bytes()).is_some())
    }

    /// Returns the offset of the next marker, and the store that it belongs to.
    pub(super) fn find(&self, bytes: &[u8]) -> Option<(usize, &Known)> {
        let found = self.markers.find(bytes)?;
        let owner = self.owners.get(found.pattern().as_usize())?;
        Some((found.start(), self.stores.get(*owner)?))
    }
}

impl Known {
    /// Returns the end of the first line of `bytes`, or `None` if it may continue beyond them.
    pub(super) fn end(&self, bytes: &[u8]) -> Option<usize> {
        if !self.store.has_broken_lines {
            return memchr::memchr(b'\n', bytes);
        }
        // A continuation line starts with a field: `process_time:1m6.7s`.
        let goes_on = |at: usize| {
            let next = bytes.get(at + 1..).unwrap_or_default();
            let name =
                next.iter().take_while(|byte| byte.is_ascii_lowercase() || **byte == b'_').count();
            // The name may continue in the next chunk.
            next.get(name).map(|behind| name > 0 && *behind == b':')
        };
        for (count, at) in memchr::memchr_iter(b'\n', bytes).enumerate() {
            if count >= BROKEN_MAX || !goes_on(at)? {
                return Some(at);
            }
        }
        None
    }

    /// Returns the message that `text` contains, and its offset.
    pub(super) fn message<'a>(
        &self,
        text: &'a str,
        values: &mut Values<'a>,
    ) -> Option<(&'static Message, usize)> {
        let mut messages = self.messages.iter();
        messages.find_map(|(template, message)| Some((*message, template.fill(text, values)?)))
    }
}
