//! Reads a response of Prometheus' query API, live or saved.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::Deserialize;

use super::labels::{Labels, identifying_labels};
use super::samples::{Samples, SamplesError};
use super::table::computed;

/// Maximum number of buckets of a native histogram; Prometheus' clients default to 160.
const NATIVE_BUCKETS_MAX: usize = 1_000;

/// The label in which a query keeps the name of a metric, which PromQL's functions and `or` drop.
pub const NAME_LABEL: &str = "raftlens_name";

#[derive(Deserialize)]
struct Response<'a> {
    #[serde(borrow)]
    data: Data<'a>,
    #[serde(default)]
    warnings: Vec<String>,
    /// A VictoriaMetrics cluster sets this instead of a warning.
    #[serde(default, rename = "isPartial")]
    is_partial: bool,
}

#[derive(Deserialize)]
struct Data<'a> {
    #[serde(borrow)]
    result: Vec<ResultSeries<'a>>,
}

/// A number, which the API writes as a string.
#[derive(Deserialize)]
struct Number<'a>(#[serde(borrow)] Cow<'a, str>);

/// A series of a matrix, or a sample of a vector. Times are in seconds since the Unix epoch.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ResultSeries<'a> {
    metric: Labels,
    #[serde(borrow)]
    values: Vec<(f64, Number<'a>)>,
    value: Option<(f64, Number<'a>)>,
    histograms: Vec<(f64, NativeHistogram<'a>)>,
    histogram: Option<(f64, NativeHistogram<'a>)>,
}

#[derive(Deserialize)]
struct NativeHistogram<'a> {
    #[serde(borrow)]
    count: Number<'a>,
    sum: Number<'a>,
    /// The boundary rule, the lower and the upper bound, and the count of each bucket in use.
    #[serde(default)]
    buckets: Vec<(u8, Number<'a>, Number<'a>, Number<'a>)>,
}

impl Number<'_> {
    fn get(&self) -> f64 {
        self.0.parse().unwrap_or(f64::NAN)
    }
}

/// Returns whether a JSON document begins like a result with samples.
pub(crate) fn is_response(prefix: &[u8]) -> bool {
    /// `resultType` is the first key of `data`; only `status` and `warnings` can precede it.
    const HEAD_BYTES: usize = 2_048;

    let head = prefix.iter().take(HEAD_BYTES).filter(|byte| !byte.is_ascii_whitespace());
    let head: Vec<u8> = head.copied().collect();
    let has = |text: &str| memchr::memmem::find(&head, text.as_bytes()).is_some();

    has(r#""result":[{"metric":"#) || has(r#""resultType":"matrix""#)
}

fn milliseconds(seconds: f64) -> u64 {
    (seconds * 1e3).round() as u64
}

impl Samples {
    /// Adds the series of one or more responses. `name` is the metric of those that have lost
    /// theirs; without it, they are values that the query has computed.
    ///
    /// # Errors
    ///
    /// Returns [`SamplesError::NoResult`] for any other JSON.
    pub fn add_responses(&mut self, json: &[u8], name: Option<&str>) -> Result<(), SamplesError> {
        for response in serde_json::Deserializer::from_slice(json).into_iter::<Response<'_>>() {
            let response = response.map_err(|error| SamplesError::NoResult(error.to_string()))?;
            for warning in response.warnings {
                self.warn_of_partial_answer(&warning);
            }
            if response.is_partial {
                self.warn_of_partial_answer("some storage nodes did not respond");
            }
            self.add_result(response.data.result, name);
        }
        Ok(())
    }

    fn add_result(&mut self, mut result: Vec<ResultSeries<'_>>, default_name: Option<&str>) {
        for series in &mut result {
            if let Some(name) = series.metric.remove(NAME_LABEL) {
                series.metric.insert("__name__".to_owned(), name);
            }
        }

        // A histogram that is stored in both forms counts once.
        let classic: BTreeSet<Labels> = result.iter().map(|series| series.metric.clone()).collect();

        for mut series in result {
            let name = series.metric.remove("__name__").or(default_name.map(str::to_owned));
            series.values.extend(series.value.take());
            series.histograms.extend(series.histogram.take());

            if let Some(name) = name.as_ref().filter(|_| !series.histograms.is_empty()) {
                let mut twin = series.metric.clone();
                twin.insert("__name__".to_owned(), format!("{name}_count"));
                if !classic.contains(&twin) {
                    self.add_native(name, &series);
                }
                continue;
            }

            let Some(index) = self.series_in_result(name.as_deref(), series.metric) else {
                continue;
            };
            for (seconds, value) in &series.values {
                self.push(index, (milliseconds(*seconds), value.get()));
            }
        }
    }

    /// Returns the index of a series. One without a name, or with that of a recording rule, has
    /// computed values, and all that describes it becomes its legend.
    fn series_in_result(&mut self, name: Option<&str>, mut labels: Labels) -> Option<usize> {
        if let Some(name) = name.filter(|name| !name.contains(':')) {
            return if self.add_member_id(name, &labels) {
                None
            } else {
                self.series_named(name, labels)
            };
        }

        // The rates of a histogram's buckets are no measure of anything by themselves.
        if labels.contains_key("le") {
            return None;
        }
        let others =
            labels.iter().filter(|(label, _)| !identifying_labels().any(|known| known == *label));
        let words = name.into_iter().chain(others.map(|(_, value)| value.as_str()));
        let legend = words.collect::<Vec<_>>().join(" ");

        labels.insert("__name__".to_owned(), legend.clone());
        self.series_of(computed(false), legend, labels)
    }

    /// Adds a native histogram as the series of a classic one, with a bucket for each bound in use.
    fn add_native(&mut self, name: &str, series: &ResultSeries<'_>) {
        let mut add =
            |suffix: &str, bound: Option<f64>, value: &dyn Fn(&NativeHistogram<'_>) -> f64| {
                let mut labels = series.metric.clone();
                labels.extend(bound.map(|bound| ("le".to_owned(), bound.to_string())));

                let Some(index) = self.series_named(&format!("{name}_{suffix}"), labels) else {
                    return;
                };
                for (seconds, histogram) in &series.histograms {
                    self.push(index, (milliseconds(*seconds), value(histogram)));
                }
            };

        add("sum", None, &|histogram| histogram.sum.get());
        add("count", None, &|histogram| histogram.count.get());
        add("bucket", Some(f64::INFINITY), &|histogram| histogram.count.get());

        let buckets = series.histograms.iter().flat_map(|(_, histogram)| &histogram.buckets);
        let bounds = buckets.flat_map(|(_, lower, upper, _)| [lower.get(), upper.get()]);
        let mut bounds: Vec<f64> =
            bounds.filter(|bound| bound.is_finite() && *bound > 0.0).collect();
        bounds.sort_by_key(|bound| bound.to_bits());
        bounds.dedup();

        for bound in bounds.iter().step_by(bounds.len().div_ceil(NATIVE_BUCKETS_MAX).max(1)) {
            add("bucket", Some(*bound), &|histogram| {
                let within = histogram.buckets.iter().filter(|bucket| bucket.2.get() <= *bound);
                within.map(|bucket| bucket.3.get()).sum()
            });
        }
    }
}
