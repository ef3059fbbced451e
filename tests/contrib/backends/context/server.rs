//! Mocks of the searches of Jaeger and Tempo.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;

use raftlens_test_support::http::response;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Span, TraceId, TraceSet};
use serde_json::{Value, json};

/// Responds as Jaeger's API v3 does, with the current parameter names only.
pub(super) fn jaeger(all: &TraceSet, target: &str) -> Vec<u8> {
    let (path, parameters) = parse(target);
    let get = |name: &str| parameters.get(&format!("query.{name}")).map(String::as_str);
    let time = |name| get(name).unwrap().parse::<jiff::Timestamp>().unwrap().as_nanosecond() as u64;

    let ids = match path.strip_prefix("/api/v3/") {
        None => return response("404 Not Found", "no such page"),
        Some("services") => {
            return response("200 OK", json!({"services": ["store-1", "store-2", "store-3"]}));
        }
        Some("traces") => Search {
            service: get("serviceName"),
            operation: get("operationName"),
            min_duration: get("durationMin"),
            only_slow: get("attributes").is_some(),
            period_ns: time("startTimeMin")..=time("startTimeMax"),
            limit: get("searchDepth").unwrap().parse().unwrap(),
        }
        .run(all),
        Some(_) => id_in(path),
    };
    match ids.is_empty() {
        true => response("404 Not Found", json!({"error": {"message": "No traces found"}})),
        false => response("200 OK", format!("{{\"result\":{}}}", otlp(all, &ids))),
    }
}

/// Responds as Tempo does, to conjunctions of a service, a name and a duration.
pub(super) fn tempo(all: &TraceSet, target: &str) -> Vec<u8> {
    let (path, parameters) = parse(target);
    if path != "/api/search" {
        return response("200 OK", otlp(all, &id_in(path)));
    }

    let get =
        |start| Some(parameters["q"].split_once(start)?.1.split(' ').next()?.trim_matches('"'));
    let time = |name: &str| parameters[name].parse::<u64>().unwrap() * 1_000_000_000;
    let search = Search {
        service: get("service.name = "),
        operation: get(" name = "),
        min_duration: get(" duration >= "),
        only_slow: false,
        period_ns: time("start")..=time("end"),
        limit: parameters["limit"].parse().unwrap(),
    };
    let found: Value =
        search.run(all).iter().map(|id| json!({"traceID": id.to_string()})).collect();
    response("200 OK", json!({ "traces": found }))
}

struct Search<'a> {
    service: Option<&'a str>,
    operation: Option<&'a str>,
    min_duration: Option<&'a str>,
    only_slow: bool,
    period_ns: RangeInclusive<u64>,
    limit: usize,
}

impl Search<'_> {
    /// Returns the newest traces with a matching span.
    fn run(&self, all: &TraceSet) -> HashSet<TraceId> {
        let mut ids = HashSet::new();
        for span in all.spans.iter().rev().filter(|span| self.matches(all, span)) {
            if ids.len() < self.limit {
                ids.insert(span.trace_id);
            }
        }
        ids
    }

    fn matches(&self, all: &TraceSet, span: &Span) -> bool {
        let min_ns =
            self.min_duration.map_or(0, |text| text.trim_end_matches("ns").parse().unwrap());
        self.period_ns.contains(&span.start_ns)
            && all.resources[span.resource as usize].service_name() == self.service
            && self.operation.is_none_or(|name| *name == *span.name)
            && span.duration_ns() >= min_ns
            && (!self.only_slow || span.text("slow") == Some("true"))
    }
}

fn parse(target: &str) -> (&str, HashMap<String, String>) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let decode = |text: &str| {
        percent_encoding::percent_decode_str(&text.replace('+', " "))
            .decode_utf8_lossy()
            .into_owned()
    };
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    (path, pairs.map(|(name, value)| (decode(name), decode(value))).collect())
}

fn id_in(path: &str) -> HashSet<TraceId> {
    [TraceId(u128::from_str_radix(path.rsplit('/').next().unwrap(), 16).unwrap())].into()
}

fn otlp(all: &TraceSet, ids: &HashSet<TraceId>) -> String {
    let spans = all.spans.iter().filter(|span| ids.contains(&span.trace_id)).cloned().collect();
    let mut json = Vec::new();
    format::write(
        &TraceSet { resources: all.resources.clone(), spans },
        &mut json,
        Format::OtlpJson,
    )
    .unwrap();
    String::from_utf8(json).unwrap()
}
