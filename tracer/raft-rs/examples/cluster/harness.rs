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
/// A write, with the same body and response.
pub(crate) const PUT: u8 = b'P';
/// Arms the fault.
const START: u8 = b'S';

/// The id of the client process; the stores are 1 to 3.
const CLIENT: u64 = 0;
const LOAD_TIME: Duration = Duration::from_millis(4_500);
const SHORT_LOAD_TIME: Duration = Duration::from_millis(3_000);
/// The flight recorders keep traces from this latency on.
const KEPT: Duration = Duration::from_millis(100);
/// A request counts as affected by the fault from this latency on, as its client measures it:
/// half the fault, which the noise of a busy machine rarely reaches.
pub(crate) const AFFECTED: Duration = Duration::from_millis(300);
/// The limit for anything that should take moments.
const PATIENCE: Duration = Duration::from_secs(60);
/// The variable that tells a child process its id and the parent's arguments.
const ROLE_VARIABLE: &str = "CLUSTER_PROCESS";

/// Whether the client sends its requests to store 2, and waits for the writes that it forwards.
pub(crate) fn is_via_follower() -> bool {
    env::var_os("CLUSTER_VIA_FOLLOWER").is_some()
}

/// The settings of a run.
#[derive(Clone)]
pub(crate) struct Run {
    pub(crate) fault: Fault,
    pub(crate) directory: PathBuf,
    pub(crate) has_recorder: bool,
    /// The delay of a short fault, which also gets a higher load.
    pub(crate) short: Option<Duration>,
}

