//! Draws a spawned and a cancelled task to the file in its argument, and fails unless the chart has both, and the
//! logger its line. Its `tracing` has `max_level_info`, so a logger of DEBUG records must get a warning.

use std::error::Error;
use std::process::Command;
use std::sync::Mutex;

use tracing::{Instrument as _, info_span};

static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Logger;

impl log::Log for Logger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.level() <= log::Level::Warn
    }

    fn log(&self, record: &log::Record<'_>) {
        if let Ok(mut lines) = LINES.lock() {
            lines.push(record.args().to_string());
        }
    }

    fn flush(&self) {}
}

async fn checkout() {
    let mail = |is_stuck| {
        let work = async move {
            if is_stuck {
                std::future::pending::<()>().await;
            }
        };
        tokio::spawn(work.instrument(info_span!("mail")))
    };

    let (stuck, sent) = (mail(true), mail(false));
    let _ = sent.await;
    stuck.abort();
    let _ = stuck.await;
    tracing::warn!(mails = 1, "unsent");
}

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(1).ok_or("the argument is the path of a DOT file")?;
    log::set_logger(&Logger).map_err(|error| error.to_string())?;

    let is_verbose = std::env::args().nth(2).is_some();
    log::set_max_level(if is_verbose { log::LevelFilter::Debug } else { log::LevelFilter::Warn });

    let chart = raftlens_chart::chart(&path);
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    runtime.block_on(checkout().instrument(info_span!("checkout")));
    drop(chart);

    let dot = std::fs::read_to_string(&path)?;
    assert!(dot.contains("spawned") && dot.contains("1 cancelled"), "{dot}");
    assert!(
        dot.contains("[id=\"mail\" label="),
        "DOT depends on the version of graphviz-rust: {dot}"
    );
    assert_eq!(*LINES.lock()?, ["unsent mails=1"]);

    if !is_verbose {
        let child = Command::new(std::env::current_exe()?).args([&path, "verbose"]).output()?;
        let stderr = String::from_utf8(child.stderr)?;
        assert!(child.status.success() && stderr.contains("more verbose than INFO"), "{stderr}");
    }
    Ok(())
}
