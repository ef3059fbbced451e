//! Reads ids and log indexes from openraft's fields and messages, which are all text.

use std::fmt::{self, Write as _};

use tracing::Event;
use tracing::field::{Field, Visit};
use tracing::span::Attributes;

/// The offset basis and the prime of the 32-bit FNV-1a hash (Fowler, Noll and Vo).
const FNV_OFFSET: u32 = 0x811c_9dc5;
const FNV_PRIME: u32 = 0x0100_0193;
/// Enough bytes for most messages, so that formatting allocates once.
const TYPICAL_BYTES: usize = 160;

/// Formats one field, until `is_last` accepts a piece of its text.
struct Reader<'a, F> {
    name: &'a str,
    text: String,
    is_last: F,
}

impl<F: Fn(&str) -> bool> Visit for Reader<'_, F> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == self.name {
            // An error only means that `write_str` has ended the formatting.
            let _ = write!(self, "{value:?}");
        }
    }
}

impl<F: Fn(&str) -> bool> fmt::Write for Reader<'_, F> {
    fn write_str(&mut self, piece: &str) -> fmt::Result {
        self.text.push_str(piece);
        if (self.is_last)(piece) { Err(fmt::Error) } else { Ok(()) }
    }
}

fn read(name: &str, is_last: impl Fn(&str) -> bool, visit: impl FnOnce(&mut dyn Visit)) -> String {
    let mut reader = Reader { name, text: String::with_capacity(TYPICAL_BYTES), is_last };
    visit(&mut reader);
    reader.text
}

/// Returns the text of a span's field, which is empty if it has none.
pub(super) fn span_field(attributes: &Attributes<'_>, name: &str) -> String {
    read(name, |_| false, |visitor| attributes.record(visitor))
}

/// Returns the text of an event's field, which is empty if it has none.
pub(super) fn event_field(event: &Event<'_>, name: &str) -> String {
    read(name, |_| false, |visitor| event.record(visitor))
}

pub(super) fn message(event: &Event<'_>) -> String {
    event_field(event, "message")
}

/// Returns the start of a message: its first literal, or the function name that precedes that.
pub(super) fn first_piece(event: &Event<'_>) -> String {
    read("message", |piece| !piece.is_empty(), |visitor| event.record(visitor))
}

/// Whether the `Result` in a message is `Ok`. Its contents are not formatted.
pub(super) fn has_ok_result(event: &Event<'_>) -> bool {
    let is_variant = |piece: &str| matches!(piece, "Ok" | "Err");
    !read("message", is_variant, |visitor| event.record(visitor)).ends_with("Err")
}

/// Returns the `raft.store_id` of a node id: the number itself, or a hash that all nodes agree on.
pub(super) fn store_id(node_id: &str) -> i64 {
    let step = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(FNV_PRIME);
    node_id.parse().unwrap_or_else(|_| i64::from(node_id.bytes().fold(FNV_OFFSET, step)))
}

/// Returns the number that ends a text, such as the index of the log id `T2-N1.57`.
pub(super) fn trailing_number(text: &str) -> Option<u64> {
    let prefix = text.trim_end_matches(|character: char| character.is_ascii_digit());
    text[prefix.len()..].parse().ok()
}

/// The leaders before and after a change of a node's vote. There is none during an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct VoteChange {
    pub(super) from: Option<i64>,
    pub(super) to: Option<i64>,
}

impl VoteChange {
    /// Parses the message `vote is changing from VOTE to VOTE`.
    pub(super) fn parse(message: &str) -> Option<VoteChange> {
        let (from, to) = message.strip_prefix("vote is changing from ")?.split_once(" to ")?;
        Some(VoteChange { from: leader_of(from), to: leader_of(to) })
    }
}

/// Returns the node of a vote that a quorum has granted: `T2-N1:committed` in 0.9, `<T2-N1:Q>` in 0.10.
fn leader_of(vote: &str) -> Option<i64> {
    let leader_id = vote.strip_suffix(":committed").or_else(|| vote.strip_suffix(":Q>"))?;
    let (term, node_id) = leader_id.split_once("-N")?;

    // In 0.10, a node that initializes a cluster commits a vote of term 0 without being elected.
    (!term.ends_with("T0")).then(|| store_id(node_id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_committed_vote_names_a_leader() {
        for (votes, from, to) in [
            ("T1-N3:committed to T2-N1:uncommitted", Some(3), None),
            ("<T0-N1:Q> to <T1-N1:->", None, None),
            ("<T2-N1:-> to <T2-N1:Q>", None, Some(1)),
            ("<T2-Nwest-1:Q> to ?", Some(store_id("west-1")), None),
        ] {
            let change = VoteChange::parse(&format!("vote is changing from {votes}"));
            assert_eq!(change, Some(VoteChange { from, to }));
        }
        assert_eq!(VoteChange::parse("vote is changing from é"), None);
    }

    #[test]
    fn a_log_id_ends_with_its_index() {
        let texts = ["T2-N1-57", "f: T1-N1.3..=T1-N1.9", "None", "é", "99999999999999999999999"];
        assert_eq!(texts.map(trailing_number), [Some(57), Some(9), None, None, None]);
    }

    #[test]
    fn a_node_id_that_is_no_number_is_hashed() {
        assert_eq!(["7", "a"].map(store_id), [7, 0xe40c_292c]);
    }
}
