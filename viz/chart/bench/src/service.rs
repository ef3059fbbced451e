//! The CPU time of each request to a tokio service on loopback, at half of the rate that it serves without a tracer.

use std::future::poll_fn;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{BufRead as _, BufReader, Read as _};
use std::pin::pin;
use std::process::Stdio;
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tracing::{Instrument as _, info_span};

use crate::{ROUNDS, child, column, install, numbers};

const CONNECTIONS: usize = 64;
/// The size of a request and of a response, in bytes.
const MESSAGE_BYTES: usize = 256;

/// Returns the CPU time of this thread, in nanoseconds.
fn cpu_ns() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// Runs a future, and returns the CPU time of its polls in nanoseconds.
async fn cpu_time_of(future: impl Future<Output = ()>) -> u64 {
    let (mut future, mut total_ns) = (pin!(future), 0);
    poll_fn(move |context| {
        let start_ns = cpu_ns();
        let poll = future.as_mut().poll(context);
        total_ns += cpu_ns() - start_ns;
        poll.map(|()| total_ns)
    })
    .await
}

fn digest(bytes: &[u8]) -> u8 {
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    hasher.finish() as u8
}

/// Answers one request in five spans, one of which yields.
async fn handle(stream: &mut TcpStream, message: &mut [u8]) {
    let request = async {
        message[0] = info_span!("parse").in_scope(|| digest(message));
        tokio::task::yield_now().instrument(info_span!("query", key = message[0])).await;
        message[1] = info_span!("render").in_scope(|| digest(message));
        stream.write_all(message).instrument(info_span!("respond")).await.unwrap();
    };
    request.instrument(info_span!("request")).await;
}

async fn serve(mut stream: TcpStream) -> Vec<u64> {
    let (mut message, mut times_ns) = ([0; MESSAGE_BYTES], Vec::new());
    while stream.read_exact(&mut message).await.is_ok() {
        times_ns.push(cpu_time_of(handle(&mut stream, &mut message)).await);
    }
    times_ns
}

/// Runs the service. It prints its port, and at the end its requests, their p50 and p99.99 in microseconds, and
/// whether it has dropped any.
pub(crate) fn run(tracer: &str) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flow.svg");
    let guard = install(tracer, &path);

    let runtime = Builder::new_multi_thread().enable_all().build().unwrap();
    let mut times_ns = runtime.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        println!("{}", listener.local_addr().unwrap().port());

        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS {
            connections.push(tokio::spawn(serve(listener.accept().await.unwrap().0)));
        }
        let mut times_ns = Vec::new();
        for connection in connections {
            times_ns.extend(connection.await.unwrap());
        }
        times_ns
    });
    drop(guard);

    times_ns.sort_unstable();
    let count = times_ns.len();
    let [p50_us, tail_us] =
        [count / 2, count - 1 - count / 10_000].map(|at| times_ns[at] as f64 / 1e3);
    let has_dropped = std::fs::read_to_string(path).is_ok_and(|svg| svg.contains("Incomplete"));
    println!("{count} {p50_us} {tail_us} {}", u8::from(has_dropped));
}

/// Sends requests on one connection, at an interval or else without a pause.
async fn send(port: u16, time: Duration, interval: Option<Duration>) {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let mut ticks = interval.map(tokio::time::interval);

    let (start, mut message) = (Instant::now(), [0; MESSAGE_BYTES]);
    while start.elapsed() < time {
        if let Some(ticks) = &mut ticks {
            ticks.tick().await;
        }
        stream.write_all(&message).await.unwrap();
        stream.read_exact(&mut message).await.unwrap();
    }
}

/// Loads the service for some time, and returns its figures.
fn measure(tracer: &str, time: Duration, per_second: Option<f64>) -> Vec<f64> {
    let mut service = child(&["service", tracer]).stdout(Stdio::piped()).spawn().unwrap();
    let (mut output, mut text) = (BufReader::new(service.stdout.take().unwrap()), String::new());
    output.read_line(&mut text).unwrap();
    let port = text.trim().parse().unwrap();

    let interval = per_second.map(|rate| Duration::from_secs_f64(CONNECTIONS as f64 / rate));
    Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let clients = (0..CONNECTIONS).map(|_| tokio::spawn(send(port, time, interval)));
        for client in Vec::from_iter(clients) {
            client.await.unwrap();
        }
    });

    text.clear();
    output.read_to_string(&mut text).unwrap();
    assert!(service.wait().unwrap().success());
    numbers(&text)
}

/// Prints the medians of runs of some seconds each.
pub(crate) fn compare(seconds: u64) {
    let time = Duration::from_secs(seconds);
    let capacity = measure("none", time, None)[0] / time.as_secs_f64();
    println!("\nWithout a tracer, the service answers {capacity:.0} requests per second.");

    let tracers = ["none", "tracing-chrome", "chart"];
    let mut runs = vec![Vec::new(); tracers.len()];
    for _ in 0..ROUNDS {
        for (tracer, runs) in tracers.iter().zip(&mut runs) {
            runs.push(measure(tracer, time, Some(capacity / 2.0)));
        }
    }

    println!("| tracer | requests per second | p50 | p99.99 | its range | runs with a drop |");
    for (tracer, runs) in tracers.iter().zip(&runs) {
        let [requests, p50_us, tail_us] = [0, 1, 2].map(|at| column(runs, at)[ROUNDS / 2]);
        let (rate, tails_us) = (requests / time.as_secs_f64(), column(runs, 2));
        let range = format!("{:.0} to {:.0} µs", tails_us[0], tails_us[ROUNDS - 1]);
        let drops: f64 = column(runs, 3).iter().sum();
        println!("| {tracer} | {rate:.0} | {p50_us:.1} µs | {tail_us:.0} µs | {range} | {drops} |");
    }
}
