//! Integer attributes that arrive as text, as a `u64` of tracing-opentelemetry does, change no result.

use raftlens_tracer::format::Format;
use raftlens_tracer::model::Value;

use super::matrix::{Kind, causes};
use crate::sandbox::Sandbox;

#[test]
#[ignore = "medium: slow without optimization"]
fn integers_as_text_give_the_same_report_and_charts_medium_test() {
    let (typed, untyped) = (Sandbox::new(), Sandbox::new());
    let name = Kind::Reads.create(&typed);

    let mut traces = typed.read(&name);
    for attribute in traces.spans.iter_mut().flat_map(|span| &mut span.attributes) {
        if let Some(number) = attribute.value.as_int() {
            attribute.value = Value::Str(number.to_string().into());
        }
    }
    untyped.write(&name, &traces, Format::OtlpProtobuf);

    let report = typed.json(&["slow", &name]);
    assert!(!causes(&report["findings"]).is_empty());
    assert_eq!(untyped.json(&["slow", &name]), report);
    for command in ["explain", "draw"] {
        let arguments = [command, &name, "-o", "-"];
        assert_eq!(untyped.stdout(&arguments), typed.stdout(&arguments), "{command}");
    }
}
