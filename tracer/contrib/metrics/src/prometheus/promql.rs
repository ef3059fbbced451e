//! Writes the PromQL that fetches the known metrics.
//!
//! A query takes the last sample of each step, and sums over the labels that the analysis does not
//! need. Unlike `rate` and `increase`, that neither extrapolates nor loses the first value of a new
//! series. Unlike a plain selector, it does not repeat the last sample of a member that is down.
//!
//! Each metric has a selector of its own, because Google's and Azure's managed services refuse a
//! regular expression for a name. Its name is copied to a label, so any expressions can be joined by `or`.

use std::collections::{BTreeMap, BTreeSet};

use crate::readers::{
    HOST, Metric, NAME_LABEL, OWN_ID, REPLICA_LABELS, Worst, identifying_labels, known_metrics,
};

/// Label matchers, of which a series must satisfy at least one list.
pub(super) type Selection = [Vec<String>];

/// What the metrics of one expression have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// The histogram whose buckets are kept; they make a large response.
    histogram: Option<&'static str>,
    by: Option<&'static str>,
    is_gauge: bool,
}

/// A part of a range query.
pub(super) struct Expression {
    pub(super) text: String,
    /// The name of the histogram whose buckets it has, if any.
    pub(super) histogram: Option<&'static str>,
}

/// The series of some targets, sampled once in each window.
#[derive(Clone, Copy)]
pub(super) struct Sampling<'a> {
    pub(super) selection: &'a Selection,
    pub(super) window_s: u64,
}

/// Returns the stores that have known metrics.
pub(super) fn stores() -> BTreeSet<&'static str> {
    let metrics = known_metrics().iter().filter(|metric| metric.is_of_store());
    metrics.map(|metric| &*metric.store).collect()
}

/// Joins expressions whose series have different names.
pub(super) fn union<'a>(expressions: impl IntoIterator<Item = &'a String>) -> String {
    let parts: Vec<String> = expressions.into_iter().map(|part| format!("({part})")).collect();
    parts.join(" or ")
}

