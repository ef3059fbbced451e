//! Finds the members of stores in Prometheus, and fetches their series and those of their hosts.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::ReadReport;
use raftlens_model::TraceSet;
use serde_json::Value;

use super::api::{Api, failed};
use super::promql::{self, Expression, Sampling, one_of};
use super::steps::Grid;
use super::{PrometheusError, PrometheusQuery};
use crate::readers::{CONTAINER, HOST, PROCESS, Samples, Target, known_containers};
use crate::rules::suspects::suspect_periods;

/// Maximum number of members; the queries name each of them.
const MEMBERS_MAX: usize = 200;
/// The number of samples that one response should have at most, which takes about 10 MB.
const RESPONSE_SAMPLES: u64 = 400_000;
/// A period of up to this many steps is short, as that around one incident is.
const SHORT_STEPS: u64 = 240;
/// The baseline is as long as the range, within these limits in seconds. The analysis looks half an
/// hour back for harmless repetitions of a cause.
const BASELINE_S: [u64; 2] = [30 * 60, 6 * 3_600];
/// The time that is fetched after the range, in seconds, for a range between two scrapes.
const MARGIN_S: u64 = 60;
const SECOND_NS: u64 = 1_000_000_000;

/// The queries of one fetch.
struct Session<'a> {
    query: &'a PrometheusQuery,
    api: Api<'a>,
    /// The range that was asked for, in nanoseconds since the Unix epoch.
    range_ns: Range<u64>,
    /// The range with its baseline, in seconds since the Unix epoch.
    period_s: Range<u64>,
    samples: Samples,
    sent: usize,
    progress: &'a mut dyn FnMut(usize),
}

/// The targets that export the metrics of a store.
#[derive(Default)]
struct Members {
    stores: Vec<&'static str>,
    targets: BTreeSet<Target>,
    /// The number of their series.
    series: u64,
}

impl PrometheusQuery {
    /// Fetches the metrics of the range and of a baseline before it, as one span per target. `now` is
    /// the default end of the range.
    pub fn fetch(&self, now: SystemTime) -> Result<ReadReport, PrometheusError> {
        self.fetch_with_progress(now, &mut |_| {})
    }

    /// Like [`fetch`](Self::fetch), and passes the number of each query to `progress`.
    pub fn fetch_with_progress(
        &self,
        now: SystemTime,
        progress: &mut dyn FnMut(usize),
    ) -> Result<ReadReport, PrometheusError> {
        let range_ns = self.range_ns(now)?;
        let (start_s, end_s) = (range_ns.start / SECOND_NS, range_ns.end.div_ceil(SECOND_NS));
        let baseline_s = (end_s - start_s).clamp(BASELINE_S[0], BASELINE_S[1]);

        // Prometheus would fill a step in the future with its latest samples.
        let now_s = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() + 1;
        let last_s = (end_s + MARGIN_S).min(now_s.max(start_s + 1));

        let mut session = Session {
            query: self,
            api: Api::connect(self, true)?,
            range_ns,
            period_s: start_s.saturating_sub(baseline_s)..last_s,
            samples: Samples::default(),
            sent: 0,
            progress,
        };
        session.fetch_all(now_s)?;

        let Session { samples, range_ns, .. } = session;
        if samples.is_empty() {
            return Err(samples.warnings().next().map_or(PrometheusError::NoMetrics, failed));
        }
        let mut traces = TraceSet::default();
        samples.finish(Some(range_ns), &mut traces);
        Ok(ReadReport { traces, format: None, warnings: Vec::new(), error: None })
    }

    /// Returns the range in nanoseconds since the Unix epoch.
    fn range_ns(&self, now: SystemTime) -> Result<Range<u64>, PrometheusError> {
        let nanoseconds =
            |length: std::time::Duration| u64::try_from(length.as_nanos()).unwrap_or(u64::MAX);
        let now_ns = nanoseconds(now.duration_since(UNIX_EPOCH).unwrap_or_default());
        let end_ns = self.end_ns.unwrap_or(now_ns);
        let start_ns = self.start_ns.unwrap_or(end_ns.saturating_sub(nanoseconds(self.lookback)));

        // What goes on now goes on at the end of a range that has not ended yet.
        let end_ns = if start_ns < now_ns { end_ns.min(now_ns) } else { end_ns };

        if end_ns.saturating_sub(start_ns) < SECOND_NS {
            return Err(PrometheusError::Address("the time range is empty".to_owned()));
        }
        Ok(start_ns..end_ns)
    }
}

