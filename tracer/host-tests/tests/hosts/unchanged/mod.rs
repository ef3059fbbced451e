//! A differential test of the recommended set-up: a seeded host prints, exports and evaluates the same
//! alone, beside the recorder, beside the openraft listener, and with the README's chart.
//!
//! The global subscriber and the level of `log` are set once per process, so each run is a child process.

mod host;
mod log_logger;
mod otel;
mod program;
mod readme;

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use raftlens_openraft::Listener;
use raftlens_record::recorder::FlightRecorder;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::NoSubscriber;
use tracing_subscriber::prelude::*;

use self::host::{Host, Installation, Logger};

const SEEDS: u64 = 96;
/// The variable that tells a child process its mode and seed.
const CHILD: &str = "RAFTLENS_TEST_RUN";

/// Writes one observation of the host to stdout.
fn observe(kind: &str, text: impl std::fmt::Display) {
    println!("\n@{kind} {text}");
}

/// What a child process has written.
struct Run {
    observations: Vec<String>,
    stderr: String,
}

/// Runs the calling test in a child process.
fn run(mode: &str, seed: u64) -> Run {
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", std::thread::current().name().unwrap(), "--nocapture"]);
    let output = child.env(CHILD, format!("{mode} {seed}")).output().unwrap();

    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{mode}, seed {seed}: {stderr}");
    let stdout = String::from_utf8(output.stdout).unwrap();
    let observations = stdout.lines().filter_map(|line| line.strip_prefix('@'));
    Run { observations: observations.map(str::to_owned).collect(), stderr }
}

/// Returns the mode and the seed, in a child process.
fn child() -> Option<(String, u64)> {
    let variable = std::env::var(CHILD).ok()?;
    let (mode, seed) = variable.rsplit_once(' ')?;

    // End a deadlock.
    std::thread::spawn(|| {
        std::thread::sleep(Duration::from_secs(120));
        std::process::exit(1);
    });
    Some((mode.to_owned(), seed.parse().unwrap()))
}

fn recorder(bytes: usize) -> FlightRecorder {
    let recorder = FlightRecorder::builder().memory_bytes(bytes).poll_every(None).build();
    recorder.keep_all_for(Duration::from_secs(3_600));
    recorder
}

/// Installs `logger` as the manual says.
fn install(mode: &str, recorder: &FlightRecorder, logger: Logger, installation: Installation) {
    use tracing::subscriber::set_global_default;

    match (mode, installation) {
        ("alone", Installation::Init) => logger.init(),
        ("recorder", Installation::Init) => recorder.install(logger).unwrap(),
        ("listener", Installation::Init) => Listener::new(recorder).install(logger).unwrap(),
        ("alone", _) => set_global_default(logger).unwrap(),
        ("recorder", _) => set_global_default(recorder.beside(logger)).unwrap(),
        ("listener", _) => set_global_default(Listener::new(recorder).beside(logger)).unwrap(),
        _ => panic!("unknown mode {mode}"),
    }
    if installation == Installation::OwnBridge {
        tracing_log::LogTracer::init().unwrap();
    }
}

fn run_host(mode: &str, seed: u64) {
    let mut random = SmallRng::seed_from_u64(seed);
    let host = Host::generate(&mut random);
    observe("host", format_args!("{host:?}"));

    // With the small pool, the recorder often has no room for a span.
    let recorder = recorder(if seed.is_multiple_of(3) { 1 << 18 } else { 1 << 22 });
    let (logger, reload) = host.logger();
    let _chart = match mode {
        "chart" => Some(readme::chart_beside(logger)),
        _ => {
            install(mode, &recorder, logger, host.installation);
            None
        }
    };
    let others = if seed.is_multiple_of(3) { 62 } else { 0 };
    let _others: Vec<_> = (0..others).map(|_| tracing::info_span!("raft.stall")).collect();

    program::run(&mut random, host.otel);
    if let Some(reload) = reload {
        reload();
        // The collector thread would do this within its interval.
        recorder.poll();
        program::run(&mut random, host.otel);
    }

    let has_recorder = mode != "alone" && mode != "chart";
    assert_eq!(
        recorder.open_traces(Duration::ZERO).spans.len(),
        if has_recorder { others } else { 0 }
    );
    if has_recorder && others == 0 {
        assert!(recorder.kept().spans.iter().any(|span| &*span.name == "raft.read"));
    }
}

#[test]
fn the_host_prints_exports_and_evaluates_what_it_does_alone() {
    if let Some((mode, seed)) = child() {
        return run_host(&mode, seed);
    }

    let mut totals = BTreeMap::<String, usize>::new();
    let mut differences = BTreeMap::<String, String>::new();
    for seed in 0..SEEDS {
        let alone = run("alone", seed).observations;
        for observation in &alone {
            *totals.entry(kind(observation).to_owned()).or_default() += 1;
        }

        // A chart takes the place of `init()`.
        let has_init = alone[0].contains("installation: Init");
        for mode in ["recorder", "listener"].into_iter().chain(has_init.then_some("chart")) {
            let beside = run(mode, seed);
            let is_advice = |line: &str| line.starts_with("raftlens-chart: ");
            assert!(beside.stderr.lines().all(is_advice), "{mode}, seed {seed}: {}", beside.stderr);

            // Each kind is compared by itself too, so that one defect does not hide another.
            for name in ["printed", "exported", "evaluated", "answered", "set_parent", ""] {
                if let Some(difference) = first_difference(&alone, &beside.observations, name) {
                    let text = format!("{mode}, seed {seed}, {}: {difference}", alone[0]);
                    differences.entry(name.to_owned()).or_insert(text);
                }
            }
        }
    }

    assert!(differences.is_empty(), "{differences:#?}");
    for name in ["printed", "exported", "evaluated", "answered", "set_parent"] {
        assert!(totals[name] > 100, "{totals:?}");
    }
}

