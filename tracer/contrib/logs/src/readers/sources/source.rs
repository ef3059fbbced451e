//! One source: it is searched for a sign of a known program, identified from a sample, and parsed.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use raftlens_formats::internal::calendar::year_of;
use raftlens_formats::internal::format::{Builder, LogSource, Reader};

use super::parser::{Format, Names, Parser};
use super::queue::{Queue, QueueEntry};
use crate::readers as logs;
use crate::readers::envelope::{EnvelopeRecord, Framing, Labels};
use crate::readers::{LogReader, Program};

/// Returns the reader for a sample of a source's text, if that has spans or statements.
pub(crate) type SpanReader = fn(&[u8]) -> Option<Box<dyn Reader>>;

/// The size of the sample from its first sign on, and of the blocks that are parsed, in bytes.
pub(super) const BLOCK_BYTES: usize = 64 << 10;
/// The lines before the first sign that are kept, in bytes: the start of a record, or of a process.
const CONTEXT_BYTES: usize = 16 << 10;

/// A timestamp without a year is invalid in this one.
pub(super) const NO_YEAR: u64 = 0;

/// Returns whether a text has a sign of OTLP, of `tracing`'s spans or of TiDB's slow log.
pub(crate) fn has_span_sign(text: &[u8]) -> bool {
    static SIGNS: LazyLock<[Finder<'static>; 4]> = LazyLock::new(|| {
        ["resourceSpans", "resource_spans", "time.busy", "# Query_time: "].map(Finder::new)
    });
    SIGNS.iter().any(|sign| sign.find(text).is_some())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// No line has a sign of a known program.
    Searching,
    /// This many bytes have come since such a line.
    Sampling(usize),
    Identified,
    /// It is a Kubernetes resource in YAML, which may quote any log.
    Excluded,
}

/// What all sources of an input share.
#[derive(Clone, Copy)]
pub(super) struct Setting {
    /// Today, in days since the Unix epoch.
    pub(super) days: u64,
    pub(super) span_reader: SpanReader,
    /// Whether the warnings of an unknown program may be all that the input has.
    pub(super) needs_warnings: bool,
}

/// The records of one process.
pub(super) struct Source {
    pub(super) labels: Labels,
    container: String,
    /// The name of its node, once it has been parsed.
    pub(super) name: Option<String>,
    pub(super) queue: Queue,
    /// The queued bytes that the parser may take.
    pub(super) released_bytes: usize,
    /// The year of timestamps without one.
    pub(super) year: u64,
    /// Whether the input states that year. Otherwise it is the current one.
    pub(super) is_year_logged: bool,
    pub(super) summary: LogSource,
    framing: Framing,
    state: State,
    parser: Option<Parser>,
}

impl Source {
    /// `container` is that in the path of the input, which applies if the labels have none.
    pub(super) fn new(labels: Labels, container: &str, year: u64) -> Source {
        Source {
            container: if labels.container.is_empty() { container } else { &labels.container }
                .to_owned(),
            labels,
            name: None,
            queue: Queue::default(),
            released_bytes: 0,
            year,
            is_year_logged: false,
            summary: LogSource::default(),
            framing: Framing::Plain,
            state: State::Searching,
            parser: None,
        }
    }

    pub(super) fn is_identified(&self) -> bool {
        self.state == State::Identified
    }

    /// Returns whether its records may be out of order, and so are held as long as possible.
    pub(super) fn is_exported(&self) -> bool {
        self.framing == Framing::Exported
    }

    pub(super) fn push(&mut self, record: &EnvelopeRecord<'_>, setting: Setting) {
        let text = record.text.as_bytes();
        self.summary.lines += u64::from(!text.trim_ascii().is_empty());
        self.framing = self.framing.max(record.context.framing);
        self.queue.push(record);

        // A document separator may come first.
        let is_resource = self.summary.lines <= 2 && text.starts_with(b"apiVersion: ");
        self.state = match self.state {
            State::Searching if is_resource => State::Excluded,
            State::Searching
                if self.container == "kube-apiserver"
                    || logs::has_sign(text)
                    || has_span_sign(text) =>
            {
                State::Sampling(text.len())
            }
            State::Sampling(bytes) => State::Sampling(bytes + text.len() + 1),
            state => state,
        };

        match self.state {
            State::Sampling(BLOCK_BYTES..) => self.identify(setting),
            State::Searching | State::Excluded if self.queue.bytes() > 2 * CONTEXT_BYTES => {
                self.discard(CONTEXT_BYTES, setting);
            }
            _ => {}
        }
    }

