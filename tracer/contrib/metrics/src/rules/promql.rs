//! Writes the PromQL that draws a signal, for the user's dashboard.

use super::curve::Curve;
use super::signals::{Measure, exporter};
use crate::readers::{Metric, known_metrics};

/// The range of `rate`: four of the longest usual scrape intervals, as Prometheus recommends.
const RANGE: &str = "2m";

/// Returns the query of a curve's signal on all members; empty if its metric is unknown.
pub(super) fn query(curve: &Curve<'_>, store: &str) -> String {
    let signal = curve.signal;
    let own: Vec<&str> = if signal.by_label {
        let aliases = signal.aliases.iter().filter(|(_, canonical)| *canonical == curve.label);
        [curve.label].into_iter().chain(aliases.map(|(alias, _)| &**alias)).collect()
    } else {
        signal.labels.iter().map(String::as_str).collect()
    };
    let per = if signal.by_label && !signal.of.contains(&signal.per) { &own[..] } else { &[] };

    let except = if signal.by_label { &[][..] } else { &signal.except };

    let metric = |key: &str| {
        let is_own = |metric: &&Metric| {
            metric.key == key && (metric.store == exporter(store) || !metric.is_of_store())
        };
        known_metrics().iter().find(is_own)
    };
    let term = |function: &str, key: &str, labels: &[&str], except: &[String]| {
        Some(sum(function, metric(key)?, labels, except))
    };
    let of = |function: &str, suffixes: &[&str]| {
        // A sum is empty if one of its terms is.
        let keys = signal.of.iter().filter(|key| curve.is_computed || curve.member.exports(key));
        let terms = keys.filter_map(|key| {
            suffixes
                .iter()
                .find_map(|suffix| term(function, &format!("{key}{suffix}"), &own, except))
        });
        match &terms.collect::<Vec<_>>()[..] {
            [] => None,
            [only] => Some(only.clone()),
            several => Some(format!("({})", several.join(" + "))),
        }
    };
    let quotient =
        |amount: Option<String>, weight: Option<String>| Some(format!("{} / {}", amount?, weight?));

    let query = match signal.measure {
        Measure::Mean => quotient(of("rate", &["_sum_us"]), of("rate", &["_count", ""])),
        Measure::Ratio | Measure::Share => {
            quotient(of("rate", &[""]), term("rate", &signal.per, per, &[]))
        }
        Measure::Total => of("increase", &[""]),
        Measure::Restarts | Measure::RestartsInTurn => of("changes", &[""]),
        Measure::Rate | Measure::Level | Measure::Zero | Measure::Gaps => of("rate", &[""]),
    };
    query.unwrap_or_default()
}

/// Sums a metric by instance. `function` applies to a counter, and `changes` to a gauge too.
fn sum(function: &str, metric: &Metric, labels: &[&str], except: &[String]) -> String {
    let mut matchers = Vec::new();
    if let Some(by) = &metric.by {
        let operator = if labels.len() == 1 { "=" } else { "=~" };
        matchers
            .extend((!labels.is_empty()).then(|| format!("{by}{operator}{:?}", labels.join("|"))));
        matchers.extend((!except.is_empty()).then(|| format!("{by}!~{:?}", except.join("|"))));
    }
    matchers.extend(
        metric
            .only
            .as_ref()
            .map(|(label, start)| format!("{label}=~\"{}.*\"", start.trim_end_matches('.'))),
    );

    // Each program that embeds hashicorp/raft puts its own name in front.
    let mut name = &*metric.name;
    if let Some(at) = name.find("_raft_").filter(|_| metric.store == "hashicorp/raft") {
        matchers.insert(0, format!("__name__=~\".+{}\"", &name[at..]));
        name = "";
    }

    let selector = match matchers.is_empty() {
        true => name.to_owned(),
        false => format!("{name}{{{}}}", matchers.join(",")),
    };
    let by = if metric.name.starts_with("container_") { "pod, container" } else { "instance" };
    match metric.is_gauge && function != "changes" {
        true => format!("sum by ({by}) ({selector})"),
        false => format!("sum by ({by}) ({function}({selector}[{RANGE}]))"),
    }
}
