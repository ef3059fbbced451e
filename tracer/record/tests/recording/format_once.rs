//! Recording formats a field no more often than the logger does alone, and changes none of its output.

use std::cell::Cell;
use std::error::Error;
use std::fmt::{self, Debug, Write as _};
use std::sync::{Arc, Mutex};

use raftlens_model::{Status, TraceSet};
use raftlens_record::recorder::FlightRecorder;
use tracing::dispatcher::{Dispatch, with_default};
use tracing::field::{Empty, Field, Visit, debug};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Subscriber, error, info, info_span};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt as _};

use crate::manual_clock::{named, recorder};

/// Counts how often it is formatted.
#[derive(Default)]
struct Counted(Cell<u32>);

impl Debug for Counted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.set(self.0.get() + 1);
        f.debug_tuple("Counted").field(&255).finish()
    }
}

impl fmt::Display for Counted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.set(self.0.get() + 1);
        f.pad("counted")
    }
}

#[derive(Debug)]
struct Failure(fmt::Error);

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the call has failed")
    }
}

impl Error for Failure {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.0)
    }
}

/// Records fields in each way, and returns how often each value was formatted.
fn program() -> [u32; 7] {
    let values: [Counted; 7] = Default::default();
    let [of_span, later, message, shown, long, in_raft, bare] = &values;

    let span = info_span!("request", id = 7_u64, of_span = ?of_span, later = Empty, unset = Empty);
    span.record("later", debug(later));
    span.in_scope(|| {
        let failure: &(dyn Error + 'static) = &Failure(fmt::Error);
        info!(shown = %shown, city = "Lisbon", big = u128::MAX, failure, "a {message}");
        info!(long = ?format_args!("{long}{}", "é".repeat(800)), "long");

        // The logger has not enabled this parent.
        let read = info_span!(target: "store", "raft.read");
        info!(parent: &read, in_raft = ?in_raft);
        error!(error = %bare);
    });
    values.map(|value| value.0.get())
}

type Style = fn(&mut String, &dyn Debug) -> fmt::Result;

/// A logger that writes all that it can observe.
struct Logger {
    style: Style,
    output: Arc<Mutex<String>>,
}

impl Logger {
    fn line(&self, start: fmt::Arguments<'_>, record: impl FnOnce(&mut dyn Visit)) {
        let mut line = Line { style: self.style, text: start.to_string() };
        record(&mut line);
        writeln!(self.output.lock().unwrap(), "{}", line.text).unwrap();
    }
}

struct Line {
    style: Style,
    text: String,
}

impl Visit for Line {
    fn record_u64(&mut self, field: &Field, value: u64) {
        write!(self.text, " {field}={value}u64").unwrap();
    }

    fn record_u128(&mut self, field: &Field, value: u128) {
        write!(self.text, " {field}={value}u128").unwrap();
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        write!(self.text, " {field}='{value}'").unwrap();
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        let (source, is_own_type) = (value.source(), value.is::<Failure>());
        write!(self.text, " {field}={value} {source:?} {is_own_type}").unwrap();
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        write!(self.text, " {field}=").unwrap();
        (self.style)(&mut self.text, value).unwrap();
    }
}

impl<S: Subscriber> Layer<S> for Logger {
    fn enabled(&self, metadata: &tracing::Metadata<'_>, _: Context<'_, S>) -> bool {
        metadata.target() != "store"
    }

    fn on_new_span(&self, span: &Attributes<'_>, _: &Id, _: Context<'_, S>) {
        let given = span.fields().iter().filter(|field| span.contains(field)).count();
        let start = format_args!("span {given} {} {}", span.values().len(), span.is_contextual());
        self.line(start, |visitor| span.record(visitor));
    }

    fn on_record(&self, _: &Id, values: &Record<'_>, _: Context<'_, S>) {
        self.line(format_args!("record {}", values.len()), |visitor| values.record(visitor));
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let start = format_args!("event {} {}", event.is_contextual(), event.is_root());
        self.line(start, |visitor| event.record(visitor));
    }
}

/// What a run of the program leaves.
struct Run {
    log: String,
    formattings: [u32; 7],
    traces: TraceSet,
}

type SetUp = fn(&FlightRecorder, Box<dyn Subscriber + Send + Sync>) -> Dispatch;
const ALONE: SetUp = |_, logger| Dispatch::new(logger);
const BESIDE: SetUp = |recorder, logger| Dispatch::new(recorder.beside(logger));
const TEE: SetUp = |recorder, logger| Dispatch::new(recorder.tee(logger));

/// Runs the program with one layer for each style.
fn run(set_up: SetUp, styles: &[Style]) -> Run {
    let output = Arc::new(Mutex::new(String::new()));
    let layers = styles.iter().map(|style| Logger { style: *style, output: Arc::clone(&output) });
    let logger = tracing_subscriber::registry().with(Vec::from_iter(layers));

    let (recorder, _) = recorder(|builder| builder);
    let formattings = with_default(&set_up(&recorder, Box::new(logger)), program);
    let log = output.lock().unwrap().clone();
    Run { log, formattings, traces: recorder.kept() }
}

const PLAIN: Style = |text, value| write!(text, "{value:?}");
const PRETTY: Style = |text, value| write!(text, "{value:#?}");
const HEXADECIMAL: Style = |text, value| write!(text, "{value:x?}");
const PADDED: Style = |text, value| write!(text, "{value:*>12.5?}");
const SILENT: Style = |_, _| Ok(());

#[test]
fn the_logger_prints_and_formats_what_it_does_alone() {
    let loggers: [&[Style]; 6] =
        [&[PLAIN], &[PRETTY], &[HEXADECIMAL], &[PADDED], &[PLAIN, PRETTY], &[SILENT, PLAIN]];

    for (case, styles) in loggers.into_iter().enumerate() {
        let alone = run(ALONE, styles);
        assert!(!alone.formattings.contains(&0));

        for set_up in [BESIDE, TEE] {
            let recorded = run(set_up, styles);
            assert_eq!(recorded.log, alone.log, "case {case}");
            assert_eq!(recorded.formattings, alone.formattings, "case {case}");
        }
    }
}

#[test]
fn the_recorder_has_each_text_whether_or_not_the_logger_formats_it() {
    for style in [PLAIN, SILENT] {
        let Run { formattings, traces, .. } = run(BESIDE, &[style]);
        assert_eq!(formattings, [1; 7]);

        let request = named(&traces, "request");
        assert_eq!([request.text("of_span"), request.text("later")], [Some("Counted(255)"); 2]);
        assert_eq!(request.status, Status::Error("counted".into()));

        let text = |event: usize, key| {
            raftlens_model::find(&request.events[event].attributes, key).unwrap().as_str().unwrap()
        };
        assert_eq!(&*request.events[0].name, "a counted");
        assert_eq!([text(0, "shown"), text(0, "failure")], ["counted", "the call has failed"]);
        assert_eq!(text(1, "long"), format!("counted{}…", "é".repeat(508)));
    }
}

#[test]
fn opentelemetry_formats_each_field_once() {
    let (subscriber, guard) = raftlens_record::init().memory().build().unwrap();
    assert_eq!(tracing::subscriber::with_default(subscriber, program), [1; 7]);

    let traces = guard.memory().snapshot();
    let request = named(&traces, "request");
    assert_eq!(request.status, Status::Error("counted".into()));
    assert_eq!(request.text("exception.message"), Some("the call has failed"));
}
