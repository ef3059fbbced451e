//! Finds the messages that were logged in the bursts, and rarely otherwise.
//!
//! This is log rate analysis, as in Elastic's AIOps: the rate of each message inside the bursts is
//! compared with its rate outside. It knows no meaning, so it works for any program.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_formats::logs::EventKind;
use raftlens_formats::logs::details::{ERROR_LEVEL, IMPLIED};
use raftlens_model::Happening;
use raftlens_model::sorting::Order as _;

use crate::detect::logs::cluster::Logs;
use crate::detect::logs::events::{Event, Window};
use crate::detect::logs::node_log::NodeLog;
use crate::detect::logs::tables;
use crate::results::log_facts::BurstMessage;
use crate::stats::periods::{Period, hull, length, overlap, widened};

/// A line this many nanoseconds before or after a burst belongs to it: etcd's timeout of a connection.
const MARGIN_NS: u64 = 5_000_000_000;
/// A message belongs to the bursts if its rate in them is this many times its rate outside.
const RATE_RATIO_MIN: u128 = 3;
/// Maximum number of messages that are kept of one burst.
const MESSAGES_MAX: usize = 20;
/// The events that describe a log, and no line of it.
const BOOKKEEPING: [EventKind; 3] =
    [EventKind::Standard(Happening::Log), EventKind::LAST_LINE, EventKind::ALIAS];

/// The lines of one message in one program.
#[derive(Default)]
struct Message {
    is_known: bool,
    is_error: bool,
    /// By the index of the burst.
    inside: BTreeMap<usize, BurstMessage>,
    outside: u64,
    /// The time that the logs with this message cover.
    logs_ns: Option<Period>,
}

/// Returns the messages of each burst, the most telling first. `bursts_ns` are in time order.
pub(super) fn in_bursts(logs: &Logs, bursts_ns: &[Period]) -> Vec<Vec<BurstMessage>> {
    let bursts_ns: Vec<Period> =
        bursts_ns.iter().map(|burst_ns| widened(burst_ns, MARGIN_NS)).collect();

    let mut messages: BTreeMap<(&str, &str), Message> = BTreeMap::new();
    for node in logs.subjects().filter(|_| !bursts_ns.is_empty()) {
        let log_ns = selected_period(logs, node);
        for (kind, event) in lines(logs, node) {
            let message = messages.entry((&node.store, text_of(kind, event))).or_default();
            message.add(node, (kind, event), &bursts_ns);
            message.logs_ns = message.logs_ns.take().into_iter().chain(log_ns.clone()).reduce(hull);
        }
    }

    let mut found = vec![Vec::new(); bursts_ns.len()];
    for message in messages.into_values().filter(|message| message.is_rare_outside(&bursts_ns)) {
        for (burst, lines) in message.inside {
            // A line with a duration says the most, and an unknown warning the least.
            let rank = (lines.max_ns.is_some(), message.is_known, message.is_error, lines.count);
            found[burst]
                .push((Reverse(rank), BurstMessage { count_outside: message.outside, ..lines }));
        }
    }

    let best = |mut ranked: Vec<(_, BurstMessage)>| {
        ranked.order_by_key(|(rank, _)| *rank);
        ranked.into_iter().take(MESSAGES_MAX).map(|(_, message)| message).collect()
    };
    found.into_iter().map(best).collect()
}

/// Iterates over the selected events of a node, except those that are the bursts' own requests.
fn lines<'a>(logs: &'a Logs, node: &'a NodeLog) -> impl Iterator<Item = (EventKind, &'a Event)> {
    let is_request = |kind| tables::meaning(kind).is_some_and(|meaning| meaning.effect.is_some());
    let kinds = node.kinds().filter(move |kind| !BOOKKEEPING.contains(kind) && !is_request(*kind));

    // An operation may be logged twice, and the line with its duration is the one in the first table.
    let events = kinds.flat_map(|kind| {
        let is_operation =
            tables::meaning(kind).is_some_and(|meaning| meaning.operations.is_some());
        let is_timed = is_operation && node.all(kind).iter().any(|event| event.took_ns.is_some());
        node.all(kind)
            .iter()
            .filter(move |event| !is_timed || event.took_ns.is_some())
            .map(move |event| (kind, event))
    });
    events.filter(|(_, event)| !event.has_tag(IMPLIED) && logs.is_selected(event.window(), None))
}

fn text_of(kind: EventKind, event: &Event) -> &str {
    match kind {
        EventKind::WARNING => event.message.as_deref().unwrap_or_default(),
        _ => tables::meaning(kind)
            .map(|meaning| meaning.label())
            .filter(|label| !label.contains('{'))
            .unwrap_or(kind.as_str()),
    }
}

/// Returns the part of a node's log that is reported on.
fn selected_period(logs: &Logs, node: &NodeLog) -> Option<Period> {
    let (log, selected) = (node.period()?, logs.period.unwrap_or(Window::ALL));
    Some(log.from_ns.max(selected.from_ns)..log.to_ns.min(selected.to_ns))
}

impl Message {
    fn add(&mut self, node: &NodeLog, (kind, event): (EventKind, &Event), bursts_ns: &[Period]) {
        self.is_known = kind != EventKind::WARNING;
        self.is_error |= event.has_tag(ERROR_LEVEL);

        let index = bursts_ns.partition_point(|burst_ns| burst_ns.end < event.start_ns);
        let Some(burst_ns) = bursts_ns.get(index).filter(|burst_ns| burst_ns.start <= event.end_ns)
        else {
            self.outside += event.count;
            return;
        };

        // Repetitions that were merged are taken to be evenly spread.
        let event_ns = event.start_ns..event.end_ns;
        let is_estimate = event.count > 1 && overlap(&event_ns, burst_ns) < length(&event_ns);
        let count = match is_estimate {
            true => event.count_in(burst_ns).max(1),
            false => event.count,
        };
        self.outside += event.count - count;

        let lines = self.inside.entry(index).or_insert_with(|| BurstMessage {
            program: node.store.to_string(),
            text: text_of(kind, event).to_owned(),
            count: 0,
            is_estimate: false,
            count_outside: 0,
            max_ns: None,
            place: node.cite(event, "").location(),
        });
        lines.count += count;
        lines.is_estimate |= is_estimate;
        lines.max_ns = lines.max_ns.max(event.took_ns);
    }

    /// Returns whether most of its lines are in the bursts, and at a higher rate. By rate alone, any
    /// periodic line that falls into a short burst would count.
    fn is_rare_outside(&self, bursts_ns: &[Period]) -> bool {
        let inside: u64 = self.inside.values().map(|lines| lines.count).sum();
        let logs_ns = self.logs_ns.clone().unwrap_or_default();
        let inside_ns: u64 = bursts_ns.iter().map(|burst_ns| overlap(burst_ns, &logs_ns)).sum();
        let outside_ns = length(&logs_ns).saturating_sub(inside_ns);

        let [rate_inside, rate_outside] = [(inside, outside_ns), (self.outside, inside_ns)]
            .map(|(count, other_ns)| u128::from(count) * u128::from(other_ns));
        inside >= self.outside && rate_inside >= RATE_RATIO_MIN * rate_outside
    }
}
