//! The tracing data that rides on a Raft message, in a field that raft-rs ignores for its type: an
//! entry of a heartbeat or its response, or the `context` of a ReadIndex request, an append, their
//! responses, or a forwarded proposal.
//!
//! ```text
//! "rl" 0x01 | trace id: 16 | span id: 8 | flags: 1 | sender delay in ns: 8 | kept trace ids: 16 each
//! ```
//!
//! Integers are big-endian. A zero trace id means no context, and a zero delay an unknown one.

#![allow(clippy::useless_conversion, reason = "byte fields are `Bytes` with the protobuf codec")]

use raft::eraftpb::{Entry, Message, MessageType};
use raftlens_record::TraceContext;
use raftlens_record::model::{SpanId, TraceId};

/// The magic number and format version.
const MAGIC: &[u8] = b"rl\x01";
/// The size of an envelope without kept trace ids, in bytes.
const HEADER_BYTES: usize = 36;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Envelope {
    /// The span that caused the message.
    pub(crate) context: Option<TraceContext>,
    /// The time from that span to sending the message, in nanoseconds.
    pub(crate) delay_ns: u64,
    /// Traces that the sender's flight recorder has kept.
    pub(crate) kept: Vec<TraceId>,
}

/// Whether a message is a heartbeat or a heartbeat response.
pub(crate) fn is_heartbeat(message: &Message) -> bool {
    matches!(message.get_msg_type(), MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse)
}

/// Whether a message is a forwarded proposal, an append or an append response.
pub(crate) fn is_of_write(message: &Message) -> bool {
    matches!(
        message.get_msg_type(),
        MessageType::MsgPropose | MessageType::MsgAppend | MessageType::MsgAppendResponse
    )
}

/// Returns the request context of the read that caused a message; it is empty for a periodic
/// heartbeat. Returns `None` for the message types that reads do not cause.
pub(crate) fn request_context(message: &Message) -> Option<&[u8]> {
    match message.get_msg_type() {
        MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse => Some(&message.context[..]),
        MessageType::MsgReadIndex | MessageType::MsgReadIndexResp => {
            Some(&message.entries.first()?.data[..])
        }
        _ => None,
    }
}

impl Envelope {
    /// Adds the envelope to a message of a write, or one for which [`request_context`] is `Some`.
    pub(crate) fn attach(&self, message: &mut Message) {
        if is_heartbeat(message) {
            message.entries.push(Entry { data: self.encode().into(), ..Entry::default() });
        } else if message.context.is_empty() {
            message.context = self.encode().into();
        }
    }

    /// Removes and returns the envelope of a message.
    pub(crate) fn detach(message: &mut Message) -> Option<Envelope> {
        if !is_of_write(message) {
            request_context(message)?;
        }
        if is_heartbeat(message) {
            let envelope = Envelope::decode(&message.entries.last()?.data)?;
            message.entries.pop();
            return Some(envelope);
        }
        let envelope = Envelope::decode(&message.context)?;
        message.context = Vec::new().into();
        Some(envelope)
    }

    fn encode(&self) -> Vec<u8> {
        let (trace, span, flags) =
            self.context.map_or((0, 0, 0), |span| (span.trace_id.0, span.span_id.0, span.flags));
        let mut bytes = Vec::with_capacity(HEADER_BYTES + size_of_val(&self.kept[..]));
        bytes.extend(MAGIC);
        bytes.extend(trace.to_be_bytes());
        bytes.extend(span.to_be_bytes());
        bytes.push(flags);
        bytes.extend(self.delay_ns.to_be_bytes());
        self.kept.iter().for_each(|id| bytes.extend(id.0.to_be_bytes()));
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Envelope> {
        let (trace, rest) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (span, rest) = rest.split_first_chunk()?;
        let (flags, rest) = rest.split_first()?;
        let (delay, rest) = rest.split_first_chunk()?;
        let (trace, span) = (u128::from_be_bytes(*trace), u64::from_be_bytes(*span));
        let context =
            TraceContext { trace_id: TraceId(trace), span_id: SpanId(span), flags: *flags };
        Some(Envelope {
            context: (trace != 0 && span != 0).then_some(context),
            delay_ns: u64::from_be_bytes(*delay),
            kept: rest.as_chunks().0.iter().map(|id| TraceId(u128::from_be_bytes(*id))).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn envelope() -> Envelope {
        let context = TraceContext { trace_id: TraceId(7), span_id: SpanId(9), flags: 1 };
        Envelope { context: Some(context), delay_ns: 5, kept: vec![TraceId(u128::MAX), TraceId(1)] }
    }

    #[test]
    fn detaching_restores_the_message() {
        use MessageType::{MsgHeartbeat, MsgHeartbeatResponse, MsgReadIndex, MsgReadIndexResp};
        for kind in [MsgHeartbeat, MsgHeartbeatResponse, MsgReadIndex, MsgReadIndexResp] {
            let mut original = Message::default();
            original.set_msg_type(kind);
            match is_heartbeat(&original) {
                true => original.context = b"read".to_vec().into(),
                false => original
                    .entries
                    .push(Entry { data: b"read".to_vec().into(), ..Entry::default() }),
            }
            let mut message = original.clone();
            assert_eq!(Envelope::detach(&mut message), None);
            envelope().attach(&mut message);
            assert_eq!(request_context(&message), Some(&b"read"[..]));
            assert_eq!(Envelope::detach(&mut message), Some(envelope()));
            assert_eq!(message, original);
        }
    }

    #[test]
    fn a_truncated_envelope_is_ignored() {
        let bytes = envelope().encode();
        for length in 0..bytes.len() {
            assert_eq!(Envelope::decode(&bytes[..length]).is_some(), length >= HEADER_BYTES);
        }
    }
}
