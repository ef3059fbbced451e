//! Starts three stores and a client as processes of this executable, and records their spans.
//!
//! The processes exchange UDP datagrams on the loopback interface, and find each other's ports in
//! files. A datagram is a tag byte and a body.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use anyhow::{Context as _, Result, bail, ensure};
use raftlens_tracer::format::Format;
use raftlens_tracer::recorder::FlightRecorder;
use raftlens_tracer::{Guard, TraceContext};
use tokio::net::UdpSocket;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tracing::instrument::WithSubscriber as _;
use tracing::subscriber::NoSubscriber;
use tracing::{Instrument as _, Span, info_span};

use crate::fault::{DELAY, FAULTS, Fault, Injector};

/// A message between stores.
pub(crate) const RAFT: u8 = b'R';
/// A read; the body is its `traceparent`. The response is one byte: whether it succeeded.
pub(crate) const GET: u8 = b'G';
/// A write, which gets no response.
pub(crate) const PUT: u8 = b'P';
/// Arms the fault.
const START: u8 = b'S';

/// The id of the client process; the stores are 1 to 3.
const CLIENT: u64 = 0;
const LOAD_TIME: Duration = Duration::from_millis(4_500);
/// The limit for anything that should take moments.
const PATIENCE: Duration = Duration::from_secs(60);
/// The variable that tells a child process its id and the parent's arguments.
const ROLE_VARIABLE: &str = "CLUSTER_PROCESS";

/// The settings of a run.
#[derive(Clone)]
pub(crate) struct Run {
    pub(crate) fault: Fault,
    pub(crate) directory: PathBuf,
    pub(crate) has_recorder: bool,
}

/// A store's connection to the cluster.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) id: u64,
    pub(crate) faults: Injector,
    socket: Arc<UdpSocket>,
    stores: Vec<SocketAddr>,
}

impl Network {
    /// Sends a Raft message over a link with the injected delay.
    pub(crate) fn send(&self, peer: u64, body: &[u8]) {
        let Some(delay) = self.faults.link_delay(peer) else { return };
        let (socket, address) = (Arc::clone(&self.socket), self.stores[peer as usize - 1]);
        let datagram = [&[RAFT], body].concat();
        tokio::spawn(async move {
            if !delay.is_zero() {
                sleep(delay).await;
            }
            socket.send_to(&datagram, address).await
        });
    }

    /// Receives a tag, a body and the sender.
    pub(crate) async fn receive(&self) -> Result<(u8, Vec<u8>, SocketAddr)> {
        let mut buffer = [0; 16 << 10];
        loop {
            let (length, sender) = self.socket.recv_from(&mut buffer).await?;
            match &buffer[..length] {
                [] => {}
                [START, ..] => self.faults.arm(),
                [tag, body @ ..] => return Ok((*tag, body.to_vec(), sender)),
            }
        }
    }

    /// Runs `read` in a server span that continues the client's trace, and responds.
    /// A read without a `traceparent` is not traced.
    pub(crate) fn serve(
        &self,
        traceparent: &[u8],
        client: SocketAddr,
        read: impl Future<Output = Option<()>> + Send + 'static,
    ) {
        let parent = String::from_utf8_lossy(traceparent).parse();
        let socket = Arc::clone(&self.socket);
        tokio::spawn(async move {
            let result = if let Ok(parent) = parent {
                let span = info_span!(parent: None, "get", otel.kind = "server");
                TraceContext::continue_from(&span, parent);
                read.instrument(span).await
            } else {
                read.with_subscriber(NoSubscriber::new()).await
            };
            socket.send_to(&[u8::from(result.is_some())], client).await
        });
    }
}

