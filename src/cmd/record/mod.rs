//! `raftlens record`: receives OTLP, writes it to a file that `raftlens draw` reads, and forwards
//! it to an existing backend.
//!
//! `watch.rs` has the live status, `hook.rs` the notification hook, `summary.rs` the final summary,
//! and `queue.rs` the location of the queue.

mod hook;
mod queue;
mod summary;
pub(crate) mod watch;

use std::future::pending;
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::Args;
use raftlens_backends::forward::{ForwardCounts, Forwarding, Keep, KeepError, Relay};
use raftlens_model::internal::duration::parse_duration;
use raftlens_net::internal::receiver::{Counts, Listen, Receiver, Settings};

use crate::args::byte_size::ByteSize;
use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::interrupt::{Interrupt, handle_file_size_limit};
use crate::cmd::record::watch::Watch;
use crate::output::redaction::{self, RedactionArgs};
use crate::output::{self, note};

/// Arguments of `raftlens record`.
#[derive(Debug, Args)]
pub(crate) struct RecordArgs {
    /// Addresses for OTLP/gRPC and OTLP/HTTP. Also grpc=HOST:PORT or http=HOST:PORT alone. Port 0
    /// picks a free port. Either port accepts either protocol.
    #[arg(long, value_name = "ADDRESSES", default_value = "127.0.0.1:4317,4318")]
    listen: String,
    /// Accept browser requests with this Host on loopback. May be repeated.
    #[arg(long, value_name = "NAME")]
    allow_host: Vec<String>,
    /// Output file, as OTLP JSON lines. It has the extension .part until it is complete; an earlier
    /// recording is appended to.
    #[arg(short, long, value_name = "FILE", required_unless_present = "forward", help_heading = help::OUTPUT)]
    output: Option<PathBuf>,
    /// Forward traces, metrics and logs to this OTLP backend. Use http://HOST:4318, or
    /// http://HOST:4317 for gRPC. The OTEL_EXPORTER_OTLP_* variables give the default URL, headers,
    /// timeout, compression and protocol.
    #[arg(long, value_name = "URL", num_args = 0..=1, default_missing_value = "")]
    forward: Option<String>,
    /// Directory of the persistent forwarding queue. The default is FILE.queue.
    #[arg(long, value_name = "DIR", requires = "forward")]
    queue: Option<PathBuf>,
    /// Size limit of that queue. When it is full, senders must retry.
    #[arg(long, value_name = "SIZE", requires = "forward", default_value_t = ByteSize(1 << 30))]
    queue_disk_bytes: ByteSize,
    /// Stop after this time, e.g. 10s.
    #[arg(long = "for", value_name = "TIME")]
    time: Option<String>,
    /// Stop after the request that contains the Nth span.
    #[arg(long, value_name = "N")]
    spans: Option<u64>,
    /// Rotate the file at this size, e.g. 100MiB. Rotated files are numbered.
    #[arg(long, value_name = "SIZE", value_parser = parse_file_size)]
    rotate_bytes: Option<u64>,
    /// Rotate the file N seconds after its first span.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    rotate_seconds: Option<u64>,
    /// Keep the last N rotated files, or tail-sample what is forwarded. With --forward,
    /// slow,failed,5% forwards slow and failed requests and 5% of the others; dropped requests are
    /// counted.
    #[arg(long, value_name = "N|POLICY")]
    keep: Vec<Kept>,
    /// Fsync before acknowledging a request, so that it survives a power failure.
    #[arg(long)]
    fsync: bool,
    /// Maximum size of a decompressed request.
    #[arg(long, value_name = "SIZE", default_value_t = ByteSize(64 << 20))]
    request_bytes: ByteSize,
    /// Memory limit for queued requests.
    #[arg(long, value_name = "SIZE", default_value_t = ByteSize(64 << 20))]
    queue_bytes: ByteSize,
    /// Add the cause to each slow or failed request that is forwarded. Its root span gets
    /// raftlens.cause, raftlens.cause.service and other attributes. This delays spans by a few
    /// seconds.
    #[arg(long, requires = "forward")]
    explain: bool,
    /// Run this command when a cause of slow requests starts or ends. It is in RAFTLENS_CAUSE.
    #[arg(long, value_name = "COMMAND", requires = "explain")]
    on_change: Option<String>,
    /// Print the counts at the end as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    #[command(flatten)]
    redaction: RedactionArgs,
}

/// A `--keep` value: a file retention count or a sampling policy.
#[derive(Clone, Copy, Debug)]
enum Kept {
    Files(usize),
    Requests(Keep),
}

impl FromStr for Kept {
    type Err = KeepError;

    fn from_str(text: &str) -> Result<Self, KeepError> {
        match text.parse() {
            Ok(files) => Ok(Kept::Files(files)),
            Err(_) => text.parse().map(Kept::Requests),
        }
    }
}

impl RecordArgs {
    fn kept_files(&self) -> Option<usize> {
        self.keep
            .iter()
            .find_map(|kept| if let Kept::Files(kept) = kept { Some(*kept) } else { None })
    }

    fn kept_requests(&self) -> Option<Keep> {
        self.keep
            .iter()
            .find_map(|kept| if let Kept::Requests(kept) = kept { Some(*kept) } else { None })
    }
}

