//! The options that decide which requests are analyzed and which are slow. `slow`, `explain` and `view`
//! share them, and so agree.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use raftlens_analysis::internal::prepare::parse_moment;
use raftlens_model::internal::duration::{parse_duration, parse_lookback};
use raftlens_tracer::analysis::{Analysis, Filter, Moment, Options};

use crate::args::usage::Usage;
use crate::input;
use crate::output::input_names::to_paste;

/// The arguments that become [`Options`].
#[derive(Debug, Args)]
pub(crate) struct AnalysisArgs {
    /// Compare with traces from a healthy period. May be repeated. By default, raftlens looks for a
    /// change point within the input.
    #[arg(long, value_name = "INPUT")]
    baseline: Vec<String>,
    /// Analyze requests from this time on, e.g. 30m (ago) or 14:02 (UTC). Also 15:02+01:00 and
    /// "2026-03-01 14:02". Earlier requests are the baseline, unless --baseline is given.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<Time>,
    /// Analyze requests before this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<Time>,
    /// In time series, tell the incident at this time. By default it is the ongoing or the worst one.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<Time>,
    /// Latency from which a request is slow, e.g. 5ms. By default it is chosen for each operation;
    /// for Raft reads it is 3 times the p50 of the read mode, and at least 1 ms.
    #[arg(long, value_name = "TIME", value_parser = parse_threshold)]
    threshold: Option<Duration>,
    /// Analyze only requests with a span of this service.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// Analyze only requests with a span of this name.
    #[arg(long, value_name = "NAME")]
    operation: Option<String>,
    /// Analyze only requests with this attribute. May be repeated.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_condition)]
    conditions: Vec<(String, String)>,
    /// Take the spans of this name as the requests. Use it below a long-lived root span, such as an
    /// accept loop. May be repeated.
    #[arg(long = "request-span", value_name = "NAME")]
    request_spans: Vec<String>,
}

/// A time, with its text for suggested commands.
#[derive(Clone, Debug)]
struct Time {
    moment: Moment,
    text: String,
    /// Whether it was given as a length before the present.
    is_relative: bool,
}

impl AnalysisArgs {
    /// Sets the options. The baseline, with any `more_baseline` inputs, is read and analyzed now.
    pub(crate) fn apply(&self, mut options: Options, more_baseline: &[String]) -> Result<Options> {
        options.threshold_ns =
            self.threshold.map(|threshold| u64::try_from(threshold.as_nanos()).unwrap_or(u64::MAX));
        options.since = self.since.as_ref().map(|time| time.moment);
        options.until = self.until.as_ref().map(|time| time.moment);
        options.at = self.at.as_ref().map(|time| time.moment);
        options.filter = self.filter()?;
        options.request_spans.clone_from(&self.request_spans);

        let inputs = [&self.baseline, more_baseline].concat();
        if !inputs.is_empty() {
            let mut baseline = input::analyze(&inputs, &options.for_baseline())?;
            baseline.take_traces();
            options.baseline = Some(Arc::new(baseline));
        }
        Ok(options)
    }

    /// Returns whether `--since` is a length before the present, such as `30m`.
    pub(crate) fn has_relative_start(&self) -> bool {
        self.since.as_ref().is_some_and(|time| time.is_relative)
    }

    fn filter(&self) -> Result<Filter> {
        let filter = self.service.iter().fold(Filter::default(), Filter::service);
        let filter = self.operation.iter().fold(filter, Filter::operation);
        let filter =
            self.conditions.iter().try_fold(filter, |all, (key, value)| all.attribute(key, value));
        Ok(filter.map_err(|error| Usage(format!("--where: {error}")))?)
    }

    /// Returns the arguments for a suggested command, each after a space.
    pub(crate) fn to_paste(&self, more_baseline: &[String]) -> String {
        let baseline = self.baseline.iter().chain(more_baseline);
        let mut given: Vec<(&str, String)> =
            baseline.map(|input| ("baseline", input.clone())).collect();
        given.extend(self.since.iter().map(|time| ("since", time.text.clone())));
        given.extend(self.until.iter().map(|time| ("until", time.text.clone())));
        given.extend(
            self.threshold.map(|time| ("threshold", format!("{time:?}").replace('µ', "u"))),
        );
        given.extend(self.service.clone().map(|name| ("service", name)));
        given.extend(self.operation.clone().map(|name| ("operation", name)));
        given.extend(self.request_spans.iter().map(|name| ("request-span", name.clone())));
        for (key, value) in &self.conditions {
            given.push((
                "where",
                crate::output::redaction::selected().text(&format!("{key}={value}")).into_owned(),
            ));
        }

        let words: Vec<String> =
            given.iter().map(|(flag, value)| format!(" --{flag} {}", to_paste(&[value]))).collect();
        words.concat()
    }
}

/// Whether all requests of the input are analyzed by themselves, so that a backend can count them.
pub(crate) fn is_unrestricted(options: &Options) -> bool {
    options.since.or(options.until).is_none()
        && options.filter.is_empty()
        && options.request_spans.is_empty()
        && options.baseline.is_none()
}

/// Fails if the filter left nothing to report.
pub(crate) fn check_selection(analysis: &Analysis) -> Result<()> {
    let has_spans_of_etcd = analysis.logs().is_some_and(|logs| logs.traced.count() > 0);
    if analysis.report().budgets.is_empty()
        && !has_spans_of_etcd
        && !analysis.options().filter.is_empty()
    {
        bail!(
            "no request matches --service, --operation and --where; without these options, `raftlens slow --verbose` lists the operations"
        );
    }
    Ok(())
}

fn parse_time(text: &str) -> Result<Time, String> {
    // `30m`, and `now-30m` as in Grafana.
    let length =
        text.trim_start_matches("now").trim_start_matches('-').trim_end_matches("ago").trim();
    let ago = if text == "now" { Some(Duration::ZERO) } else { parse_lookback(length) };

    let moment = match ago.and_then(|ago| u64::try_from(ago.as_nanos()).ok()) {
        Some(ago_ns) => Moment::At(input::backend::now_ns().saturating_sub(ago_ns)),
        None => {
            parse_moment(text).map_err(|expected| format!("a length such as 30m, or {expected}"))?
        }
    };
    Ok(Time { moment, text: text.to_owned(), is_relative: ago.is_some() })
}

fn parse_condition(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("a condition such as region=eu-2")?;
    Ok((key.to_owned(), value.to_owned()))
}

fn parse_threshold(text: &str) -> Result<Duration, String> {
    parse_duration(text).ok_or_else(|| "a time such as 5ms or 200us".to_owned())
}
