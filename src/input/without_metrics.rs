//! Takes the place of `prometheus` in a build without the feature `metrics`.

use anyhow::Result;
use raftlens_net::internal::live::{PROMETHEUS_SCHEME, dump_url};
use raftlens_tracer::analysis::Options;
use raftlens_tracer::format::ReadReport;

pub(crate) fn is_prometheus(input: &str) -> bool {
    input.starts_with(PROMETHEUS_SCHEME) || dump_url(input).is_some()
}

pub(crate) fn read(_: &str, _: &mut Options) -> Result<ReadReport> {
    Err(crate::args::without::missing("metrics"))
}
