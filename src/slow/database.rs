//! Asks a database that holds traces why requests are slow, and says what the answer rests on.

use std::process::ExitCode;

use anyhow::Result;
use raftlens_tracer::database::{self, Asked, FirstLook};
use raftlens_tracer::explain::{Explained, Settings};

use crate::backend::{clickhouse, is_database, of_clickhouse, tempo};
use crate::output::{self, note};
use crate::redaction;
use crate::usage::Usage;

/// What an input says that is a database and counts; of any other, what `read` makes of its traces.
pub(crate) fn explain(
    input: Option<&str>,
    settings: &Settings,
    read: impl FnOnce() -> Result<Explained>,
) -> Result<Explained> {
    if let Some(input) = input.filter(|it| is_database(it)) {
        return ask(input, settings).map(|asked| asked.explained);
    }
    let Some(query) = input.and_then(tempo) else { return read() };
    match database::explain_tempo(&query, settings, &mut |it| tell_first("Tempo", it)) {
        Ok(Some(mut asked)) => {
            asked.explained.redact(redaction::selected());
            tell_fetched("Tempo", &asked);
            Ok(asked.explained)
        }
        Ok(None) => read(),
        // Where there are no traces either, that is all there is to say.
        Err(error) => read().inspect(|_| {
            note!("{error}, so counts are of the fetched traces alone");
        }),
    }
}

fn tell_first(name: &str, FirstLook { reason, fetched, requests, .. }: FirstLook<'_>) {
    let sentence = &reason.sentence;
    note!("{name}: first look, at {fetched} of {requests} requests: {sentence}");
}

fn tell_fetched(name: &str, Asked { requests, fetched, received_bytes, .. }: &Asked) {
    let megabytes = *received_bytes as f64 / 1e6;
    let of = if fetched < requests { format!("{fetched} of ") } else { String::new() };
    note!(
        "{name}: {of}{requests} requests were fetched, {megabytes:.1} MB; reasons are \
         counted over all"
    );
}

/// What a ClickHouse says, with how many requests there are, and when.
pub(crate) fn ask(input: &str, settings: &Settings) -> Result<Asked> {
    let query = clickhouse(input)?;
    let mut asked =
        database::explain_and_tell(&query, settings, &mut |it| tell_first("ClickHouse", it))
            .map_err(of_clickhouse)?;
    asked.explained.redact(redaction::selected());
    tell_fetched("ClickHouse", &asked);
    if !asked.is_bounded {
        note!(
            "ClickHouse: this user may set no limits for its queries, so only those of the server \
             hold"
        );
    }
    Ok(asked)
}

/// Prints the queries that would be sent.
pub(crate) fn dry_run(inputs: &[&str], settings: &Settings) -> Result<ExitCode> {
    for input in inputs {
        if !is_database(input) {
            let usage = format!(
                "--dry-run: {input} is no ClickHouse (clickhouse:http://HOST:8123/DATABASE)"
            );
            return Err(Usage(usage).into());
        }
        let query = clickhouse(input)?;
        let queries = database::queries(&query, settings).map_err(of_clickhouse)?;
        output::text(&(queries.join("\n\n") + "\n"));
    }
    Ok(ExitCode::SUCCESS)
}
