//! Sends what waits in a queue, in order, for as long as it takes: what the backend does not take now is
//! sent again, later and later, and what it refuses for good is counted.

use std::convert::Infallible;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Bytes;
use tokio::time::sleep;

use super::answer::Answer;
use super::causes::Explained;
use super::client::Client;
use super::counts::{CauseCounts, Counting};
use super::halves::halves;
use super::queue::{Place, Queue, QueueReader, Taken, Waiting};
use crate::receiver::Signal;
use crate::receiver::onward::Encoding;

/// Requests are sent together up to so many bytes; every backend takes that much.
const BATCH_BYTES: usize = 1 << 20;
/// How long to wait after the first failure; each further one makes it half as much again.
const FIRST_WAIT: Duration = Duration::from_millis(500);
const LONGEST_WAIT: Duration = Duration::from_secs(15);
/// How long to wait when only a person can help.
const CLOSED_WAIT: Duration = Duration::from_secs(15);

/// Sends the requests of one signal.
pub(super) struct Sender {
    pub(super) signal: Signal,
    pub(super) queue: Arc<Queue>,
    pub(super) client: Client,
    pub(super) counts: Arc<Counting>,
}

/// Where the requests come from.
pub(super) enum Source {
    AsTheyCame(QueueReader),
    WithCauses(Box<Explained>, Arc<CauseCounts>),
}

impl Source {
    async fn ready(&mut self) -> io::Result<()> {
        match self {
            Source::AsTheyCame(reader) => {
                reader.ready().await;
                Ok(())
            }
            Source::WithCauses(explained, _) => explained.ready().await,
        }
    }

    /// Looks for causes while a backend is waited for: an incident may well take that down, too.
    async fn watch(&mut self) -> Infallible {
        if let Source::WithCauses(explained, _) = self {
            explained.watch().await;
        }
        std::future::pending().await
    }

    /// The next request, if it is there and has no more than so many bytes.
    fn take(&mut self, most_bytes: usize) -> io::Result<Option<Taken>> {
        match self {
            Source::AsTheyCame(reader) => {
                let before = reader.place();
                let taken = reader.take()?;
                if taken.as_ref().is_some_and(|it| it.request.body.len() > most_bytes) {
                    reader.return_to(before);
                    return Ok(None);
                }
                Ok(taken)
            }
            Source::WithCauses(explained, counts) => {
                Ok(explained.take(most_bytes, |cause| counts.count(cause)))
            }
        }
    }
}

/// Requests that go together.
struct Batch {
    taken: Vec<Taken>,
    behind: Place,
    waiting: Waiting,
}

impl Batch {
    /// As many as fit, of those that are there. JSON cannot be put together, and goes alone.
    fn take(source: &mut Source) -> io::Result<Option<Batch>> {
        let Some(first) = source.take(usize::MAX)? else { return Ok(None) };
        let mut left = match first.request.encoding {
            Encoding::Protobuf => BATCH_BYTES.saturating_sub(first.request.body.len()),
            Encoding::Json => 0,
        };
        let mut batch = Batch { behind: first.behind, waiting: first.waiting, taken: vec![first] };
        while left > 0
            && let Some(next) = source.take(left)?
        {
            left = match next.request.encoding {
                Encoding::Protobuf => left - next.request.body.len().min(left),
                Encoding::Json => 0,
            };
            batch.behind = next.behind;
            batch.waiting.bytes += next.waiting.bytes;
            batch.waiting.spans += next.waiting.spans;
            batch.taken.push(next);
        }
        Ok(Some(batch))
    }

    /// How many spans go on; those that were let go wait no longer either.
    fn spans(&self) -> u64 {
        self.taken.iter().map(|it| u64::from(it.request.spans)).sum()
    }

    /// One request of them all: messages that follow one another are read as one.
    fn body(&self) -> Bytes {
        match &self.taken[..] {
            [one] => one.request.body.clone(),
            all => {
                let bodies: Vec<&[u8]> = all.iter().map(|it| &*it.request.body).collect();
                bodies.concat().into()
            }
        }
    }

    /// Whether they can be sent as one.
    fn is_of_one_kind(&self) -> bool {
        self.taken.iter().all(|it| it.request.encoding == Encoding::Protobuf)
            || self.taken.len() == 1
    }
}

