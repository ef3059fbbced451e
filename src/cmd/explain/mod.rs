//! `raftlens explain`: where the time of one trace went, and why.

mod bar;
mod findings;
mod others;
mod picture;
mod read;
mod request;
mod rows;
mod tree;
mod waits;

use std::collections::{BTreeSet, HashSet};
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};
use raftlens_analysis::internal::attribution::{assemble, critical_path, is_store_span};
use raftlens_analysis::internal::report::catalog;
use raftlens_analysis::internal::report::catalog::Entry;
use raftlens_analysis::internal::show::caveats;
use raftlens_analysis::internal::show::document::Document;
use raftlens_model::internal::assemble::Assembly;
use raftlens_net::internal::live::gather::Purpose;
use raftlens_tracer::analysis::{Analysis, GapKind, Options, Request, Retain};
use raftlens_tracer::model::{Span, TraceId, TraceSet};
use raftlens_views::internal::one_request::{MainRequest, main_request};
use serde_json::{Value, json};

use crate::args::help;
use crate::cmd::Usage;
use crate::cmd::report_args::{ReportArgs, explain_command};
use crate::input::analysis_args::{AnalysisArgs, check_selection};
use crate::input::backend::is_live;
use crate::input::input_options::InputOptions;
use crate::input::logs::join;
use crate::input::{WithContext, large_input, read_with_context, trace_id};
use crate::output::input_names::source_names;
use crate::output::picture::{FormatArg as PictureFormat, PictureArgs};
use crate::output::repairs::RepairLog;
use crate::output::{self, note};
use others::Choice;
use request::Requests;

/// The arguments of `raftlens explain`.
#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// Traces, logs or a Jaeger link, and optionally a trace or audit ID or its first digits, before or after those. The
    /// default is the example of the first finding, or a request that alone lost more time; else the slowest.
    #[arg(required = true, value_name = "INPUT")]
    arguments: Vec<String>,
    /// The trace to explain: its ID or the first digits.
    #[arg(long, value_name = "ID", help_heading = help::INPUT)]
    trace_id: Option<String>,
    #[command(flatten)]
    analysis: AnalysisArgs,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    /// Also draw the request: .svg, .png, .pdf or .mmd (Mermaid).
    #[arg(short, long, value_name = "FILE", help_heading = help::OUTPUT)]
    output: Option<String>,
    /// The picture to draw. The default is the waterfall for a trace within one service, and otherwise the
    /// sequence diagram.
    #[arg(long, value_name = "KIND", help_heading = help::OUTPUT)]
    picture: Option<picture::PictureKind>,
    /// Output format. `markdown` is for tickets and pull requests; a picture format prints the
    /// diagram instead of the report.
    #[arg(short, long, default_value = "text", conflicts_with = "json", help_heading = help::OUTPUT)]
    format: ExplainFormatArg,
    #[command(flatten)]
    report: ReportArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ExplainFormatArg {
    Text,
    Markdown,
    Json,
    Svg,
    Png,
    Pdf,
    #[value(alias = "mmd")]
    Mermaid,
}

impl ExplainArgs {
    fn is_json(&self) -> bool {
        self.json || self.format == ExplainFormatArg::Json
    }

    /// Returns where and how to write the picture, if one is wanted.
    fn picture(&self) -> Result<Option<PictureArgs>> {
        let format = match self.format {
            ExplainFormatArg::Text | ExplainFormatArg::Markdown | ExplainFormatArg::Json => None,
            ExplainFormatArg::Svg => Some(PictureFormat::Svg),
            ExplainFormatArg::Png => Some(PictureFormat::Png),
            ExplainFormatArg::Pdf => Some(PictureFormat::Pdf),
            ExplainFormatArg::Mermaid => Some(PictureFormat::Mermaid),
        };
        let Some(output) = self.output.as_deref().or(format.map(|_| "-")) else {
            if self.picture.is_some() {
                return Err(Usage("--picture needs a file to write: add -o why.svg".into()).into());
            }
            return Ok(None);
        };

        let mut picture = PictureArgs::to(output);
        picture.format = format;
        picture::check(&picture, self.picture)?;
        Ok(Some(picture))
    }

    /// Splits the arguments into an optional trace ID and the inputs. A file name may look like an
    /// ID, so the last argument is tried first.
    fn parse(&self) -> (Option<&str>, &[String]) {
        let arguments = self.arguments.as_slice();
        if let Some(id) = &self.trace_id {
            return (Some(id), arguments);
        }
        let ([first, behind @ ..], [before @ .., last]) = (arguments, arguments) else {
            return (None, arguments);
        };
        if behind.is_empty() {
            return (None, arguments);
        }
        let is_id = |argument: &String| trace_id::parse(argument).is_ok();
        let is_input = |argument: &String| {
            argument == "-" || is_live(argument) || Path::new(argument).exists()
        };
        if is_id(last) || !is_id(first) && !is_input(last) {
            (Some(last), before)
        } else if is_id(first) || !is_input(first) {
            (Some(first), behind)
        } else {
            (None, arguments)
        }
    }
}

