//! Lists all calls of a test in comments of its file, whether they are drawn or not.
//!
//! Each line has a caller, a callee and a count: `recorded call: checkout → mail ×2, cancelled`. Files up
//! to version 0.1.5 have no such list.

use std::collections::BTreeMap;

use raftlens_graph::Format;
use raftlens_model::internal::open_spans::UNPROVEN_CANCELLATION;
use raftlens_model::internal::request_names::ROUTE;
use raftlens_model::internal::view::polls::{CANCELLED, OUTCOME};
use raftlens_model::internal::view::store_facts::StoreFact;
use raftlens_record::model::Span;

use super::Counts;
use super::compare::{callers, shape_of};

/// The start of each comment.
const PREFIX: &str = "recorded call: ";
/// The end of the comment on a call that was cancelled.
const CANCELLED_SUFFIX: &str = ", cancelled";

/// The calls of a test, by the names of caller and callee.
#[derive(Debug, Default)]
pub(crate) struct CallList(BTreeMap<String, Calls>);

/// The calls from one caller to one callee.
#[derive(Clone, Copy, Debug, Default)]
struct Calls {
    count: u64,
    /// Whether any of them was cancelled. Their number varies with the random order of `select!`.
    has_cancelled: bool,
}

impl CallList {
    pub(crate) fn of_spans(spans: &[Span]) -> CallList {
        let mut list = CallList::default();
        for (span, caller) in spans.iter().zip(callers(spans)) {
            // The state of a Raft store is no call.
            if StoreFact::of(span).is_some() {
                continue;
            }

            let names = match caller {
                Some(caller) => format!("{} → {}", name(&spans[caller]), name(span)),
                None => name(span),
            };
            let calls = list.0.entry(names).or_default();
            calls.count += 1;
            calls.has_cancelled |= looks_cancelled(span);
        }
        list
    }

    /// Reads the comments of a file. Returns `None` if it has no list.
    pub(crate) fn read(text: &str) -> Option<CallList> {
        let list = BTreeMap::from_iter(text.lines().filter_map(read_comment));
        if list.is_empty() { None } else { Some(CallList(list)) }
    }

    /// Returns the text of a chart, followed by this list.
    pub(crate) fn append_to(&self, mut chart: String, format: Format) -> String {
        let (start, end) = match format {
            Format::Dot => ("//", ""),
            Format::Mermaid => ("%%", ""),
            _ => ("<!--", " -->"),
        };
        if !chart.ends_with('\n') {
            chart.push('\n');
        }

        for (names, Calls { count, has_cancelled }) in &self.0 {
            let outcome = if *has_cancelled { CANCELLED_SUFFIX } else { "" };
            chart += &format!("{start} {PREFIX}{names} ×{count}{outcome}{end}\n");
        }
        chart
    }

    /// Returns one line for each difference between this stored list and the `current` one.
    pub(crate) fn changes(&self, current: &CallList, counts: Counts) -> Vec<String> {
        let mut changes = Vec::new();
        for (names, now) in &current.0 {
            let Some(before) = self.0.get(names) else {
                changes.push(format!("{names} is a new call"));
                continue;
            };

            if now.count != before.count && counts == Counts::Compared {
                let (now, before) = (now.count, before.count);
                changes.push(format!("{names} is called {now}× instead of {before}×"));
            }

            // A cancellation may look like a completion, so one that is missing proves no change.
            if now.has_cancelled && !before.has_cancelled {
                changes.push(format!("{names} is now cancelled"));
            }
        }

        let gone = self.0.keys().filter(|names| !current.0.contains_key(*names));
        changes.extend(gone.map(|names| format!("{names} is no longer called")));
        changes
    }
}

/// Returns a file without its list, whose names must not be taken for parts of the chart.
pub(crate) fn without_list(text: &str) -> String {
    text.split_inclusive('\n').filter(|line| read_comment(line).is_none()).collect()
}

fn read_comment(line: &str) -> Option<(String, Calls)> {
    let line = line.trim();
    let comment = ["// ", "%% ", "<!-- "].iter().find_map(|start| line.strip_prefix(start))?;
    let (names, figures) = comment.strip_prefix(PREFIX)?.rsplit_once(" ×")?;

    let figures = figures.trim_end_matches(" -->");
    let count = figures.trim_end_matches(CANCELLED_SUFFIX).parse().ok()?;
    Some((names.to_owned(), Calls { count, has_cancelled: figures.ends_with(CANCELLED_SUFFIX) }))
}

/// Whether a span was dropped while it waited. A chart marks that only with the evidence of other calls,
/// which a test with one call lacks.
fn looks_cancelled(span: &Span) -> bool {
    span.text(OUTCOME) == Some(CANCELLED) || span.attribute(UNPROVEN_CANCELLATION).is_some()
}

/// Returns the route of a span, or else its name without IDs, as text that cannot end a comment.
fn name(span: &Span) -> String {
    let name = span.text(ROUTE).map_or_else(|| shape_of(span), str::to_owned);

    let mut escaped = String::new();
    for character in name.chars() {
        // XML forbids `--` in a comment, and `%%` may start a directive of Mermaid.
        let is_doubled = matches!(character, '-' | '%') && escaped.ends_with(character);
        let is_unprintable = character.is_control() || matches!(character, '\u{fffe}' | '\u{ffff}');
        if is_doubled || is_unprintable {
            escaped.extend(character.escape_unicode());
        } else {
            escaped.push(character);
        }
    }
    escaped
}
