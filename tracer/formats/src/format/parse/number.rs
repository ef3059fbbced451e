//! Parses JSON numbers. 64-bit integers come as numbers or decimal strings and must never pass
//! through a float, which keeps only 53 bits of a nanosecond timestamp.

use std::str::FromStr;

/// The integer types that can be parsed.
pub(crate) trait Integer: Copy + Default + FromStr + TryFrom<i128> {
    /// The type's name in error messages.
    const NAME: &'static str;
}

impl Integer for u64 {
    const NAME: &'static str = "an integer from 0 to 18446744073709551615";
}

impl Integer for i64 {
    const NAME: &'static str = "an integer of 64 bits";
}

impl Integer for u32 {
    const NAME: &'static str = "an integer from 0 to 4294967295";
}

/// Returns the string that both formats use for a float that JSON cannot represent.
pub(crate) fn non_finite_name(number: f64) -> Option<&'static str> {
    if number.is_nan() {
        Some("NaN")
    } else if number == f64::INFINITY {
        Some("Infinity")
    } else if number == f64::NEG_INFINITY {
        Some("-Infinity")
    } else {
        None
    }
}

/// Returns the integer that a float stands for, as `5.0` and `1e3` do. Beyond 53 bits a float is inexact, and
/// a guess would shift a timestamp by hundreds of nanoseconds.
pub(crate) fn exact_integer(float: f64) -> Option<i128> {
    const MAX_EXACT: f64 = 9_007_199_254_740_992.0;

    // Grafana divides microseconds by 1,000 and multiplies them again: `1000.9999999999999`.
    let is_rounded = (float - float.round()).abs() <= float.abs() * 2.0 * f64::EPSILON;
    (is_rounded && float.abs() <= MAX_EXACT).then(|| float.round() as i128)
}

/// Parses one to nineteen digits, which always fit into 64 bits.
#[inline]
pub(crate) fn digits(text: &[u8]) -> Option<u64> {
    if text.is_empty() || text.len() > 19 {
        return None;
    }
    let (words, rest) = text.as_chunks();
    let mut number = 0_u64;
    for word in words {
        number = number * 100_000_000 + eight_digits(u64::from_le_bytes(*word))?;
    }
    for byte in rest {
        let digit = byte.wrapping_sub(b'0');
        if digit > 9 {
            return None;
        }
        number = number * 10 + u64::from(digit);
    }
    Some(number)
}

/// Parses eight digits in parallel (SWAR), the first in the lowest byte, by combining adjacent
/// groups three times.
#[inline]
fn eight_digits(word: u64) -> Option<u64> {
    const ONES: u64 = u64::MAX / 255;
    let digits = word ^ (ONES * b'0' as u64);
    // Adding six to a value above nine carries into the high nibble.
    if (digits | digits.wrapping_add(ONES * 6)) & (ONES * 0xf0) != 0 {
        return None;
    }
    let pairs = (digits * 10 + (digits >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    Some((fours * 10_000 + (fours >> 32)) & 0xffff_ffff)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digit_parsing_matches_std() {
        for all in ["9999999999999999999", "1790000000123456789", "0000000000000000001"] {
            for text in (1..=all.len()).map(|length| &all[..length]) {
                assert_eq!(digits(text.as_bytes()), text.parse().ok());
                for (at, byte) in
                    (0..text.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte)))
                {
                    let mut other = text.as_bytes().to_vec();
                    other[at] = byte;
                    assert_eq!(digits(&other).is_some(), byte.is_ascii_digit(), "{other:?}");
                }
            }
        }
        assert_eq!((digits(b""), digits(b"10000000000000000000")), (None, None));
    }
}
