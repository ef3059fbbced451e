//! Starts three stores and a client as processes of this executable, and records their spans.
//!
//! The processes exchange UDP datagrams on the loopback interface, and find each other's ports in
//! files. A datagram is a tag byte and a body.

use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use anyhow::{Context as _, Result, bail, ensure};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::TraceId;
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
/// The flight recorders keep traces from this latency on.
const KEPT: Duration = Duration::from_millis(100);
/// A read counts as affected by the fault from this latency on, as its client measures it.
pub(crate) const AFFECTED: Duration = Duration::from_millis(120);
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
        let run = Run::parse(&arguments.iter().map(String::as_str).collect::<Vec<_>>())?;
        let latencies = run.start(&[])?;
        let affected = latencies.iter().filter(|(_, latency)| *latency >= AFFECTED).count();
        let reads = latencies.len();
        return Ok(writeln!(io::stdout(), "{reads} reads, {affected} of {AFFECTED:?} or more")?);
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
    /// Returns the latency of each read, as the client measured it.
    pub(crate) fn start(&self, arguments: &[&str]) -> Result<Vec<(TraceId, Duration)>> {
        fs::create_dir_all(&self.directory)?;
        let remove_ports = || (1..=3).for_each(|id| drop(fs::remove_file(self.port_file(id))));
        remove_ports();
        let (fault, _) =
            FAULTS.into_iter().find(|(_, fault)| *fault == self.fault).context("no name")?;
        let mode = if self.has_recorder { "recorder" } else { "" };
        let spawn = |id| -> Result<Child> {
            let role = format!("{id}\n{fault}\n{}\n{mode}", self.directory.display());
            let mut command = Command::new(env::current_exe()?);
            command.args(arguments).env(ROLE_VARIABLE, role);
            let stdout = if id == CLIENT { Stdio::piped() } else { Stdio::null() };
            Ok(command.stdin(Stdio::piped()).stdout(stdout).spawn()?)
        };
        let mut children = (0..=3).map(spawn).collect::<Result<Vec<_>>>()?;
        // `wait` closes stdin, which would stop the client early.
        let client_stdin = children[0].stdin.take();
        let report = io::read_to_string(children[0].stdout.take().context("no pipe")?)?;
        let mut has_succeeded = children[0].wait()?.success();
        drop(client_stdin);
        children.iter_mut().for_each(|child| drop(child.stdin.take()));
        for child in &mut children {
            has_succeeded &= child.wait()?.success();
        }
        remove_ports();
        ensure!(has_succeeded, "a process of the cluster failed");
        // In a test, the test harness prints lines too.
        let latency = |line: &str| {
            let (trace, micros) = line.rsplit_once("latency ")?.1.split_once(' ')?;
            let trace = TraceId(u128::from_str_radix(trace, 16).ok()?);
            Some((trace, Duration::from_micros(micros.parse().ok()?)))
        };
        Ok(report.lines().filter_map(latency).collect())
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
        Ok(init.recorder(FlightRecorder::builder().keep_all_slower_than(KEPT)).install()?.1)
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

/// Sends reads and writes at a fixed rate, whether or not earlier ones have finished. Prints the
/// trace id and the latency of each read, in microseconds.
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
        let span = info_span!("kv_get", otel.kind = "client");
        let trace = TraceContext::of(&span).context("the read is not traced")?.trace_id;
        let started = Instant::now();
        reads.push(tokio::spawn(async move {
            get(store, span).await.map(|_| (trace, started.elapsed()))
        }));
        if reads.len() % 3 == 0 {
            network.socket.send_to(&[PUT], store).await?;
        }
        sleep(Duration::from_millis(30)).await;
    }
    for read in reads {
        let (trace, latency) = read.await??;
        writeln!(io::stdout(), "latency {trace} {}", latency.as_micros())?;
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
