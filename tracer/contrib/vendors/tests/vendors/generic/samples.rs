//! The same span from several producers.

pub(crate) const NODE: &str = include_str!("../samples/otel-js.txt");

pub(crate) const PYTHON: &str = include_str!("../samples/otel-python.txt");

pub(crate) const GO: &str = include_str!("../samples/otel-go.txt");

pub(crate) const CPP: &str = include_str!("../samples/otel-cpp.txt");

pub(crate) const REQUEST: &str = r#"{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},"scopeSpans":[{"scope":{"name":"http"},"spans":[{"traceId":"4bf92f3577b34da6a3ce929d0e0e4736","spanId":"00f067aa0ba902b7","parentSpanId":"53995c3f42cd8ad8","name":"GET /cart","kind":2,"startTimeUnixNano":"1790000000000000000","endTimeUnixNano":"1790000000005000000"}]}]}]}"#;

pub(crate) fn jaeger(trace_id: &str, span_id: &str) -> String {
    format!(
        r#"{{"data":[{{"traceID":"{trace_id}","spans":[{{"traceID":"{trace_id}","spanID":"{span_id}",
        "operationName":"GET /cart","references":[{{"refType":"CHILD_OF","traceID":"{trace_id}",
        "spanID":"53995c3f42cd8ad8"}}],"startTime":1790000000000000,"duration":5000,"tags":[],"logs":[],
        "processID":"p1"}}],"processes":{{"p1":{{"serviceName":"shop","tags":[]}}}}}}]}}"#
    )
}

pub(crate) const ZIPKIN: &str = r#"[{"traceId":"4bf92f3577b34da6a3ce929d0e0e4736","id":"00f067aa0ba902b7",
    "parentId":"53995c3f42cd8ad8","name":"GET /cart","timestamp":1790000000000000,"duration":5000,
    "localEndpoint":{"serviceName":"shop"}}]"#;
