//! `slow --what-if` in a build without the simulator, which can only subtract from recorded times.

use std::path::Path;

use anyhow::Result;
use raftlens_analysis::internal::attribution::WhatIf;
use raftlens_analysis::internal::show::document::Document;
use raftlens_tracer::analysis::Analysis;
use serde_json::Value;

use crate::args::without::missing;
use crate::input::input_options::InputOptions;

/// A value of `--what-if`.
#[derive(Clone, Debug)]
pub(super) struct WhatIfArg(WhatIf);

impl WhatIfArg {
    pub(super) fn parse(text: &str) -> Result<WhatIfArg, String> {
        let subtracted = text.parse::<WhatIf>().ok().filter(|it| it.cause().is_none());
        subtracted
            .map(WhatIfArg)
            .ok_or_else(|| format!("only NAME=-TIME needs no replay, and {}", missing("sim")))
    }

    pub(super) fn is_replayed(&self) -> bool {
        self.0.cause().is_some()
    }

    pub(super) fn subtracted(&self) -> Option<WhatIf> {
        Some(self.0.clone())
    }
}

/// No change has a replay.
pub(super) enum Answer {}

impl Answer {
    pub(super) fn of(
        _: &[WhatIfArg],
        _: &Analysis,
        _: &[String],
        _: &InputOptions,
        _: bool,
    ) -> Result<Option<Answer>> {
        Ok(None)
    }

    pub(super) fn render(&self, _: &mut Document) {
        match *self {}
    }

    pub(super) fn add_to(&self, _: &mut Value) {
        match *self {}
    }

    pub(super) fn draw(&self, _: &Path, _: &InputOptions) -> Result<bool> {
        match *self {}
    }
}
