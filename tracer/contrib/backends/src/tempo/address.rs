//! Parses a `tempo:` URL into a query.

use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use raftlens_http::Url;
use raftlens_model::TraceId;
use raftlens_net::internal::live::{TEMPO_SCHEME, time};
use serde_json::Value;

use super::TempoError;

/// A Tempo endpoint and query parameters, parsed with [`FromStr`].
#[derive(Clone, Debug, PartialEq)]
pub struct TempoQuery {
    pub(crate) base: Url,
    pub(crate) services: Vec<String>,
    pub(crate) min_duration: Option<Duration>,
    pub(crate) max_duration: Option<Duration>,
    pub(crate) query: Option<String>,
    pub(crate) lookback: Duration,
    /// The period instead of `lookback`, in nanoseconds since the Unix epoch.
    pub(crate) fixed_period_ns: Option<Range<u64>>,
    pub(crate) limit: usize,
    pub(crate) trace_ids: Vec<TraceId>,
    pub(crate) timeout: Duration,
}

impl FromStr for TempoQuery {
    type Err = TempoError;

    fn from_str(text: &str) -> Result<Self, TempoError> {
        let address = text.strip_prefix(TEMPO_SCHEME).unwrap_or(text);
        let mut base = Url::parse(address)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"))
            .ok_or_else(|| TempoError::Address("not an http:// or https:// URL".to_owned()))?;
        let pairs: Vec<(String, String)> = base.query_pairs().into_owned().collect();
        base.set_query(None);
        base.set_fragment(None);
        let mut query = TempoQuery {
            base,
            services: Vec::new(),
            fixed_period_ns: None,
            min_duration: None,
            max_duration: None,
            query: None,
            lookback: Duration::from_secs(3_600),
            limit: 200,
            trace_ids: Vec::new(),
            timeout: Duration::from_secs(60),
        };
        for (name, value) in pairs {
            let bad = || TempoError::Address(format!("invalid value in {name}={value}"));
            let duration =
                || raftlens_model::internal::duration::parse_duration(&value).ok_or_else(bad);
            match name.as_str() {
                "service" => query.services.push(value),
                "q" => query.query = Some(value),
                "minDuration" => query.min_duration = Some(duration()?),
                "maxDuration" => query.max_duration = Some(duration()?),
                "lookback" => query.lookback = duration()?,
                "timeout" => query.timeout = duration()?,
                "limit" => {
                    // Tempo parses the limit as a 32-bit integer.
                    let limit: u64 = value.parse().map_err(|_| bad())?;
                    query.limit = limit.min(i32::MAX as u64) as usize;
                }
                "traceID" => {
                    let id = u128::from_str_radix(&value, 16).map_err(|_| bad())?;
                    query.trace_ids.push(TraceId(id));
                }
                _ => return Err(TempoError::Address(format!("unknown parameter {name}"))),
            }
        }
        Ok(query)
    }
}

impl TempoQuery {
    /// Queried range of span start times, in nanoseconds since the Unix epoch.
    pub(crate) fn period_ns(&self, now_ns: u64) -> Range<u64> {
        let start_ns = now_ns.saturating_sub(time::ns(self.lookback));
        self.fixed_period_ns
            .clone()
            .unwrap_or(start_ns..now_ns.saturating_add(time::CLOCK_TOLERANCE_NS))
    }

    /// The query in TraceQL.
    pub(crate) fn trace_ql(&self) -> String {
        if let Some(query) = &self.query {
            return query.clone();
        }
        // TraceQL strings use JSON escaping.
        let services = self.services.iter().map(|name| Value::from(name.as_str()));
        let mut services: Vec<String> =
            services.map(|name| format!("resource.service.name = {name}")).collect();
        let service = if services.len() > 1 {
            Some(format!("({})", services.join(" || ")))
        } else {
            services.pop()
        };

        let limit = |sign: &str, duration: Option<Duration>| {
            duration.map(|duration| format!("traceDuration {sign} {}ns", duration.as_nanos()))
        };
        let all = [service, limit(">=", self.min_duration), limit("<=", self.max_duration)];
        format!("{{ {} }}", all.into_iter().flatten().collect::<Vec<_>>().join(" && "))
    }

    /// The baseline query: the traces that this one excludes for being faster than `minDuration`.
    /// `None` if it excludes none for that reason.
    pub fn faster(&self) -> Option<TempoQuery> {
        let is_search = self.trace_ids.is_empty() && self.query.is_none();
        let min = self.min_duration.filter(|_| is_search)?;
        Some(TempoQuery { min_duration: None, max_duration: Some(min), ..self.clone() })
    }

    /// Returns a query for one trace on the same server.
    pub fn with_trace_id(&self, id: TraceId) -> TempoQuery {
        TempoQuery { trace_ids: vec![id], ..self.clone() }
    }

    /// Maximum number of traces requested.
    pub fn limit(&self) -> usize {
        self.limit
    }
}
