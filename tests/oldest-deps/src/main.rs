//! Draws a spawned and a cancelled task to the file in its argument, and fails unless the chart has both, and the
//! logger its line.

use std::error::Error;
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
    log::set_max_level(log::LevelFilter::Warn);

    let chart = raftlens_chart::chart(&path);
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    runtime.block_on(checkout().instrument(info_span!("checkout")));
    drop(chart);

    let dot = std::fs::read_to_string(path)?;
    assert!(dot.contains("spawned") && dot.contains("1 cancelled"), "{dot}");
    assert_eq!(*LINES.lock()?, ["unsent mails=1"]);
    Ok(())
}
