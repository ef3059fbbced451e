//! `raftlens view`: a web page with all requests, the causes of slow ones, and each one's trace.
//!
//! `serve.rs` runs the page, `server.rs` has its routes, `metrics.rs`
//! has the page for time series, `live.rs` feeds in received spans,
//! `open_traces.rs` assembles traces, and `settled_traces.rs` handles late
//! spans.

mod live;
mod metrics;
mod open_traces;
mod serve;
mod server;
mod settled_traces;

use std::net::SocketAddr;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::Args;
use raftlens_analysis::internal::prepare::Wanted;
use raftlens_net::internal::live::gather::Purpose;
use raftlens_net::internal::receiver::Listen;
use raftlens_tracer::analysis::{Analysis, Options, Retain};
use raftlens_viz::page::{CountedRequests, MetricsPage, Page};

use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::page_server::{Access, ServeOptions};
use crate::cmd::slow::database;
use crate::cmd::view::metrics::MetricsSource;
use crate::input::analysis_args::{AnalysisArgs, check_selection, is_unrestricted};
use crate::input::backend::{is_database, with_scheme};
use crate::input::input_options::InputOptions;
use crate::input::prometheus::{is_open_ended, is_prometheus};
use crate::input::{large_input, read_with_context};
use crate::output::input_names::short_name;
use crate::output::{self, MAX_PAGE_BYTES, progress};

/// Arguments of `raftlens view`.
#[derive(Debug, Args)]
pub(crate) struct ViewArgs {
    /// Traces, logs or metrics, as for `raftlens slow`.
    #[arg(required_unless_present = "listen", value_name = "INPUT", value_parser = with_scheme)]
    inputs: Vec<String>,
    /// Write the page to a self-contained HTML file and exit.
    #[arg(short, long, value_name = "FILE.html", conflicts_with = "listen", help_heading = help::OUTPUT)]
    output: Option<String>,
    /// Receive OTLP and show it live. The addresses are as for `raftlens record`.
    #[arg(
        long,
        value_name = "ADDRESSES",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "127.0.0.1:4317,4318",
        conflicts_with_all = ["inputs", "baseline", "since", "until", "at", "threshold", "service", "operation", "conditions"]
    )]
    listen: Option<String>,
    #[command(flatten)]
    analysis: AnalysisArgs,
    /// Link each request to its logs. Example: `https://logs.example.org/?q={trace_id}`; {span_id}
    /// and {service} also work.
    #[arg(long, value_name = "URL", value_parser = parse_log_url)]
    log_url: Option<String>,
    /// Address to serve the page on. Other than on loopback it requires a token, which is in the
    /// printed URL.
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:7238")]
    serve: SocketAddr,
    /// Do not open the browser.
    #[arg(long)]
    no_open: bool,
}

pub(crate) fn run(args: &ViewArgs, options: &InputOptions) -> Result<ExitCode> {
    let serve_options =
        ServeOptions { address: args.serve, opens_browser: !args.no_open, access: Access::Local };
    if let Some(listen) = &args.listen {
        let listen: Listen = listen.parse().map_err(|error| Usage(format!("--listen {error}")))?;
        let mut page = Page::live("live");
        page.set_threads(options.threads.clone());
        page.set_redaction(output::redaction::selected());
        args.log_url.iter().for_each(|url| page.set_log_url(url));
        progress::stop();
        serve::listen(listen, page, options.raft_spans.clone(), &serve_options)?;
        return Ok(ExitCode::SUCCESS);
    }
    let Pages { requests, metrics } = read(args, options)?;
    match &args.output {
        None => {
            progress::stop();
            serve::serve(requests, metrics.map(|(_, source)| source), &serve_options)?;
        }
        Some(path) => {
            let file = match metrics {
                Some((page, _)) => page.file(),
                None => requests.file(MAX_PAGE_BYTES).context("cannot export the page")?,
            };
            output::write_and_report(path, file.as_bytes())?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The page of requests and, if the input has only time series, the one that is shown instead.
struct Pages {
    requests: Page,
    metrics: Option<(MetricsPage, MetricsSource)>,
}

fn read(args: &ViewArgs, options: &InputOptions) -> Result<Pages> {
    let name = |input| if is_prometheus(input) { "Prometheus" } else { short_name(input) };
    let names: Vec<&str> = args.inputs.iter().map(String::as_str).map(name).collect();
    let mut analysis_options = args.analysis.apply(options.analysis(Retain::Requests), &[])?;
    let (title, asked_for) = (names.join(", "), analysis_options.clone());
    let mut page = Page::new(&title);
    args.log_url.iter().for_each(|url| page.set_log_url(url));
    if let [input] = &args.inputs[..]
        && is_database(input)
        && is_unrestricted(&analysis_options)
        && let Some(asked) = database::ask(input, &analysis_options)?
    {
        let cells = asked.cells.iter();
        let counted = cells.map(|cell| CountedRequests {
            start_ns: cell.start_ns,
            took_ns: cell.took_ns,
            requests: cell.requests,
        });
        if asked.fetched < asked.requests {
            page.note(format!(
                "ClickHouse has {} requests: the heatmap and the counts per cause cover all of them; {} were fetched",
                asked.requests, asked.fetched
            ));
        }
        let sample = Analysis::from_totals(asked.explained, &Options::embedded());
        page.show_counted(sample, counted.collect());
        return Ok(Pages { requests: page, metrics: None });
    }

    let analysis = match large_input::analyze(&args.inputs, &analysis_options, Wanted::default())? {
        Some(mut analysis) => {
            large_input::report(&analysis, options);
            let shown = [analysis.examples(), analysis.slow_sample(), analysis.random_sample()];
            large_input::load(&mut analysis, &args.inputs, shown.into_iter().flatten().collect())?;
            analysis
        }
        None => {
            let read =
                read_with_context(&args.inputs, Purpose::Report, options, &mut analysis_options)?;
            Analysis::from_traces(read.traces, &analysis_options)
        }
    };
    check_selection(&analysis)?;
    let metrics = MetricsPage::fits(&analysis).then(|| {
        let is_live = args.output.is_none()
            && args.inputs.iter().any(|input| is_open_ended(input, &asked_for));
        let first = MetricsPage::new(&title, &analysis, is_live);
        let is_relative = args.analysis.has_relative_start();
        let source =
            MetricsSource::new(title, &args.inputs, asked_for, is_live, is_relative, &first);
        (first, source)
    });
    page.show(analysis);
    Ok(Pages { requests: page, metrics })
}

fn parse_log_url(text: &str) -> Result<String, String> {
    // The page links to this URL, so allow only HTTP schemes and never a script.
    let is_address = ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme));
    let names_request =
        ["{trace_id}", "{span_id}"].iter().any(|placeholder| text.contains(placeholder));
    match is_address && names_request {
        true => Ok(text.to_owned()),
        false => Err("expected a URL such as https://logs.example.org/?q={trace_id}".to_owned()),
    }
}
