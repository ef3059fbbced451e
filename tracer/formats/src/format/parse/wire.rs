//! Decodes the protobuf wire format from a byte slice: tags, varints and nested messages.
//!
//! It reads OTLP instead of prost, which first builds a whole request in its own types: that is too slow (see
//! "Libraries" in `BENCHMARKS.md`), and needs memory for the request. Detection also reads truncated messages.

use raftlens_model::internal::fault::{Fault, Parsed};

pub(crate) use crate::export::otlp_protobuf::{BYTES, FIXED32, FIXED64, VARINT};

/// Decodes `bytes` if they are exactly one varint.
#[inline(always)]
pub(crate) fn whole_varint(bytes: &[u8]) -> Option<u64> {
    match *bytes {
        [a @ 0..0x80] => Some(u64::from(a)),
        [a @ 0x80..=0xff, b @ 0..0x80] => Some(seven_bits(a) | u64::from(b) << 7),
        [a @ 0x80..=0xff, b @ 0x80..=0xff, c @ 0..0x80] => {
            Some(seven_bits(a) | seven_bits(b) << 7 | u64::from(c) << 14)
        }
        _ => long_whole_varint(bytes),
    }
}

#[inline(never)]
fn long_whole_varint(bytes: &[u8]) -> Option<u64> {
    let mut wire = Wire::new(bytes);
    let number = wire.any_varint().ok()?;
    (!wire.has_more()).then_some(number)
}

#[inline(always)]
fn seven_bits(byte: u8) -> u64 {
    u64::from(byte & 0x7f)
}

/// Maximum nesting depth of messages, which bounds the reader's stack.
const MAX_DEPTH: usize = 128;

/// A field number and wire type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tag {
    pub(crate) field: u32,
    pub(crate) wire_type: u32,
}

/// A cursor over a protobuf message.
#[derive(Clone, Copy)]
pub(crate) struct Wire<'a> {
    /// The unread bytes of the innermost open message.
    rest: &'a [u8],
    /// End offset of that message.
    end: usize,
    depth: usize,
}

