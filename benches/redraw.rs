//! Benchmarks `draw --source` on a large source: the first chart, and the next one, which is drawn from
//! the cache. The peer is the command with its cache off, or the build that `RAFTLENS_PEER` names.
//!
//! `cargo bench --bench redraw [-- --quick | DIRECTORY ROOT]`. Without a directory, it generates a source
//! with as many lines as TiKV. Cases alternate, and the median ratio counts.

// A benchmark reads the clock and prints.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod process;

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use process::{Run, measure_command, raftlens};

const RUNS: usize = 5;
/// The modules of the generated source, and the methods of each: 550,000 lines, like TiKV 8.5.
const MODULES: usize = 1_300;
const METHODS: usize = 30;

fn main() {
    let folder = tempfile::tempdir().unwrap();
    let (flags, given): (Vec<String>, Vec<String>) =
        std::env::args().skip(1).partition(|argument| argument.starts_with("--"));
    let (source, root) = match &given[..] {
        [directory, root] => (PathBuf::from(directory), root.as_str()),
        _ if flags.iter().any(|flag| flag == "--quick") => {
            (generate(folder.path(), MODULES / 5), "Store0::step0")
        }
        _ => (generate(folder.path(), MODULES), "Store0::step0"),
    };

    let chart = folder.path().join("chart.svg");
    let draw = |mut command: Command, cache: &Path| {
        command.env("RAFTLENS_CACHE_DIR", cache).args(["draw", "--root", root, "--source"]);
        let run = measure_command(command.arg(&source).arg("-o").arg(&chart));
        (run, fs::read(&chart).unwrap())
    };

    let (mut peers, mut firsts, mut nexts) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..RUNS {
        let peer = std::env::var_os("RAFTLENS_PEER").map_or_else(raftlens, Command::new);
        peers.push(draw(peer, Path::new("")).0);

        let cache = tempfile::tempdir().unwrap();
        let (first, expected) = draw(raftlens(), cache.path());
        let (next, redrawn) = draw(raftlens(), cache.path());
        assert!(redrawn == expected, "the cache changed the chart");
        firsts.push(first);
        nexts.push(next);
    }

    for (name, runs) in [("peer", &peers), ("first chart", &firsts), ("next chart", &nexts)] {
        let pairs = || runs.iter().zip(&peers);
        let figures = |of: fn(&Run) -> f64| {
            (median(runs.iter().map(of)), median(pairs().map(|(own, peer)| of(own) / of(peer))))
        };
        let ((wall_s, of_time), (memory, of_memory)) =
            (figures(|run| run.wall_s), figures(|run| run.memory));
        let cpu_s = figures(|run| run.cpu_s).0;
        println!(
            "{name:<12}{wall_s:>6.2} s ({of_time:.2}){cpu_s:>6.2} CPU s{memory:>6.0} MB ({of_memory:.2})"
        );
    }
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut sorted: Vec<f64> = values.collect();
    sorted.sort_by(f64::total_cmp);
    sorted[sorted.len() / 2]
}

/// Writes a crate in which each module has one type, whose methods call those of the next type.
fn generate(folder: &Path, modules: usize) -> PathBuf {
    let source = folder.join("src");
    fs::create_dir(&source).unwrap();

    let mut root = String::new();
    for module in 0..modules {
        writeln!(root, "pub mod store{module};").unwrap();
        let text = module_text(module, (module + 1) % modules);
        fs::write(source.join(format!("store{module}.rs")), text).unwrap();
    }
    fs::write(source.join("lib.rs"), root).unwrap();
    source
}

fn module_text(module: usize, next: usize) -> String {
    let mut text = format!(
        "use crate::store{next}::Store{next};
pub struct Store{module} {{ next: Box<Store{next}>, pending: Vec<u64>, applied: u64 }}
impl Store{module} {{\n"
    );

    for method in 0..METHODS {
        let sibling = (method + 1) % METHODS;
        writeln!(
            text,
            "    /// Applies the entries up to an index.
    pub fn step{method}(&mut self, index: u64) -> Result<u64, String> {{
        if index > self.applied {{
            self.pending.push(index);
            return self.next.step{method}(index);
        }}
        while let Some(entry) = self.pending.pop() {{
            self.applied = self.applied.max(entry);
        }}
        match self.step{sibling}(index + 1) {{
            Ok(applied) => Ok(applied),
            Err(error) => Err(format!(\"step {{index}}: {{error}}\")),
        }}
    }}"
        )
        .unwrap();
    }
    text + "}\n"
}