/// Runs the whole cluster, or in a child process its part of it.
pub(crate) fn main(store: impl AsyncFnOnce(Network) -> Result<()>) -> Result<()> {
    let Ok(role) = env::var(ROLE_VARIABLE) else {
        let arguments: Vec<String> = env::args().skip(1).collect();
        return Run::parse(&arguments.iter().map(String::as_str).collect::<Vec<_>>())?.start(&[]);
    };
    let lines: Vec<&str> = role.lines().collect();
    let (id, arguments) = lines.split_first().context(ROLE_VARIABLE)?;
    let (id, run): (u64, _) = (id.parse()?, Run::parse(arguments)?);
    // An election delays the reads on a follower; those on the old leader just fail.
    let reader = if run.fault == Fault::Election { 2 } else { 1 };
    let guard = run.record(id)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // The parent closes stdin to stop a store, and so does its death.
    let (stop, stopped) = oneshot::channel();
    thread::spawn(move || stop.send(io::stdin().lines().count()));
    runtime.block_on(async {
        let network = run.connect(id).await?;
        tokio::spawn(network.faults.clone().housekeeping());
        let work =
            async { if id == CLIENT { load(network, reader).await } else { store(network).await } };
        tokio::select! {
            result = work => result,
            _ = stopped => Ok(()),
        }
    })?;
    drop(runtime);
    guard.shutdown()?;
    Ok(())
}

impl Run {
    fn parse(arguments: &[&str]) -> Result<Run> {
        let names = FAULTS.map(|(name, _)| name).join("|");
        let usage = format!("usage: cluster {names} DIRECTORY [recorder]");
        let [fault, directory, mode @ ..] = arguments else { bail!(usage) };
        ensure!(matches!(mode, [] | ["recorder"]), usage);
        let (_, fault) = FAULTS.into_iter().find(|(name, _)| name == fault).context(usage)?;
        Ok(Run { fault, directory: directory.into(), has_recorder: !mode.is_empty() })
    }

    /// Starts the processes with `arguments`, and waits until they have written their traces.
    pub(crate) fn start(&self, arguments: &[&str]) -> Result<()> {
        fs::create_dir_all(&self.directory)?;
        let remove_ports = || (1..=3).for_each(|id| drop(fs::remove_file(self.port_file(id))));
        remove_ports();
        let (fault, _) = FAULTS.into_iter().find(|(_, it)| *it == self.fault).context("no name")?;
        let mode = if self.has_recorder { "recorder" } else { "" };
        let spawn = |id| -> Result<Child> {
            let role = format!("{id}\n{fault}\n{}\n{mode}", self.directory.display());
            let mut command = Command::new(env::current_exe()?);
            command.args(arguments).env(ROLE_VARIABLE, role);
            Ok(command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?)
        };
        let mut children = (0..=3).map(spawn).collect::<Result<Vec<_>>>()?;
        // `wait` closes stdin, which would stop the client early.
        let client_stdin = children[0].stdin.take();
        let mut has_succeeded = children[0].wait()?.success();
        drop(client_stdin);
        children.iter_mut().for_each(|child| drop(child.stdin.take()));
        for child in &mut children {
            has_succeeded &= child.wait()?.success();
        }
        remove_ports();
        ensure!(has_succeeded, "a process of the cluster failed");
        Ok(())
    }

    fn port_file(&self, id: u64) -> PathBuf {
        self.directory.join(format!(".port-{id}"))
    }

    fn record(&self, id: u64) -> Result<Guard> {
        let name = if id == CLIENT { "client".to_owned() } else { format!("store-{id}") };
        let file = self.directory.join(format!("{name}.otlp.jsonl"));
        let init = raftlens_tracer::init().service_name(name).file(file, Format::OtlpJsonLines);
        if !self.has_recorder {
            return Ok(init.install()?);
        }
        Ok(init.recorder(FlightRecorder::builder().keep_all_slower_than(DELAY / 6)).install()?.1)
    }

    /// Binds a port, publishes it, and waits for those of all stores.
    async fn connect(&self, id: u64) -> Result<Network> {
        let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
        if id != CLIENT {
            fs::write(self.port_file(id), format!("{}\n", socket.local_addr()?))?;
        }
        let read = |path: &Path| fs::read_to_string(path).ok()?.strip_suffix('\n')?.parse().ok();
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            if let Some(stores) = (1..=3).map(|store| read(&self.port_file(store))).collect() {
                return Ok(Network { id, faults: Injector::new(self.fault, id), socket, stores });
            }
            sleep(Duration::from_millis(10)).await;
        }
        bail!("the stores did not start")
    }
}

