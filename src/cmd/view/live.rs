//! Feeds received spans to a live page. The receiver rotates its file every second, and this module
//! reads and deletes each one. Partial traces are shown at once and finalized when complete.

use std::fs::{self, File};
use std::future::pending;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use raftlens_net::internal::receiver::{Listen, Receiver, Settings};
use raftlens_tracer::analysis::SpanMapping;
use raftlens_tracer::format;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::page::Live;
use tempfile::TempDir;

use super::open_traces::OpenTraces;
use super::serve::Shared;
use super::settled_traces::Updated;
use crate::cmd::record::watch::tls_hint;
use crate::output::{note, redaction};

/// Rotation interval of the receiver's file.
const ROTATION_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum backlog of files; the spans of older ones are counted and dropped.
const MAX_WAITING: usize = 8;
/// Interval for polling files and updating the page.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Maximum number of spans of incomplete traces shown.
const MAX_SHOWN_SPANS: usize = 50_000;

/// A receiver that feeds a page.
pub(super) struct LiveReceiver {
    receiver: Receiver,
    page: Shared,
    _dir: TempDir,
}

/// Starts receiving spans on `listen` and adding them to `page`.
pub(super) async fn receive(
    listen: Listen,
    page: Shared,
    raft_spans: Option<SpanMapping>,
) -> Result<LiveReceiver> {
    let dir = tempfile::tempdir().context("cannot create a temporary directory")?;
    let mut settings = Settings::new(listen, dir.path().join("live.otlp.jsonl"));
    settings.rotate_after = Some(ROTATION_INTERVAL);
    let receiver = Receiver::start(settings).await?;
    let addresses: Vec<String> =
        [receiver.grpc(), receiver.http()].iter().flatten().map(ToString::to_string).collect();
    note!("receiving spans on {}", addresses.join(" and "));
    let live = Live { addresses, ..Live::default() };
    let feed = PageFeed { page: Arc::clone(&page), live, open: OpenTraces::default(), raft_spans };
    let path = dir.path().to_owned();
    thread::Builder::new()
        .name("raftlens-live".to_owned())
        .spawn(move || feed.run(&path))
        .context("cannot start a thread")?;
    Ok(LiveReceiver { receiver, page, _dir: dir })
}

impl LiveReceiver {
    /// On the first TLS attempt, shows advice on stderr and on the page. Never returns.
    pub(super) async fn warn_on_tls(&self) {
        while self.receiver.tls_attempts() == 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let hint = tls_hint(&self.receiver);
        note!("{hint}");
        self.page.write().unwrap_or_else(PoisonError::into_inner).note(hint);
        pending().await
    }

    pub(super) async fn stop(self) -> Result<()> {
        self.receiver.stop().await?;
        Ok(())
    }
}

/// The completed files, oldest first.
fn complete_files(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<PathBuf> = entries
        .filter(|path| path.extension().is_some_and(|extension| extension == "jsonl"))
        .collect();
    files.sort();
    files
}

struct PageFeed {
    page: Shared,
    live: Live,
    open: OpenTraces,
    raft_spans: Option<SpanMapping>,
}

impl PageFeed {
    /// Runs until the directory is deleted.
    fn run(mut self, dir: &Path) {
        self.update_page(TraceSet::default(), None, None);
        while dir.exists() {
            thread::sleep(POLL_INTERVAL);
            let files = complete_files(dir);
            let late = files.len().saturating_sub(MAX_WAITING);
            for (number, path) in files.iter().enumerate() {
                let traces = read(path);
                match number < late {
                    true => self.live.dropped += traces.spans.len() as u64,
                    false => self.add(traces),
                }
            }
            let complete = self.open.complete(Instant::now());
            let is_new = !complete.spans.is_empty() || !files.is_empty();
            if is_new {
                let (late_merges, incomplete) = (self.open.take_updated(), self.incomplete());
                self.update_page(complete, late_merges, incomplete);
            }
        }
    }

    fn add(&mut self, mut traces: TraceSet) {
        if let Some(mapping) = &self.raft_spans {
            mapping.apply(&mut traces);
        }
        redaction::selected().apply(&mut traces);
        self.live.received += traces.spans.len() as u64;
        self.live.dropped += self.open.add(traces, Instant::now());
    }

    /// The incomplete traces; `None` while there are too many to refresh repeatedly.
    fn incomplete(&self) -> Option<TraceSet> {
        (self.open.span_count() <= MAX_SHOWN_SPANS).then(|| self.open.snapshot())
    }

    fn update_page(
        &mut self,
        complete: TraceSet,
        late_merges: Option<Updated>,
        incomplete: Option<TraceSet>,
    ) {
        let mut page = self.page.write().unwrap_or_else(PoisonError::into_inner);
        page.set_live(self.live.clone());
        if !complete.spans.is_empty() {
            page.add(complete);
        }
        if let Some(Updated { before, now }) = late_merges {
            page.replace(&before, now);
        }
        page.show_provisional(incomplete.unwrap_or_default());
    }
}

/// Reads a completed file and deletes it.
fn read(path: &Path) -> TraceSet {
    let traces =
        File::open(path).ok().map(|file| format::read_partial(BufReader::new(file)).traces);
    let _ = fs::remove_file(path);
    traces.unwrap_or_default()
}
