//! Protobuf wire-format reader that iterates over the fields of a message.

use super::ScipError;

/// A message that is read field by field.
pub(super) struct Fields<'a> {
    bytes: &'a [u8],
    /// The next byte to read.
    at: usize,
    /// Offset of these bytes in the file.
    offset: usize,
}

/// A field's value.
#[derive(Clone, Copy)]
pub(super) enum Field<'a> {
    /// A varint: an integer or boolean.
    Number(u64),
    /// A length-delimited value (string, message or packed numbers) and its file offset.
    Bytes(&'a [u8], usize),
    /// Four or eight bytes, which SCIP does not use.
    Fixed,
}

impl<'a> Fields<'a> {
    pub(super) fn new(bytes: &'a [u8], offset: usize) -> Self {
        Fields { bytes, at: 0, offset }
    }

    /// Returns the next field's number and value; `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<(u64, Field<'a>)>, ScipError> {
        if self.at >= self.bytes.len() {
            return Ok(None);
        }
        let start = self.at;
        let tag = self.varint()?;
        let field = match tag & 7 {
            0 => Field::Number(self.varint()?),
            1 => self.take(8).map(|_| Field::Fixed)?,
            2 => {
                let length = usize::try_from(self.varint()?).unwrap_or(usize::MAX);
                let (at, bytes) = (self.at, self.take(length)?);
                Field::Bytes(bytes, self.offset + at)
            }
            5 => self.take(4).map(|_| Field::Fixed)?,
            _ => return Err(self.error(start, "invalid protobuf wire type")),
        };
        Ok(Some((tag >> 3, field)))
    }

    /// Packed numbers, of which no message of SCIP has more than four.
    pub(super) fn packed(bytes: &'a [u8], offset: usize) -> Result<([u32; 4], usize), ScipError> {
        let mut reader = Fields::new(bytes, offset);
        let (mut numbers, mut count) = ([0; 4], 0);
        while reader.at < reader.bytes.len() {
            let start = reader.at;
            let number = reader.varint()?;
            match (numbers.get_mut(count), u32::try_from(number)) {
                (Some(slot), Ok(number)) => *slot = number,
                _ => {
                    return Err(
                        reader.error(start, "expected a range of three or four 32-bit numbers")
                    );
                }
            }
            count += 1;
        }
        Ok((numbers, count))
    }

    /// Reads a varint.
    fn varint(&mut self) -> Result<u64, ScipError> {
        let start = self.at;
        let mut number = 0u64;
        for shift in (0..64).step_by(7) {
            let Some(byte) = self.bytes.get(self.at) else {
                return Err(self.error(start, "truncated varint"));
            };
            self.at += 1;
            number |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(number);
            }
        }
        Err(self.error(start, "varint longer than 64 bits"))
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], ScipError> {
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        match rest.get(..length) {
            Some(bytes) => {
                self.at += length;
                Ok(bytes)
            }
            None => Err(self.error(self.at, "field longer than its enclosing message")),
        }
    }

    fn error(&self, at: usize, why: &'static str) -> ScipError {
        ScipError::Damaged { byte: self.offset + at, why }
    }
}

/// The text of a field.
pub(super) fn text(bytes: &[u8], offset: usize) -> Result<&str, ScipError> {
    std::str::from_utf8(bytes).map_err(|error| ScipError::Damaged {
        byte: offset + error.valid_up_to(),
        why: "string is not UTF-8",
    })
}
