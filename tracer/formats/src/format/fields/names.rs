//! Field name aliases for each part of a span, most reliable first. They are normalized as in
//! [`Record`](super::record::Record): lowercase, without separators.

use crate::format::parse::keys::normalize_key;
use crate::format::time::Unit;

pub const TRACE_ID: &[&str] = &[
    "traceid",
    "trace.id",
    "trace.traceid",
    "context.traceid",
    "spancontext.traceid",
    // Sentry
    "contexts.trace.traceid",
    // Application Insights
    "operationid",
    // Grafana's frames
    "traceidhidden",
    "traceidlow",
    // Braintrust
    "rootspanid",
];
/// Run ids of job, workflow and agent systems. For latency analysis, a run is a trace.
pub const RUN_ID: &[&str] = &[
    "runid",
    "pipeline.id",
    "pipelineid",
    "dagrunid",
    "flowrunid",
    "workflowrunid",
    "workflowid",
    "workflowname",
    "executionid",
    "buildid",
    "sessionid",
    "requestid",
    "correlationid",
    // Kubernetes, and what runs in it
    "metadata.uid",
];
pub const SPAN_ID: &[&str] = &[
    "spanid",
    "span.id",
    "context.spanid",
    "spancontext.spanid",
    "trace.spanid",
    "transaction.id",
    "contexts.trace.spanid",
    "id",
    // New Relic
    "guid",
    // Sentry's traces
    "eventid",
];
/// Names that can only mean a span id.
pub const SPAN_ID_ALONE: &[&str] = &["spanid", "span.id", "context.spanid", "spancontext.spanid"];
pub const PARENT_ID: &[&str] = &[
    "parentspanid",
    "parentid",
    "parent.id",
    "parent.spanid",
    "trace.parentid",
    "parentspancontext.spanid",
    "contexts.trace.parentspanid",
    "operationparentid",
    // OpenObserve
    "referenceparentspanid",
    // LangSmith and Langfuse
    "parentrunid",
    "parentobservationid",
    "attributes.parent.id",
    // Dynatrace, Lightstep and Braintrust
    "span.parentid",
    "tags.parentspanguid",
    "spanparents",
    "parentspan",
    "parent",
    // Argo's steps
    "boundaryid",
];
pub const NAME: &[&str] = &[
    "name",
    // OpenCensus
    "name.value",
    "spanname",
    "operationname",
    "displayname.value",
    "displayname",
    "span.name",
    "transaction.name",
    // Weave
    "opname",
    "operation",
    "span",
    // SkyWalking
    "endpointname",
    // Sentry's transactions, and the spans in them
    "transaction",
    "description",
    // Datadog
    "resourcename",
    // OpenAI's agents
    "spandata.name",
    "spandata.type",
    // New Relic
    "attributes.name",
    "methodname",
    "op",
    // Agent and workflow events only name their operation.
    "toolname",
    "stepname",
    "taskname",
    "functionname",
    "agentname",
    "eventname",
    "eventtype",
    "spanattributes.name",
    "label",
    "title",
    "taskid",
    "phasetype",
    "task",
    "step",
    "stage",
    "job",
];
/// Fields that hold a request's route or URL.
pub const URL_KEYS: &[&str] = &["route", "path", "endpoint", "uri", "url"];
pub const START: &[&str] = &[
    "starttimeunixnano",
    "starttime",
    "start",
    "starttimestamp",
    "starttimemillis",
    "timestamp",
    "startns",
    "startus",
    "startms",
    "startedat",
    "started",
    "startat",
    "startts",
    "startedts",
    "startdatetime",
    "startunix",
    "startepoch",
    "starttimeunix",
    "startunixtime",
    "beginunixtime",
    "starttimeepoch",
    "spanstart",
    "spanstarttime",
    "timestart",
    "tsstart",
    "tstart",
    "t0",
    "startdate",
    "begin",
    "begintime",
    "time",
    "date",
    "datetime",
    "ts",
    "timegenerated",
    "metrics.start",
    "time.start",
    "timing.start",
    "timestampstart",
    "attributes.timestamp",
    "createdat",
    "scheduledat",
    // Turborepo
    "execution.starttime",
];
pub const END: &[&str] = &[
    "endtimeunixnano",
    "endtime",
    "end",
    "endtimestamp",
    "endns",
    "endus",
    "endms",
    "endedat",
    "ended",
    "endat",
    "endts",
    "endedts",
    "enddatetime",
    "endunix",
    "endepoch",
    "endtimeunix",
    "endtimeepoch",
    "spanend",
    "spanendtime",
    "timeend",
    "tsend",
    "tend",
    "t1",
    "closedat",
    "enddate",
    "completedat",
    "completedtime",
    "completiontime",
    "completed",
    "stop",
    "stoptime",
    "stoppedat",
    "stopped",
    "finish",
    "finishtime",
    "finishedat",
    "finished",
    "metrics.end",
    "time.end",
    "timing.end",
    "timestampend",
    // Nextflow
    "complete",
    "execution.endtime",
];
/// Names of durations, without the unit suffix.
pub const DURATION: &[&str] =
    &["duration", "latency", "elapsed", "elapsedtime", "took", "responsetime"];
