//! Column mappings from the span tables of Jaeger v2 and SigNoz to the schema of the OpenTelemetry
//! Collector's exporter, in which all queries are written.
//!
//! A mapping becomes a subquery. ClickHouse pushes conditions into it and reads only the columns
//! that a query uses.

/// A span table schema.
pub(super) struct Schema {
    /// The columns that identify it.
    pub(super) required: &'static [&'static str],
    /// The table of trace time ranges, with the columns `trace_id`, `start` and `end`.
    pub(super) time_table: &'static str,
    pub(super) columns: &'static [Column],
}

/// A column of the Collector's schema, the source column that it needs, and its SQL expression. The
/// first entry whose source exists is used.
pub(super) type Column = (&'static str, &'static str, &'static str);

/// Jaeger's typed attribute lists as one map of strings. Keys of complex values have a type prefix.
macro_rules! jaeger_attributes {
    ($prefix:literal) => {
        concat!(
            "mapFromArrays(arrayConcat(`",
            $prefix,
            "str_attributes.key`, `",
            $prefix,
            "int_attributes.key`, `",
            $prefix,
            "double_attributes.key`, `",
            $prefix,
            "bool_attributes.key`, arrayMap(k -> replaceRegexpOne(k, '^@[a-z]+@', ''), `",
            $prefix,
            "complex_attributes.key`)), arrayConcat(`",
            $prefix,
            "str_attributes.value`, CAST(`",
            $prefix,
            "int_attributes.value`, 'Array(String)'), CAST(`",
            $prefix,
            "double_attributes.value`, 'Array(String)'), CAST(`",
            $prefix,
            "bool_attributes.value`, 'Array(String)'), `",
            $prefix,
            "complex_attributes.value`))"
        )
    };
}

/// The scalar attributes of each event or link, whose lists are arrays of tuples.
macro_rules! jaeger_nested_attributes {
    ($list:literal) => {
        concat!(
            "arrayMap((s, i, d, b) -> CAST(arrayConcat(arrayMap(p -> (p.1, p.2), s), \
             arrayMap(p -> (p.1, toString(p.2)), i), arrayMap(p -> (p.1, toString(p.2)), d), \
             arrayMap(p -> (p.1, toString(p.2)), b)), 'Map(String, String)'), `",
            $list,
            ".str_attributes`, `",
            $list,
            ".int_attributes`, `",
            $list,
            ".double_attributes`, `",
            $list,
            ".bool_attributes`)"
        )
    };
}

/// Jaeger v2's table `spans`.
const JAEGER: Schema = Schema {
    required: &["id", "trace_id", "name", "start_time", "duration"],
    time_table: "trace_id_timestamps",
    columns: &[
        ("Timestamp", "start_time", "start_time"),
        ("TraceId", "trace_id", "trace_id"),
        ("SpanId", "id", "id"),
        ("ParentSpanId", "parent_span_id", "parent_span_id"),
        ("TraceState", "trace_state", "trace_state"),
        ("SpanName", "name", "name"),
        ("SpanKind", "kind", "kind"),
        ("ServiceName", "service_name", "service_name"),
        ("ResourceAttributes", "resource_complex_attributes.key", jaeger_attributes!("resource_")),
        ("ScopeName", "scope_name", "scope_name"),
        ("ScopeVersion", "scope_version", "scope_version"),
        ("SpanAttributes", "complex_attributes.key", jaeger_attributes!("")),
        ("Duration", "duration", "duration"),
        ("StatusCode", "status_code", "status_code"),
        ("StatusMessage", "status_message", "status_message"),
        ("Events.Timestamp", "events.timestamp", "`events.timestamp`"),
        ("Events.Name", "events.name", "`events.name`"),
        ("Events.Attributes", "events.str_attributes", jaeger_nested_attributes!("events")),
        ("Links.TraceId", "links.trace_id", "`links.trace_id`"),
        ("Links.SpanId", "links.span_id", "`links.span_id`"),
        ("Links.TraceState", "links.trace_state", "`links.trace_state`"),
        ("Links.Attributes", "links.str_attributes", jaeger_nested_attributes!("links")),
    ],
};

/// A field of each link. SigNoz stores links as a JSON array that includes the parent.
macro_rules! signoz_links {
    ($field:literal) => {
        concat!(
            "arrayMap(l -> JSONExtractString(l, '",
            $field,
            "'), arrayFilter(\
             l -> JSONExtractString(l, 'refType') != 'CHILD_OF', JSONExtractArrayRaw(links)))"
        )
    };
}

/// SigNoz's table `signoz_index_v3`. Each event is a JSON object.
const SIGNOZ: Schema = Schema {
    required: &["timestamp", "trace_id", "span_id", "name", "duration_nano"],
    time_table: "distributed_trace_summary",
    columns: &[
        ("Timestamp", "timestamp", "timestamp"),
        ("TraceId", "trace_id", "trace_id"),
        ("SpanId", "span_id", "span_id"),
        ("ParentSpanId", "parent_span_id", "parent_span_id"),
        ("TraceState", "trace_state", "trace_state"),
        ("SpanName", "name", "name"),
        ("SpanKind", "kind_string", "kind_string"),
        ("ServiceName", "resource_string_service$$name", "`resource_string_service$$name`"),
        ("ServiceName", "resources_string", "resources_string['service.name']"),
        ("ResourceAttributes", "resources_string", "resources_string"),
        (
            "SpanAttributes",
            "attributes_bool",
            "mapFromArrays(arrayConcat(mapKeys(attributes_string), mapKeys(attributes_number), \
             mapKeys(attributes_bool)), arrayConcat(mapValues(attributes_string), \
             CAST(mapValues(attributes_number), 'Array(String)'), \
             CAST(mapValues(attributes_bool), 'Array(String)')))",
        ),
        ("SpanAttributes", "attributes_string", "attributes_string"),
        ("Duration", "duration_nano", "duration_nano"),
        ("StatusCode", "status_code_string", "status_code_string"),
        ("StatusMessage", "status_message", "status_message"),
        (
            "Events.Timestamp",
            "events",
            "arrayMap(e -> fromUnixTimestamp64Nano(JSONExtractInt(e, 'timeUnixNano')), events)",
        ),
        ("Events.Name", "events", "arrayMap(e -> JSONExtractString(e, 'name'), events)"),
        (
            "Events.Attributes",
            "events",
            "arrayMap(e -> JSONExtract(e, 'attributeMap', 'Map(String, String)'), events)",
        ),
        ("Links.TraceId", "links", signoz_links!("traceId")),
        ("Links.SpanId", "links", signoz_links!("spanId")),
    ],
};

pub(super) const SCHEMAS: [Schema; 2] = [JAEGER, SIGNOZ];
