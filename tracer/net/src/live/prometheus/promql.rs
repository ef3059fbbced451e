//! Writes the PromQL that fetches the known metrics.
//!
//! A query takes the last sample of each step, and sums over the labels that the analysis does not
//! need. Unlike `rate` and `increase`, that neither extrapolates nor loses the first value of a new
//! series. Unlike a plain selector, it does not repeat the last sample of a member that is down.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_formats::logs::metrics::{
    HOST, Metric, OWN_ID, Worst, identifying_labels, known_metrics,
};

/// A range query.
pub(super) struct Query {
    pub(super) expression: String,
    /// The name of the metric, if the query has only one.
    pub(super) name: Option<&'static str>,
}

/// Label matchers, of which a series must satisfy at least one list.
pub(super) type Selection = [Vec<String>];

/// What the metrics of one query have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// The histogram or gauge that needs a query of its own.
    name: Option<&'static str>,
    by: Option<&'static str>,
    only: Option<&'static (String, String)>,
    worst: Option<Worst>,
}

/// Returns the stores that have known metrics.
pub(super) fn stores() -> BTreeSet<&'static str> {
    let metrics = known_metrics().iter().filter(|metric| metric.is_of_store());
    metrics.map(|metric| &*metric.store).collect()
}

/// Returns the instant query that counts the series of each target of a store in the last `seconds`.
pub(super) fn discovery(store: &str, matchers: &[String], seconds: u64) -> String {
    let metrics = || metrics_of(store);
    let names = metrics().map(|metric| &*metric.name).chain(metrics().filter_map(native_name));
    let selector = selector(&one_of("__name__", names, ""), matchers);

    format!("count by ({}) (last_over_time({selector}[{seconds}s]))", grouping([]))
}

/// Returns the queries for all metrics of a store, or of a kind of target.
pub(super) fn queries(kind: &str, selection: &Selection, step_s: u64) -> Vec<Query> {
    let mut groups: BTreeMap<Group, Vec<&'static Metric>> = BTreeMap::new();
    for metric in metrics_of(kind) {
        // `min_over_time` drops the name, and buckets make a large response.
        let own_name = metric.worst.map(|_| &*metric.name).or_else(|| histogram_name(metric));
        let (by, only, worst) = (metric.by.as_deref(), metric.only.as_ref(), metric.worst);
        groups.entry(Group { name: own_name, by, only, worst }).or_default().push(metric);
    }

    let query = |(group, metrics): (Group, Vec<&'static Metric>)| Query {
        expression: expression(&group, &metrics, selection, step_s),
        name: group.name,
    };
    groups.into_iter().map(query).collect()
}

/// Returns the query for the ids by which members know each other.
pub(super) fn member_ids(selection: &Selection, step_s: u64) -> Query {
    let names = one_of("__name__", OWN_ID.map(|(name, _)| name), "");
    let samples = sampled("last_over_time", &names, selection, step_s);

    let labels = grouping(["__name__"].into_iter().chain(OWN_ID.map(|(_, label)| label)));
    Query { expression: format!("count by ({labels}) ({samples})"), name: None }
}

fn expression(
    group: &Group,
    metrics: &[&'static Metric],
    selection: &Selection,
    step_s: u64,
) -> String {
    let function = match group.worst {
        Some(Worst::Min) => "min_over_time",
        Some(Worst::Max) => "max_over_time",
        None => "last_over_time",
    };
    let samples = |names: &BTreeSet<&str>, more: Option<&str>| {
        let only = group.only.map(|(label, start)| one_of(label, [&**start], ".*"));
        let mut matchers = vec![one_of("__name__", names.iter().copied(), "")];
        matchers.extend(only.into_iter().chain(more.map(str::to_owned)));
        sampled(function, &matchers.join(","), selection, step_s)
    };

    let labels = grouping(["__name__", "le"].into_iter().chain(group.by));
    let names = metrics.iter().map(|metric| &*metric.name).collect();
    let mut classic = format!("sum by ({labels}) ({})", samples(&names, None));

    // gRPC exports a counter for every method and code, and most of them stay at zero.
    let are_counters = metrics.iter().all(|metric| !metric.is_gauge && metric.store != HOST);
    if let Some(by) = group.by.filter(|_| are_counters) {
        let (keys, totals) =
            (format!("job, instance, {by}"), samples(&names, Some(r#"le=~"\\+Inf|""#)));
        classic += &format!(" and on ({keys}) (sum by ({keys}) ({totals}) > 0)");
    }

    let native: BTreeSet<&str> = metrics.iter().copied().filter_map(native_name).collect();
    if native.is_empty() {
        return classic;
    }
    format!("({classic}) or sum by ({labels}) ({})", samples(&native, None))
}

/// Applies a function to each step of the selected series.
fn sampled(function: &str, matcher: &str, selection: &Selection, step_s: u64) -> String {
    // Up to Prometheus 2, a range includes both its ends.
    let window_ms = step_s * 1_000 - 1;

    let call = |matchers: &Vec<String>| {
        format!("{function}({}[{window_ms}ms])", selector(matcher, matchers))
    };
    selection.iter().map(call).collect::<Vec<_>>().join(" or ")
}

fn selector(first: &str, others: &[String]) -> String {
    let matchers: Vec<&str> =
        [first].into_iter().chain(others.iter().map(String::as_str)).collect();
    format!("{{{}}}", matchers.join(","))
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
    known_metrics().iter().filter(move |metric| metric.store == kind)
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
        known_metrics().iter().any(|other| other.name.strip_suffix("_bucket") == Some(name))
    };
    native_name(metric).filter(has_buckets)
}