/// Sends reads and writes at a fixed rate, whether or not earlier ones have finished.
async fn load(network: Network, reader: usize) -> Result<()> {
    let store = network.stores[reader - 1];
    // Untraced reads wait for the first election.
    let deadline = Instant::now() + PATIENCE;
    while !get(store, Span::none()).await? {
        ensure!(Instant::now() < deadline, "no leader was elected");
        sleep(Duration::from_millis(30)).await;
    }
    for store in &network.stores {
        network.socket.send_to(&[START], store).await?;
    }
    let (end, mut reads) = (Instant::now() + LOAD_TIME, Vec::new());
    while Instant::now() < end {
        reads.push(tokio::spawn(get(store, info_span!("kv_get", otel.kind = "client"))));
        if reads.len() % 3 == 0 {
            network.socket.send_to(&[PUT], store).await?;
        }
        sleep(Duration::from_millis(30)).await;
    }
    for read in reads {
        read.await??;
    }
    // Let the last heartbeats and kept trace ids arrive.
    sleep(DELAY).await;
    Ok(())
}

/// Reads in `span`, and returns whether the read succeeded.
async fn get(store: SocketAddr, span: Span) -> Result<bool> {
    let traceparent = TraceContext::of(&span).map(|context| context.to_string());
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    socket.send_to(&[&[GET], traceparent.unwrap_or_default().as_bytes()].concat(), store).await?;
    let mut response = [0];
    timeout(PATIENCE, socket.recv(&mut response)).await.context("a read got no response")??;
    Ok(response == [1])
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeSet;

    use raftlens_tracer::explain::{Cause, Explainer, Settings, Told};
    use raftlens_tracer::model::TraceSet;

    use super::*;

    /// Runs a cluster, and returns its spans and the reads that waited for at least half the
    /// injected delay, as judged without a threshold.
    fn affected_reads(fault: Fault, has_recorder: bool) -> (TraceSet, Vec<Told>) {
        let directory = tempfile::tempdir().unwrap();
        let run = Run { fault, directory: directory.path().to_owned(), has_recorder };
        run.start(&["--exact", "tests::process", "--ignored", "--nocapture"]).unwrap();
        let mut traces = TraceSet::default();
        for file in fs::read_dir(directory.path()).unwrap() {
            let bytes = fs::read(file.unwrap().path()).unwrap();
            if !bytes.is_empty() {
                traces.append(raftlens_tracer::format::read(&bytes[..]).unwrap().traces);
            }
        }
        let mut explainer = Explainer::new(Settings { keep: 1_000, ..Settings::default() });
        explainer.add(traces.clone());
        let reads = explainer.finish().reads;
        assert!(has_recorder || reads.count() >= 20, "only {} reads", reads.count());
        let slow = reads.groups().into_iter().flat_map(|(_, group)| group.slowest.clone());
        let is_affected = |it: &Told| u128::from(it.read.duration_ns) >= DELAY.as_nanos() / 2;
        let affected = slow.filter(is_affected).collect();
        (traces, affected)
    }

    /// Asserts the cause and a part of the sentence for most affected reads, with both kinds of
    /// recording. A busy machine stalls a few reads by itself, and those get their own verdict.
    pub(crate) fn assert_verdict(fault: Fault, expected: Option<(Cause, &str)>) {
        let runs = [false, true].map(|it| (it, thread::spawn(move || affected_reads(fault, it))));
        for (has_recorder, run) in runs {
            let (traces, affected) = run.join().unwrap();
            let verdicts: Vec<_> =
                affected.iter().map(|it| (it.verdict.cause, &it.verdict.sentence)).collect();
            let context = format!("{fault:?}, recorder: {has_recorder}: {verdicts:#?}");
            let Some((cause, part)) = expected else {
                let is_fault = |cause| matches!(cause, Cause::LeaderChange | Cause::NoLeader);
                assert!(!verdicts.iter().any(|(cause, _)| is_fault(*cause)), "{context}");
                assert!(verdicts.len() < 40, "{context}");
                continue;
            };
            let right = verdicts.iter().filter(|it| it.0 == cause && it.1.contains(part)).count();
            assert!(right >= 3 && right * 2 > verdicts.len(), "{context}");
            let trace = affected[0].read.trace_id;
            let spans = traces.spans.iter().filter(|span| span.trace_id == trace);
            let processes: BTreeSet<_> = spans.map(|span| span.resource).collect();
            assert!(processes.len() >= 2, "the trace stays in one process: {context}");
        }
    }
}
