//! Runs a script, and writes its spans as they end.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use raftlens_analysis::internal::results::figures::count;
use raftlens_core::{Rule, Tracer};
use raftlens_replay::internal::{SERVICE, Script, WHOLE_RUN};
use raftlens_store_sim::script::{
    Keep, MAX_DETAILED_REQUESTS, PlayError, Played, count_requests, inline_config,
};
use raftlens_store_sim::{Violation, Watch};
use raftlens_tracer::format::{self, Format};

use super::script_files::{self, ScriptRun};
use super::{explain, labels, script_secrets, violation};
use crate::args::usage::Usage;
use crate::input::text_file;
use crate::output::{file, note, progress, redaction};

/// Of a run with more events, only the period of a violation is kept. An idle cluster of three has that
/// many in about two minutes, and their log and story take some 30 MiB.
const MAX_EXPLAINED_EVENTS: u64 = 100_000;

/// Runs a script file and writes its picture and traces into `directory`. For a violation it also
/// writes that violation's trace, log and diagram.
pub(crate) fn run(
    path: &Path,
    rules_off: &[Rule],
    directory: &Path,
) -> Result<(Played, Vec<PathBuf>)> {
    let name = path.display();
    file::protect(path);
    let text = text_file::read(path).with_context(|| format!("cannot read {name}"))?;
    let text = with_config(&text, path).map_err(|error| Usage(format!("{name}: {error}")))?;
    let text = script_secrets::redact(&text, redaction::selected());
    let requests = count_requests(&text).map_err(|error| Usage(format!("{name}: {error}")))?;
    let script = Script { text, rules_off, is_large: requests > MAX_DETAILED_REQUESTS };
    if script.is_large {
        note!(
            "{name} has {}, so only their stages are recorded, and not every function",
            count(requests, "request")
        );
    }

    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let spans = directory.join("script.otlp.jsonl");
    let played =
        record(&script, &spans).map_err(|error| match error.downcast_ref::<io::Error>() {
            Some(cause) if cause.get_ref().is_some_and(|it| it.is::<PlayError>()) => {
                Usage(format!("{name}: {cause}")).into()
            }
            _ => error,
        })?;
    let Some(world) = &played.world else {
        bail!(Usage(format!("{name}: the script has no command: its first one is `world`")));
    };

    let title = path.file_name().map(|name| name.to_string_lossy().replace('_', " "));
    let title = labels::titled(&title.unwrap_or_default(), rules_off);
    let run = ScriptRun { world, spans: &spans, title: &title, is_large: script.is_large };
    let mut written = script_files::write(&run, directory)?;

    if let Some(violation) = explain::clearest(&played.violations) {
        let is_whole = !script.is_large && world.events() <= MAX_EXPLAINED_EVENTS;
        let window = if is_whole { WHOLE_RUN } else { violation::span(violation) };
        let watched = watch_violation(&script, violation, window)?;
        written.extend(explain::write(directory, &watched, violation, &title)?);
    }
    Ok((played, written))
}

/// Returns a script with the settings of its `config=` file, whose path is relative to the script at `path`.
fn with_config(script: &str, path: &Path) -> Result<String, PlayError> {
    let inlined = inline_config(script, |name| {
        let config = path.with_file_name(name);
        file::protect(&config);
        text_file::read(&config)
            .map_err(|error| format!("cannot read {}: {error:#}", config.display()))
    })?;

    if let Some(message) = inlined.not_modelled {
        note!("{message}");
    }
    Ok(inlined.script)
}

/// Plays the script into a file. A [`PlayError`] is an I/O error here, so that it leaves an earlier file.
fn record(script: &Script<'_>, path: &Path) -> Result<Played> {
    let mut played = None;
    file::stream(path, |output| {
        let mut spans = 0;
        played = Some(script.stream(Keep::Diagram(script_files::MESSAGES), &mut |batch| {
            spans += batch.spans.len();
            progress::set_activity(Some(format!("simulated {}", count(spans, "span"))));
            format::write(&batch, &mut *output, Format::OtlpJsonLines)
        })?);
        progress::set_activity(Some("drawing and exporting".to_owned()));
        Ok(())
    })?;
    played.context("the script did not run")
}

/// Plays the script again, and keeps what explains a violation in `window`.
fn watch_violation(
    script: &Script<'_>,
    violation: &Violation,
    window: Range<u64>,
) -> Result<explain::Watched> {
    let watch = Watch { story: window.clone(), ..Watch::default() };
    let recorder = script.recorder(&watch, window);

    let tracer = Tracer::new(explain::LosslessPropagator);
    let played = recorder.record(|| script.play(&watch, Keep::WatchedPeriod, &tracer))?;
    let world = played.world.context("the script has no command")?;
    Ok(explain::watched(&world, recorder.take(SERVICE), violation))
}
