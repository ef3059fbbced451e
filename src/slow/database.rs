//! Runs the analysis on a trace backend, and reports how much data it is based on.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_tracer::database::{self, Asked, PreliminaryResult};
use raftlens_tracer::explain::{Explained, Settings};

use crate::backend::{clickhouse, clickhouse_error, is_database, tempo};
use crate::output::{self, note};
use crate::redaction;
use crate::usage::Usage;

/// Analyses `input` with backend-side counting if it supports that; otherwise falls back to `read`.
pub(crate) fn explain(
    input: Option<&str>,
    settings: &Settings,
    read: impl FnOnce() -> Result<Explained>,
) -> Result<Explained> {
    if let Some(input) = input.filter(|input| is_database(input)) {
        return ask(input, settings).map(|asked| asked.explained);
    }
    let Some(query) = input.and_then(tempo) else { return read() };
    match database::explain_tempo(&query, settings, &mut |preliminary| {
        report_preliminary("Tempo", preliminary)
    }) {
        Ok(Some(mut asked)) => {
            asked.explained.redact(redaction::selected());
            report_fetched("Tempo", &asked);
            Ok(asked.explained)
        }
        Ok(None) => read(),
        // If fetching traces fails too, report only that error.
        Err(error) => read().inspect(|_| {
            note!("{error}, so counts cover only the fetched traces");
        }),
    }
}

fn report_preliminary(
    name: &str,
    PreliminaryResult { reason, fetched, requests, .. }: PreliminaryResult<'_>,
) {
    let sentence = &reason.sentence;
    note!("{name}: preliminary, from {fetched} of {requests} requests: {sentence}");
}

fn report_fetched(name: &str, result: &Asked) {
    let Asked { requests, fetched, received_bytes, is_counted, caveats, .. } = result;
    let megabytes = *received_bytes as f64 / 1e6;
    let of = if fetched < requests { format!("{fetched} of ") } else { String::new() };
    let coverage = match (is_counted, caveats.is_empty()) {
        (false, _) => "; counts cover only this sample",
        (true, true) => "; findings are counted over all",
        (true, false) => "",
    };
    note!("{name}: fetched {of}{requests} requests, {megabytes:.1} MB{coverage}");
    caveats.iter().for_each(|caveat| note!("warning: {caveat}"));
}

/// Analyses a ClickHouse input, including its request counts over time.
pub(crate) fn ask(input: &str, settings: &Settings) -> Result<Asked> {
    let query = clickhouse(input)?;
    let mut asked = database::explain_with_preliminary(&query, settings, &mut |preliminary| {
        report_preliminary("ClickHouse", preliminary)
    })
    .map_err(clickhouse_error)?;
    asked.explained.redact(redaction::selected());
    report_fetched("ClickHouse", &asked);
    if !asked.is_bounded {
        note!("ClickHouse: this user cannot set query limits, so only the server's apply");
    }
    Ok(asked)
}

/// Prints the queries that would be sent.
pub(crate) fn dry_run(inputs: &[&str], settings: &Settings) -> Result<ExitCode> {
    for input in inputs {
        if !is_database(input) {
            let usage = format!(
                "--dry-run: {input} is not a ClickHouse URL (clickhouse:http://HOST:8123/DATABASE)"
            );
            return Err(Usage(usage).into());
        }
        let query = clickhouse(input)?;
        let queries = database::queries(&query, settings).map_err(clickhouse_error)?;
        output::text(&(queries.join("\n\n") + "\n"));
    }
    Ok(ExitCode::SUCCESS)
}
