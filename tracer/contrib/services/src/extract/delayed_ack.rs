//! Recognises TCP delayed ACKs. A server without `TCP_NODELAY` holds back the second packet of a
//! response until the first is acknowledged, which Linux does after 40 ms. About one call in ten to
//! such a server has this delay, so it is taken out before anything is compared.

use std::ops::RangeInclusive;

/// Linux's minimum delayed-ACK timeout (`TCP_DELACK_MIN`), in nanoseconds.
pub(crate) const DELAY_NS: u64 = 40_000_000;
/// The return transit time of such a call: the timeout, less rounding, plus up to 10 ms of work.
const RETURN_NS: RangeInclusive<u64> = 39_000_000..=50_000_000;

/// Whether the time from the end of the server span to that of the client span is a delayed ACK.
pub(super) fn is_delayed(return_ns: u64) -> bool {
    RETURN_NS.contains(&return_ns)
}
