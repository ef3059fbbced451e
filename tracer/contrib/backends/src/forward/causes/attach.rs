//! Adds cause attributes to root spans, leaving everything else unchanged.

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, ArrayValue, KeyValue};
use opentelemetry_proto::tonic::trace::v1::Span;
use prost14::Message as _;
use raftlens_model::SpanId;
use raftlens_model::internal::parts::first_part;
use raftlens_net::internal::receiver::{Request, span_count};

use super::analysis::Found;
use super::{Cause, Sampler};

/// IDs of candidate root spans: those without a known parent.
pub(super) type Roots = Vec<SpanId>;

/// Adds causes to an export request and removes sampled-out spans. If nothing changes, the bytes
/// stay the same.
pub(super) fn finish(
    queued: &mut Request,
    roots: &Roots,
    found: &Found,
    sampler: Option<&mut Sampler>,
    mut on_cause: impl FnMut(&Cause),
) {
    let has_causes = roots.iter().any(|root| found.causes.contains_key(root));
    if !has_causes && sampler.is_none() {
        return;
    }
    let Ok(mut request) = ExportTraceServiceRequest::decode(queued.body.clone()) else { return };
    if let Some(sampler) = sampler {
        sampler.sample(&mut request, found);
        queued.spans = u32::try_from(span_count(&request)).unwrap_or(u32::MAX);
    }
    let scopes = request.resource_spans.iter_mut().flat_map(|resource| &mut resource.scope_spans);
    for span in scopes.flat_map(|scope| &mut scope.spans) {
        let id = span.span_id.as_slice().try_into().map(u64::from_be_bytes).unwrap_or_default();
        if let Some(cause) = found.causes.get(&SpanId(id)) {
            attach(span, cause);
            on_cause(cause);
        }
    }
    queued.body = request.encode_to_vec().into();
}

fn attach(span: &mut Span, cause: &Cause) {
    let text =
        |value: &str| AnyValue { value: Some(Value::StringValue(first_part(value).to_owned())) };
    let mut add = |key: &str, value: AnyValue| {
        span.attributes.push(KeyValue {
            key: key.to_owned(),
            value: Some(value),
            ..KeyValue::default()
        });
    };
    add("raftlens.verdict", text(cause.verdict));
    add("raftlens.cause", text(&cause.what));
    add("raftlens.cause.kind", text(cause.kind));
    add("raftlens.cause.sentence", text(&cause.sentence));
    if !cause.service.is_empty() {
        add("raftlens.cause.service", text(&cause.service));
    }
    if !cause.evidence.is_empty() {
        let values = cause.evidence.iter().map(|line| text(line)).collect();
        let value = Some(Value::ArrayValue(ArrayValue { values }));
        add("raftlens.cause.evidence", AnyValue { value });
    }
}