/// Unit suffixes of time fields.
const UNITS: &[(&str, Unit)] = &[
    ("unixnano", Unit::Nanos),
    ("nanoseconds", Unit::Nanos),
    ("nanosecond", Unit::Nanos),
    ("nanos", Unit::Nanos),
    ("nano", Unit::Nanos),
    ("nsecs", Unit::Nanos),
    ("nsec", Unit::Nanos),
    ("ns", Unit::Nanos),
    ("microseconds", Unit::Micros),
    ("microsecond", Unit::Micros),
    ("micros", Unit::Micros),
    ("micro", Unit::Micros),
    ("usecs", Unit::Micros),
    ("usec", Unit::Micros),
    ("us", Unit::Micros),
    ("\u{b5}s", Unit::Micros),
    ("\u{3bc}s", Unit::Micros),
    ("milliseconds", Unit::Millis),
    ("millisecond", Unit::Millis),
    ("millis", Unit::Millis),
    ("milli", Unit::Millis),
    ("msecs", Unit::Millis),
    ("msec", Unit::Millis),
    ("ms", Unit::Millis),
    ("seconds", Unit::Seconds),
    ("second", Unit::Seconds),
    ("secs", Unit::Seconds),
    ("sec", Unit::Seconds),
    ("s", Unit::Seconds),
];
/// Allowed prefixes of duration names.
const DURATION_PREFIXES: &[&str] =
    &["span.", "transaction.", "attributes.", "attributes.custom.", "custom."];

/// Returns the unit in a duration's name: `duration_ms`, `Duration (ms)`, `latency.us`.
pub fn unit_of_duration(path: &str) -> Option<Unit> {
    // The Elastic Common Schema defines its own unit.
    if path == "event.duration" {
        return Some(Unit::Nanos);
    }
    let bare =
        DURATION_PREFIXES.iter().find_map(|enclosing| path.strip_prefix(enclosing)).unwrap_or(path);
    unit_suffix(bare, DURATION)
}

/// Returns the unit in the name of an offset from the trace's start: `offset_ms`.
pub fn unit_of_offset(path: &str) -> Option<Unit> {
    unit_suffix(path, &["offset", "startoffset", "relativestart"])
}

/// Returns the unit suffix after one of `names`.
pub fn unit_suffix(path: &str, names: &[&str]) -> Option<Unit> {
    names.iter().find_map(|name| {
        let rest = path.strip_prefix(name)?;
        let unit = rest.strip_prefix('.').or_else(|| rest.strip_prefix("in")).unwrap_or(rest);
        unit_named(unit)
    })
}

