//! Takes the place of `databases` in a build without the feature `backends`.

use anyhow::Result;
use raftlens_net::internal::live::gather::{Gathered, Purpose};
use raftlens_tracer::analysis::Options;
use raftlens_tracer::format::ReadReport;

use crate::args::without::missing;

pub(super) fn gather(_: &str, _: Purpose<'_>, _: &mut Options) -> Result<Gathered> {
    Err(missing("backends"))
}

pub(super) fn read(_: &str) -> Result<ReadReport> {
    Err(missing("backends"))
}
