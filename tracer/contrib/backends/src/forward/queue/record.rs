//! Queue record format: a fixed-size header with a CRC-32, followed by the request as received.

use raftlens_net::internal::otlp::Encoding;
use raftlens_net::internal::receiver::Request;

/// Header size: body length, checksum, arrival time, span count and encoding.
pub(super) const HEADER_BYTES: usize = 4 + 4 + 8 + 4 + 1;

/// A decoded record header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) body_bytes: u32,
    checksum: u32,
    arrived_ms: u64,
    pub(super) spans: u32,
    encoding: u8,
}

/// Size of a request's record, in bytes.
pub(crate) fn disk_bytes(request: &Request) -> u64 {
    (HEADER_BYTES + request.body.len()) as u64
}

/// Encodes a request with its header.
pub(super) fn write(request: &Request, into: &mut Vec<u8>) {
    let Request { arrived_ms, spans, encoding, body } = request;
    let encoding = match encoding {
        Encoding::Protobuf => 0,
        Encoding::Json => 1,
    };
    // The receiver's size limit keeps requests far below `u32::MAX`.
    let body_bytes = u32::try_from(body.len()).unwrap_or(u32::MAX);
    let checksum = checksum(*arrived_ms, *spans, encoding, body);
    into.extend(body_bytes.to_le_bytes());
    into.extend(checksum.to_le_bytes());
    into.extend(arrived_ms.to_le_bytes());
    into.extend(spans.to_le_bytes());
    into.push(encoding);
    into.extend_from_slice(body);
}

fn checksum(arrived_ms: u64, spans: u32, encoding: u8, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&arrived_ms.to_le_bytes());
    hasher.update(&spans.to_le_bytes());
    hasher.update(&[encoding]);
    hasher.update(body);
    hasher.finalize()
}

impl Header {
    pub(super) fn read(bytes: &[u8; HEADER_BYTES]) -> Header {
        let mut rest = &bytes[..];
        let mut take = |count: usize| {
            let (first, others) = rest.split_at(count);
            rest = others;
            first.iter().rev().fold(0_u64, |sum, byte| sum << 8 | u64::from(*byte))
        };
        Header {
            body_bytes: take(4) as u32,
            checksum: take(4) as u32,
            arrived_ms: take(8),
            spans: take(4) as u32,
            encoding: take(1) as u8,
        }
    }

    /// Size of the record, in bytes.
    pub(super) fn disk_bytes(&self) -> u64 {
        HEADER_BYTES as u64 + u64::from(self.body_bytes)
    }

    /// Builds the request if the checksum matches.
    pub(super) fn with(self, body: Vec<u8>) -> Option<Request> {
        let encoding = match self.encoding {
            0 => Encoding::Protobuf,
            1 => Encoding::Json,
            _ => return None,
        };
        let is_valid = checksum(self.arrived_ms, self.spans, self.encoding, &body) == self.checksum;
        is_valid.then(|| Request {
            arrived_ms: self.arrived_ms,
            spans: self.spans,
            encoding,
            body: body.into(),
        })
    }
}
