//! The compiled message tables of all stores, which prefilter lines and match messages.

use std::borrow::Cow;
use std::sync::{LazyLock, OnceLock};

use aho_corasick::{AhoCorasick, MatchKind};
use memchr::memmem::Finder;

use super::schema::{EventKind, Message, MessageKind, Store};
use super::template::{Template, Values};
use crate::readers::syntax::klog;
use crate::readers::syntax::line::Line;

/// Maximum number of lines of one record.
const CONTINUATION_LINES_MAX: usize = 20;

/// The tables. Of two markers that start at the same byte, that of the earlier table wins.
const SOURCES: [&str; 17] = [
    include_str!("stores/etcd.toml"),
    include_str!("stores/kubernetes.toml"),
    include_str!("stores/tidb_text.toml"),
    include_str!("stores/tikv.toml"),
    include_str!("stores/tiflash.toml"),
    include_str!("stores/pd.toml"),
    include_str!("stores/tidb.toml"),
    include_str!("stores/tikv_text.toml"),
    include_str!("stores/tiflash_text.toml"),
    include_str!("stores/pd_text.toml"),
    include_str!("stores/hashicorp.toml"),
    include_str!("stores/nats.toml"),
    include_str!("stores/kine.toml"),
    include_str!("stores/cockroach.toml"),
    include_str!("stores/kudu.toml"),
    include_str!("stores/raft_rs.toml"),
    include_str!("stores/openraft.toml"),
];

/// Returns the parsed tables. A unit test ensures that none is invalid.
fn stores() -> &'static [Store] {
    static STORES: OnceLock<Vec<Store>> = OnceLock::new();
    STORES.get_or_init(|| SOURCES.iter().filter_map(|text| toml::from_str(text).ok()).collect())
}

/// Returns the kinds of all events in the tables.
pub fn event_kinds() -> impl Iterator<Item = EventKind> {
    let messages = stores().iter().flat_map(|store| &store.messages);
    let events = messages.clone().filter_map(|message| match message.kind()? {
        MessageKind::Event(kind) => Some(kind),
        _ => None,
    });
    events.chain(messages.filter_map(|message| message.also.as_deref().map(EventKind::new)))
}

/// Returns whether `span_name` is that of a known store's server span.
pub(crate) fn is_request_of_store(span_name: &str) -> bool {
    let mut prefixes = stores().iter().map(|store| &*store.server_span_prefix);
    prefixes.any(|prefix| !prefix.is_empty() && span_name.starts_with(prefix))
}

/// Returns the first store that has one of its signatures in `bytes`.
pub(crate) fn store_by_signature(bytes: &[u8]) -> Option<&'static Store> {
    // For a short input, building a finder takes longer than its search.
    static FINDERS: LazyLock<Vec<(&Store, Finder<'_>)>> = LazyLock::new(|| {
        let of_store = |store: &'static Store| {
            store.signatures.iter().map(move |signature| (store, Finder::new(signature)))
        };
        stores().iter().flat_map(of_store).collect()
    });

    FINDERS.iter().find(|(_, finder)| finder.find(bytes).is_some()).map(|(store, _)| *store)
}

/// A message of a table, compiled.
pub(crate) struct Pattern {
    template: Template,
    pub(crate) kind: MessageKind,
    pub(crate) message: &'static Message,
}

/// A store's compiled messages.
pub(crate) struct StoreMatcher {
    pub(crate) store: &'static Store,
    patterns: Vec<Pattern>,
}

/// The prefilter that finds relevant lines.
pub(crate) struct Matcher {
    markers: AhoCorasick,
    /// The markers and the signatures; built on first use.
    signs: OnceLock<Option<AhoCorasick>>,
    stores: Vec<StoreMatcher>,
    /// For each marker, the store that has it.
    owners: Vec<usize>,
}

impl Matcher {
    /// Returns the matcher, which is built on first use.
    pub(crate) fn get() -> Option<&'static Matcher> {
        static MATCHER: OnceLock<Option<Matcher>> = OnceLock::new();
        MATCHER.get_or_init(Matcher::new).as_ref()
    }

    fn new() -> Option<Matcher> {
        let stores: Vec<StoreMatcher> = stores().iter().map(StoreMatcher::new).collect();
        let of_stores = stores.iter().enumerate();
        let (owners, markers): (Vec<usize>, Vec<_>) = of_stores
            .flat_map(|(index, store)| store.markers().map(move |marker| (index, marker)))
            .unzip();

        let mut builder = AhoCorasick::builder();
        let markers = builder
            .match_kind(MatchKind::LeftmostFirst)
            .build(markers.iter().map(|marker| &**marker));
        Some(Matcher { markers: markers.ok()?, signs: OnceLock::new(), stores, owners })
    }

    /// Returns whether `line` has a marker or a signature.
    pub(crate) fn has_sign(&self, line: &[u8]) -> bool {
        let build = || {
            let signatures = stores().iter().flat_map(|store| &store.signatures).map(Cow::from);
            let texts: Vec<_> =
                self.stores.iter().flat_map(StoreMatcher::markers).chain(signatures).collect();
            AhoCorasick::new(texts.iter().map(|text| &**text)).ok()
        };
        self.signs.get_or_init(build).as_ref().is_some_and(|signs| signs.is_match(line))
    }

    /// Returns the offset of the next marker, and the store that it belongs to.
    pub(crate) fn find(&self, bytes: &[u8]) -> Option<(usize, &StoreMatcher)> {
        let found = self.markers.find(bytes)?;
        let owner = self.owners.get(found.pattern().as_usize())?;
        Some((found.start(), self.stores.get(*owner)?))
    }

    /// Returns the store that logged a line in which `find` found a marker of `owner`. etcd and TiKV
    /// share messages with the Raft libraries, whose lines need one of their claims.
    pub(crate) fn writer<'a>(
        &'a self,
        line: &[u8],
        owner: &'a StoreMatcher,
    ) -> Option<&'a StoreMatcher> {
        // A Kubernetes component only quotes the messages of etcd.
        if owner.store.name == "etcd" && klog::has_header(line) {
            return None;
        }

        let has = |text: &str| memchr::memmem::find(line, text.as_bytes()).is_some();
        let mut libraries = self.stores.iter();
        let library = libraries.find(|known| known.store.claims.iter().any(|claim| has(claim)));
        // TiKV adds the region to each line of raft-rs.
        library.filter(|_| !has("region_id")).or(owner.store.claims.is_empty().then_some(owner))
    }

    /// Iterates over the stores that logged the lines of `bytes` that have a marker.
    pub(crate) fn writers<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = &'static Store> {
        let lines = bytes.split(|byte| *byte == b'\n');
        lines.filter_map(|line| Some(self.writer(line, self.find(line)?.1)?.store))
    }
}

