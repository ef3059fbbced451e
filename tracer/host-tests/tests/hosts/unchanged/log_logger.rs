//! A host whose `tracing` events go to a `log` logger gets the same records beside the README's chart.

use std::cell::Cell;
use std::fmt;

use tracing::field::{Empty, display};
use tracing::{Level, Span, debug, debug_span, enabled, error, info, info_span, trace, warn};

use super::{child, observe, run};

const LEVELS: [log::LevelFilter; 4] = [
    log::LevelFilter::Off,
    log::LevelFilter::Warn,
    log::LevelFilter::Info,
    log::LevelFilter::Trace,
];

/// Takes every record that it gets, except those of one target.
struct Logger;

impl log::Log for Logger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target() != "noisy"
    }

    fn log(&self, record: &log::Record<'_>) {
        let place =
            (record.level(), record.target(), record.module_path(), record.file(), record.line());
        observe("printed", format_args!("{place:?} {}", record.args()));
    }

    fn flush(&self) {}
}

/// Like the result of itertools' `format`, it can be formatted only once.
#[derive(Default)]
struct SingleUse(Cell<bool>);

impl fmt::Display for SingleUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        assert!(!self.0.replace(true), "formatted twice");
        f.write_str("once")
    }
}

fn program() {
    // A chart records these fields too.
    let call = info_span!("call", otel.name = %SingleUse::default(), rpc.method = Empty);
    call.record("rpc.method", display(SingleUse::default()));
    call.in_scope(|| warn!(rpc.service = %SingleUse::default()));

    let request = info_span!("request", path = "/a", user = Empty);
    request.in_scope(|| {
        error!(code = 7, "failed {}", 2);
        warn!(peer = "a b", ratio = 0.5, ok = false, list = ?[1], shown = %"x");
        info!(message = "as a field");
        trace!(target: "noisy", token = { observe("evaluated", "a disabled field"); 0 });
        Span::current().record("user", "not logged");

        let inner = debug_span!("inner", round = 1);
        inner.clone().in_scope(|| debug!(parent: &inner, "in a span that is not recorded"));
        info_span!(parent: &inner, "empty").in_scope(|| log::warn!("a plain record"));
    });
    request.record("user", "logged");
    observe("answered", enabled!(Level::WARN));
}

#[test]
fn the_logger_gets_no_more_and_no_fewer_records() {
    let Some((mode, seed)) = child() else {
        for seed in 0..LEVELS.len() as u64 {
            let alone = run("alone", seed).observations;
            assert!(alone.len() > 3 * seed as usize, "{alone:#?}");
            assert_eq!(run("chart before", seed).observations, alone);
            assert_eq!(run("chart after", seed).observations, alone);
        }
        return;
    };

    let path = format!("{}/log-logger.dot", env!("CARGO_TARGET_TMPDIR"));
    let before = (mode == "chart before").then(|| raftlens_chart::chart(&path));
    log::set_logger(&Logger).unwrap();
    log::set_max_level(LEVELS[seed as usize]);
    let after = (mode == "chart after").then(|| raftlens_chart::chart(&path));
    program();

    // The logger outlives the chart.
    if before.or(after).is_some() {
        assert!(std::fs::read_to_string(&path).unwrap().contains("failed"));
    }
    program();
}

#[test]
fn a_logger_that_forwards_to_tracing_makes_no_loop() {
    let Some(_) = child() else { return assert_eq!(run("chart", 0).observations, ["ended 0"]) };

    tracing_log::LogTracer::init().unwrap();
    let _chart = raftlens_chart::chart(format!("{}/loop.dot", env!("CARGO_TARGET_TMPDIR")));
    info_span!("request").in_scope(|| {
        error!("an event");
        log::error!("a record");
    });
    observe("ended", 0);
}
