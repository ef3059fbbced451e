//! A size on the command line, such as `80MiB`.

use std::fmt;
use std::str::FromStr;

/// Binary units, largest first, then decimal ones.
const UNITS: [(&str, usize); 7] = [
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("B", 1),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("KB", 1_000),
];

/// A number of bytes. Without a unit, it is parsed as bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ByteSize(pub(crate) usize);

impl FromStr for ByteSize {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = text.trim_end_matches(char::is_alphabetic);
        let unit = Some(&text[number.len()..]).filter(|unit| !unit.is_empty()).unwrap_or("B");
        let factor = UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit));
        let bytes = factor.zip(number.trim_end().parse::<usize>().ok());
        let bytes = bytes.and_then(|((_, factor), number)| number.checked_mul(*factor));
        bytes.map(ByteSize).ok_or("expected a size such as 80MiB, 1GB or 4096")
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unit = UNITS.into_iter().find(|(_, factor)| self.0.is_multiple_of(*factor));
        let (name, factor) = unit.unwrap_or(("B", 1));
        write!(formatter, "{}{name}", self.0 / factor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_an_optional_unit() {
        for text in ["80MiB", "80 mib", "83886080", "81920KiB"] {
            assert_eq!(text.parse(), Ok(ByteSize(80 << 20)), "{text}");
        }
        assert_eq!(ByteSize(80 << 20).to_string(), "80MiB");
        for text in ["", "MiB", "-1", "1.5GiB", "80 miles", "99999999999999GiB"] {
            assert!(text.parse::<ByteSize>().is_err(), "{text}");
        }
    }
}