impl StoreMatcher {
    fn new(store: &'static Store) -> StoreMatcher {
        let compile = |message: &'static Message| {
            let template = Template::new(&message.template);
            Some(Pattern { template, kind: message.kind()?, message })
        };
        StoreMatcher { store, patterns: store.messages.iter().filter_map(compile).collect() }
    }

    /// Iterates over the substrings of which each of its known lines has one.
    fn markers(&self) -> impl Iterator<Item = Cow<'static, str>> {
        self.patterns.iter().flat_map(|Pattern { template, message, .. }| {
            let marker = message.marker.as_deref().unwrap_or_else(|| template.marker());
            // In JSON, the message ends where the text has its first pair.
            let words = message.template.split_once(": ").filter(|_| self.store.is_hclog);
            let in_json = words.map(|(words, _)| format!(r#""@message":"{words}""#).into());
            [marker.into()].into_iter().chain(in_json)
        })
    }

    /// Returns whether the store has a message of this kind.
    pub(crate) fn has_kind(&self, kind: MessageKind) -> bool {
        self.patterns.iter().any(|pattern| pattern.kind == kind)
    }

    /// Returns whether `text` has the distinctive start of a request's message.
    pub(crate) fn starts_request(&self, text: &str) -> bool {
        let requests =
            self.patterns.iter().filter(|pattern| matches!(pattern.kind, MessageKind::Request(_)));
        let mut starts = requests.filter_map(|pattern| pattern.template.distinctive_start());
        starts.any(|start| text.contains(start))
    }

    /// Returns the end of the first record of `bytes`, or `None` if it may continue beyond them.
    pub(crate) fn end(&self, bytes: &[u8]) -> Option<usize> {
        if !self.store.has_continuation_lines {
            return memchr::memchr(b'\n', bytes);
        }
        // A continuation line starts with a field: `process_time:1m6.7s`.
        let continues = |at: usize| {
            let next = bytes.get(at + 1..).unwrap_or_default();
            let name =
                next.iter().take_while(|byte| byte.is_ascii_lowercase() || **byte == b'_').count();
            // The name may continue in the next chunk.
            next.get(name).map(|after| name > 0 && *after == b':')
        };
        for (count, at) in memchr::memchr_iter(b'\n', bytes).enumerate() {
            if count >= CONTINUATION_LINES_MAX || !continues(at)? {
                return Some(at);
            }
        }
        None
    }

    /// Returns the message that `text`, a part of `line`, contains, and its offset.
    pub(crate) fn message<'a>(
        &self,
        text: &'a str,
        line: &Line<'_>,
        values: &mut Values<'a>,
    ) -> Option<(&Pattern, usize)> {
        let applies = |Pattern { message, .. }: &&Pattern| {
            (!message.is_exact || text == message.template)
                && message.requires.as_deref().is_none_or(|part| line.contains(part))
        };
        let mut patterns = self.patterns.iter().filter(applies);
        patterns.find_map(|pattern| Some((pattern, pattern.template.fill(text, values)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::schema::Field;
    use super::*;

    #[test]
    fn every_table_is_valid() {
        for text in SOURCES {
            toml::from_str::<Store>(text).unwrap();
        }
        for message in stores().iter().flat_map(|store| &store.messages) {
            assert!(message.kind().is_some(), "{}", message.template);
        }
        assert!(Matcher::get().is_some());
    }

    #[test]
    fn the_leader_that_kudu_lost_has_no_parenthesis() {
        let text = "Starting pre-election (detected failure of leader 91bc)";
        let (_, store) = Matcher::get().unwrap().find(text.as_bytes()).unwrap();

        let mut values = Values::default();
        store.patterns.iter().find_map(|pattern| pattern.template.fill(text, &mut values));
        assert_eq!(values.get(Field::Peer), Some("91bc"));
    }
}
