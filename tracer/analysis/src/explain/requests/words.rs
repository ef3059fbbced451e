//! Sentences with counts from a backend.

use super::finding::ReasonKind;
use super::statistics::Counts;

/// `41 of 44 slow requests have region=eu-2, 3 of 900 others`.
pub fn common(kind: ReasonKind, what: &str, counts: &Counts) -> String {
    let Counts { slow_with, slow, others_with, others } = counts;
    let verb = if kind == ReasonKind::OtherCalls { "call" } else { "have" };
    format!("{slow_with} of {slow} slow requests {verb} {what}, {others_with} of {others} others")
}

/// The same for requests in which one operation is slow.
pub fn common_there(place: &str, what: &str, counts: &Counts) -> String {
    let Counts { slow_with, slow, others_with, others } = counts;
    format!(
        "{slow_with} of {slow} requests in which {place} is slow have {what}, {others_with} of {others} \
         others that call it"
    )
}
