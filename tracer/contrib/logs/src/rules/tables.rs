//! The data files in `stores/`: the meaning of node events and backoff kinds, and each store's advice.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::Diagnosis;
use serde::Deserialize;

use super::evidence_kind::EvidenceKind;
use crate::readers::EventKind;
use crate::rules::diagnosis::DiagnosisExt as _;

/// The advice files. Where several list a store, the first one with an entry wins.
const ADVICE: [&str; 11] = [
    include_str!("stores/unknown.toml"),
    include_str!("stores/kubernetes.toml"),
    include_str!("stores/etcd.toml"),
    include_str!("stores/pd.toml"),
    include_str!("stores/tidb.toml"),
    include_str!("stores/nats.toml"),
    include_str!("stores/hashicorp.toml"),
    include_str!("stores/kine.toml"),
    include_str!("stores/cockroach.toml"),
    include_str!("stores/kudu.toml"),
    include_str!("stores/libraries.toml"),
];
const EVENTS: &str = include_str!("stores/events.toml");

/// The role of an event in findings; `stores/events.toml` describes the roles.
#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum TableRole {
    #[default]
    Reason,
    Standalone,
    Root,
    Note,
    Listed,
    Context,
    Symptom,
}

/// What an event says about a client's request; `stores/events.toml` describes the effects.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Effect {
    Slow,
    Failed,
    Retried,
}

/// The meaning of a node event, or of backoff kinds.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Meaning {
    event: String,
    kinds: Vec<String>,
    pub(super) role: TableRole,
    cause: Option<Cause>,
    is_confirmed: bool,
    /// Whether the line states no cause, so that `cause` is only the wait.
    is_wait: bool,
    pub(super) summary: String,
    label: Option<String>,
    /// The label of the event's peer in evidence.
    pub(super) peer: Option<String>,
    topic: Option<String>,
    pub(super) note: Option<String>,
    /// Whether the event's peer is at fault, and not the node that logged it.
    pub(super) blames_peer: bool,
    /// The event counts only if it occurs N times within S seconds, given as (N, S).
    pub(super) at_least: Option<(u64, u64)>,
    /// An event that cancels this one if any node logs it within those seconds afterwards.
    pub(super) unless: Option<String>,
    pub(super) harm: Option<String>,
    /// What each of its lines counts as in the table of slow operations, in the plural.
    pub(super) operations: Option<String>,
    pub(super) effect: Option<Effect>,
    /// Whether no request on its node can proceed meanwhile.
    pub(super) blocks: bool,
}

impl Meaning {
    pub(super) fn kind(&'static self) -> EventKind {
        EventKind::new(&self.event)
    }

    pub(super) fn cause(&self) -> Option<Cause> {
        self.cause.map(Cause::nearest)
    }

    /// Returns the event's description in evidence.
    pub(super) fn label(&self) -> &str {
        self.label.as_deref().unwrap_or(&self.event)
    }

    /// Returns whether the event can be the subject of a finding.
    pub(super) fn is_reason(&self) -> bool {
        matches!(self.role, TableRole::Reason | TableRole::Standalone | TableRole::Root)
    }

    /// Returns whether the reasons below it in the table may be its symptoms.
    pub(super) fn explains_others(&self) -> bool {
        matches!(self.role, TableRole::Reason | TableRole::Root)
    }

    /// Returns a diagnosis with this meaning, given the summary with its placeholders filled.
    pub(super) fn diagnosis(
        &'static self,
        evidence_kind: EvidenceKind,
        summary: String,
    ) -> Diagnosis {
        let cause = self.cause.unwrap_or(Cause::Unknown);
        let mut diagnosis = if self.is_wait {
            Diagnosis::of_fact(cause.nearest(), summary)
        } else if self.is_confirmed {
            Diagnosis::new(evidence_kind, cause, summary)
        } else {
            Diagnosis::likely(evidence_kind, cause, summary)
        };

        diagnosis.topic = self.topic.as_deref();
        diagnosis.notes.extend(self.note.clone());
        diagnosis
    }
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Meanings {
    events: Vec<Meaning>,
    backoffs: Vec<Meaning>,
}

/// Returns the parsed `stores/events.toml`. A unit test ensures that it is valid.
fn meanings() -> &'static Meanings {
    static MEANINGS: OnceLock<Meanings> = OnceLock::new();
    MEANINGS.get_or_init(|| toml::from_str(EVENTS).unwrap_or_default())
}

/// Returns the meanings of events, those that explain others first.
pub(super) fn events() -> &'static [(EventKind, &'static Meaning)] {
    static EVENTS: OnceLock<Vec<(EventKind, &Meaning)>> = OnceLock::new();
    EVENTS.get_or_init(|| meanings().events.iter().map(|row| (row.kind(), row)).collect())
}

/// Returns the meaning of an event, if the table has one.
pub(super) fn meaning(kind: EventKind) -> Option<&'static Meaning> {
    events().iter().find(|(known, _)| *known == kind).map(|(_, meaning)| *meaning)
}

