//! The documented JSON of a finding, as far as serde cannot derive it.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use raftlens_model::WaitState;
use serde::de::IntoDeserializer as _;
use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};

use super::finding::{Details, Finding, Pattern, ReasonKind, ServiceDetails, StoreDetails};
use crate::results::cause::Cause;

/// The details of a finding in JSON, which has the fields of both families in every finding.
#[derive(Serialize, Deserialize)]
pub(super) struct DetailsJson {
    #[serde(flatten)]
    store: StoreDetails,
    #[serde(flatten)]
    service: ServiceDetails,
}

impl From<Details> for DetailsJson {
    fn from(details: Details) -> DetailsJson {
        match details {
            Details::Store(store) => {
                let service =
                    ServiceDetails { suspects: store.members.clone(), ..Default::default() };
                DetailsJson { store, service }
            }
            Details::Service(service) => DetailsJson { store: StoreDetails::default(), service },
        }
    }
}

impl From<DetailsJson> for Details {
    /// No field names the family, so it is that whose fields are set.
    fn from(DetailsJson { store, service }: DetailsJson) -> Details {
        if json!(store) == json!(StoreDetails::default()) {
            return Details::Service(service);
        }
        Details::Store(StoreDetails { members: service.suspects, ..store })
    }
}

impl Finding {
    /// Returns the label and the headline.
    pub fn sentence(&self) -> String {
        format!("{}: {}", self.label, self.headline)
    }

    /// Returns its counts, its evidence and its advice, one line each.
    pub fn lines(&self) -> Vec<String> {
        let facts = self.evidence.iter().chain(&self.help).cloned();
        self.describe_counts().into_iter().chain(facts).collect()
    }

    /// Returns it as an element of the JSON field `reasons`.
    pub fn to_reason(&self) -> Value {
        let ServiceDetails { also, window, parts, .. } = self.service();
        let counts = &self.impact.counts;
        let mut reason = json!({
            "kind": self.kind,
            "what": self.subject(),
            "share": self.impact.share.clamp(0.0, 1.0),
            "slow_with": counts.slow_with,
            "slow": counts.slow,
            "others_with": counts.others_with,
            "others": counts.others,
            "also": Vec::from_iter(also.iter().map(ToString::to_string)),
            "sentence": self.sentence(),
            "evidence": self.lines(),
            "traces": Vec::from_iter(self.examples.iter().map(ToString::to_string)),
            "confidence": self.confidence,
        });

        if self.kind == ReasonKind::Changed || window.is_some() || !parts.is_empty() {
            reason["changed"] = json!({
                "since_ns": window.map(|window| window.since_ns),
                "until_ns": window.and_then(|window| window.until_ns),
                "parts": parts,
            });
        }
        reason
    }
}

/// A trace id as a hexadecimal string.
pub(super) mod hexadecimal_id {
    use serde::de::Error as _;

    use super::{Deserialize as _, Deserializer, Serializer};
    use raftlens_model::TraceId;

    pub(in super::super) fn serialize<S: Serializer>(
        id: &TraceId,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_str(id)
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<TraceId, D::Error> {
        let digits = String::deserialize(input)?;
        u128::from_str_radix(&digits, 16).map(TraceId).map_err(D::Error::custom)
    }
}

/// Trace ids as hexadecimal strings.
pub(super) mod hexadecimal {
    use serde::de::Error as _;

    use super::{Deserialize as _, Deserializer, Serializer};
    use raftlens_model::TraceId;

    pub(in super::super) fn serialize<S: Serializer>(
        ids: &[TraceId],
        out: S,
    ) -> Result<S::Ok, S::Error> {
        out.collect_seq(ids.iter().map(ToString::to_string))
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<Vec<TraceId>, D::Error> {
        let parse =
            |id: String| u128::from_str_radix(&id, 16).map(TraceId).map_err(D::Error::custom);
        Vec::<String>::deserialize(input)?.into_iter().map(parse).collect()
    }
}

/// An enum whose variants have stable names.
pub(crate) trait Named: Copy + 'static {
    const ALL: &[Self];

    fn name(self) -> &'static str;
}

impl Named for Cause {
    const ALL: &[Self] = Cause::ALL;

    fn name(self) -> &'static str {
        self.as_str()
    }
}

impl Named for WaitState {
    const ALL: &[Self] = WaitState::ALL;

    fn name(self) -> &'static str {
        self.as_str()
    }
}

/// An optional variant as its name. The name of a later version's variant is read as `None`.
pub(crate) mod by_name {
    use super::{Deserialize as _, Deserializer, Named, Serialize as _, Serializer};

    pub(crate) fn serialize<T: Named, S: Serializer>(
        value: &Option<T>,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        value.map(T::name).serialize(out)
    }

    pub(crate) fn deserialize<'de, T: Named, D: Deserializer<'de>>(
        input: D,
    ) -> Result<Option<T>, D::Error> {
        let name = Option::<String>::deserialize(input)?;
        Ok(T::ALL.iter().copied().find(|value| Some(value.name()) == name.as_deref()))
    }
}

/// Reads a label. Labels are `&'static str`, so each distinct one is leaked once; the limits bound
/// that to 8 KiB per process.
pub(super) fn label<'de, D: Deserializer<'de>>(input: D) -> Result<&'static str, D::Error> {
    const MAX_LABELS: usize = 256;
    const MAX_BYTES: usize = 32;
    static LABELS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let label = String::deserialize(input)?;
    let mut labels = LABELS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = labels.get(&*label) {
        return Ok(known);
    }
    if labels.len() >= MAX_LABELS || label.len() > MAX_BYTES {
        return Ok("finding");
    }
    let label = &*label.leak();
    labels.insert(label);
    Ok(label)
}

impl<'de> Deserialize<'de> for Cause {
    /// Reads a label in a table of rules.
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let label = String::deserialize(input)?;
        let unknown = || serde::de::Error::custom(format!("no cause `{label}`"));
        Cause::parse(&label).ok_or_else(unknown)
    }
}

impl<'de> Deserialize<'de> for ReasonKind {
    /// Reads the name of a kind. That of a later version's kind is read as `SlowOperation`.
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        use ReasonKind::{Attribute, Changed, Failures, OtherCalls, Pause, SlowOperation, Traffic};
        let name = String::deserialize(input)?;
        let as_pattern: StrDeserializer<'_, Error> = name.as_str().into_deserializer();
        let patterns = Pattern::deserialize(as_pattern).map(ReasonKind::Pattern);
        let causes = Cause::ALL.iter().copied().map(ReasonKind::Cause);
        let plain = [Attribute, OtherCalls, Failures, Changed, Traffic, Pause];
        let mut kinds = plain.into_iter().chain(patterns).chain(causes);
        Ok(kinds.find(|kind| kind.as_str() == name).unwrap_or(SlowOperation))
    }
}
