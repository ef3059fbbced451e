//! The README's two lines in hosts that a second subscriber or a second thread could break.

use std::cell::Cell;
use std::fmt;

use raftlens_chart::Guard;
use tracing::{error, info, info_span};
use tracing_subscriber::EnvFilter;

use super::host::Logger;
use super::{child, observe, run};

fn path() -> String {
    format!("{}/flow.dot", env!("CARGO_TARGET_TMPDIR"))
}

/// The default pool would take most of a run's time under AddressSanitizer.
pub(super) fn chart_beside(logger: Logger) -> Guard {
    raftlens_chart::Options::default().memory_bytes(8 << 20).chart_beside(path(), logger)
}

/// A value that can be formatted once, like that of itertools' `format`.
struct Once(Cell<bool>);

impl fmt::Display for Once {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        assert!(!self.0.replace(true), "formatted twice");
        observe("evaluated", "a field");
        f.write_str("peers")
    }
}

/// Returns the blocked signals of each thread of raftlens, as the kernel lists them.
#[cfg(target_os = "linux")]
fn masks_of_our_threads() -> Vec<u64> {
    let tasks = std::fs::read_dir("/proc/self/task").unwrap().map(|task| task.unwrap().path());
    let statuses = tasks.filter_map(|task| std::fs::read_to_string(task.join("status")).ok());
    let ours = statuses.filter(|status| status.starts_with("Name:\traftlens-"));
    let mask = |status: String| {
        u64::from_str_radix(
            status.lines().find_map(|line| line.strip_prefix("SigBlk:\t")).unwrap(),
            16,
        )
    };
    ours.map(|status| mask(status).unwrap()).collect()
}

#[test]
fn each_line_of_the_readme_formats_and_evaluates_what_the_host_does_alone() {
    let Some((mode, _)) = child() else {
        assert_eq!(run("chart", 0).observations, run("nothing", 0).observations);
        assert_eq!(run("chart_beside", 0).observations, run("logger", 0).observations);
        return;
    };

    let logger = || tracing_subscriber::fmt().with_env_filter(EnvFilter::new("info,audit=off"));
    let _chart = match &*mode {
        "chart" => Some(raftlens_chart::chart(path())),
        "chart_beside" => Some(raftlens_chart::chart_beside(path(), logger().finish())),
        "logger" => logger().try_init().ok().and(None),
        _ => None,
    };

    let once = || Once(Cell::new(false));
    info_span!("request", peers = %once()).in_scope(|| {
        info!("peers: {}", once());
        error!("peers: {}", once());
        info!(target: "audit", token = { observe("evaluated", "a disabled field"); 0 });
    });

    // The level of `log` is the host's to change, also after some polls of the collector.
    log::set_max_level(log::LevelFilter::Debug);
    std::thread::sleep(std::time::Duration::from_millis(100));
    observe("level", log::max_level());
}

#[test]
#[cfg(target_os = "linux")]
fn our_threads_take_no_signal_and_leave_the_mask_of_the_host() {
    let Some(_) = child() else { return assert_eq!(run("chart", 0).observations, ["threads 1"]) };

    let own_mask = || {
        let status = std::fs::read_to_string("/proc/thread-self/status").unwrap();
        status.lines().find(|line| line.starts_with("SigBlk:")).unwrap().to_owned()
    };
    let before = own_mask();
    let _chart = raftlens_chart::chart(path());
    assert_eq!(own_mask(), before);

    let masks = masks_of_our_threads();
    assert!(masks.iter().all(|mask| mask & 1 << (libc::SIGTERM - 1) != 0), "{masks:x?}");
    observe("threads", masks.len());
}