/// Returns the meaning of a backoff kind of TiDB.
pub(super) fn backoff(kind: &str) -> Option<&'static Meaning> {
    meanings().backoffs.iter().find(|row| row.kinds.iter().any(|known| known == kind))
}

/// The help lines for one cause, also joined into one text.
#[derive(Deserialize)]
#[serde(from = "Vec<String>")]
pub(super) struct Help {
    pub(super) lines: Vec<String>,
    joined: String,
}

impl From<Vec<String>> for Help {
    fn from(lines: Vec<String>) -> Help {
        Help { joined: lines.join("; "), lines }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Versioned {
    cause: Cause,
    /// The first and last minor version.
    minor: [u32; 2],
    help: Help,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Advice {
    stores: Vec<String>,
    versioned: Vec<Versioned>,
    advice: BTreeMap<String, Help>,
    /// Parts of the errors that the store is at fault for, and not its client.
    server_errors: Vec<String>,
}

fn all_advice_files() -> &'static [Advice] {
    static FILES: OnceLock<Vec<Advice>> = OnceLock::new();
    FILES.get_or_init(|| ADVICE.iter().filter_map(|text| toml::from_str(text).ok()).collect())
}

fn advice_files(store: &str) -> impl Iterator<Item = &'static Advice> {
    all_advice_files().iter().filter(move |file| file.stores.iter().any(|name| name == store))
}

/// Returns the help lines of all stores for a cause or topic, each after the first store of its file.
pub(crate) fn advice_by_store(name: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    all_advice_files().iter().flat_map(move |file| {
        let store = file.stores.first().map_or("", String::as_str);
        let lines = file.advice.get(name).into_iter().flat_map(|help| &help.lines);
        lines.map(move |line| (store, line.as_str()))
    })
}

/// Returns the stores that have advice; one may be repeated.
pub(crate) fn stores() -> impl Iterator<Item = &'static str> {
    all_advice_files().iter().flat_map(|file| &file.stores).map(String::as_str)
}

/// Returns the lines of a store's help for a cause or topic, for any version.
pub(crate) fn advice_of(store: &str, name: &str) -> impl Iterator<Item = &'static str> + use<> {
    help(store, "", name).into_iter().flat_map(|help| &help.lines).map(String::as_str)
}

/// Returns a store's help for a cause or topic. `version` is `3.5.16`, `3.6 to 3.7` or empty.
pub(super) fn help(store: &str, version: &str, name: &str) -> Option<&'static Help> {
    let minor = version.strip_prefix("3.").and_then(|rest| rest.split(['.', ' ']).next());
    let minor = minor.and_then(|minor| minor.parse::<u32>().ok());
    let applies = |row: &&Versioned| {
        let versions = row.minor[0]..=row.minor[1];
        row.cause.as_str() == name && minor.is_some_and(|minor| versions.contains(&minor))
    };
    advice_files(store).find_map(|file| {
        file.versioned.iter().find(applies).map(|row| &row.help).or_else(|| file.advice.get(name))
    })
}

/// Returns whether the store is at fault for an error, and not its client.
pub(crate) fn is_server_error(store: &str, error: &str) -> bool {
    advice_files(store).flat_map(|file| &file.server_errors).any(|part| error.contains(part))
}

/// Returns the advice for a cause in a store, whose version may be empty.
pub(crate) fn next_step_of(store: &str, version: &str, cause: Cause) -> &'static str {
    help(store, version, cause.as_str()).map_or(cause.next_step(), |help| &help.joined)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_valid() {
        let files = ADVICE.map(|text| toml::from_str::<Advice>(text).unwrap());
        let Meanings { events, backoffs } = toml::from_str(EVENTS).unwrap();
        for row in events.iter().chain(&backoffs) {
            assert!(!(row.is_wait && row.is_confirmed), "{}", row.event);
            assert_eq!(row.cause.is_none(), row.role == TableRole::Context, "{}", row.event);
            let has_advice = |topic| files.iter().any(|file| file.advice.contains_key(topic));
            assert!(row.topic.as_ref().is_none_or(has_advice), "{}", row.event);
        }
    }

    #[test]
    fn every_named_event_has_a_meaning() {
        for kind in crate::readers::event_kinds() {
            let has_meaning = events().iter().any(|(known, _)| *known == kind);
            assert!(has_meaning || matches!(kind, EventKind::Standard(_)), "{kind:?}");
        }
    }

    #[test]
    fn flags_are_those_of_the_version() {
        let flag = |version| next_step_of("etcd", version, Cause::Compaction);
        assert!(flag("3.5.16").contains("--experimental-compaction-batch-limit"));
        assert!(flag("3.7.1").contains(" --compaction-batch-limit"));
        assert!(!flag("3.7.1").contains("experimental"));
        assert!(!flag("3.3.10").contains("batch-limit"));
        assert!(flag("3.4 to 3.5").contains("--experimental-compaction-batch-limit"));
        assert!(flag("").contains("3.4 and 3.5"));
    }
}