impl Sampling<'_> {
    /// Returns the instant query that counts the series of each target of a store.
    pub(super) fn discovery(self, store: &str) -> String {
        let metrics: Vec<&Metric> = metrics_of(store).collect();
        let mut terms = self.classic(&metrics, None);
        terms.extend(self.native(&metrics));

        format!("count by ({}) ({})", grouping([]), terms.join(" or "))
    }

    /// Returns the expressions for all metrics of a store, or of a kind of target.
    pub(super) fn expressions(self, kind: &str) -> Vec<Expression> {
        let mut groups: BTreeMap<Group, Vec<&'static Metric>> = BTreeMap::new();
        for metric in metrics_of(kind) {
            let (histogram, by) = (histogram_name(metric), metric.by.as_deref());
            groups
                .entry(Group { histogram, by, is_gauge: metric.is_gauge })
                .or_default()
                .push(metric);
        }
        let expression = |(group, metrics): (Group, Vec<_>)| Expression {
            text: self.expression(&group, &metrics),
            histogram: group.histogram,
        };
        groups.into_iter().map(expression).collect()
    }

    /// Returns the expression for the ids by which members know each other.
    pub(super) fn member_ids(self) -> Expression {
        let terms = OWN_ID.map(|(name, _)| self.term("last_over_time", name, &[]));
        let labels = grouping([NAME_LABEL].into_iter().chain(OWN_ID.map(|(_, label)| label)));
        Expression {
            text: format!("count by ({labels}) ({})", terms.join(" or ")),
            histogram: None,
        }
    }

    fn expression(self, group: &Group, metrics: &[&'static Metric]) -> String {
        // Replicas stay apart, and are deduplicated by the reader. Should their label be unknown, the
        // maximum of a gauge is still right.
        let labels = grouping([NAME_LABEL, "le"].into_iter().chain(group.by).chain(REPLICA_LABELS));
        let operator = if group.is_gauge { "max" } else { "sum" };
        let aggregated =
            |terms: Vec<String>| format!("{operator} by ({labels}) ({})", terms.join(" or "));
        let mut classic = aggregated(self.classic(metrics, None));

        // gRPC exports a counter for every method and code, and most of them stay at zero.
        let are_counters = !group.is_gauge && metrics.iter().all(|metric| metric.store != HOST);
        if let Some(by) = group.by.filter(|_| are_counters) {
            let keys = format!("job, instance, {by}");
            let totals = self.classic(metrics, Some(r#"le=~"\\+Inf|""#)).join(" or ");
            classic += &format!(" and on ({keys}) (sum by ({keys}) ({totals}) > 0)");
        }

        let native = self.native(metrics);
        if native.is_empty() { classic } else { union(&[classic, aggregated(native)]) }
    }

    /// Returns a term for each metric, with one `more` matcher.
    fn classic(self, metrics: &[&'static Metric], more: Option<&str>) -> Vec<String> {
        let term = |metric: &&Metric| {
            let function = match metric.worst {
                Some(Worst::Min) => "min_over_time",
                Some(Worst::Max) => "max_over_time",
                None => "last_over_time",
            };
            let matchers: Vec<String> =
                only(metric).into_iter().chain(more.map(str::to_owned)).collect();
            self.term(function, &metric.name, &matchers)
        };
        metrics.iter().map(term).collect()
    }

    /// Returns a term for each native histogram that one of the metrics may be a part of.
    fn native(self, metrics: &[&'static Metric]) -> Vec<String> {
        let histograms: BTreeMap<&str, &Metric> =
            metrics.iter().filter_map(|metric| Some((native_name(metric)?, *metric))).collect();
        let term = |(name, metric)| self.term("last_over_time", name, only(metric).as_slice());
        histograms.into_iter().map(term).collect()
    }

    /// Applies a function to each window of one metric, and labels the result with its name.
    fn term(self, function: &str, name: &str, matchers: &[String]) -> String {
        // Up to Prometheus 2, a range includes both its ends.
        let window_ms = self.window_s * 1_000 - 1;

        let call = |selected: &Vec<String>| {
            let all: Vec<&str> = matchers.iter().chain(selected).map(String::as_str).collect();
            format!("{function}({name}{{{}}}[{window_ms}ms])", all.join(","))
        };
        let calls: Vec<String> = self.selection.iter().map(call).collect();
        format!(r#"label_replace({}, "{NAME_LABEL}", "{name}", "", "")"#, calls.join(" or "))
    }
}

/// Returns the matcher for the series of a metric that are kept, if not all are.
fn only(metric: &Metric) -> Option<String> {
    metric.only.as_ref().map(|(label, start)| one_of(label, [&**start], ".*"))
}

/// Returns a matcher for any of some values, followed by the regular expression `suffix`.
pub(super) fn one_of<'a>(
    label: &str,
    values: impl IntoIterator<Item = &'a str>,
    suffix: &str,
) -> String {
    let escaped = |value: &str| {
        let is_special = |character: char| r"\.+*?()|[]{}^$".contains(character);
        let characters = value.chars().flat_map(|character| {
            is_special(character).then_some('\\').into_iter().chain([character])
        });
        characters.collect::<String>()
    };
    let values: Vec<String> =
        values.into_iter().map(escaped).collect::<BTreeSet<_>>().into_iter().collect();

    // A JSON string is a valid string of PromQL.
    let pattern = serde_json::Value::from(format!("({}){suffix}", values.join("|")));
    format!("{label}=~{pattern}")
}

fn grouping<'a>(labels: impl IntoIterator<Item = &'a str>) -> String {
    let mut all: Vec<&str> = identifying_labels().collect();
    all.extend(labels);
    all.join(", ")
}

fn metrics_of(kind: &str) -> impl Iterator<Item = &'static Metric> {
    known_metrics().iter().filter(move |metric| metric.store == kind && !metric.is_for_dumps)
}

/// Returns the name of the histogram that a series belongs to, which is that of its native form.
fn native_name(metric: &'static Metric) -> Option<&'static str> {
    let name =
        ["_bucket", "_sum", "_count"].iter().find_map(|part| metric.name.strip_suffix(part))?;

    // The quantiles of a summary have that name.
    known_metrics().iter().all(|other| other.name != name).then_some(name)
}

/// Like [`native_name`], for a histogram whose buckets are kept.
fn histogram_name(metric: &'static Metric) -> Option<&'static str> {
    let has_buckets = |name: &&str| {
        metrics_of(&metric.store).any(|other| other.name.strip_suffix("_bucket") == Some(name))
    };
    native_name(metric).filter(has_buckets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_query_selects_a_name_by_a_regular_expression() {
        let sampling = Sampling { selection: &[Vec::new()], window_s: 15 };
        for store in stores() {
            let mut all = vec![sampling.discovery(store), sampling.member_ids().text];
            all.extend(sampling.expressions(store).into_iter().map(|expression| expression.text));
            assert!(all.iter().all(|query| !query.contains("__name__")), "{all:?}");
        }
    }
}
