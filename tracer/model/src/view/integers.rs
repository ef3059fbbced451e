//! Reads an attribute that the conventions define as an integer, whatever type its exporter gave it.

use crate::Value;

/// Returns an integer, also from text: Zipkin's tags are text, and so is a `u64` in tracing-opentelemetry.
pub fn integer(value: &Value) -> Option<i64> {
    value.as_int().or_else(|| parse_integer(value.as_str()?))
}

/// Parses a decimal integer. A `u64` above `i64::MAX` wraps, as an ID that is recorded with `as i64` does.
pub fn parse_integer(text: &str) -> Option<i64> {
    let text = text.trim();
    text.parse().or_else(|_| text.parse().map(u64::cast_signed)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_gives_the_integer_that_a_cast_gives() {
        for number in [0, 7, u64::MAX / 2 + 1, u64::MAX] {
            assert_eq!(integer(&Value::Str(number.to_string().into())), Some(number.cast_signed()));
        }
        assert_eq!(parse_integer(" -3"), Some(-3));
        for text in ["", "1.5", "5ms", "0x10", "18446744073709551616"] {
            assert_eq!(parse_integer(text), None, "{text}");
        }
    }
}
