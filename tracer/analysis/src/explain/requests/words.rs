//! Reasons in sentences.

use super::chance::Counts;
use super::locks::HeldLock;
use super::patterns::Pattern;
use super::reasons::timer::Timer;
use super::reasons::{Reason, ReasonKind};
use super::standstills::Standstill;
use super::totals::{OfPattern, Wait, from_step};
use raftlens_model::duration::write_duration;

/// What makes a way long, for whoever has to find out which it is.
const ON_THE_WAY: &str = "possible: a queue before the called service's threads or processors, a slow network, a proxy between them";
/// So many further properties are named.
const ALSO_MAX: usize = 4;
/// How the sentence about a slow operation ends.
const IN_EACH: &str = " more in each slow request";

/// `41 of 44 slow requests have region=eu-2, 3 of 900 others`.
pub fn common(kind: ReasonKind, what: &str, counts: &Counts) -> String {
    let Counts { slow_with, slow, others_with, others } = counts;
    let verb = if kind == ReasonKind::OtherCalls { "call" } else { "have" };
    format!("{slow_with} of {slow} slow requests {verb} {what}, {others_with} of {others} others")
}

pub(crate) fn also(also: &[String]) -> Option<String> {
    let more = also.len().saturating_sub(ALSO_MAX);
    let named = also.iter().take(ALSO_MAX).map(String::as_str).collect::<Vec<_>>().join(", ");
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    (!also.is_empty()).then(|| format!("the same requests have {named}{more}"))
}

/// A summary calls a number of requests slow. A reason that found its own ones speaks of the slowest.
pub(crate) fn speak_of_the_slowest(reason: &mut Reason) {
    let Reason { slow_with, slow, sentence, evidence, .. } = reason;
    let as_slow = format!("{slow_with} of {slow} slow requests");
    let as_slowest = format!("{slow_with} of the {slow} slowest requests");
    for text in std::iter::once(sentence).chain(evidence) {
        *text = text.replacen(&as_slow, &as_slowest, 1).replacen(
            IN_EACH,
            " more in each of the slowest requests",
            1,
        );
    }
}

pub(crate) fn counts(counts: &Counts) -> String {
    let Counts { slow_with, slow, others_with, others } = counts;
    format!("in {slow_with} of {slow} slow requests, {others_with} of {others} others")
}

pub(crate) fn always(root: &str, with: u64, all: u64, share: f64) -> String {
    format!("in {with} of {all} requests {root}: {:.0} % of their time", share * 100.0)
}

pub(crate) fn slow_operation(what: &str, share: f64, each_ns: u64) -> String {
    let percent = (share.min(1.0) * 100.0).round();
    format!(
        "{percent:.0} % of the extra time is in {what} itself: {}{IN_EACH}",
        write_duration(each_ns)
    )
}

/// The same of requests in which one operation is slow.
#[doc(hidden)]
pub fn common_there(place: &str, what: &str, counts: &Counts) -> String {
    let Counts { slow_with, slow, others_with, others } = counts;
    format!(
        "{slow_with} of {slow} requests in which {place} is slow have {what}, {others_with} of {others} \
         others that call it"
    )
}

pub(crate) fn took(place: &str, [slow_ns, others_ns]: [u64; 2]) -> String {
    let [slow, others] = [slow_ns, others_ns].map(write_duration);
    format!("{place} takes {slow} there, {others} in the others")
}

pub(crate) fn slow_place(what: &str, [slow_ns, others_ns]: [u64; 2], counts: &Counts) -> String {
    let [slow, others] = [slow_ns, others_ns].map(write_duration);
    let all = counts.slow + counts.others;
    format!(
        "{what} itself takes {slow} in {} of the {all} requests that call it, {others} in the others",
        counts.slow
    )
}

pub(crate) fn of_extra_time(share: f64, within: f64) -> String {
    let [share, within] = [share, within].map(|it| it.min(1.0) * 100.0);
    format!(
        "that is {within:.0} % of the extra time of these requests, {share:.0} % of that of all"
    )
}

/// `have_it` is there if `what` is a property: whether the two counts of those that have it are of a sample.
pub(crate) fn failures(
    what: &str,
    counts: &Counts,
    have_it: Option<[bool; 2]>,
    said: Option<&str>,
) -> String {
    let Counts { slow_with, slow: failed, others_with, others } = counts;
    let fail = format!("{failed} of {} requests fail", failed + others);
    match have_it.map(|it| it.map(about)) {
        Some([about, about_others]) => format!(
            "{fail}: {about}{slow_with} of them have {what}, {about_others}{others_with} of {others} others"
        ),
        None => {
            let said = said.map(|it| format!(": {it}")).unwrap_or_default();
            format!("{fail}, most of them first in {what}{said}")
        }
    }
}

