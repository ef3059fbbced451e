//! Finds the members of stores in Prometheus, and fetches their series and those of their hosts.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::format::ReadReport;
use raftlens_formats::logs::metrics::{
    CONTAINER, HOST, PROCESS, Samples, Target, known_containers,
};
use raftlens_model::TraceSet;
use serde_json::Value;

use super::promql::{self, Query, one_of};
use super::{PrometheusError, PrometheusQuery};
use crate::live::http::{Http, headers};

/// Prefix of the environment variables for headers and certificates.
const VARIABLES: &str = "RAFTLENS_PROMETHEUS_";
/// Maximum size of a response in bytes: about five million samples.
const RESPONSE_BYTES_MAX: u64 = 128 << 20;
/// Maximum number of members; the queries name each of them, and must fit into a URL.
const MEMBERS_MAX: usize = 200;
/// The number of samples that all series together should have at most, which takes 100 MB.
const SAMPLES_MAX: u64 = 6_000_000;
/// The least and the greatest number of steps; Prometheus allows 11,000.
const STEPS: [u64; 2] = [60, 1_440];
/// The baseline is as long as the range, within these limits in seconds.
const BASELINE_S: [u64; 2] = [15 * 60, 6 * 3_600];
/// The time that is fetched after the range, in seconds: the longest usual scrape interval.
const MARGIN_S: u64 = 60;
const SECOND_NS: u64 = 1_000_000_000;

/// The queries of one fetch.
struct Session<'a> {
    query: &'a PrometheusQuery,
    http: Http,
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
    #[doc(hidden)]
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
            http: self.connect(true)?,
            period_s: start_s.saturating_sub(baseline_s)..last_s,
            samples: Samples::default(),
            sent: 0,
            progress,
        };
        session.fetch_all()?;

        let samples = session.samples;
        if samples.is_empty() {
            return Err(samples.warnings().next().map_or(PrometheusError::NoMetrics, failed));
        }
        let mut traces = TraceSet::default();
        samples.finish(Some(range_ns), &mut traces);
        Ok(ReadReport { traces, format: None, warnings: Vec::new(), error: None })
    }

    /// Asks the server whether it has Prometheus' API. Credentials are sent only if it demands some.
    #[doc(hidden)]
    pub fn is_served(&self) -> bool {
        let ask = |has_credentials| {
            let url = self.endpoint("query", &[("query", "1")]);
            self.connect(has_credentials).ok()?.get(&url).ok()
        };
        let response = ask(false).and_then(|response| match response.status().as_u16() {
            401 | 403 => ask(true),
            _ => Some(response),
        });

        let body = response.map(|response| response.into_body().take(1 << 16));
        let json = body.and_then(|body| serde_json::from_reader::<_, Value>(body).ok());
        json.is_some_and(|json| json["data"]["resultType"].is_string())
    }

    /// Returns the range in nanoseconds since the Unix epoch.
    fn range_ns(&self, now: SystemTime) -> Result<Range<u64>, PrometheusError> {
        let nanoseconds =
            |length: std::time::Duration| u64::try_from(length.as_nanos()).unwrap_or(u64::MAX);
        let end_ns =
            self.end_ns.unwrap_or(nanoseconds(now.duration_since(UNIX_EPOCH).unwrap_or_default()));
        let start_ns = self.start_ns.unwrap_or(end_ns.saturating_sub(nanoseconds(self.lookback)));

        if end_ns.saturating_sub(start_ns) < SECOND_NS {
            return Err(PrometheusError::Address("the time range is empty".to_owned()));
        }
        Ok(start_ns..end_ns)
    }

    fn connect(&self, has_credentials: bool) -> Result<Http, PrometheusError> {
        let invalid =
            |_| PrometheusError::Address(format!("{VARIABLES}HEADERS is not a list of name=value"));
        let headers =
            if has_credentials { headers(VARIABLES).map_err(invalid)? } else { Default::default() };
        Http::new(&self.base, VARIABLES, headers, self.timeout).map_err(failed)
    }

    fn endpoint(&self, name: &str, parameters: &[(&str, &str)]) -> raftlens_http::Url {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/api/v1/{name}", self.base.path().trim_end_matches('/')));
        url.query_pairs_mut().extend_pairs(parameters);
        url
    }
}

