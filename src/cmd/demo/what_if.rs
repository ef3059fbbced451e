//! The table of `--what-if` for the incident of the demo's page.

use anyhow::Result;
use raftlens_render::internal::Markup;
use raftlens_tracer::model::TraceSet;

use super::incident::{CAUSE, Incident};
use super::index::add_row;
use crate::cmd::replay_input::{predict, refusal};
use raftlens_replay::{Change, Expected, Replay, scenario_of};

const CHANGES: [&str; 2] = ["disk_sync=-50%", "disk_sync"];
/// The CSS class of each column.
const CLASSES: [&str; 5] = ["", "number", "number", "number", "number"];

/// Replays the requests of the incident, and returns the table or why there is none.
pub(super) fn html(incident: Option<&Incident<'_>>, traces: &TraceSet) -> Result<String> {
    let Some(incident) = incident else { return Ok(String::new()) };
    let changes = Vec::from_iter(CHANGES.iter().filter_map(|text| Change::parse(text).ok()?));
    let expected = Expected { cause: Some(CAUSE), threshold_ns: None };
    let replay = scenario_of(traces, incident.active_ns.clone())
        .map_err(Into::into)
        .and_then(|scenario| predict(&scenario, expected, &changes, false));

    let mut html = Markup::new();
    let replay = match replay {
        Ok(replay) => replay,
        Err(error) => {
            let reason = refusal(error)?;
            html.element("p", &[], &format!("--what-if predicts nothing for this run: {reason}."));
            return Ok(html.finish());
        }
    };

    let text = "What if the disk had been faster? The option --what-if replays the reads during the \
                first fault in the simulator, which runs the same code.";
    html.element("p", &[], text);
    html.open("table", &[("id", "what-if")]);
    add_row(&mut html, "th", Replay::COLUMNS.map(str::to_owned), CLASSES);
    for row in replay.rows() {
        add_row(&mut html, "td", row, CLASSES);
    }
    html.close("table");
    Ok(html.finish())
}
