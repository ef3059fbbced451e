//! Compares the figures that `explain` prints on one request with its generated steps.

use super::generate::{Input, Request};
use super::text::{duration, duration_after, near, number, same, words_before};
use super::truth::quantile;
use crate::report_oracle::Checked;

/// Checks the first line, the rows, the largest of them and the tree.
pub(super) fn check(input: &Input, request: &Request, report: &str) -> Checked {
    let flat = Vec::from_iter(report.split_whitespace()).join(" ");
    let latency = words_before(&flat, " UTC")?;
    near("latency", duration(latency[2], latency[1])?, request.ns() as f64)?;

    let peers = input.of_operation(&request.operation);
    if let Ok(median_ns) = duration_after(&flat, "the median of this operation is ") {
        near("median", median_ns, quantile(peers.iter().map(|peer| peer.ns()), 0.5) as f64)?;
    }
    same("failures", flat.matches("error: ").count() as u64, u64::from(request.has_failed()))?;
    let warnings = request.steps.iter().filter(|step| step.has_warning()).count();
    same("warnings", flat.matches("warning: ").count() as u64, warnings as u64)?;

    let largest = request.steps.iter().max_by_key(|step| step.ns).unwrap();
    let stated_ns = duration_after(&flat, &format!("{} has ", largest.name))?;
    near("largest row", stated_ns, largest.ns as f64)?;

    // Shorter steps may share a line.
    for step in request.steps.iter().filter(|step| step.ns > request.ns() / 50) {
        let row = cells(report, "  operation", step.name)?;
        near("time of a row", duration(row[0], row[1])?, step.ns as f64)?;
        same("calls of a row", number(row[3])?, 1)?;

        let percent: f64 = row[2].trim_matches(['>', '%']).parse().unwrap();
        if (percent - 100.0 * step.ns as f64 / request.ns() as f64).abs() > 1.5 {
            return Err(format!("share of {}: {percent}%", step.name));
        }

        let row = cells(report, "  span", step.name)?;
        near("total in the tree", duration(row[0], row[1])?, step.ns as f64)?;
    }
    Ok(())
}

/// Returns the words of the first row that names a step, in the table with a column of this title.
fn cells<'a>(report: &'a str, title: &str, step: &str) -> Result<Vec<&'a str>, String> {
    let rows = report.lines().skip_while(|line| !line.contains(title));
    let row = rows.take_while(|line| !line.is_empty()).find(|line| line.contains(step));
    Ok(row.ok_or(format!("no row for {step} below {title:?}"))?.split_whitespace().collect())
}