/// The analysis of the inputs, with at least the spans that are explained.
struct Analyzed {
    analysis: Analysis,
    /// The trace that the user named.
    selected: Option<TraceId>,
    /// The traces that were only fetched to explain the others.
    context: HashSet<TraceId>,
}

fn read(
    inputs: &[String],
    digits: Option<&str>,
    mut options: Options,
    input_options: &InputOptions,
) -> Result<Analyzed> {
    if let Some((analysis, selected)) =
        large_input::with_trace(inputs, digits, &options, input_options)?
    {
        return Ok(Analyzed { analysis, selected, context: HashSet::new() });
    }

    let WithContext { mut traces, context } =
        read_with_context(inputs, Purpose::Explain(digits), input_options, &mut options)?;
    let selected = digits.map(|digits| trace_id::find(&traces, digits)).transpose()?;
    let joined = join(&mut traces);

    let analysis = analyze(traces, selected, &options);
    Ok(Analyzed {
        analysis,
        selected: selected.map(|id| joined.get(&id).copied().unwrap_or(id)),
        context,
    })
}

/// Analyzes all traces. A selected one that is no request among them, such as a stream, is analyzed alone.
fn analyze(traces: TraceSet, selected: Option<TraceId>, options: &Options) -> Analysis {
    let is_selected = |span: &&Span| Some(span.trace_id) == selected;
    let own = TraceSet {
        resources: traces.resources.clone(),
        spans: traces.spans.iter().filter(is_selected).cloned().collect(),
    };

    let analysis = Analysis::from_traces(traces, options);
    let is_kept =
        analysis.traces().is_none_or(|traces| traces.spans.iter().any(|span| is_selected(&span)));
    if is_kept || own.spans.is_empty() { analysis } else { Analysis::from_traces(own, options) }
}

/// Returns the traces to print for a request. The log lines of a Kubernetes request have its cause, and
/// come before its spans, unless those lead to the cause in etcd themselves.
fn records(analysis: &Analysis, assembly: &Assembly<'_>, id: TraceId) -> Vec<TraceId> {
    let Some([traced, logged]) = trace_id::records_of(assembly.traces(), id) else {
        return vec![id];
    };
    let has_cause =
        matches!(main_request(analysis, assembly, traced), Some(MainRequest::InStore(_)));
    match (id == traced, has_cause) {
        (true, true) => vec![traced],
        (true, false) => vec![analysis.joined_trace(logged), traced],
        (false, _) => vec![id, traced],
    }
}

pub(crate) fn run(args: &ExplainArgs, options: &InputOptions) -> Result<ExitCode> {
    let picture = args.picture()?;
    let (digits, inputs) = args.parse();
    // As with `rustc --explain`, users try this subcommand on a label.
    if let [name] = inputs
        && !Path::new(name).exists()
        && let Some(Entry { label, .. }) = catalog::find(name)
    {
        let message =
            format!("{name}: no such file; to look up that label, run `raftlens cause {label}`");
        return Err(Usage(message).into());
    }

    let analysis_options = args.analysis.apply(options.analysis(Retain::Requests), &[])?;
    let Analyzed { analysis, selected, context } = read(inputs, digits, analysis_options, options)?;
    check_selection(&analysis)?;
    for line in analysis.refused_options() {
        note!("warning: {line}");
    }

    let assembly = assemble(analysis.traces().context("no spans were retained")?);
    let choice = match selected {
        Some(id) => Choice::given(analysis.joined_trace(id)),
        None => Choice::automatic(&analysis, &assembly, &context)
            .with_context(|| source_names(inputs))?,
    };

    if let Some(picture) = picture
        && picture::write(&picture, args.picture, (&analysis, &assembly), &choice)?
        && picture.output == "-"
    {
        return Ok(ExitCode::SUCCESS);
    }

    let trace = choice
        .trace
        .map(|id| Trace::new(&analysis, &assembly, id))
        .transpose()
        .with_context(|| source_names(inputs))?;
    if args.is_json() {
        let mut object = as_json(&analysis, trace.as_ref(), &choice);
        object["gaps"] = json!(analysis.report().gaps);
        if let Some(url) = choice.trace.and_then(|id| analysis.trace_url(id)) {
            object["trace_url"] = json!(url);
        }
        output::pretty_json(&object);
        return Ok(ExitCode::SUCCESS);
    }

    let mut document =
        Document::new(args.report.options(args.format == ExplainFormatArg::Markdown));
    document.explain = Some(explain_command(inputs, args.analysis.to_paste(&[])));
    let mut has_cause = trace.is_none();
    match trace {
        Some(trace) => {
            for id in records(&analysis, &assembly, trace.id) {
                let record = Trace::new(&analysis, &assembly, id)?;
                record.render(&mut document, &options.repairs);
                has_cause |= record.is_about_read;
            }
            document.link(trace.id);
        }
        None => findings::without_request(&mut document, &analysis),
    }

    // A verdict names the other gaps itself, where they matter.
    let mut gaps = analysis.report().gaps.clone();
    gaps.retain(|gap| {
        matches!(gap.kind, GapKind::NotFetched | GapKind::Damaged | GapKind::Dropped)
    });
    caveats::gaps(&mut document, &gaps);
    caveats::clock_skew(&mut document, &analysis.breakdown().input.clocks);

    // The catalog adds nothing to a row such as `self time`.
    if has_cause {
        document.point_to_catalog();
    }
    choice.render_others(&mut document);
    output::document(&document);
    Ok(ExitCode::SUCCESS)
}