impl<'a> Wire<'a> {
    #[inline]
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Wire { rest: bytes, end: bytes.len(), depth: 0 }
    }

    /// Returns the offset of the next byte.
    #[inline]
    pub(crate) fn at(&self) -> usize {
        self.end - self.rest.len()
    }

    /// Whether the message has another field.
    #[inline]
    pub(crate) fn has_more(&self) -> bool {
        !self.rest.is_empty()
    }

    #[inline(always)]
    pub(crate) fn varint(&mut self) -> Parsed<u64> {
        match self.rest.split_first() {
            Some((byte, rest)) if *byte < 0x80 => {
                self.rest = rest;
                Ok(u64::from(*byte))
            }
            _ => self.long_varint(),
        }
    }

    #[inline]
    fn long_varint(&mut self) -> Parsed<u64> {
        match *self.rest {
            [a @ 0x80..=0xff, b @ 0..0x80, ref rest @ ..] => {
                self.rest = rest;
                Ok(seven_bits(a) | u64::from(b) << 7)
            }
            [a @ 0x80..=0xff, b @ 0x80..=0xff, c @ 0..0x80, ref rest @ ..] => {
                self.rest = rest;
                Ok(seven_bits(a) | seven_bits(b) << 7 | u64::from(c) << 14)
            }
            _ => self.any_varint(),
        }
    }

    fn any_varint(&mut self) -> Parsed<u64> {
        let start = self.at();
        let mut number = 0_u64;
        for shift in (0..70).step_by(7) {
            let Some((byte, rest)) = self.rest.split_first() else { return Err(self.cut()) };
            self.rest = rest;
            number |= seven_bits(*byte).checked_shl(shift).unwrap_or(0);
            if *byte < 0x80 {
                return Ok(number);
            }
        }
        Err(Fault::syntax(start, "an integer of more than ten bytes"))
    }

    #[inline(always)]
    pub(crate) fn tag(&mut self) -> Parsed<Tag> {
        match self.rest.split_first() {
            Some((byte @ 0x08..0x80, rest)) => {
                self.rest = rest;
                Ok(Tag { field: u32::from(byte >> 3), wire_type: u32::from(byte & 7) })
            }
            _ => self.long_tag(),
        }
    }

    fn long_tag(&mut self) -> Parsed<Tag> {
        let start = self.at();
        let tag = self.long_varint()?;
        match u32::try_from(tag) {
            Ok(tag) if tag >> 3 > 0 => Ok(Tag { field: tag >> 3, wire_type: tag & 7 }),
            _ => Err(Fault::syntax(start, format!("{tag} is not the tag of a field"))),
        }
    }

    /// Peeks at the next field's payload and the bytes after it, if the field has `tag` and is
    /// complete. Also returns `None` for a multi-byte tag, or a payload of 16 KB or more.
    #[inline(always)]
    pub(crate) fn field_ahead(&self, tag: Tag) -> Option<(&'a [u8], &'a [u8])> {
        let mut wire = *self;
        if !wire.consume_tag(tag) {
            return None;
        }
        match *wire.rest {
            [length @ 0..0x80, ref rest @ ..] => rest.split_at_checked(usize::from(length)),
            [low, high @ 0..0x80, ref rest @ ..] => {
                rest.split_at_checked(usize::from(low & 0x7f) | usize::from(high) << 7)
            }
            _ => None,
        }
    }

    /// Returns the offset at which `rest` starts.
    #[inline]
    pub(crate) fn offset_of_rest(&self, rest: &[u8]) -> usize {
        self.end - rest.len()
    }

    /// Consumes the next tag if it equals `tag` and is one byte long.
    #[inline(always)]
    pub(crate) fn consume_tag(&mut self, tag: Tag) -> bool {
        match self.rest.split_first() {
            Some((byte, rest)) if u32::from(*byte) == (tag.field << 3 | tag.wire_type) => {
                self.rest = rest;
                true
            }
            _ => false,
        }
    }

    /// Consumes a length-delimited value: a string or a nested message.
    #[inline(always)]
    pub(crate) fn bytes(&mut self) -> Parsed<&'a [u8]> {
        let (bytes, rest) = self.bytes_ahead()?;
        self.rest = rest;
        Ok(bytes)
    }

    /// Peeks at a length-delimited value and the bytes after it. A caller that may backtrack then
    /// needs no copy of the cursor; copying it right after an update stalls the CPU.
    #[inline(always)]
    pub(crate) fn bytes_ahead(&self) -> Parsed<(&'a [u8], &'a [u8])> {
        match self.short_bytes_ahead() {
            Some(parts) => Ok(parts),
            None => self.long_bytes_ahead(),
        }
    }

    /// Like `bytes_ahead`, for fewer than 128 bytes. Returns `None` for longer or truncated values.
    #[inline(always)]
    pub(crate) fn short_bytes_ahead(&self) -> Option<(&'a [u8], &'a [u8])> {
        let (length @ 0..0x80, rest) = self.rest.split_first()? else { return None };
        rest.split_at_checked(usize::from(*length))
    }

    #[inline]
    fn long_bytes_ahead(&self) -> Parsed<(&'a [u8], &'a [u8])> {
        let mut wire = *self;
        let length = wire.varint()?;
        let parts =
            usize::try_from(length).ok().and_then(|length| wire.rest.split_at_checked(length));
        parts.ok_or_else(|| wire.too_long(self.at(), length))
    }

    /// Advances to `rest`, as returned by [`bytes_ahead`](Self::bytes_ahead).
    #[inline]
    pub(crate) fn advance_to(&mut self, rest: &'a [u8]) {
        self.rest = rest;
    }

    #[cold]
    fn too_long(&self, start: usize, length: u64) -> Box<Fault> {
        match self.depth {
            0 => Fault::cut(self.end),
            _ => Fault::syntax(
                start,
                format!("a field of {length} bytes in {} bytes of a message", self.rest.len()),
            ),
        }
    }

    #[cold]
    fn cut(&self) -> Box<Fault> {
        match self.depth {
            0 => Fault::cut(self.end),
            _ => Fault::syntax(self.at(), "a message ends in the middle of a field"),
        }
    }

    #[inline]
    pub(crate) fn fixed64(&mut self) -> Parsed<u64> {
        let Some((bytes, rest)) = self.rest.split_first_chunk() else { return Err(self.cut()) };
        self.rest = rest;
        Ok(u64::from_le_bytes(*bytes))
    }

    #[inline]
    pub(crate) fn fixed32(&mut self) -> Parsed<u32> {
        let Some((bytes, rest)) = self.rest.split_first_chunk() else { return Err(self.cut()) };
        self.rest = rest;
        Ok(u32::from_le_bytes(*bytes))
    }

    /// Decodes a nested message, calling `field` for each field; `field` must consume the value.
    #[inline(always)]
    pub(crate) fn message(
        &mut self,
        field: impl FnMut(&mut Self, Tag) -> Parsed<()>,
    ) -> Parsed<()> {
        let parts = self.bytes_ahead()?;
        self.message_of(parts, field)
    }

    /// Like `message`, for a message and remainder that were peeked at. The cursor ends up behind the
    /// message even if that is invalid, so a caller can skip it.
    #[inline(always)]
    pub(crate) fn message_of(
        &mut self,
        (message, after): (&'a [u8], &'a [u8]),
        field: impl FnMut(&mut Self, Tag) -> Parsed<()>,
    ) -> Parsed<()> {
        let end = self.end;
        self.rest = message;
        self.end = end - after.len();
        self.depth += 1;

        let outcome = self.fields(field);

        self.rest = after;
        self.end = end;
        self.depth -= 1;
        outcome
    }

    /// Calls `field` for each field of the innermost open message, or else of the whole input.
    #[inline(always)]
    pub(crate) fn fields(
        &mut self,
        mut field: impl FnMut(&mut Self, Tag) -> Parsed<()>,
    ) -> Parsed<()> {
        if self.depth > MAX_DEPTH {
            return Err(self.too_deep());
        }
        while self.has_more() {
            let tag = self.tag()?;
            field(self, tag)?;
        }
        Ok(())
    }

    #[cold]
    fn too_deep(&self) -> Box<Fault> {
        Fault::syntax(self.at(), format!("recursion limit: nested more than {MAX_DEPTH} deep"))
    }

    /// Skips `bytes` bytes, or as many as are available.
    pub(crate) fn pass(&mut self, bytes: u64) -> Parsed<()> {
        let parts =
            usize::try_from(bytes).ok().and_then(|length| self.rest.split_at_checked(length));
        match parts {
            Some((_, rest)) => {
                self.rest = rest;
                Ok(())
            }
            None => {
                self.rest = &[];
                Err(self.cut())
            }
        }
    }

    /// Skips the value of a field.
    pub(crate) fn skip(&mut self, tag: Tag) -> Parsed<()> {
        match tag.wire_type {
            VARINT => self.varint().map(drop),
            FIXED64 => self.fixed64().map(drop),
            FIXED32 => self.fixed32().map(drop),
            BYTES => self.bytes().map(drop),
            wire_type => Err(Fault::syntax(
                self.at(),
                format!("field {} has the wire type {wire_type}, which does not exist", tag.field),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic fails the test")]

    use super::*;

    /// Encodes a number as a minimal varint.
    fn varint(mut number: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        while number >= 0x80 {
            bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        bytes.push(number as u8);
        bytes
    }

    #[test]
    fn varints_decode_and_their_prefixes_are_truncated() {
        for shift in 0..64 {
            for number in [1_u64 << shift, (1 << shift) - 1, u64::MAX >> shift] {
                let mut bytes = varint(number);
                assert_eq!(whole_varint(&bytes), Some(number));
                for end in 0..bytes.len() {
                    assert_eq!(whole_varint(&bytes[..end]), None, "{number}");
                    assert!(Wire::new(&bytes[..end]).varint().unwrap_err().is_truncated());
                }
                bytes.push(7);
                assert_eq!(whole_varint(&bytes), None, "{number} and more");
                let mut wire = Wire::new(&bytes);
                assert_eq!(wire.varint().unwrap(), number);
                assert_eq!(wire.at(), bytes.len() - 1);
            }
        }
        assert!(!Wire::new(&[0xff; 11]).varint().unwrap_err().is_truncated());
    }

    #[test]
    fn tags_begin_with_field_one() {
        for first in 0..=u8::MAX {
            let tag = Wire::new(&[first, 0x01, 0x01]).tag();
            let number = match first {
                0x80.. => u32::from(first & 0x7f) | 1 << 7,
                _ => u32::from(first),
            };
            match number >> 3 {
                0 => assert!(!tag.unwrap_err().is_truncated(), "{first}"),
                field => assert_eq!(tag.unwrap(), Tag { field, wire_type: number & 7 }),
            }
        }
    }

    #[test]
    fn peeking_at_a_field_matches_reading_it() {
        let tag = Tag { field: 2, wire_type: BYTES };
        for length in [0, 1, 0x7f, 0x80, 0x3fff, 0x4000] {
            let mut bytes = vec![0x12];
            bytes.extend(varint(length as u64));
            let head = bytes.len();
            bytes.resize(head + length + 1, b'x');
            let wire = Wire::new(&bytes);
            let ahead = wire.field_ahead(tag);
            assert_eq!(ahead.is_some(), length < 0x4000);
            if let Some((field, rest)) = ahead {
                assert_eq!((field.len(), wire.offset_of_rest(rest)), (length, head + length));
            }
            let cut = &bytes[..head + length - usize::from(length > 0)];
            assert_eq!(Wire::new(cut).field_ahead(tag).is_some(), length == 0);
            assert!(wire.field_ahead(Tag { field: 3, wire_type: BYTES }).is_none());
        }
    }
}
