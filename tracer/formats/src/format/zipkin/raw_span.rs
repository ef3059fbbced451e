//! A Zipkin span in JSON of either version, or in version 1 Thrift printed as JSON.

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use super::fields::{id, list, optional_integer, tags};
use crate::format::parse::ids::ForeignId;
use crate::format::parse::plain::{Plain, Text};

/// A parsed span, before conversion to the model.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", expecting = "a Zipkin span")]
pub(super) struct RawSpan<'a> {
    #[serde(borrow, alias = "trace_id", deserialize_with = "id::<32, _>")]
    pub(super) trace_id: ForeignId<'a>,
    #[serde(deserialize_with = "id::<16, _>")]
    pub(super) id: ForeignId<'a>,
    #[serde(alias = "parent_id", deserialize_with = "id::<16, _>")]
    pub(super) parent_id: ForeignId<'a>,
    pub(super) kind: Text<'a>,
    pub(super) name: Text<'a>,
    /// In microseconds, like all Zipkin times.
    #[serde(deserialize_with = "optional_integer")]
    pub(super) timestamp: Option<u64>,
    #[serde(deserialize_with = "optional_integer")]
    pub(super) duration: Option<u64>,
    pub(super) local_endpoint: Option<Endpoint<'a>>,
    pub(super) remote_endpoint: Option<Endpoint<'a>>,
    #[serde(deserialize_with = "list")]
    pub(super) annotations: Vec<Annotation<'a>>,
    /// Values should be strings; others are kept as their JSON.
    #[serde(deserialize_with = "tags")]
    pub(super) tags: Vec<(Text<'a>, Plain<'a>)>,
    pub(super) shared: Option<bool>,
    pub(super) debug: Option<bool>,
    /// Version 1 only.
    #[serde(alias = "binary_annotations")]
    pub(super) binary_annotations: Option<Vec<Option<BinaryAnnotation<'a>>>>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", expecting = "an endpoint with serviceName")]
pub(super) struct Endpoint<'a> {
    #[serde(borrow, alias = "service_name")]
    pub(super) service_name: Text<'a>,
    pub(super) ipv4: Text<'a>,
    pub(super) ipv6: Text<'a>,
    #[serde(deserialize_with = "port")]
    pub(super) port: Option<u32>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, expecting = "an annotation with timestamp and value")]
pub(super) struct Annotation<'a> {
    #[serde(deserialize_with = "optional_integer")]
    pub(super) timestamp: Option<u64>,
    #[serde(borrow)]
    pub(super) value: Text<'a>,
    /// Version 1 only; Thrift calls it `host`. It is boxed, since most annotations have none.
    #[serde(alias = "host")]
    pub(super) endpoint: Option<Box<Endpoint<'a>>>,
}

/// A version 1 tag, or the address of the remote side of a call.
#[derive(Clone, Default, Deserialize)]
#[serde(default, expecting = "a binary annotation with key and value")]
pub(super) struct BinaryAnnotation<'a> {
    #[serde(borrow)]
    pub(super) key: Text<'a>,
    pub(super) value: Plain<'a>,
    /// Only Thrift states a type, and it encodes the value in base64.
    pub(super) annotation_type: Option<IgnoredAny>,
    #[serde(alias = "host")]
    pub(super) endpoint: Option<Endpoint<'a>>,
}

/// Reads a port, which Thrift writes as a signed number of 16 bits.
fn port<'de, D: Deserializer<'de>>(input: D) -> Result<Option<u32>, D::Error> {
    let port: Option<i64> = optional_integer(input)?;
    let unsigned = |port| if port < 0 { port + (1 << 16) } else { port };
    Ok(port.and_then(|port| u32::try_from(unsigned(port)).ok()))
}
