//! The tables of all stores, made ready for looking: which lines may matter, and which message a text
//! is.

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

/// A line that somebody copied is broken into no more lines than this.
const BROKEN_MAX: usize = 20;

/// Every store whose log is read.
const STORES: [&Store; 13] = [
    &ETCD, &KUBE, &TIDB_TEXT, &TIKV, &TIFLASH, &PD, &TIDB, &TIKV_TEXT, &HASHICORP, &NATS, &KINE,
    &COCKROACH, &KUDU,
];

/// Whether a span with this name is a request at the door of a known store.
pub(super) fn is_request_of_store(span_name: &str) -> bool {
    STORES.iter().any(|it| !it.requests.is_empty() && span_name.starts_with(it.requests))
}

/// A store's messages, ready to be found.
pub(super) struct Known {
    pub(super) store: &'static Store,
    messages: Vec<(Template, &'static Message)>,
}

/// What tells a line that matters from all others.
pub(super) struct Tables {
    markers: AhoCorasick,
    stores: Vec<Known>,
    /// For each marker, the store that has it.
    owners: Vec<usize>,
}

impl Tables {
    /// The tables, made once.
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

    /// Whether any line may be of a store.
    pub(super) fn looks_known(&self, bytes: &[u8]) -> bool {
        let mut looks = STORES.iter().flat_map(|store| store.looks);
        looks.any(|look| memchr::memmem::find(bytes, look.as_bytes()).is_some())
    }

    /// Where the next piece of text is that only lines that matter have, and whose it is.
    pub(super) fn find(&self, bytes: &[u8]) -> Option<(usize, &Known)> {
        let found = self.markers.find(bytes)?;
        let owner = self.owners.get(found.pattern().as_usize())?;
        Some((found.start(), self.stores.get(*owner)?))
    }
}

impl Known {
    /// Where the line ends that `bytes` begin with; nothing if that may lie behind them.
    pub(super) fn end(&self, bytes: &[u8]) -> Option<usize> {
        if !self.store.has_broken_lines {
            return memchr::memchr(b'\n', bytes);
        }
        // What was broken off begins with a field: `process_time:1m6.7s`.
        let goes_on = |at: usize| {
            let next = bytes.get(at + 1..).unwrap_or_default();
            let name = next.iter().take_while(|it| it.is_ascii_lowercase() || **it == b'_').count();
            // The name may be in what has not come yet.
            next.get(name).map(|behind| name > 0 && *behind == b':')
        };
        for (count, at) in memchr::memchr_iter(b'\n', bytes).enumerate() {
            if count >= BROKEN_MAX || !goes_on(at)? {
                return Some(at);
            }
        }
        None
    }

    /// The message that `text` is or has in it, and where it begins.
    pub(super) fn message<'a>(
        &self,
        text: &'a str,
        values: &mut Values<'a>,
    ) -> Option<(&'static Message, usize)> {
        let mut messages = self.messages.iter();
        messages.find_map(|(template, message)| Some((*message, template.fill(text, values)?)))
    }
}
