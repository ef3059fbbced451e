//! Fills a page with what programs send: the receiver of the tracer writes a file each second, which is
//! read and removed here. Requests are shown as far as they are there, and settle when they are whole.

use std::fs::{self, File};
use std::future::pending;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use raftlens_tracer::format;
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::receiver::{Listen, Receiver, Settings};
use raftlens_tracer::sorting::Order as _;
use raftlens_viz::page::Live;
use tempfile::TempDir;

use super::Shared;
use super::open_traces::OpenTraces;
use super::settled_traces::Joined;
use crate::output::note;
use crate::record::watch::tls_hint;
use crate::redaction;

/// How long the receiver writes to one file.
const FILE_AGE: Duration = Duration::from_secs(1);
/// Files that may wait; what is in older ones is counted and dropped.
const MAX_WAITING: usize = 8;
/// How often files are looked for, and the page is told.
const TURN: Duration = Duration::from_millis(300);
/// So many spans of open traces are shown at most.
const MAX_SHOWN_SPANS: usize = 50_000;

/// A receiver that fills a page.
pub(super) struct Receiving {
    receiver: Receiver,
    page: Shared,
    _folder: TempDir,
}

/// Takes spans at `listen` into `page`.
pub(super) async fn receive(listen: Listen, page: Shared) -> Result<Receiving> {
    let folder = tempfile::tempdir().context("a folder for what comes")?;
    let mut settings = Settings::new(listen, folder.path().join("live.otlp.jsonl"));
    settings.rotate_after = Some(FILE_AGE);
    let receiver = Receiver::start(settings).await?;
    let addresses: Vec<String> =
        [receiver.grpc(), receiver.http()].iter().flatten().map(ToString::to_string).collect();
    note!("receiving spans on {}", addresses.join(" and "));
    let live = Live { addresses, ..Live::default() };
    let filling = Filling { page: Arc::clone(&page), live, open: OpenTraces::default() };
    let path = folder.path().to_owned();
    thread::Builder::new()
        .name("raftlens-live".to_owned())
        .spawn(move || filling.run(&path))
        .context("no thread can be had")?;
    Ok(Receiving { receiver, page, _folder: folder })
}

impl Receiving {
    /// Says once, here and on the page, what a program needs that speaks TLS; does not come back.
    pub(super) async fn tell_of_tls(&self) {
        while self.receiver.tls_greetings() == 0 {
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

/// The files that are complete, the oldest first.
fn complete_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path());
    let mut files: Vec<PathBuf> =
        entries.filter(|it| it.extension().is_some_and(|ending| ending == "jsonl")).collect();
    files.order();
    files
}

struct Filling {
    page: Shared,
    live: Live,
    open: OpenTraces,
}

impl Filling {
    /// Ends when the folder is gone.
    fn run(mut self, folder: &Path) {
        self.tell(TraceSet::default(), None, None);
        while folder.exists() {
            thread::sleep(TURN);
            let files = complete_files(folder);
            let late = files.len().saturating_sub(MAX_WAITING);
            for (number, path) in files.iter().enumerate() {
                let traces = read(path);
                match number < late {
                    true => self.live.dropped += traces.spans.len() as u64,
                    false => self.take(traces),
                }
            }
            let complete = self.open.complete(Instant::now());
            let is_new = !complete.spans.is_empty() || !files.is_empty();
            if is_new {
                let (joined, so_far) = (self.open.joined(), self.so_far());
                self.tell(complete, joined, so_far);
            }
        }
    }

    fn take(&mut self, mut traces: TraceSet) {
        redaction::selected().apply(&mut traces);
        self.live.received += traces.spans.len() as u64;
        self.live.dropped += self.open.take(traces, Instant::now());
    }

    /// The open traces; none while there are too many to show them again and again.
    fn so_far(&self) -> Option<TraceSet> {
        (self.open.span_count() <= MAX_SHOWN_SPANS).then(|| self.open.so_far())
    }

    fn tell(&mut self, complete: TraceSet, joined: Option<Joined>, so_far: Option<TraceSet>) {
        let mut page = self.page.write().unwrap_or_else(PoisonError::into_inner);
        page.set_live(self.live.clone());
        if !complete.spans.is_empty() {
            page.add(complete);
        }
        if let Some(Joined { before, now }) = joined {
            page.replace(&before, now);
        }
        page.show_so_far(so_far.unwrap_or_default());
    }
}

/// What the receiver has written, which is whole; the file is removed.
fn read(path: &Path) -> TraceSet {
    let traces =
        File::open(path).ok().map(|file| format::read_partial(BufReader::new(file)).traces);
    let _ = fs::remove_file(path);
    traces.unwrap_or_default()
}
