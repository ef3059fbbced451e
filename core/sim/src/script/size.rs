//! Counts the requests and the time of a script before it runs, so that one beyond a limit is refused at once.

use std::time::Duration;

use crate::command::mistake::{Mistake, PlayError};
use crate::command::words::{Line, Words, lines};
use crate::script::repeat::schedule;

/// The limit on the requests of all `repeat` lines. The history check keeps each one in memory.
pub const MAX_REPEATED: u64 = 1_000_000;

/// The limit on the simulated time: a day, in which an idle cluster of three has some 70 million events.
pub const MAX_TIME: Duration = Duration::from_secs(86_400);

/// A script with more requests is large. With every function, a follower read has some 100 spans, so this
/// many have 200,000.
pub const MAX_DETAILED_REQUESTS: u64 = 2_000;

/// Returns the number of reads and writes in a script.
///
/// # Errors
/// [`PlayError`] at the `repeat` that is malformed, or at the line that exceeds a limit.
pub fn count_requests(script: &str) -> Result<u64, PlayError> {
    check_time(script)?;

    let (mut single, mut repeated) = (0, 0);
    for (number, text) in (1..).zip(lines(script)) {
        let Line::Command { mut words, .. } = Line::parse(text) else { continue };
        if !words.flag("repeat") {
            single += u64::from(matches!(words.peek(), Some("read" | "write")));
            continue;
        }

        let schedule = schedule(&mut words).map_err(|why| why.at(number, text))?;
        repeated =
            schedule.requests.saturating_mul(schedule.clients.max(1)).saturating_add(repeated);
        if repeated > MAX_REPEATED {
            let what = "within the limit of 1,000,000 repeated requests in a script; use a longer \
                        interval or a shorter duration";
            let word = format!("{repeated} requests");
            return Err(Mistake::BadForm { word, what }.at(number, text));
        }
    }
    Ok(single + repeated)
}

/// Refuses a script whose durations and timeouts add up to more than the limit.
fn check_time(script: &str) -> Result<(), PlayError> {
    let mut time = Duration::ZERO;
    for (number, text) in (1..).zip(lines(script)) {
        let Line::Command { mut words, .. } = Line::parse(text) else { continue };
        time = match words.word("a command") {
            Ok("at") => time.max(longest_duration(words)),
            Ok("run" | "repeat" | "wait" | "settle") => time + longest_duration(words),
            _ => continue,
        };

        if time > MAX_TIME {
            let what =
                "within the limit of 86,400 s of simulated time in a script; use shorter durations";
            let word = format!("{} s", time.as_secs());
            return Err(Mistake::BadForm { word, what }.at(number, text));
        }
    }
    Ok(())
}

fn longest_duration(mut words: Words<'_>) -> Duration {
    let mut longest = Duration::ZERO;
    while words.peek().is_some() {
        match words.maybe_span() {
            Some(duration) => longest = longest.max(duration),
            None => _ = words.word("a word"),
        }
    }
    longest
}