pub(crate) fn run(args: &RecordArgs) -> Result<ExitCode> {
    args.redaction.select();
    let settings = settings(args)?;
    let time = args.time.as_deref().map(time).transpose()?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("cannot start the runtime")?;
    let forwarding = forwarding(args)?;
    let (counts, forwarded) = runtime.block_on(receive(settings, forwarding, time, args))?;
    if args.json {
        output::json(summary::json(&counts, forwarded.as_ref()));
    }
    for line in summary::lines(&counts, forwarded.as_ref()) {
        note!("{line}");
    }
    // A write, rename or delete failed, or the forwarder crashed, so the output may be incomplete.
    let has_crashed =
        forwarded.iter().flat_map(|all| all.signals.values()).any(|signal| signal.has_crashed);
    Ok(if counts.last_fault.is_some() || has_crashed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}

fn settings(args: &RecordArgs) -> Result<Settings> {
    let listen: Listen = args.listen.parse().map_err(|error| Usage(format!("--listen {error}")))?;
    if args.kept_requests().is_some() && args.forward.is_none() {
        let message = "--keep with a sampling policy requires --forward";
        return Err(Usage(message.to_owned()).into());
    }
    if args.kept_files().is_some() && args.rotate_bytes.is_none() && args.rotate_seconds.is_none() {
        let message = "--keep with a number requires --rotate-bytes or --rotate-seconds";
        return Err(Usage(message.to_owned()).into());
    }
    let mut settings = Settings::new(listen, args.output.as_deref().unwrap_or("".as_ref()));
    settings.rotate_bytes = args.rotate_bytes;
    settings.rotate_after = args.rotate_seconds.map(Duration::from_secs);
    settings.most_files = args.kept_files();
    settings.is_synced = args.fsync;
    settings.most_spans = args.spans;
    settings.most_request_bytes = args.request_bytes.0;
    settings.most_waiting_bytes = args.queue_bytes.0;
    Ok(settings)
}

fn parse_file_size(text: &str) -> Result<u64, &'static str> {
    match text.parse::<ByteSize>()? {
        ByteSize(0) => Err("expected at least 1 byte"),
        ByteSize(bytes) => Ok(bytes as u64),
    }
}

fn time(text: &str) -> Result<Duration> {
    let fault = || Usage(format!("--for {text}: expected a number with a unit, like 90s or 15m"));
    parse_duration(text).filter(|time| !time.is_zero()).ok_or_else(|| fault().into())
}

fn forwarding(args: &RecordArgs) -> Result<Option<Forwarding>> {
    let Some(to) = &args.forward else { return Ok(None) };
    let directory = args.queue.clone().or_else(|| queue::directory(args.output.as_deref()));
    let directory = directory
        .ok_or_else(|| Usage("--forward needs a queue directory: pass --queue DIR".to_owned()))?;
    let mut forwarding = Forwarding::new(directory);
    forwarding.to = Some(to.clone()).filter(|endpoint| !endpoint.is_empty());
    forwarding.most_queue_bytes = args.queue_disk_bytes.0 as u64;
    forwarding.is_recorded = args.output.is_some();
    forwarding.explains = args.explain;
    forwarding.redaction = redaction::selected();
    forwarding.keep = args.kept_requests();
    Ok(Some(forwarding))
}

async fn receive(
    settings: Settings,
    forwarding: Option<Forwarding>,
    time: Option<Duration>,
    args: &RecordArgs,
) -> Result<(Counts, Option<ForwardCounts>)> {
    let interrupt = Interrupt::listen().context("cannot install signal handlers")?;
    handle_file_size_limit().context("cannot install signal handlers")?;
    let output = settings.output.clone();
    let queue = forwarding.as_ref().map(|config| config.queue.clone());
    let (receiver, forwarder) = match forwarding {
        None => (Receiver::start(settings).await?, None),
        Some(forwarding) => {
            let relay = Relay::start(settings, forwarding).await?;
            (relay.receiver, Some(relay.forwarder))
        }
    };
    args.allow_host.iter().for_each(|host| receiver.allow_host(host));
    let places = [("gRPC", receiver.grpc()), ("HTTP", receiver.http())];
    let places = places
        .iter()
        .filter_map(|(name, address)| address.map(|address| format!("{name} on {address}")));
    note!("receiving {}", places.collect::<Vec<_>>().join(", "));
    if let Some(bytes) = receiver.continued_bytes() {
        note!("continuing {}, which has {bytes} bytes", output.display());
    }
    if let (Some(forwarder), Some(queue)) = (&forwarder, queue) {
        let place = forwarder.place();
        note!("forwarding to {place}; queue in {}", queue.display());
        forwarder.notices().iter().for_each(|notice| note!("{notice}"));
    }
    let mut watch = Watch::new(args.on_change.clone());
    let elapsed = async {
        match time {
            Some(time) => tokio::time::sleep(time).await,
            None => pending().await,
        }
    };
    let mut is_interrupted = false;
    tokio::select! {
        () = interrupt.wait() => is_interrupted = true,
        () = elapsed => {}
        () = receiver.finished() => {}
        () = watch.run(&receiver, forwarder.as_ref()) => {}
    }
    let is_awaited = is_interrupted && std::io::stderr().is_terminal();
    if is_awaited {
        watch.last_spans(&receiver, forwarder.as_ref()).await;
    }
    for warning in watch.final_warnings(&receiver, is_awaited) {
        note!("{warning}");
    }
    let counts = receiver.stop().await;
    let forwarded = match forwarder {
        Some(forwarder) => Some(forwarder.stop().await),
        None => None,
    };
    Ok((counts?, forwarded))
}