fn kind(observation: &str) -> &str {
    observation.split(' ').next().unwrap()
}

/// Compares the observations that start with `prefix`.
fn first_difference(alone: &[String], beside: &[String], prefix: &str) -> Option<String> {
    let mut alone = alone.iter().filter(|line| line.starts_with(prefix));
    let mut beside = beside.iter().filter(|line| line.starts_with(prefix));
    loop {
        match (alone.next(), beside.next()) {
            (None, None) => return None,
            (left, right) if left != right => return Some(format!("{left:?} became {right:?}")),
            _ => {}
        }
    }
}

struct PrintingLog;

impl log::Log for PrintingLog {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        observe("printed", record.args());
    }

    fn flush(&self) {}
}

#[test]
fn a_log_logger_stays_and_a_second_subscriber_is_an_error() {
    let Some((mode, _)) = child() else {
        for mode in ["before", "after"] {
            assert_eq!(run(mode, 0).observations, ["printed serving"], "{mode}");
        }
        return;
    };

    let recorder = recorder(1 << 18);
    if mode == "after" {
        Listener::new(&recorder).install(NoSubscriber::new()).unwrap();
    }
    log::set_logger(&PrintingLog).unwrap();
    log::set_max_level(log::LevelFilter::Debug);
    if mode == "before" {
        let logger = tracing_subscriber::registry().with(LevelFilter::WARN);
        Listener::new(&recorder).install(logger).unwrap();
    }
    assert!(recorder.install(tracing_subscriber::registry()).is_err());

    drop(tracing::info_span!("raft.read"));
    assert_eq!(recorder.kept().spans.len(), 1);
    log::debug!("serving");
    log::trace!("disabled");
}

#[test]
fn a_dump_has_no_log_line_that_is_turned_off_and_the_listeners_has_none() {
    let Some((mode, seed)) = child() else {
        // The seed chooses between a global and a per-layer filter.
        for seed in 0..2 {
            let logged = ["raft.read", "handle", "printed line", "failed"];
            assert_eq!(run("recorder", seed).observations, logged);
            assert_eq!(run("listener", seed).observations, ["raft.read"]);
            assert_eq!(run("asked", seed).observations, ["raft.read", "audit", "audit line"]);
        }
        return;
    };

    let mut builder = FlightRecorder::builder().no_percentile().baseline_per_second(0);
    if mode == "asked" {
        builder = builder.also_record(|metadata| metadata.target() == "audit");
    }
    let recorder = builder.build();
    let filter = tracing_subscriber::EnvFilter::new("info,audit=off");
    let fmt = tracing_subscriber::fmt::layer().with_writer(std::io::sink);
    let layer =
        if seed == 0 { fmt.and_then(filter).boxed() } else { fmt.with_filter(filter).boxed() };
    let logger = Box::new(tracing_subscriber::registry().with(layer));
    install(&mode.replace("asked", "listener"), &recorder, logger, Installation::Init);

    tracing::info_span!("raft.read").in_scope(|| {
        let _handle = tracing::info_span!("handle").entered();
        tracing::info!("printed line");
        // The error keeps the trace, whether its text is recorded or not.
        tracing::error!("failed");
        let _audit = tracing::info_span!(target: "audit", "audit").entered();
        tracing::info!(target: "audit", "audit line");
        log::info!(target: "audit", "audit record");
    });
    for span in recorder.kept().spans {
        println!("\n@{}", span.name);
        span.events.iter().for_each(|event| println!("@{}", event.name));
    }
}

#[test]
fn tee_and_layer_report_once_that_they_enable_more_than_the_logger() {
    let Some((mode, _)) = child() else {
        for (mode, warnings) in [("tee", 1), ("layer", 1), ("same tee", 0), ("filtered layer", 0)] {
            let stderr = run(mode, 0).stderr;
            assert_eq!(stderr.matches("`install`").count(), warnings, "{mode}: {stderr}");
        }
        return;
    };

    let (recorder, registry) = (recorder(1 << 18), tracing_subscriber::registry());
    let fmt = tracing_subscriber::fmt::layer().with_writer(std::io::sink);
    match &*mode {
        "tee" => recorder.tee(registry.with(fmt).with(LevelFilter::WARN)).init(),
        "same tee" => recorder.tee(registry.with(fmt).with(LevelFilter::INFO)).init(),
        "layer" => registry.with(fmt.with_filter(LevelFilter::WARN)).with(recorder.layer()).init(),
        _ => registry.with(fmt).with(recorder.layer()).with(LevelFilter::INFO).init(),
    }
    tracing::info_span!("request").in_scope(|| tracing::info!("served"));
    assert_eq!(recorder.kept().spans[0].events.len(), 1);
}
