//! `raftlens sim`: runs simulated clusters with fault injection and oracles, one per seed, and
//! explains violations.
//!
//! `search` runs seeds and `summary` reports the results. `explain` replays a violation to record
//! its trace, its log and a sequence diagram (`violation`, built with `picture`) with the offending
//! edge in red. `injection` generates runs with injected faults, and `injection_in_stores` does so on
//! real stores; `production` on a simulated store of a user. `questions` draws scenarios that the
//! read path charts leave open.

mod explain;
mod injection;
mod injection_in_stores;
mod labels;
mod parse;
mod picture;
mod production;
mod proof;
mod questions;
mod script_diagram;
mod script_files;
mod script_secrets;
mod scripted;
mod search;
#[cfg(test)]
mod span_tests;
mod summary;
mod violation;

use std::io::IsTerminal as _;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};
use indicatif::{ProgressBar, ProgressStyle};
use raftlens_analysis::internal::results::figures::count;
use raftlens_core::engine::IS_ON_DISK;
use raftlens_core::{Consistency, Rule, Rules};
use raftlens_store_sim::known_causes::Plant;
use raftlens_store_sim::{Fault, Invariant, SimError, Violation};
use raftlens_viz::DrawOptions;

use crate::args::help;
use crate::cmd::interrupt::Interrupt;
use crate::cmd::sim::search::{FaultRuns, Members, SearchOptions, SearchResults, Workload, search};
use crate::cmd::sim::summary::Explained;
use crate::cmd::{NEEDS_ROCKSDB, Usage};
use crate::output::picture::write_dot_and_svg;
use crate::output::{note, say};

/// Arguments of `raftlens sim`.
#[derive(Debug, Args)]
pub(crate) struct SimArgs {
    /// Seeds to run: a number, an inclusive range such as 1..2000, or a list. The default is
    /// 1..100, or 1..2000 with --operators.
    #[arg(long, value_name = "SEEDS")]
    seeds: Option<String>,
    /// Run random admin operations instead of faults. It splits, merges and moves regions and
    /// replaces, restarts and upgrades nodes while others are slow, partitioned or down. Every
    /// region must serve reads at the end.
    #[arg(long, conflicts_with_all = ["faults", "time", "consistency", "voters", "learners", "steer", "turns", "question", "plant", "script"])]
    operators: bool,
    /// Faults to inject: all, none, or a comma-separated list.
    #[arg(long, value_name = "LIST", default_value = "all")]
    faults: String,
    /// Simulated duration of the faults in each run.
    #[arg(long, value_name = "TIME", default_value = "10s")]
    time: String,
    /// Disable a safety rule to see what it prevents. May be repeated.
    #[arg(long = "disable-rule", value_name = "ID")]
    rule_off: Vec<String>,
    /// Consistency between leader and replica reads. By default most seeds are strict, and the
    /// others read only from leaders, as in TiKV.
    #[arg(long, value_name = "MODE")]
    consistency: Option<ConsistencyArg>,
    /// Number of voters. By default each seed draws its own cluster; with --learners it is 3.
    #[arg(long, value_name = "N")]
    voters: Option<u64>,
    /// Number of learners. By default each seed draws its own cluster; with --voters it is 0.
    #[arg(long, value_name = "N")]
    learners: Option<u64>,
    /// Number of seeds to run in parallel. The default is one per CPU.
    #[arg(short, long, value_name = "N")]
    jobs: Option<usize>,
    /// Stop at the first seed with a violation.
    #[arg(long)]
    first: bool,
    /// Coverage-guided search: every other run heads for rarely covered states.
    #[arg(long = "guided")]
    steer: bool,
    /// Reseed the random generator at these times. A violation under --guided prints them, as
    /// 3204117ns:17, separated by commas.
    #[arg(long = "reseed", value_name = "AT:SEED", conflicts_with = "steer")]
    turns: Option<String>,
    /// Directory for the explanation of a violation. With several seeds, each gets a subdirectory
    /// sim-SEED. The default is out/sim-SEED.
    #[arg(short, long = "output", value_name = "DIR", help_heading = help::OUTPUT)]
    out: Option<PathBuf>,
    /// Draw the answer to a question of dot/QUESTIONS.md instead of running seeds.
    #[arg(long, value_name = "NAME|all", conflicts_with_all = ["seeds", "faults", "time", "rule_off"], help_heading = help::FAULTS)]
    question: Option<String>,
    /// Inject causes of slow reads: random, none, or one or two causes. The output directory
    /// (out/planted by default) gets the traces of each seed and truth.json for `raftlens slow
    /// --score`.
    #[arg(long = "inject", value_name = "CAUSE|random", conflicts_with_all = ["faults", "time", "rule_off", "consistency", "question", "script", "first", "voters", "learners"], help_heading = help::FAULTS)]
    plant: Option<String>,
    /// Inject into real in-process clusters instead of simulated ones. They use threads, RocksDB
    /// and the system clock, run sequentially and are not deterministic. Not every cause is
    /// supported.
    #[arg(long, requires = "plant", conflicts_with = "jobs", help_heading = help::FAULTS)]
    real: bool,
    /// Inject into a raft-rs store under production conditions. They are random, none, or a
    /// comma-separated list of five-voters, distance, skew, sampling, constant, load and dump.
    #[arg(long, value_name = "LIST", requires = "plant", conflicts_with = "real", help_heading = help::FAULTS)]
    conditions: Option<String>,
    /// Run your own reads and faults from this script. Its chart and its traces, also for Jaeger, go
    /// to the output directory, out/script by default.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "faults", "time", "question"], help_heading = help::FAULTS)]
    script: Option<PathBuf>,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ConsistencyArg {
    /// Linearizable across leader and replica reads (rule X1).
    Strict,
    /// TiKV's behaviour, which is not.
    Tikv,
}

/// Maximum number of seeds whose violation is explained; the others are only listed.
const EXPLAINED_MAX: usize = 3;

impl SimArgs {
    pub(crate) fn has_script(&self) -> bool {
        self.script.is_some()
    }