fn about(is_sample: bool) -> &'static str {
    if is_sample { "about " } else { "" }
}

pub(crate) fn failed_first(
    place: &str,
    (counts, [is_sample, _]): (Counts, [bool; 2]),
    said: Option<&str>,
) -> String {
    let Counts { slow_with: there, slow: failed, .. } = counts;
    let about = about(is_sample);
    let said = said.map(|it| format!(": {it}")).unwrap_or_default();
    format!("{about}{there} of {failed} fail first in {place}{said}")
}

/// What some of the requests that fail have.
pub(crate) fn failing_have(reason: &Reason) -> String {
    let Reason { what, slow_with, slow, others_with, others, .. } = reason;
    format!("{slow_with} of {slow} have {what}, {others_with} of {others} others")
}

/// A process that stood still, with what it did when that is known.
pub(crate) fn standstill(
    found: &Standstill,
    open: Option<&(String, usize)>,
) -> (String, Vec<String>) {
    let (service, times) = (&found.service, found.times);
    let each = write_duration(found.ns / times.max(1) as u64);
    let why = match open {
        Some((operation, _)) => format!("while {operation} ran"),
        None => "as when garbage is collected, an event loop is blocked or no processor is free"
            .to_owned(),
    };
    let held = found.held;
    if found.is_called {
        let each_held = write_duration(found.held_ns / held.max(1) as u64);
        let mut evidence = vec![format!(
            "{held} requests waited for it meanwhile, {each_held} each, and went on together"
        )];
        evidence.extend(open.map(|(name, open)| format!("{name} was open in {open} of {times}")));
        return (
            format!("{service} answered nobody {times} times, for {each} each time"),
            evidence,
        );
    }
    let mut evidence = vec![format!(
        "no span of it began or ended meanwhile; then {held} requests went on, {} in each of them",
        write_duration(found.held_ns / held.max(1) as u64)
    )];
    evidence.extend(open.map(|(name, open)| format!("{name} was open in {open} of {times}")));
    (format!("{service} stood still {times} times, for {each} each time, {why}"), evidence)
}

/// An operation that waited for locks of another one.
pub(crate) fn held_lock(found: &HeldLock, what: &str, holder: &str) -> (String, Vec<String>) {
    let HeldLock { ns, waits, held, .. } = found;
    let each = write_duration(ns / (*held).max(1) as u64);
    let sentence = format!("{what} waits for a lock that {holder} holds, {each} each time");
    let evidence = format!(
        "{held} of {waits} long calls of {what} ended as a {holder} did that had changed data there before"
    );
    (sentence, vec![evidence])
}

/// A wait that is always as long, in whole seconds; `to` is the service that was called.
pub(crate) fn timer(what: &str, to: Option<&str>, timer: Timer) -> String {
    let Timer { ns, count, long, .. } = timer;
    let seconds = seconds(ns);
    let way = to.map(|to| format!(" on the way to {to}")).unwrap_or_default();
    let who = known_timer(ns).map_or_else(
        || match to {
            Some(_) => "a pause between attempts or a delayed network does that",
            None => "a timeout or a pause between attempts does that",
        },
        |it| it.0,
    );
    format!(
        "{what} waits {seconds}{way} in {count} of {long} long waits, never less and hardly more: {who}"
    )
}

/// The same where the calls fail then.
pub(crate) fn timeout(what: &str, Timer { ns, count, long, .. }: Timer) -> String {
    format!("{what} gives up after {} in {count} of {long} long calls: a timeout", seconds(ns))
}

/// Requests that fail when a time is over.
pub(crate) fn failures_after(failures: &str, Timer { ns, count, .. }: Timer) -> String {
    format!("{failures}, {count} of them after {}: a timeout", seconds(ns))
}

fn seconds(ns: u64) -> String {
    format!("{} s", ns as f64 / 1e9)
}

