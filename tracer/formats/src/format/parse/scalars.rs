//! Reads a parsed value as a string or a number, whichever way it was written.

use raftlens_model::Value;

/// Returns a string, or the digits of an integer.
pub fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Str(text) => Some(text.to_string()),
        _ => integer(value).map(|number| number.to_string()),
    }
}

/// Parses an integer, also if quoted or written as `5.0`, as pandas does in a column with missing
/// values.
pub fn integer(value: &Value) -> Option<i64> {
    /// Above this, a double cannot represent every integer.
    const EXACT: f64 = 9_007_199_254_740_992.0;
    match value {
        Value::Int(number) => Some(*number),
        Value::Double(number) => {
            (number.fract() == 0.0 && number.abs() < EXACT).then_some(*number as i64)
        }
        Value::Str(text) => text.trim().parse().ok(),
        _ => None,
    }
}

/// Parses an optionally quoted number.
pub fn number(value: &Value) -> Option<f64> {
    let number = match value {
        Value::Int(number) => *number as f64,
        Value::Double(number) => *number,
        value => text_of(value)?.trim().parse().ok()?,
    };
    number.is_finite().then_some(number)
}