    fn seeds(&self) -> Result<Vec<RangeInclusive<u64>>> {
        let default = if self.operators { "1..2000" } else { "1..100" };
        let seeds = parse::seeds(self.seeds.as_deref().unwrap_or(default));
        seeds.map_err(|error| Usage(error.to_string()).into())
    }
}

pub(crate) fn run(args: &SimArgs) -> Result<ExitCode> {
    if let Some(name) = &args.question {
        return draw_questions(name, args);
    }
    if let Some(script) = &args.script {
        return play(script, args);
    }
    if let Some(what) = &args.plant {
        return inject(what, args);
    }
    let usage = |error: &dyn std::fmt::Display| Usage(error.to_string());
    let seeds = args.seeds()?;
    let workload = workload(args)?;
    let jobs = jobs(args)?;
    let how = SearchOptions { jobs, only_first: args.first, steers: args.steer };
    let total = seeds.iter().map(parse::count).sum();
    let started = Instant::now();
    let (stop, bar) = (stop_when_interrupted()?, progress(total, !args.json));
    let done = |found: &SearchResults| {
        bar.set_position(found.seeds);
        if !found.violated.is_empty() {
            bar.set_message(format!("{} with violations", found.violated.len()));
        }
    };
    // A store panic is reported as a violation, so silence the panic hook.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| ()));
    let turns = parse::turns(args.turns.as_deref()).map_err(|error| usage(&error))?;
    let found = search(&seeds, &turns, &workload, how, &stop, &done);
    let took = started.elapsed();
    let explained = found.map_err(refused).and_then(|found| {
        let explained = explain_all(args, &found, &workload, total == 1, &stop)?;
        Ok((found, explained))
    });
    std::panic::set_hook(hook);
    bar.finish_and_clear();
    let (found, explained) = explained?;
    if !found.is_interrupted && stop.load(Ordering::Relaxed) {
        note!("interrupted while shrinking a violation: its script may not be minimal");
    }
    if args.json {
        crate::output::json(summary::json(&found, &explained, took));
    } else {
        explained
            .iter()
            .for_each(|explained| crate::output::text(&format!("{}\n", explained.text())));
        crate::output::text(&summary::text(&found, took));
        let is_strict = args.consistency == Some(ConsistencyArg::Strict);
        for rule in rules_off(args)?.into_iter().filter(|rule| rule.is_covered_by_strict()) {
            if is_strict && found.violated.is_empty() {
                let id = rule.id();
                say!("without {id} nothing shows in strict consistency: add --consistency tikv");
            }
        }
    }
    Ok(match (found.is_interrupted, found.violated.is_empty()) {
        (true, _) => {
            note!("interrupted after {} of {}", found.seeds, count(total, "seed"));
            ExitCode::from(130)
        }
        (false, true) => ExitCode::SUCCESS,
        (false, false) => ExitCode::FAILURE,
    })
}

fn jobs(args: &SimArgs) -> Result<usize> {
    match args.jobs {
        Some(0) => Err(Usage("--jobs: it must be at least 1".to_owned()).into()),
        Some(jobs) => Ok(jobs),
        None => Ok(std::thread::available_parallelism().map_or(1, usize::from)),
    }
}

/// Writes runs with injected faults.
fn inject(what: &str, args: &SimArgs) -> Result<ExitCode> {
    if args.real && !IS_ON_DISK {
        return Err(Usage(format!("--real is unavailable: {NEEDS_ROCKSDB}")).into());
    }
    let plant = Plant::parse(what).map_err(|error| Usage(format!("--inject: {error}")))?;
    let seeds = args.seeds()?;
    let directory = args.out.clone().unwrap_or_else(|| PathBuf::from("out/planted"));
    let total = seeds.iter().map(parse::count).sum();
    let (stop, bar) = (stop_when_interrupted()?, progress(total, !args.json));
    // Real clusters run sequentially, or they would slow each other down.
    let jobs = if args.real { 1 } else { jobs(args)? };
    let seeds = injection::Seeds {
        seeds: &seeds,
        jobs,
        stop: &stop,
        done: &|count| bar.set_position(count),
    };
    let ran = if args.real {
        injection_in_stores::check(&plant).map_err(|error| Usage(format!("--inject: {error}")))?;
        let recording = injection_in_stores::record()?;
        let run = |seed| injection_in_stores::run(seed, &plant, &recording);
        injection::write(&seeds, &directory, &run)?
    } else if let Some(conditions) = &args.conditions {
        let choice =
            production::choice(conditions, &plant).map_err(|error| Usage(error.to_string()))?;
        injection::write(&seeds, &directory, &|seed| production::simulate(seed, &choice))?
    } else {
        injection::write(&seeds, &directory, &|seed| injection::simulate(seed, &plant))?
    };
    bar.finish_and_clear();
    let shown = directory.display();
    if args.json {
        crate::output::json(
            serde_json::json!({ "runs": ran, "truth": format!("{shown}/truth.json") }),
        );
    } else {
        let runs = count(ran, "run");
        say!(
            "wrote the traces of {runs} to {shown}/, and the injected faults to {shown}/truth.json"
        );
        say!(
            "to see whether raftlens finds them: raftlens slow {shown} --score {shown}/truth.json"
        );
    }
    Ok(if ran < total { ExitCode::from(130) } else { ExitCode::SUCCESS })
}

/// Draws the diagrams that answer the open questions.
fn draw_questions(name: &str, args: &SimArgs) -> Result<ExitCode> {
    let questions = questions::find(name)?;
    let directory = args.out.clone().unwrap_or_else(|| PathBuf::from("out/questions"));
    std::fs::create_dir_all(&directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let mut written = Vec::new();
    for question in questions {
        let graph = question.draw().with_context(|| question.name)?;
        let path = directory.join(question.name);
        written.extend(write_dot_and_svg(&graph, &DrawOptions::default(), &path)?);
    }
    if args.json {
        crate::output::json(serde_json::json!({ "written": written }));
    } else {
        written.iter().for_each(|path| say!("wrote {}", path.display()));
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs a script and prints the result of each command.
fn play(script: &Path, args: &SimArgs) -> Result<ExitCode> {
    let directory = args.out.clone().unwrap_or_else(|| PathBuf::from("out/script"));
    let (played, written) = scripted::run(script, &rules_off(args)?, &directory)?;
    if args.json {
        let violations: Vec<_> = played.violations.iter().map(ToString::to_string).collect();
        let (text, written) = (&played.text, &written);
        say!(
            "{}",
            serde_json::json!({ "text": text, "violations": violations, "written": written })
        );
    } else {
        crate::output::write_and_report("-", played.text.as_bytes())?;
        written.iter().for_each(|path| say!("wrote {}", path.display()));
    }
    Ok(if played.violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn rules_off(args: &SimArgs) -> Result<Vec<Rule>> {
    let parse = |id: &String| {
        let rule: Result<Rule, _> = id.parse();
        rule.map_err(|error| Usage(format!("--disable-rule: {error}")).into())
    };
    args.rule_off.iter().map(parse).collect()
}

/// An invalid configuration is a usage error; a store that fails to start is not.
fn refused(error: SimError) -> anyhow::Error {
    match error {
        SimError::OutOfRange { .. } | SimError::Config(_) | SimError::OtherTiming { .. } => {
            Usage(error.to_string()).into()
        }
        SimError::Store(_) => error.into(),
    }
}

fn workload(args: &SimArgs) -> Result<Workload> {
    let rules = rules_off(args)?.into_iter().fold(Rules::ALL_ON, Rules::without);
    if args.operators {
        return Ok(Workload::Operators(rules));
    }
    let usage = |error: &dyn std::fmt::Display| Usage(error.to_string());
    let faults =
        Fault::parse_list(&args.faults).map_err(|error| usage(&format!("--faults: {error}")))?;
    let duration = parse::time(&args.time).map_err(|error| usage(&error))?;

    let members = match (args.voters, args.learners) {
        (None, None) => None,
        (voters, learners) => {
            Some(Members { voters: voters.unwrap_or(3), learners: learners.unwrap_or(0) })
        }
    };
    let consistency = args.consistency.map(|consistency| match consistency {
        ConsistencyArg::Strict => Consistency::Strict,
        ConsistencyArg::Tikv => Consistency::Tikv,
    });
    Ok(Workload::Faults(FaultRuns { rules, faults, duration, members, consistency }))
}

/// Explains the violations of the first failing seeds.
fn explain_all(
    args: &SimArgs,
    found: &SearchResults,
    workload: &Workload,
    is_single: bool,
    stop: &AtomicBool,
) -> Result<Vec<Explained>> {
    let mut explained = Vec::new();
    let rules_off = rules_off(args)?;
    for (seed, (path, report)) in found.violated.iter().take(EXPLAINED_MAX) {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let Some(violation) = explain::clearest(&report.violations) else { continue };
        let directory = match &args.out {
            Some(out) if is_single => out.clone(),
            Some(out) => out.join(format!("sim-{seed}")),
            None => PathBuf::from(format!("out/sim-{seed}")),
        };
        let watched = explain::watch(path, report, workload, violation)?;
        let title = title(violation, &rules_off);
        let mut written = explain::write(&directory, &watched, violation, &title)
            .with_context(|| format!("explaining seed {seed}"))?;
        // Shrinking is slow, so the other seeds get a script only when run alone.
        let script = match explained.is_empty() {
            true => explain::script(path, workload, stop)?,
            false => None,
        };
        if let Some(script) = &script {
            let path = directory.join("script");
            crate::output::file::write(&path, script)?;
            written.push(path);
        }
        let directory = directory.display();
        let turns = parse::turns_flag(&path.turns);
        let replay =
            format!("raftlens sim --seeds {}{turns}{} -o {directory}", path.seed, flags(args));
        // Draw all nodes, to match the diagram already written.
        let draw = format!(
            "raftlens draw {directory}/trace.otlp.jsonl --max-nodes 500 -o {directory}/read_path.svg"
        );
        let draw = (!watched.traces.spans.is_empty()).then_some(draw);
        let (seed, violation) = (*seed, violation.clone());
        explained.push(Explained { seed, violation, replay, script, draw, written });
    }
    Ok(explained)
}

/// Diagram title: the violation and any disabled rules.
fn title(violation: &Violation, rules_off: &[Rule]) -> String {
    let what = match (proof::proof(&violation.operations), violation.invariant) {
        (Some(proof), _) => format!("A stale read of {}", labels::text(&proof.stale.key)),
        (None, Invariant::Linearizability) if violation.needs_no_witness() => {
            "A read that misses an applied write".to_owned()
        }
        (None, Invariant::LeaseExclusive) if violation.needs_no_witness() => {
            "An election is possible during a lease".to_owned()
        }
        (None, Invariant::LeaseExclusive) => "Two leases at once".to_owned(),
        (None, other) => format!("A violation of {}", other.as_str()),
    };
    labels::titled(&what, rules_off)
}

/// The flags needed to reproduce a seed's run.
fn flags(args: &SimArgs) -> String {
    let mut flags = match args.operators {
        true => " --operators".to_owned(),
        false => format!(" --faults {} --time {}", args.faults.replace(' ', ""), args.time),
    };
    for rule in &args.rule_off {
        flags.push_str(&format!(" --disable-rule {rule}"));
    }
    match args.consistency {
        Some(ConsistencyArg::Strict) => flags.push_str(" --consistency strict"),
        Some(ConsistencyArg::Tikv) => flags.push_str(" --consistency tikv"),
        None => {}
    }
    for (flag, value) in [("voters", args.voters), ("learners", args.learners)] {
        if let Some(value) = value {
            flags.push_str(&format!(" --{flag} {value}"));
        }
    }
    flags
}

/// Returns a flag that is set on `SIGINT` or `SIGTERM`.
fn stop_when_interrupted() -> Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the runtime")?;
    let interrupt = runtime
        .block_on(async { Interrupt::listen() })
        .context("cannot install signal handlers")?;
    let flag = Arc::clone(&stop);
    std::thread::spawn(move || {
        runtime.block_on(async {
            interrupt.wait().await;
            flag.store(true, Ordering::Relaxed);
            // A second signal exits immediately.
            if let Ok(again) = Interrupt::listen() {
                again.wait().await;
                std::process::exit(130);
            }
        });
    });
    Ok(stop)
}

/// Progress bar over the seeds, shown only on a terminal.
fn progress(total: u64, wanted: bool) -> ProgressBar {
    if !wanted || !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::new(total);
    if let Ok(style) = ProgressStyle::with_template("{bar:30} {pos}/{len} seeds, {eta} left {msg}")
    {
        bar.set_style(style);
    }
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}