/// A request, as the client measured it.
#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub(crate) is_write: bool,
    #[cfg_attr(not(test), allow(dead_code, reason = "the tests look up its verdict"))]
    pub(crate) trace: TraceId,
    pub(crate) latency: Duration,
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

    /// Runs `request` in a server span that continues the client's trace, and responds.
    /// A request without a `traceparent` is not traced.
    pub(crate) fn serve(
        &self,
        tag: u8,
        traceparent: &[u8],
        client: SocketAddr,
        request: impl Future<Output = Option<()>> + Send + 'static,
    ) {
        let parent = String::from_utf8_lossy(traceparent).parse();
        let socket = Arc::clone(&self.socket);
        tokio::spawn(async move {
            let result = if let Ok(parent) = parent {
                let span = match tag {
                    GET => info_span!(parent: None, "get", otel.kind = "server"),
                    _ => info_span!(parent: None, "put", otel.kind = "server"),
                };
                TraceContext::continue_from(&span, parent);
                request.instrument(span).await
            } else {
                request.with_subscriber(NoSubscriber::new()).await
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
        let (requests, limit) = (run.start(&[])?, run.short.map_or(AFFECTED, |delay| delay / 2));
        for (kind, is_write) in [("reads", false), ("writes", true)] {
            let all = || requests.iter().filter(|request| request.is_write == is_write);
            let affected = all().filter(|request| request.latency >= limit).count();
            writeln!(io::stdout(), "{} {kind}, {affected} of {limit:?} or more", all().count())?;
        }
        return Ok(());
    };
    let lines: Vec<&str> = role.lines().collect();
    let (id, arguments) = lines.split_first().context(ROLE_VARIABLE)?;
    let (id, run): (u64, _) = (id.parse()?, Run::parse(arguments)?);
    // An election delays the reads on a follower; those on the old leader just fail.
    let reader = if run.fault == Fault::Election || is_via_follower() { 2 } else { 1 };
    let guard = run.record(id)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // The parent closes stdin to stop a store, and so does its death.
    let (stop, stopped) = oneshot::channel();
    thread::spawn(move || stop.send(io::stdin().lines().count()));
    runtime.block_on(async {
        let network = run.connect(id).await?;
        tokio::spawn(network.faults.clone().housekeeping());
        let work = async {
            if id == CLIENT { load(network, reader, &run).await } else { store(network).await }
        };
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
        let usage = format!("usage: cluster {names} DIRECTORY [recorder] [MILLISECONDS]");
        let [fault, directory, mode @ ..] = arguments else { bail!(usage) };
        let (has_recorder, short) = match mode {
            ["recorder", short @ ..] => (true, short),
            short => (false, short),
        };
        let short = match short {
            [] => None,
            [ms] => Some(Duration::from_millis(ms.parse().context(usage.clone())?)),
            _ => bail!(usage),
        };
        let (_, fault) = FAULTS.into_iter().find(|(name, _)| name == fault).context(usage)?;
        Ok(Run { fault, directory: directory.into(), has_recorder, short })
    }

    /// Starts the processes with `arguments`, and waits until they have written their traces.
    pub(crate) fn start(&self, arguments: &[&str]) -> Result<Vec<Request>> {
        fs::create_dir_all(&self.directory)?;
        let remove_ports = || (1..=3).for_each(|id| drop(fs::remove_file(self.port_file(id))));
        remove_ports();
        let (fault, _) =
            FAULTS.into_iter().find(|(_, fault)| *fault == self.fault).context("no name")?;
        let mut mode = if self.has_recorder { "recorder\n" } else { "" }.to_owned();
        mode.extend(self.short.map(|delay| delay.as_millis().to_string()));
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
            let mut fields = line.rsplit_once("latency ")?.1.split(' ');
            Some(Request {
                is_write: fields.next()?.parse() == Ok(PUT),
                trace: TraceId(u128::from_str_radix(fields.next()?, 16).ok()?),
                latency: Duration::from_micros(fields.next()?.parse().ok()?),
            })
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
        let kept = self.short.map_or(KEPT, |delay| delay / 3);
        Ok(init.recorder(FlightRecorder::builder().keep_all_slower_than(kept)).install()?.1)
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
                let faults = Injector::new(self.fault, id, self.short);
                return Ok(Network { id, faults, socket, stores });
            }
            sleep(Duration::from_millis(10)).await;
        }
        bail!("the stores did not start")
    }
}

/// Sends reads and writes at a fixed rate, whether or not earlier ones have finished. Prints the
/// tag, the trace id and the latency of each, in microseconds.
async fn load(network: Network, reader: usize, run: &Run) -> Result<()> {
    let store = network.stores[reader - 1];
    // Untraced reads wait for the first election.
    let deadline = Instant::now() + PATIENCE;
    while !call(store, GET, Span::none()).await? {
        ensure!(Instant::now() < deadline, "no leader was elected");
        sleep(Duration::from_millis(30)).await;
    }
    for store in &network.stores {
        network.socket.send_to(&[START], store).await?;
    }
    let (time, pause_ms) = run.short.map_or((LOAD_TIME, 30), |_| (SHORT_LOAD_TIME, 9));
    let (end, mut requests) = (Instant::now() + time, Vec::new());
    while Instant::now() < end {
        let (tag, span) = match requests.len() % 4 {
            3 => (PUT, info_span!("kv_put", otel.kind = "client")),
            _ => (GET, info_span!("kv_get", otel.kind = "client")),
        };
        let trace = TraceContext::of(&span).context("the request is not traced")?.trace_id;
        let started = Instant::now();
        requests.push(tokio::spawn(async move {
            call(store, tag, span).await.map(|_| (tag, trace, started.elapsed()))
        }));
        // Every third read starts together with a write.
        if requests.len() % 4 != 3 {
            sleep(Duration::from_millis(pause_ms)).await;
        }
    }
    for request in requests {
        let (tag, trace, latency) = request.await??;
        writeln!(io::stdout(), "latency {tag} {trace} {}", latency.as_micros())?;
    }
    // Let the last heartbeats and kept trace ids arrive.
    sleep(run.short.map_or(DELAY, |_| DELAY / 4)).await;
    Ok(())
}

/// Sends a request in `span`, and returns whether it succeeded.
async fn call(store: SocketAddr, tag: u8, span: Span) -> Result<bool> {
    let traceparent = TraceContext::of(&span).map(|context| context.to_string());
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    socket.send_to(&[&[tag], traceparent.unwrap_or_default().as_bytes()].concat(), store).await?;
    let mut response = [0];
    timeout(PATIENCE, socket.recv(&mut response)).await.context("a request got no response")??;
    Ok(response == [1])
}
