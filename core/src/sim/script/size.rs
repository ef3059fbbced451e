//! Counts the requests of a script before it runs, so that one beyond the limit is refused at once.

use crate::sim::command::mistake::{Mistake, PlayError};
use crate::sim::command::words::{Line, lines};
use crate::sim::script::repeat::schedule;

/// The limit on the requests of all `repeat` lines. The history check keeps each one in memory.
const MAX_REPEATED: u64 = 1_000_000;

/// A script with more requests is large. With every function, a follower read has some 100 spans, so this
/// many have 200,000.
#[doc(hidden)]
pub const MAX_DETAILED_REQUESTS: u64 = 2_000;

/// Returns the number of reads and writes in a script.
///
/// # Errors
/// [`PlayError`] at the `repeat` that is malformed, or exceeds the limit.
#[doc(hidden)]
pub fn count_requests(script: &str) -> Result<u64, PlayError> {
    let (mut single, mut repeated) = (0, 0);
    for (number, text) in (1..).zip(lines(script)) {
        let Line::Command { mut words, .. } = Line::parse(text) else { continue };
        if !words.flag("repeat") {
            single += u64::from(matches!(words.peek(), Some("read" | "write")));
            continue;
        }

        repeated += schedule(&mut words).map_err(|why| why.at(number, text))?.requests;
        if repeated > MAX_REPEATED {
            let what = "within the limit of 1,000,000 repeated requests in a script; use a longer \
                        interval or a shorter duration";
            let word = format!("{repeated} requests");
            return Err(Mistake::BadForm { word, what }.at(number, text));
        }
    }
    Ok(single + repeated)
}
