//! The names that programs give to the parts of a span, as [`Record`](super::record::Record) has them:
//! in small letters, without what stands between words, the surest first.

use crate::format::builder::plain_durations::Unit;

pub(super) const TRACE_ID: &[&str] = &[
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
/// What a program that runs jobs, workflows or agents calls one run, which is a trace to whoever asks where
/// its time went.
pub(super) const RUN_ID: &[&str] = &[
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
pub(super) const SPAN_ID: &[&str] = &[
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
/// Names of a span's id that no other id has.
pub(super) const SPAN_ID_ALONE: &[&str] =
    &["spanid", "span.id", "context.spanid", "spancontext.spanid"];
pub(super) const PARENT_ID: &[&str] = &[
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
pub(super) const NAME: &[&str] = &[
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
    // Events of agents and workflows have only the name of what was done.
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
pub(super) const START: &[&str] = &[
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
pub(super) const END: &[&str] = &[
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
/// What durations are called, before their unit.
pub(super) const DURATION: &[&str] =
    &["duration", "latency", "elapsed", "elapsedtime", "took", "responsetime"];
/// What people write behind the name of a time.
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
/// What may stand before the name of a duration.
const AROUND_DURATION: &[&str] =
    &["span.", "transaction.", "attributes.", "attributes.custom.", "custom."];

/// The unit that a field names if it is a duration: `duration_ms`, `Duration (ms)`, `latency.us`.
pub(super) fn unit_of_duration(path: &str) -> Option<Unit> {
    // Elastic's common fields have their own rule.
    if path == "event.duration" {
        return Some(Unit::Nanos);
    }
    let bare = AROUND_DURATION.iter().find_map(|around| path.strip_prefix(around)).unwrap_or(path);
    unit_behind(bare, DURATION)
}

/// The unit that a field names if it says how long after its trace a span began: `offset_ms`.
pub(super) fn unit_of_offset(path: &str) -> Option<Unit> {
    unit_behind(path, &["offset", "startoffset", "relativestart"])
}

/// The unit that stands behind one of `names`.
pub(super) fn unit_behind(path: &str, names: &[&str]) -> Option<Unit> {
    names.iter().find_map(|name| {
        let rest = path.strip_prefix(name)?;
        let unit = rest.strip_prefix('.').or_else(|| rest.strip_prefix("in")).unwrap_or(rest);
        unit_called(unit)
    })
}

/// The unit that a word in small letters stands for.
pub(super) fn unit_called(word: &str) -> Option<Unit> {
    UNITS.iter().find(|(known, _)| *known == word).map(|(_, unit)| *unit)
}

/// Whether a field has one of these names, with or without a unit.
pub(super) fn names_time(path: &str, names: &[&str]) -> bool {
    names.contains(&path) || without_unit(path).is_some_and(|bare| names.contains(&bare))
}

/// The unit behind the name of a time, if it is one of `names`: `start_ms`.
pub(super) fn unit_of_time(path: &str, names: &[&str]) -> Option<Unit> {
    let is_it = |(unit, _): &&(&str, Unit)| {
        path.strip_suffix(unit).is_some_and(|bare| names.contains(&bare.trim_end_matches('.')))
    };
    UNITS.iter().find(is_it).map(|(_, unit)| *unit)
}

/// The name of a time without the unit or zone that may stand behind it: `start_time_us`,
/// `timestamp [UTC]`.
fn without_unit(path: &str) -> Option<&str> {
    let units = UNITS.iter().map(|(unit, _)| *unit).chain(["utc", "local", "epoch", "iso"]);
    let bare = units.into_iter().find_map(|unit| path.strip_suffix(unit))?;
    Some(bare.strip_suffix('.').unwrap_or(bare)).filter(|bare| !bare.is_empty())
}

pub(super) const KIND: &[&str] = &["kind", "spankind", "span.kind", "otelkind", "itemtype"];
pub(super) const STATUS_MESSAGE: &[&str] = &[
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
pub(super) const SERVICE: &[&str] = &[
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
    // Tables that researchers share have the place instead.
    "appname",
    "podname",
    "cmdbid",
];
pub(super) const RESOURCE: &[&str] = &[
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
pub(super) const ATTRIBUTES: &[&str] = &[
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
/// Whether a field has parts of a span: attributes, events, or what it belongs to.
pub(super) fn holds_parts(key: &str) -> bool {
    const OTHERS: [&str; 7] =
        ["metadata", "events", "logs", "links", "references", "process", "status"];
    let key = super::record::plain(key);
    [RESOURCE, ATTRIBUTES, &OTHERS].iter().any(|names| names.contains(&&*key))
}

pub(super) const SCOPE: &[&str] = &[
    "instrumentationscope.name",
    "instrumentationlibrary.name",
    "scope.name",
    "scopename",
    "instrlib",
];
pub(super) const SCOPE_VERSION: &[&str] = &[
    "instrumentationscope.version",
    "instrumentationlibrary.version",
    "scope.version",
    "scopeversion",
];
