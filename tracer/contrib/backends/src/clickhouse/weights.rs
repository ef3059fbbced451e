//! Adjusted counts: a span that a probability sampler kept stands for 1/probability requests
//! (<https://opentelemetry.io/docs/specs/otel/trace/tracestate-probability-sampling/>).

/// SQL expression for a span's adjusted count, 2^56 / (2^56 - `th`), from `ot=th:` in its trace
/// state. It is 1 without a valid threshold.
pub(crate) const WEIGHT: &str = "72057594037927936 / (72057594037927936 - reinterpretAsUInt64(reverse(unhex(\
    rightPad(extract(TraceState, '(?:^|,) *ot=(?:[^,]*;)?th:([0-9a-f]{1,14})(?:[;, ]|$)'), 14, '0')))))";

/// Rounds a series of weighted counts by error diffusion, so that their sum stays exact.
#[derive(Default)]
pub(crate) struct Rounding {
    carry: f64,
}

impl Rounding {
    pub(crate) fn round(&mut self, count: f64) -> u64 {
        // The cap keeps sums from overflowing.
        let exact = count.clamp(0.0, 1e12) + self.carry;
        let rounded = exact.round().max(0.0);
        self.carry = exact - rounded;
        rounded as u64
    }
}
