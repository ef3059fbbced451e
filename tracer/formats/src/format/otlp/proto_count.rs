//! Counts the spans of a request without decoding them, for callers that forward requests
//! unchanged.

use crate::fault::Parsed;
use crate::protobuf::{BYTES, Tag, Wire};

/// Tags of a request's resources, their scopes, and their spans.
const RESOURCE: Tag = Tag { field: 1, wire_type: BYTES };
const INNER: Tag = Tag { field: 2, wire_type: BYTES };

/// Returns the number of spans in an OTLP protobuf request.
///
/// # Errors
///
/// Returns the offset of the first malformed byte.
pub fn count_spans(bytes: &[u8]) -> Result<u64, usize> {
    count(bytes).map_err(|fault| fault.at)
}

fn count(bytes: &[u8]) -> Parsed<u64> {
    let mut spans = 0;
    let mut wire = Wire::new(bytes);
    while wire.has_more() {
        let tag = wire.tag()?;
        if tag != RESOURCE {
            wire.skip(tag)?;
            continue;
        }
        wire.message(|wire, tag| match tag {
            INNER => wire.message(|wire, tag| match tag {
                INNER => {
                    spans += 1;
                    wire.message(|wire, tag| wire.skip(tag))
                }
                _ => wire.skip(tag),
            }),
            _ => wire.skip(tag),
        })?;
    }
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_are_counted_and_a_cut_request_is_a_fault() {
        // Two resources, of which the first has two scopes with two spans and one.
        let span = [0x12, 0x02, 0x28, 0x01];
        let scope = |spans: usize| [&[0x12, 4 * spans as u8][..], &span.repeat(spans)].concat();
        let resource = |scopes: &[u8]| [&[0x0a, scopes.len() as u8], scopes].concat();
        let request = [resource(&[scope(2), scope(1)].concat()), resource(&scope(3))].concat();
        assert_eq!(count(&request).ok(), Some(6));
        assert_eq!(count(&[]).ok(), Some(0));
        for end in 1..request.len() {
            let cut = count(&request[..end]);
            assert!(cut.is_err() || end == 18, "{end}");
        }
    }
}
