//! Parses a Zipkin span from JSON of either version, or from version 1 Thrift printed as JSON. Keys
//! may come in any order, unknown keys are ignored, and `null` means absent.

use raftlens_model::internal::fault::Parsed;

use crate::format::parse::ids::ForeignId;
use crate::format::parse::json::Cursor;
use crate::format::parse::plain::{Plain, Text};

/// Initial capacity, which suffices for the tags of most spans.
const COMMON_TAGS: usize = 16;

/// A parsed span, before conversion to the model.
#[derive(Clone, Default)]
pub(super) struct RawSpan<'a> {
    pub(super) trace_id: ForeignId<'a>,
    pub(super) id: ForeignId<'a>,
    pub(super) parent_id: ForeignId<'a>,
    pub(super) kind: Text<'a>,
    pub(super) name: Text<'a>,
    /// In microseconds, like all Zipkin times.
    pub(super) timestamp: Option<u64>,
    pub(super) duration: Option<u64>,
    pub(super) local_endpoint: Option<Endpoint<'a>>,
    pub(super) remote_endpoint: Option<Endpoint<'a>>,
    pub(super) annotations: Vec<Annotation<'a>>,
    /// Tags in file order. Values should be strings; others are kept as their JSON.
    pub(super) tags: Vec<(Text<'a>, Plain<'a>)>,
    pub(super) shared: Option<bool>,
    pub(super) debug: Option<bool>,
    /// Version 1 only.
    pub(super) binary_annotations: Option<Vec<BinaryAnnotation<'a>>>,
}

#[derive(Clone, Default)]
pub(super) struct Endpoint<'a> {
    pub(super) service_name: Text<'a>,
    pub(super) ipv4: Text<'a>,
    pub(super) ipv6: Text<'a>,
    pub(super) port: Option<u32>,
}

#[derive(Clone, Default)]
pub(super) struct Annotation<'a> {
    pub(super) timestamp: Option<u64>,
    pub(super) value: Text<'a>,
    /// Version 1 only; Thrift calls it `host`.
    pub(super) endpoint: Option<Endpoint<'a>>,
}

/// A version 1 tag, or the address of the remote side of a call.
#[derive(Clone, Default)]
pub(super) struct BinaryAnnotation<'a> {
    pub(super) key: Text<'a>,
    pub(super) value: Plain<'a>,
    /// Whether it is from Thrift, which alone states a type and encodes the value in base64.
    pub(super) is_of_thrift: bool,
    pub(super) endpoint: Option<Endpoint<'a>>,
}

impl<'a> RawSpan<'a> {
    /// Parses the next span.
    pub(super) fn read(cursor: &mut Cursor<'a>) -> Parsed<Self> {
        let mut span = RawSpan::default();
        cursor.object("a Zipkin span", |cursor, key| {
            match key {
                b"traceId" | b"trace_id" => span.trace_id = cursor.foreign_id(32)?,
                b"id" => span.id = cursor.foreign_id(16)?,
                b"parentId" | b"parent_id" => span.parent_id = cursor.foreign_id(16)?,
                b"kind" => span.kind = cursor.label()?,
                b"name" => span.name = cursor.label()?,
                b"timestamp" => span.timestamp = cursor.int_if_any()?,
                b"duration" => span.duration = cursor.int_if_any()?,
                b"localEndpoint" => span.local_endpoint = endpoint(cursor)?,
                b"remoteEndpoint" => span.remote_endpoint = endpoint(cursor)?,
                b"annotations" => span.annotations = list(cursor, annotation)?,
                b"tags" => {
                    span.tags.reserve_exact(COMMON_TAGS);
                    cursor.named("an object of tags", |cursor, key| {
                        span.tags.push((key, cursor.plain_value()?));
                        Ok(())
                    })?;
                }
                b"shared" => span.shared = cursor.truth()?,
                b"debug" => span.debug = cursor.truth()?,
                b"binaryAnnotations" | b"binary_annotations" if !cursor.null()? => {
                    span.binary_annotations = Some(list(cursor, binary_annotation)?);
                }
                b"binaryAnnotations" | b"binary_annotations" => {}
                _ => cursor.skip()?,
            }
            Ok(())
        })?;
        Ok(span)
    }
}

/// Parses an array, skipping `null` elements.
fn list<'a, T>(
    cursor: &mut Cursor<'a>,
    mut read: impl FnMut(&mut Cursor<'a>) -> Parsed<T>,
) -> Parsed<Vec<T>> {
    let mut all = Vec::new();
    cursor.list("a list of annotations", |cursor| {
        if !cursor.null()? {
            all.push(read(cursor)?);
        }
        Ok(())
    })?;
    Ok(all)
}

fn endpoint<'a>(cursor: &mut Cursor<'a>) -> Parsed<Option<Endpoint<'a>>> {
    if cursor.null()? {
        return Ok(None);
    }
    let mut endpoint = Endpoint::default();
    cursor.object("an endpoint with serviceName", |cursor, key| {
        match key {
            b"serviceName" | b"service_name" => endpoint.service_name = cursor.label()?,
            b"ipv4" => endpoint.ipv4 = cursor.label()?,
            b"ipv6" => endpoint.ipv6 = cursor.label()?,
            b"port" => {
                // Thrift has no unsigned numbers.
                let port: Option<i64> = cursor.int_if_any()?;
                let unsigned = |port| if port < 0 { port + (1 << 16) } else { port };
                endpoint.port = port.and_then(|port| u32::try_from(unsigned(port)).ok());
            }
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(Some(endpoint))
}

fn annotation<'a>(cursor: &mut Cursor<'a>) -> Parsed<Annotation<'a>> {
    let mut annotation = Annotation::default();
    cursor.object("an annotation with timestamp and value", |cursor, key| {
        match key {
            b"timestamp" => annotation.timestamp = cursor.int_if_any()?,
            b"value" => annotation.value = cursor.label()?,
            b"endpoint" | b"host" => annotation.endpoint = endpoint(cursor)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(annotation)
}

fn binary_annotation<'a>(cursor: &mut Cursor<'a>) -> Parsed<BinaryAnnotation<'a>> {
    let mut annotation = BinaryAnnotation::default();
    cursor.object("a binary annotation with key and value", |cursor, key| {
        match key {
            b"key" => annotation.key = cursor.label()?,
            b"value" => annotation.value = cursor.plain_value()?,
            b"annotation_type" => {
                annotation.is_of_thrift = !cursor.null()?;
                if annotation.is_of_thrift {
                    cursor.skip()?;
                }
            }
            b"endpoint" | b"host" => annotation.endpoint = endpoint(cursor)?,
            _ => cursor.skip()?,
        }
        Ok(())
    })?;
    Ok(annotation)
}