/// Who is known to wait for exactly so long, and where to look.
pub(crate) fn known_timer(ns: u64) -> Option<(&'static str, &'static str)> {
    Some(match ns / 1_000_000 {
        1_000 | 3_000 | 7_000 => (
            "TCP waits so long before it asks again for a connection that nobody answered",
            "a full backlog or a firewall drops such questions silently: `nstat -az TcpExtListenOverflows` \
             where they should arrive, `nstat -az TcpRetransSegs` where they come from",
        ),
        5_000 | 10_000 => (
            "a resolver waits so long before it asks DNS again",
            "see whether answers of DNS get lost, and `timeout`, `ndots` and `search` in /etc/resolv.conf",
        ),
        30_000 => (
            "many pools and drivers wait so long for a connection",
            "see whether the pool is large enough, and whether what it connects to can be reached",
        ),
        50_000 => (
            "InnoDB waits so long for a lock",
            "see who holds it: `SELECT * FROM sys.innodb_lock_waits`",
        ),
        60_000 => (
            "many proxies wait so long for an answer",
            "see what the called service did meanwhile, and the proxy's own timeouts",
        ),
        _ => return None,
    })
}

/// A pattern of many requests, with what it rests on; its time is that of requests from step `first` on.
pub(crate) fn pattern(
    pattern: Pattern,
    what: &str,
    of_pattern: &OfPattern,
    wait: &Wait,
    first: usize,
) -> (String, Vec<String>) {
    let calls = of_pattern.calls.quantile_ns(0.5).unwrap_or(0);
    let others_ns = of_pattern.others.quantile_ns(0.5).unwrap_or(0);
    let ns =
        of_pattern.ns[first..].iter().sum::<u64>() / from_step(&of_pattern.requests, first).max(1);
    let found = Told { pattern, what, calls, others_ns, ns, to: wait.to.as_deref() };
    let mut evidence = Vec::new();
    if pattern == Pattern::BetweenMessages {
        evidence.push(format!("the longest, {}: {}", write_duration(wait.ns), wait.words));
        evidence.extend(wait.holder.as_ref().map(|holder| format!("held by {holder}")));
    }
    if pattern == Pattern::OnTheWay {
        evidence.push(ON_THE_WAY.to_owned());
    }
    (found.sentence(), evidence)
}

/// A pattern, with the numbers that its sentence names.
pub(crate) struct Told<'a> {
    pub(crate) pattern: Pattern,
    pub(crate) what: &'a str,
    pub(crate) calls: u64,
    pub(crate) others_ns: u64,
    pub(crate) ns: u64,
    /// The service that a call was on its way to.
    pub(crate) to: Option<&'a str>,
}

impl Told<'_> {
    pub(crate) fn sentence(&self) -> String {
        let Told { what, calls, .. } = self;
        let [time, others] = [self.ns, self.others_ns].map(write_duration);
        match self.pattern {
            Pattern::RepeatedCalls => format!(
                "{what} is called {calls} times one after another, {others} each: {time} together"
            ),
            Pattern::Retries => {
                let times = if *calls == 1 { "once".to_owned() } else { format!("{calls} times") };
                format!("{what} failed and was called again {times}, which took {time}")
            }
            Pattern::OneSlowOfMany => format!(
                "one of {calls} calls of {what} at the same time was waited for, {time} after the others \
                 (they took {others})"
            ),
            Pattern::CallsInSequence => format!(
                "{what} makes {calls} calls one after another that others make at the same time: {time} more"
            ),
            Pattern::OnTheWay => match self.to {
                Some(to) => format!(
                    "{time} of {what} passed between the two services, on the way to {to} and back; {to} \
                     itself worked for {others}"
                ),
                None => format!(
                    "{time} of {what} passed between the two services; the called one worked for {others}"
                ),
            },
            Pattern::Queue => format!("a message waited {time} for {what}"),
            Pattern::FirstCall => format!(
                "the first call of {what} took {time} more than the others, which took {others}"
            ),
            Pattern::BetweenMessages => format!("{what} waited {time} between two of its messages"),
            Pattern::BeforeFirstCall => format!(
                "{what} waited {time} before its first query, as for a connection of a pool"
            ),
            Pattern::DelayedAcknowledgement => format!(
                "{what} waits 40 ms for a delayed acknowledgement: its answer comes in two packets, from a \
                 sender without TCP_NODELAY"
            ),
            Pattern::HeldLock => format!("{what} waited {time} for a lock of another request"),
            Pattern::Standstill => {
                format!("{what} stood still {calls} times, for {time} each time")
            }
        }
    }
}