impl Sender {
    /// Sends what comes, and does not end by itself.
    pub(super) async fn run(self, mut source: Source) {
        loop {
            let ready = source.ready().await;
            match ready.and_then(|()| Batch::take(&mut source)) {
                Ok(Some(batch)) => tokio::select! {
                    () = self.send(&batch) => {}
                    never = source.watch() => match never {},
                },
                Ok(None) => {}
                Err(error) => {
                    self.note_failure(format!("the queue on disk: {error}"));
                    sleep(LONGEST_WAIT).await;
                }
            }
        }
    }

    /// Sends a batch until something has become of each of its requests.
    async fn send(&self, batch: &Batch) {
        let (requests, spans) = (batch.taken.len() as u64, batch.spans());
        let is_empty = batch.taken.iter().all(|it| it.request.body.is_empty());
        let outcome = match batch.is_of_one_kind() {
            _ if is_empty => Ok(()),
            true => {
                let encoding =
                    batch.taken.first().map_or(Encoding::Protobuf, |it| it.request.encoding);
                self.deliver(&batch.body(), encoding, requests, spans).await
            }
            false => Err(String::new()),
        };
        match outcome {
            Err(_) if requests > 1 => {
                // One that is refused must not take the others with it.
                for Taken { request, .. } in &batch.taken {
                    let spans = u64::from(request.spans);
                    let sent = self.deliver(&request.body, request.encoding, 1, spans);
                    self.settle(sent.await, spans);
                }
            }
            outcome => self.settle(outcome, spans),
        }
        if let Err(error) = self.queue.done(batch.behind, batch.waiting) {
            self.counts.now().last_refusal = Some(format!("the queue on disk: {error}"));
        }
    }

    fn settle(&self, outcome: Result<(), String>, spans: u64) {
        if let Err(why) = outcome {
            let mut counts = self.counts.now();
            counts.refused_requests += 1;
            counts.refused_spans += spans;
            counts.last_refusal = Some(why);
        }
    }

    fn note_failure(&self, why: String) {
        let mut counts = self.counts.now();
        counts.retries += 1;
        counts.stopped_by = Some(why);
    }

    /// Sends a body until it is taken, or refused for good.
    async fn deliver(
        &self,
        body: &Bytes,
        encoding: Encoding,
        requests: u64,
        spans: u64,
    ) -> Result<(), String> {
        let mut wait = FIRST_WAIT;
        loop {
            let (why, pause) = match self.client.send(body, encoding).await {
                Answer::Taken { rejected, message } => {
                    let mut counts = self.counts.now();
                    counts.requests += requests;
                    counts.spans += spans.saturating_sub(rejected);
                    counts.rejected_spans += rejected;
                    counts.stopped_by = None;
                    if !message.is_empty() {
                        counts.last_refusal = Some(message);
                    }
                    return Ok(());
                }
                Answer::Refused { why } => {
                    self.counts.now().stopped_by = None;
                    return Err(why);
                }
                Answer::TooLarge { why } => {
                    let parts = (self.signal == Signal::Traces).then(|| halves(body)).flatten();
                    let Some([first, second]) = parts else { return Err(why) };
                    for (part, spans) in [first, second] {
                        let outcome = Box::pin(self.deliver(&part, encoding, 0, spans)).await;
                        self.settle(outcome, spans);
                    }
                    self.counts.now().requests += requests;
                    return Ok(());
                }
                // A backend for traces alone, such as Jaeger, takes nothing else at any time.
                Answer::Closed { why } if self.signal != Signal::Traces => return Err(why),
                Answer::Closed { why } => (why, CLOSED_WAIT),
                Answer::Later { after, why } => {
                    let pause = after.unwrap_or_else(|| spread(wait));
                    wait = (wait * 3 / 2).min(LONGEST_WAIT);
                    (why, pause)
                }
            };
            self.note_failure(why);
            sleep(pause).await;
        }
    }
}

/// Between a half and all of it, so that many who wait do not come back together.
fn spread(wait: Duration) -> Duration {
    let part = RandomState::new().hash_one(0) % 512;
    wait / 2 + wait * part as u32 / 1024
}
