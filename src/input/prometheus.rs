//! Reads an input that is the URL of a Prometheus.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;

use raftlens_tracer::analysis::{Moment, Options};
use raftlens_tracer::format::ReadReport;
use raftlens_tracer::live::{PROMETHEUS_SCHEME, PrometheusError, PrometheusQuery};

use crate::args::usage::Usage;
use crate::output::input_names::answers;
use crate::output::{note, progress};

const DAY_NS: u64 = 86_400_000_000_000;

/// Returns whether an input is a Prometheus. A plain URL that could be one is asked, once.
pub(crate) fn is_prometheus(input: &str) -> bool {
    if input.starts_with(PROMETHEUS_SCHEME) {
        return true;
    }
    if !input.starts_with("http") || !PrometheusQuery::fits(input) {
        return false;
    }

    let ask = || input.parse::<PrometheusQuery>().is_ok_and(|query| query.is_served());
    *answers().entry(input.to_owned()).or_insert_with(ask)
}

/// Fetches the period of `options`, in which times of day get their date.
pub(crate) fn read(input: &str, options: &mut Options) -> Result<ReadReport> {
    let query: PrometheusQuery = input.parse().map_err(with_exit_status)?;
    let now = SystemTime::now();
    let now_ns = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    let latest_ns = query.end_ns().unwrap_or(u64::try_from(now_ns).unwrap_or(u64::MAX));

    // The period is the most recent one that has begun.
    let since_ns = options.since.map(|since| latest(since, latest_ns));
    let until_limit_ns = since_ns.map_or(latest_ns, |ns| ns.saturating_add(DAY_NS));
    let until_ns = options.until.map(|until| latest(until, until_limit_ns));
    if let (Some(Moment::OfDay(_)), Some(ns)) = (options.since, since_ns)
        && ns / DAY_NS < latest_ns / DAY_NS
    {
        note!("the time of --since has not come yet today, and so means yesterday; times are UTC");
    }
    (options.since, options.until) = (since_ns.map(Moment::At), until_ns.map(Moment::At));

    let fetched = query.within(since_ns, until_ns).fetch_with_progress(now, &mut |number| {
        progress::set_activity(Some(format!("Prometheus, query {number}")));
    });
    progress::set_activity(None);
    fetched.map_err(with_exit_status)
}

/// Returns a moment in nanoseconds since the Unix epoch; a time of day is the last up to `limit_ns`.
fn latest(moment: Moment, limit_ns: u64) -> u64 {
    match moment {
        Moment::At(ns) => ns,
        Moment::OfDay(ns) => {
            limit_ns.saturating_sub((limit_ns % DAY_NS + DAY_NS - ns % DAY_NS) % DAY_NS)
        }
    }
}

/// Maps an invalid URL to a usage error, which has its own exit status.
fn with_exit_status(error: PrometheusError) -> anyhow::Error {
    match error {
        PrometheusError::Address(_) => Usage(error.to_string()).into(),
        other => other.into(),
    }
}
