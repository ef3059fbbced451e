//! One span, as each program writes it.

pub(crate) const NODE: &str = "{
  resource: {
    attributes: {
      'service.name': 'shop',
      'telemetry.sdk.language': 'nodejs'
    }
  },
  instrumentationScope: { name: 'http', version: undefined, schemaUrl: undefined },
  traceId: '4bf92f3577b34da6a3ce929d0e0e4736',
  parentSpanContext: {
    traceId: '4bf92f3577b34da6a3ce929d0e0e4736',
    spanId: '53995c3f42cd8ad8',
    traceFlags: 1
  },
  traceState: undefined,
  name: 'GET /cart',
  id: '00f067aa0ba902b7',
  kind: 1,
  timestamp: 1790000000000000,
  duration: 5000,
  attributes: { 'http.route': '/cart', items: 3 },
  status: { code: 2, message: 'no stock' },
  events: [ { name: 'retry', attributes: {}, time: [ 1790000000, 1000000 ], droppedAttributesCount: 0 } ],
  links: []
}
";

pub(crate) const PYTHON: &str = r#"{
    "name": "GET /cart",
    "context": {
        "trace_id": "0x4bf92f3577b34da6a3ce929d0e0e4736",
        "span_id": "0x00f067aa0ba902b7",
        "trace_state": "[]"
    },
    "kind": "SpanKind.SERVER",
    "parent_id": "0x53995c3f42cd8ad8",
    "start_time": "2026-09-21T14:13:20.000000Z",
    "end_time": "2026-09-21T14:13:20.005000Z",
    "status": { "status_code": "ERROR", "description": "no stock" },
    "attributes": { "http.route": "/cart", "items": 3 },
    "events": [ { "name": "retry", "timestamp": "2026-09-21T14:13:20.001000Z", "attributes": {} } ],
    "links": [],
    "resource": { "attributes": { "service.name": "shop" }, "schema_url": "" }
}
"#;

pub(crate) const GO: &str = r#"{"Name":"GET /cart","SpanContext":{"TraceID":"4bf92f3577b34da6a3ce929d0e0e4736","SpanID":"00f067aa0ba902b7","TraceFlags":"01","TraceState":"","Remote":false},"Parent":{"TraceID":"4bf92f3577b34da6a3ce929d0e0e4736","SpanID":"53995c3f42cd8ad8","TraceFlags":"01","TraceState":"","Remote":true},"SpanKind":2,"StartTime":"2026-09-21T16:13:20+02:00","EndTime":"2026-09-21T16:13:20.005+02:00","Attributes":[{"Key":"http.route","Value":{"Type":"STRING","Value":"/cart"}},{"Key":"items","Value":{"Type":"INT64","Value":3}}],"Events":[{"Name":"retry","Attributes":null,"DroppedAttributeCount":0,"Time":"2026-09-21T16:13:20.001+02:00"}],"Links":null,"Status":{"Code":"Error","Description":"no stock"},"DroppedAttributes":0,"DroppedEvents":0,"DroppedLinks":0,"ChildSpanCount":0,"Resource":[{"Key":"service.name","Value":{"Type":"STRING","Value":"shop"}}],"InstrumentationScope":{"Name":"http","Version":"","SchemaURL":"","Attributes":null}}
"#;

pub(crate) const CPP: &str = "{
  name          : GET /cart
  trace_id      : 4bf92f3577b34da6a3ce929d0e0e4736
  span_id       : 00f067aa0ba902b7
  tracestate    :\x20
  parent_span_id: 53995c3f42cd8ad8
  start         : 1790000000000000000
  duration      : 5000000
  description   : no stock
  span kind     : Server
  status        : Error
  attributes    :\x20
\thttp.route: /cart
\titems: 3
  events        :\x20
\t{
\t  name          : retry
\t  timestamp     : 1790000000001000000
\t  attributes    :\x20
\t}
  links         :\x20
  resources     :\x20
\ttelemetry.sdk.language: cpp
\tservice.name: shop
  instr-lib     : http-1.0
}
";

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
