//! The table of the stages of TiKV's reads, before and during an incident.

use raftlens_analysis::Unit;
use raftlens_analysis::internal::results::figures::{count, percent};
use raftlens_analysis::internal::results::{ReadBudget, ReadStage, StageTime};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};

/// A rest below this many seconds is an error of rounding: the stages have taken all of a read.
const ROUNDING_S: f64 = 1e-9;
/// The rows, in the order of a read.
const STAGES: [ReadStage; 7] = [
    ReadStage::Pool,
    ReadStage::Snapshot,
    ReadStage::LocalRead,
    ReadStage::ProposeWait,
    ReadStage::Confirm,
    ReadStage::Engine,
    ReadStage::Unexplained,
];

/// Adds one table, with two columns for each kind of read.
pub(super) fn add(document: &mut Document, budgets: &[ReadBudget]) {
    let Some(first) = budgets.first() else { return };
    let place = match &first.members[..] {
        [only] => only.clone(),
        several => count(several.len(), "store"),
    };

    let title = format!("mean read on {place}");
    let times = budgets.iter().flat_map(|_| [("before", Right), ("during", Right)]);
    let mut table = Table::new([(&*title, Left)].into_iter().chain(times).chain([("", Left)]));
    for (index, budget) in budgets.iter().enumerate() {
        table.group(budget.requests, 1 + 2 * index, 2 + 2 * index);
    }

    let totals = budgets.iter().flat_map(|budget| [budget.before, budget.during].map(seconds));
    table.row(["gRPC request".to_owned()].into_iter().chain(totals));
    for stage in STAGES {
        let times: Vec<Option<&StageTime>> =
            budgets.iter().map(|budget| budget.stage(stage)).collect();
        let Some(any) = times.iter().flatten().next() else { continue };

        let name = format!("{}{}", if stage.is_branch() { "- - " } else { "- " }, stage.name());
        let cells = times.iter().flat_map(|time| match time {
            Some(time) => [time.before, time.during].map(seconds),
            None => ["-".to_owned(), "-".to_owned()],
        });
        table.row([name].into_iter().chain(cells).chain([remark(any, first)]));
    }
    document.blank().table(table).blank();
}

fn seconds(value: f64) -> String {
    Unit::Seconds.format(value)
}

/// Marks the stage that grew in the most harmed kind of read, and says how many reads take a branch.
fn remark(time: &StageTime, first: &ReadBudget) -> String {
    let has_grown = first.stage(time.stage).is_some_and(|own| own.has_grown);
    let shares = time.shares.map(|shares| match shares.map(percent) {
        [before, during] if before == during => format!("{during} of reads"),
        [before, during] => format!("{before} -> {during} of reads"),
    });
    let mut parts: Vec<String> =
        has_grown.then(|| "grew".to_owned()).into_iter().chain(shares).collect();

    let rest = first.stage(time.stage).filter(|own| own.stage == ReadStage::Unexplained);
    if rest.is_some_and(|rest| rest.during < ROUNDING_S) {
        parts.push("rows are capped".to_owned());
    }
    parts.join("; ")
}