/// The requests of the trace to explain.
struct Trace<'a> {
    analysis: &'a Analysis,
    assembly: &'a Assembly<'a>,
    id: TraceId,
    /// Its Raft reads and writes, by start time.
    reads: Vec<&'a Request>,
    requests: Requests<'a>,
    /// Whether one of the reads explains it.
    is_about_read: bool,
}

impl<'a> Trace<'a> {
    fn new(analysis: &'a Analysis, assembly: &'a Assembly<'a>, id: TraceId) -> Result<Self> {
        let main = main_request(analysis, assembly, id)
            .with_context(|| format!("trace {id} not found"))?;
        let mut reads: Vec<&Request> =
            analysis.requests_in(id).iter().filter(|request| request.waits().is_some()).collect();
        reads.sort_by_key(|read| read.start_ns);

        let roots = assembly.roots().filter(|root| {
            let span = &assembly.traces().spans[*root];
            span.trace_id == id
                && analysis.store_request(span).is_none()
                && (reads.is_empty() || !is_store_span(span))
        });
        let mut roots: Vec<usize> = roots.collect();
        if let MainRequest::Root(root) = main
            && roots.is_empty()
        {
            roots.push(root);
        }

        let requests = Requests::new(analysis, assembly, roots);
        Ok(Trace {
            analysis,
            assembly,
            id,
            reads,
            requests,
            is_about_read: matches!(main, MainRequest::InStore(_)),
        })
    }

    /// Adds the main request first, as the diagram shows it.
    fn render(&self, document: &mut Document, repairs: &RepairLog) {
        if !self.is_about_read {
            self.requests.render(document, repairs, false);
        }
        read::render_all(document, self.analysis, self.assembly, &self.reads);
        if self.is_about_read {
            self.requests.render(document.blank(), repairs, true);
        }
    }
}

/// Returns the JSON on a trace or, without one, on the first finding.
fn as_json(analysis: &Analysis, trace: Option<&Trace<'_>>, choice: &Choice) -> Value {
    let all = &analysis.report().findings;
    let Some(Trace { assembly, id, reads, requests, .. }) = trace else {
        return json!({
            "trace_id": null, "findings": all.get(..1), "reads": [], "requests": [], "reasons": [],
            "critical_path": null, "others": choice.others_as_json(), "defects": [], "rows": [], "chosen": null,
        });
    };

    let findings: BTreeSet<usize> = analysis
        .requests_in(*id)
        .iter()
        .flat_map(|request| request.findings.iter().copied())
        .collect();
    let steps = match reads.first().and_then(|read| read.waits_in(assembly)) {
        Some(read) => {
            Some(request::steps_as_json(assembly, &critical_path(assembly, read.root), &[]))
        }
        None => {
            requests.longest().map(|time| request::steps_as_json(assembly, &time.path, &time.rows))
        }
    };
    let requests = requests.as_json();
    json!({
        "trace_id": id.to_string(),
        "findings": findings.iter().filter_map(|at| all.get(*at)).collect::<Vec<_>>(),
        "reads": reads.iter().map(|read| read::as_json(read)).collect::<Vec<_>>(),
        "chosen": choice.why_as_json(),
        "rows": requests.first().map_or_else(|| json!([]), |request| request["rows"].clone()),
        // For the longest request, like `critical_path`.
        "reasons": requests.first().map_or_else(|| json!([]), |request| request["reasons"].clone()),
        "critical_path": steps,
        "requests": requests,
        "others": choice.others_as_json(),
        "defects": analysis.defects_in(*id),
    })
}
