//! Runs the analysis on a trace backend, and reports how much data it is based on.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_backends::database::{self, Asked, PreliminaryResult};
use raftlens_tracer::analysis::{Analysis, Options};

use crate::args::usage::Usage;
use crate::input::analysis_args::is_unrestricted;
use crate::input::backend::is_database;
use crate::input::databases::{clickhouse, clickhouse_error, tempo};
use crate::output::{self, note, redaction};

/// Analyzes the inputs. A single backend counts its requests itself, if the options allow that.
pub(crate) fn analyze(inputs: &[&str], options: &Options) -> Result<Analysis> {
    let read = || crate::input::analyze(inputs, options);
    let input = match inputs {
        [input] if is_unrestricted(options) && !options.keeps_stacks => input,
        _ => return read(),
    };
    if is_database(input) {
        let Some(asked) = ask(input, options)? else { return read() };
        return Ok(Analysis::from_totals(asked.explained, options));
    }

    let Some(query) = tempo(input) else { return read() };
    match database::explain_tempo(&query, options, &mut |preliminary| {
        report_preliminary("Tempo", preliminary)
    }) {
        Ok(Some(asked)) if has_store(&asked) => read(),
        Ok(Some(mut asked)) => {
            asked.explained.redact(redaction::selected());
            report_fetched("Tempo", &asked);
            Ok(Analysis::from_totals(asked.explained, options))
        }
        Ok(None) => read(),
        // If fetching traces fails too, report only that error.
        Err(error) => read().inspect(|_| {
            note!("{error}, so counts cover only the fetched traces");
        }),
    }
}

/// Whether a result has Raft reads or writes, whose causes are in other traces.
fn has_store(asked: &Asked) -> bool {
    asked.explained.reads.count() + asked.explained.writes.count() > 0
}

fn report_preliminary(
    name: &str,
    PreliminaryResult { finding, fetched, requests, .. }: PreliminaryResult<'_>,
) {
    let sentence = finding.sentence();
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

/// Analyses a ClickHouse input, including its request counts over time. Returns `None` for a part of
/// the traces of a Raft cluster, which must be fetched with its context.
pub(crate) fn ask(input: &str, options: &Options) -> Result<Option<Asked>> {
    let query = clickhouse(input)?;
    let mut asked = database::explain_with_preliminary(&query, options, &mut |preliminary| {
        report_preliminary("ClickHouse", preliminary)
    })
    .map_err(clickhouse_error)?;
    let is_part = query.is_restricted() || !asked.is_counted || asked.fetched < asked.requests;
    if is_part && has_store(&asked) {
        return Ok(None);
    }

    asked.explained.redact(redaction::selected());
    report_fetched("ClickHouse", &asked);
    if !asked.is_bounded {
        note!("ClickHouse: this user cannot set query limits, so only the server's apply");
    }
    Ok(Some(asked))
}

/// Prints the queries that would be sent.
pub(crate) fn dry_run(inputs: &[&str], options: &Options) -> Result<ExitCode> {
    for input in inputs {
        if !is_database(input) {
            let usage = format!(
                "--dry-run: {input} is not a ClickHouse URL (clickhouse:http://HOST:8123/DATABASE)"
            );
            return Err(Usage(usage).into());
        }
        let query = clickhouse(input)?;
        let queries = database::queries(&query, options).map_err(clickhouse_error)?;
        output::text(&(queries.join("\n\n") + "\n"));
    }
    Ok(ExitCode::SUCCESS)
}
