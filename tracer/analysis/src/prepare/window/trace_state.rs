//! Reads the sampling probability from a span's W3C trace state.

/// The number of hexadecimal digits of a rejection threshold.
const DIGITS: usize = 14;
/// The largest adjusted count that is used, so that weighted counts cannot overflow.
const COUNT_MAX: f64 = (1 << 24) as f64;

/// Returns the number of spans that a sampled span represents, if it has the rejection threshold
/// `ot=th:` of OpenTelemetry's probability sampling: 2^56 / (2^56 - threshold).
pub fn adjusted_count(trace_state: &str) -> Option<f64> {
    if trace_state.is_empty() {
        return None;
    }
    let entry = trace_state.split(',').find_map(|entry| entry.trim().strip_prefix("ot="))?;
    let digits = entry.split(';').find_map(|field| field.strip_prefix("th:"))?;
    let is_valid = digits.len() <= DIGITS && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let threshold =
        u64::from_str_radix(digits, 16).ok().filter(|_| is_valid)? << (4 * (DIGITS - digits.len()));
    let range = 1_u64 << (4 * DIGITS);
    Some((range as f64 / (range - threshold) as f64).min(COUNT_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_give_adjusted_counts() {
        for (state, expected) in [
            ("ot=th:0", Some(1.0)),
            ("a=b, ot=rv:123456789abcde;th:c", Some(4.0)),
            ("ot=th:ff", Some(256.0)),
            ("ot=th:", None),
            ("ot=th:+8", None),
            ("ot=th:fffffffffffffff", None),
            ("not=th:8", None),
        ] {
            assert_eq!(adjusted_count(state), expected, "{state}");
        }
    }
}
