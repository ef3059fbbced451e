//! What a leader recorded about the quorum of a request; `docs/spans.md` has the convention.

use super::{integer, parse_integer};
use crate::{ArcStr, Span, Value};

/// The attribute that marks such a span: the store whose ack completed the quorum.
pub const COMPLETED_BY: &str = "quorum.completed_by";

/// The voters of a round at the moment when it reached its quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedQuorum {
    /// The store whose ack completed the quorum. For a write, that may be the leader's own fsync.
    pub completed_by: i64,
    // The lists stay text, which all spans of a Raft group share.
    voters: ArcStr,
    missing: ArcStr,
}

impl RecordedQuorum {
    /// Reads a span; `None` if it has no such attributes.
    pub fn of(span: &Span) -> Option<RecordedQuorum> {
        Some(RecordedQuorum {
            completed_by: integer(span.attribute(COMPLETED_BY)?)?,
            voters: list(span, "quorum.voters"),
            missing: list(span, "quorum.missing"),
        })
    }

    /// Iterates over the stores of all voters, with the leader.
    pub fn voters(&self) -> impl Iterator<Item = i64> + '_ {
        stores(&self.voters)
    }

    /// Iterates over the voters whose ack had not arrived.
    pub fn missing(&self) -> impl Iterator<Item = i64> + '_ {
        stores(&self.missing)
    }
}

fn list(span: &Span, key: &str) -> ArcStr {
    match span.attribute(key) {
        Some(Value::Str(text)) => text.clone(),
        // A log has no types, so its reader takes a list of one store for a number.
        Some(Value::Int(store)) => store.to_string().into(),
        _ => ArcStr::default(),
    }
}

fn stores(list: &str) -> impl Iterator<Item = i64> {
    /// Maximum number of voters that are read: several times those of any real Raft group.
    const MAX_VOTERS: usize = 32;

    list.split(',').take(MAX_VOTERS).filter_map(parse_integer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Attribute;

    fn span(attributes: &[(&str, Value)]) -> Span {
        let attributes = attributes
            .iter()
            .map(|(key, value)| Attribute { key: (*key).into(), value: value.clone() });
        Span { attributes: attributes.collect(), ..Span::default() }
    }

    #[test]
    fn lists_of_stores_are_text_or_one_number() {
        let quorum = RecordedQuorum::of(&span(&[
            (COMPLETED_BY, Value::Int(2)),
            ("quorum.voters", Value::Str("1, 2,3".into())),
            ("quorum.missing", Value::Int(3)),
        ]));
        let quorum = quorum.unwrap();

        assert_eq!(quorum.completed_by, 2);
        assert_eq!(Vec::from_iter(quorum.voters()), [1, 2, 3]);
        assert_eq!(Vec::from_iter(quorum.missing()), [3]);
    }

    #[test]
    fn voters_alone_are_no_quorum() {
        let voters = span(&[("quorum.voters", Value::Str("1,2,3".into()))]);
        assert_eq!(RecordedQuorum::of(&voters), None);
    }
}