/// Parses a lowercase unit name.
pub fn unit_named(word: &str) -> Option<Unit> {
    UNITS.iter().find(|(known, _)| *known == word).map(|(_, unit)| *unit)
}

/// Whether a field has one of these names, with or without a unit.
pub fn names_time(path: &str, names: &[&str]) -> bool {
    names.contains(&path) || without_unit(path).is_some_and(|bare| names.contains(&bare))
}

/// Returns the unit suffix of a time field that is one of `names`: `start_ms`.
pub fn unit_of_time(path: &str, names: &[&str]) -> Option<Unit> {
    let is_match = |(unit, _): &&(&str, Unit)| {
        path.strip_suffix(unit).is_some_and(|bare| names.contains(&bare.trim_end_matches('.')))
    };
    UNITS.iter().find(is_match).map(|(_, unit)| *unit)
}

/// Strips the unit or zone suffix from a time field's name: `start_time_us`, `timestamp [UTC]`.
fn without_unit(path: &str) -> Option<&str> {
    let units = UNITS.iter().map(|(unit, _)| *unit).chain(["utc", "local", "epoch", "iso"]);
    let bare = units.into_iter().find_map(|unit| path.strip_suffix(unit))?;
    Some(bare.strip_suffix('.').unwrap_or(bare)).filter(|bare| !bare.is_empty())
}

pub const KIND: &[&str] = &["kind", "spankind", "span.kind", "otelkind", "itemtype"];
pub const STATUS_MESSAGE: &[&str] = &[
    "status.message",
    "status.description",
    "statusmessage",
    "statusdescription",
    "spanstatusmessage",
    "error.message",
    "error.msg",
    "errormessage",
    "meta.error.message",
    "meta.error.msg",
    "exception.message",
    "statusdetails.message",
    "failuremessage",
    "failurereason",
    "exception",
    "error",
    "message",
];
pub const SERVICE: &[&str] = &[
    "service.name",
    "servicename",
    "process.servicename",
    "service",
    "cloudrolename",
    "approlename",
    "localendpoint.servicename",
    // OpenCensus
    "node.serviceinfo.name",
    // SkyWalking
    "servicecode",
    // New Relic and Sentry
    "entity.name",
    "dt.service.name",
    "projectslug",
    "attributes.service.name",
    "common.attributes.service.name",
    "attributes.resource.attributes.service.name",
    // Research data sets name the location instead.
    "appname",
    "podname",
    "cmdbid",
];
pub const RESOURCE: &[&str] = &[
    "resource.attributes",
    "resource.attrs",
    "resourceattributes",
    "process.tags",
    "resource",
    "resources",
    // SigNoz
    "resourcesstring",
    "resourcestagsmap",
];
pub const ATTRIBUTES: &[&str] = &[
    "attributes",
    "spanattributes",
    "recordattributes",
    "attribute",
    "tags",
    "tag",
    "meta",
    "metrics",
    "labels",
    // SigNoz has a column for each type.
    "tagmap",
    "stringtagmap",
    "numbertagmap",
    "booltagmap",
    "attributesstring",
    "attributesnumber",
    "attributesbool",
];
/// Returns whether a field holds parts of a span: attributes, events, or what the span belongs to.
pub fn holds_parts(key: &str) -> bool {
    const OTHERS: [&str; 7] =
        ["metadata", "events", "logs", "links", "references", "process", "status"];
    let key = normalize_key(key);
    [RESOURCE, ATTRIBUTES, &OTHERS].iter().any(|names| names.contains(&&*key))
}

pub const SCOPE: &[&str] = &[
    "instrumentationscope.name",
    "instrumentationlibrary.name",
    "scope.name",
    "scopename",
    "instrlib",
];
pub const SCOPE_VERSION: &[&str] = &[
    "instrumentationscope.version",
    "instrumentationlibrary.version",
    "scope.version",
    "scopeversion",
];
