//! Reads an input that is the URL of a Prometheus, or of a member's `/metrics`.

use std::time::SystemTime;

use anyhow::Result;
use raftlens_metrics::prometheus::{
    PROMETHEUS_SCHEME, PrometheusError, PrometheusQuery, fetch_dump,
};
use raftlens_net::internal::live::dump_url;
use raftlens_tracer::analysis::{Moment, Options};
use raftlens_tracer::format::ReadReport;

use crate::args::usage::Usage;
use crate::input::backend::now_ns;
use crate::output::input_names::answers;
use crate::output::{note, progress};

const DAY_NS: u64 = 86_400_000_000_000;
/// The time that is read before and after that of `--at`, in nanoseconds: an hour, as by default.
const AROUND_NS: u64 = 30 * 60 * 1_000_000_000;

/// Returns whether the answer for an input changes as time passes.
#[cfg(feature = "net")]
pub(crate) fn is_open_ended(input: &str, options: &Options) -> bool {
    let query = input.parse::<PrometheusQuery>().ok().filter(|_| is_prometheus(input));
    options.until.or(options.at).is_none()
        && query.is_some_and(|query| query.end_ns().or(query.at_ns()).is_none())
}

/// Returns whether an input is a Prometheus or a `/metrics` page. A plain URL that could be one is asked, once.
pub(crate) fn is_prometheus(input: &str) -> bool {
    if input.starts_with(PROMETHEUS_SCHEME) || dump_url(input).is_some() {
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
    if dump_url(input).is_some() {
        return Ok(fetch_dump(input)?);
    }
    let query: PrometheusQuery = input.parse().map_err(with_exit_status)?;
    let latest_ns = query.end_ns().unwrap_or_else(now_ns);

    // A time alone selects the hour around it.
    options.at = options.at.or(query.at_ns().map(Moment::At));
    if let Some(at) =
        options.at.filter(|_| options.since.or(options.until).is_none() && !query.has_range())
    {
        let at_ns = at.last_until(latest_ns);
        options.since = Some(Moment::At(at_ns.saturating_sub(AROUND_NS)));
        options.until = Some(Moment::At(at_ns.saturating_add(AROUND_NS)));
    }

    // The period is the most recent one that has begun.
    let since_ns = options.since.map(|since| since.last_until(latest_ns));
    let until_limit_ns = since_ns.map_or(latest_ns, |ns| ns.saturating_add(DAY_NS));
    let until_ns = options.until.map(|until| until.last_until(until_limit_ns));
    if let (Some(Moment::OfDay(_)), Some(ns)) = (options.since, since_ns)
        && ns / DAY_NS < latest_ns / DAY_NS
    {
        note!("the time of --since has not come yet today, and so means yesterday; times are UTC");
    }
    (options.since, options.until) = (since_ns.map(Moment::At), until_ns.map(Moment::At));

    let fetched =
        query.within(since_ns, until_ns).fetch_with_progress(SystemTime::now(), &mut |number| {
            progress::set_activity(Some(format!("Prometheus, query {number}")));
        });
    progress::set_activity(None);
    fetched.map_err(with_exit_status)
}

/// Maps an invalid URL to a usage error, which has its own exit status.
fn with_exit_status(error: PrometheusError) -> anyhow::Error {
    match error {
        PrometheusError::Address(_) => Usage(error.to_string()).into(),
        other => other.into(),
    }
}