impl Session<'_> {
    fn fetch_all(&mut self, now_s: u64) -> Result<(), PrometheusError> {
        let members = self.discover()?;
        if members.targets.is_empty() {
            return Ok(());
        }

        // Counters that only seem to stand still would end every ongoing incident.
        let newest_s = now_s.saturating_sub(self.api.delay_s());
        if self.range_ns.start / SECOND_NS < newest_s {
            self.period_s.end = self.period_s.end.min(newest_s);
            self.range_ns.end = self.range_ns.end.min(newest_s.saturating_mul(SECOND_NS));
        }

        // The containers name the hosts, so they come first.
        let grid = Grid::over(&self.period_s, members.series);
        self.fetch(&self.of_members(&members, grid.step_s), &grid, &members)?;
        self.fetch(&self.of_hosts(&members, grid.step_s), &grid, &members)?;
        if !grid.is_coarse() {
            return Ok(());
        }

        for fine in grid.around(&self.suspects_s(), members.series) {
            let Range { start, end } = fine.period_s;
            self.samples.remove(&(start * 1_000..end * 1_000 + 1));

            let mut expressions = self.of_members(&members, fine.step_s);
            expressions.extend(self.of_hosts(&members, fine.step_s));
            self.fetch(&expressions, &fine, &members)?;
        }
        Ok(())
    }

    /// Returns the periods that are worth a second pass, in seconds since the Unix epoch.
    fn suspects_s(&mut self) -> Vec<Range<u64>> {
        // What has only just begun is too short for a coarse step, and matters most.
        let end_s = self.range_ns.end / SECOND_NS;
        let latest_s = end_s.saturating_sub(MARGIN_S)..self.period_s.end;

        let suspects_ns = suspect_periods(self.samples.by_target(Some(self.range_ns.clone())));
        let suspects_s =
            suspects_ns.iter().map(|ns| ns.start / SECOND_NS..ns.end / SECOND_NS + MARGIN_S);
        std::iter::once(latest_s).chain(suspects_s).collect()
    }

    /// Returns the expressions for the members, their processes and their containers.
    fn of_members(&self, members: &Members, window_s: u64) -> Vec<Expression> {
        // The user's matchers select the members, and so apply only to their own series.
        let own = [self.query.matchers.clone()];
        let sampling = Sampling { selection: &own, window_s };
        let mut all: Vec<Expression> =
            members.stores.iter().flat_map(|store| sampling.expressions(store)).collect();
        all.push(sampling.member_ids());

        let labels = |label: fn(&Target) -> &str| members.targets.iter().map(label);
        let mut processes = own[0].clone();
        processes.push(one_of("job", labels(|target| &target.job), ""));
        processes.push(one_of("instance", labels(|target| &target.instance), ""));
        all.extend(Sampling { selection: &[processes], window_s }.expressions(PROCESS));

        // A member without a pod label is found by its container, which also names its node.
        let names = known_containers().iter().map(String::as_str);
        let pods: Vec<&str> = labels(|target| &target.pod).filter(|pod| !pod.is_empty()).collect();
        let mut containers = vec![vec![one_of("container", names, "")]];
        containers.extend((!pods.is_empty()).then(|| vec![one_of("pod", pods, "")]));
        all.extend(Sampling { selection: &containers, window_s }.expressions(CONTAINER));
        all
    }

    /// Returns the expressions for the machines, by each name that a member or its container has for one.
    fn of_hosts(&self, members: &Members, window_s: u64) -> Vec<Expression> {
        let targets = members.targets.iter().chain(self.samples.targets(CONTAINER));
        let names: BTreeSet<&str> = targets.flat_map(Target::hosts).collect();

        // Without a name, the matchers would select every host that lacks the label.
        if names.is_empty() {
            return Vec::new();
        }
        let matcher = |label, suffix| {
            vec![one_of(label, names.iter().copied().take(2 * MEMBERS_MAX), suffix)]
        };
        let selection = [matcher("instance", "(:[0-9]+)?"), matcher("node", "")];
        Sampling { selection: &selection, window_s }.expressions(HOST)
    }

    /// Finds the targets of each store.
    fn discover(&mut self) -> Result<Members, PrometheusError> {
        let mut members = Members::default();
        let (selection, time) = ([self.query.matchers.clone()], self.period_s.end.to_string());
        let sampling =
            Sampling { selection: &selection, window_s: self.period_s.end - self.period_s.start };

        for store in promql::stores() {
            let expression = sampling.discovery(store);
            let body = self.send("query", &[("query", &expression), ("time", &time)])?;
            let json: Value = serde_json::from_slice(&body).unwrap_or_default();
            let rows = json["data"]["result"].as_array().ok_or_else(|| {
                failed("the response is not a query result; check the URL's port and path")
            })?;

            for warning in
                json["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str)
            {
                self.samples.warn_of_partial_answer(warning);
            }
            for row in rows {
                let labels = serde_json::from_value(row["metric"].clone()).unwrap_or_default();
                members.targets.insert(Target::from_labels(&labels));
                let series = row["value"][1].as_str().and_then(|count| count.parse().ok());
                members.series = members.series.saturating_add(series.unwrap_or(0));
            }
            members.stores.extend((!rows.is_empty()).then_some(store));
        }

        if members.targets.len() > MEMBERS_MAX {
            return Err(too_many(&members));
        }
        Ok(members)
    }

    /// Fetches expressions in as few queries as the size of a response allows.
    fn fetch(
        &mut self,
        expressions: &[Expression],
        grid: &Grid,
        members: &Members,
    ) -> Result<(), PrometheusError> {
        // The buckets of one histogram are a large response by themselves, unless the period is short.
        let (large, small): (Vec<&Expression>, Vec<&Expression>) = expressions
            .iter()
            .partition(|own| own.histogram.is_some() && grid.steps() > SHORT_STEPS);
        for Expression { text, histogram } in large {
            self.fetch_one(text, *histogram, grid)?;
        }

        let queries = members.series.saturating_mul(grid.steps()).div_ceil(RESPONSE_SAMPLES).max(1);
        let per_query = (small.len() as u64).div_ceil(queries).max(1);
        for chunk in small.chunks(per_query as usize) {
            self.fetch_one(&promql::union(chunk.iter().map(|own| &own.text)), None, grid)?;
        }
        Ok(())
    }

    /// Sends a range query. `name` is its metric, if it has only one.
    fn fetch_one(
        &mut self,
        query: &str,
        name: Option<&str>,
        grid: &Grid,
    ) -> Result<(), PrometheusError> {
        let [start, end, step] = [grid.period_s.start, grid.period_s.end, grid.step_s]
            .map(|seconds| seconds.to_string());
        let body = self.send(
            "query_range",
            &[("query", query), ("start", &start), ("end", &end), ("step", &step)],
        )?;
        self.samples.add_responses(&body, name).map_err(failed)
    }

    fn send(
        &mut self,
        endpoint: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Vec<u8>, PrometheusError> {
        self.sent += 1;
        (self.progress)(self.sent);
        self.api.send(endpoint, parameters)
    }
}

/// Returns the error that asks for one of the clusters.
fn too_many(members: &Members) -> PrometheusError {
    /// The number of examples in the message.
    const EXAMPLES: usize = 5;

    let describe = |target: &Target| {
        let labels =
            [("cluster", &target.cluster), ("namespace", &target.namespace), ("job", &target.job)];
        let known = labels.into_iter().filter(|(_, value)| !value.is_empty());
        known.map(|(name, value)| format!("{name}={value:?}")).collect::<Vec<_>>().join(",")
    };
    let clusters: BTreeSet<String> = members.targets.iter().map(describe).collect();

    failed(format!(
        "it has {} members, and the limit is {MEMBERS_MAX}; add ?match= with one of: {}",
        members.targets.len(),
        clusters.into_iter().take(EXAMPLES).collect::<Vec<_>>().join("; ")
    ))
}