    /// Decides on the sample, if one is being taken.
    pub(super) fn identify(&mut self, setting: Setting) {
        if !matches!(self.state, State::Sampling(_)) {
            return;
        }

        // Detection has seen the start of a plain file, or the caller has chosen its format.
        let is_decided = self.framing == Framing::Plain && self.summary.period_ns.is_none();
        let sample = self.queue.text();
        let program = Program::of(&sample, &self.container);
        let own_year = self.queue.first_own_time_ns(NO_YEAR).and_then(year_of);
        let logged_year = own_year.or_else(|| logs::year_in_header(&sample));
        let year = logged_year.unwrap_or(self.year);
        let has_spans = has_span_sign(&sample) && !(is_decided && program.is_some());

        self.state = State::Identified;
        if let Some(reader) = has_spans.then(|| (setting.span_reader)(&sample)).flatten() {
            self.parser = Some(Parser::new(Format::Spans(reader, Box::default())));
        } else if let Some(program) = program
            && let Format::Log(reader) = &mut self.log_parser(setting).format
        {
            reader.set_program(program, year);
            self.year = year;
            self.is_year_logged |= logged_year.is_some();
        } else {
            self.state = State::Searching;
        }
    }

    fn log_parser(&mut self, setting: Setting) -> &mut Parser {
        // A path or a stream may stand for the lines of a whole cluster.
        let Labels { pod, host, container, .. } = &self.labels;
        let is_one_process = [pod, host, container].iter().any(|label| !label.is_empty());
        let reader = || Box::new(LogReader::new(setting.days, self.year, is_one_process));
        self.parser.get_or_insert_with(|| Parser::new(Format::Log(reader())))
    }

    /// Drops all but the last `kept_bytes` of a source whose program is unknown.
    pub(super) fn discard(&mut self, kept_bytes: usize, setting: Setting) {
        let entries = self.take(self.queue.bytes().saturating_sub(kept_bytes));
        if !setting.needs_warnings || self.state == State::Excluded {
            return;
        }

        // These lines have warnings at most, so they give neither spans nor notices.
        let parser = self.log_parser(setting);
        parser.push(&entries);
        let names = Names { instance: "", container: "" };
        parser.read(false, names, &mut LogSource::default(), &mut Builder::default());
    }

    /// Returns whether an unknown program has logged a warning.
    pub(super) fn has_warnings(&self) -> bool {
        matches!(&self.parser, Some(Parser { format: Format::Log(reader), .. }) if reader.has_warnings())
    }

    /// Parses a block of the released lines. With `is_end`, the last block ends the source.
    pub(super) fn parse(&mut self, is_end: bool, outer: &mut Builder) {
        let queued_bytes = self.queue.bytes();
        let entries = self.take(self.released_bytes.min(BLOCK_BYTES));
        self.released_bytes = self.released_bytes.saturating_sub(queued_bytes - self.queue.bytes());

        let Some(parser) = &mut self.parser else { return };
        let instance = self.name.as_deref().unwrap_or_default();
        let names = Names { instance, container: &self.labels.container };
        parser.is_year_logged = self.is_year_logged;
        parser.push(&entries);
        parser.read(is_end && self.released_bytes == 0, names, &mut self.summary, outer);
    }

    /// Takes lines from the queue, and extends the period by their times.
    fn take(&mut self, bytes: usize) -> Vec<QueueEntry> {
        /// The number of lines at either end of a block in which a time is looked for.
        const SEARCHED_LINES: usize = 16;

        let entries = self.queue.take(bytes);
        let time_ns = |entry: &QueueEntry| entry.time_ns(self.year);
        let first_ns = entries.iter().take(SEARCHED_LINES).find_map(time_ns);
        let last_ns = entries.iter().rev().take(SEARCHED_LINES).find_map(time_ns);
        for ns in first_ns.into_iter().chain(last_ns) {
            let (from_ns, to_ns) = self.summary.period_ns.unwrap_or((ns, ns));
            self.summary.period_ns = Some((from_ns.min(ns), to_ns.max(ns)));
        }
        entries
    }
}