impl Session<'_> {
    fn fetch_all(&mut self) -> Result<(), PrometheusError> {
        let members = self.discover()?;
        if members.targets.is_empty() {
            return Ok(());
        }
        let steps = (SAMPLES_MAX / members.series.max(1)).clamp(STEPS[0], STEPS[1]);
        let step_s = (self.period_s.end - self.period_s.start).div_ceil(steps);

        // The user's matchers select the members, and so apply only to their own series.
        let own = [self.query.matchers.clone()];
        for store in &members.stores {
            self.fetch(promql::queries(store, &own, step_s), step_s)?;
        }
        self.fetch([promql::member_ids(&own, step_s)], step_s)?;

        let labels = |label: fn(&Target) -> &str| members.targets.iter().map(label);
        let mut processes = own[0].clone();
        processes.push(one_of("job", labels(|target| &target.job), ""));
        processes.push(one_of("instance", labels(|target| &target.instance), ""));
        self.fetch(promql::queries(PROCESS, &[processes], step_s), step_s)?;

        // A member without a pod label is found by its container, which also names its node.
        let names = known_containers().iter().map(String::as_str);
        let pods: Vec<&str> = labels(|target| &target.pod).filter(|pod| !pod.is_empty()).collect();
        let mut containers = vec![vec![one_of("container", names, "")]];
        containers.extend((!pods.is_empty()).then(|| vec![one_of("pod", pods, "")]));
        self.fetch(promql::queries(CONTAINER, &containers, step_s), step_s)?;

        let hosts = self.hosts(&members);
        if hosts.is_empty() {
            return Ok(());
        }
        self.fetch(promql::queries(HOST, &hosts, step_s), step_s)
    }

    /// Finds the targets of each store.
    fn discover(&mut self) -> Result<Members, PrometheusError> {
        let mut members = Members::default();
        let (seconds, time) =
            (self.period_s.end - self.period_s.start, self.period_s.end.to_string());

        for store in promql::stores() {
            let expression = promql::discovery(store, &self.query.matchers, seconds);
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

    /// Selects the machines of the members by each name that they or their containers have for them.
    fn hosts(&self, members: &Members) -> Vec<Vec<String>> {
        let targets = members.targets.iter().chain(self.samples.targets(CONTAINER));
        let names: BTreeSet<&str> = targets.flat_map(Target::hosts).collect();
        let matcher = |label, suffix| {
            vec![one_of(label, names.iter().copied().take(2 * MEMBERS_MAX), suffix)]
        };

        // Without a name, the matchers would select every host that lacks the label.
        if names.is_empty() {
            Vec::new()
        } else {
            vec![matcher("instance", "(:[0-9]+)?"), matcher("node", "")]
        }
    }

    fn fetch(
        &mut self,
        queries: impl IntoIterator<Item = Query>,
        step_s: u64,
    ) -> Result<(), PrometheusError> {
        // The last step is at the end of the period.
        let Range { start, end } = self.period_s;
        let start = end.saturating_sub((end - start).next_multiple_of(step_s));
        let [start, end, step] = [start, end, step_s].map(|seconds| seconds.to_string());

        for Query { expression, name } in queries {
            let parameters =
                [("query", &*expression), ("start", &start), ("end", &end), ("step", &step)];
            let body = self.send("query_range", &parameters)?;
            self.samples.add_responses(&body, name).map_err(failed)?;
        }
        Ok(())
    }

    /// Sends one query, and returns the body of the response.
    fn send(
        &mut self,
        endpoint: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Vec<u8>, PrometheusError> {
        self.sent += 1;
        (self.progress)(self.sent);

        let response = self.http.get(&self.query.endpoint(endpoint, parameters)).map_err(failed)?;
        let status = response.status();
        if !status.is_success() {
            let text = self.http.error_text(response.into_body());
            let json: Value = serde_json::from_str(&text).unwrap_or_default();
            return Err(failed(format!(
                "HTTP {status}: {}",
                json["error"].as_str().unwrap_or(text.trim())
            )));
        }

        let mut body = Vec::new();
        response.into_body().take(RESPONSE_BYTES_MAX + 1).read_to_end(&mut body).map_err(failed)?;
        if body.len() as u64 > RESPONSE_BYTES_MAX {
            let megabytes = RESPONSE_BYTES_MAX >> 20;
            return Err(failed(format!(
                "a response exceeds {megabytes} MiB; select fewer members with match="
            )));
        }
        Ok(body)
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

fn failed(error: impl ToString) -> PrometheusError {
    PrometheusError::Request(error.to_string())
}
