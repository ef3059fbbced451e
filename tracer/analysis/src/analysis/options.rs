//! The options of an analysis. Each applies to every kind of input, or gets a warning.

use std::sync::Arc;

use raftlens_formats::{InputFormat, Threads};
use raftlens_model::redact::Redaction;

use crate::analysis::Analysis;
use crate::attribution::what_if::WhatIf;
use crate::prepare::filter::Filter;
use crate::prepare::inputs::batches::Inputs;
use crate::prepare::inputs::origin::Origin;
use crate::prepare::inputs::{Input, InputError, Observer, Reading};
use crate::prepare::mapping::SpanMapping;
use crate::prepare::period::{Moment, Period};
use crate::prepare::wanted::Wanted;
use crate::results::tables::GroupBy;

/// A window that holds any input, in bytes. The window is doubled in places.
pub(crate) const UNBOUNDED_WINDOW: usize = usize::MAX / 2;

/// What an analysis keeps besides its report. Spans are kept while the input fits the window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Retain {
    /// No requests. Memory is bounded.
    Report,
    /// What pictures need: a summary of the stores over time, and the reads and writes of an input
    /// that fits the window. Memory is bounded.
    #[default]
    Chart,
    /// Every request, also of an input whose spans do not fit the window. Memory grows with the input.
    Requests,
}

/// The options of [`analyze`](super::analyze). Start from the default, and set fields.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The latency from which a request is slow, in nanoseconds. By default it is chosen for each read
    /// mode and root operation, and every request in a store's log is slow.
    pub threshold_ns: Option<u64>,
    /// Only requests that start at this time or later. Earlier ones show what is normal.
    pub since: Option<Moment>,
    /// Only requests that start before this time.
    pub until: Option<Moment>,
    /// The time whose incident in time series comes first, instead of the ongoing or the worst one.
    pub at: Option<Moment>,
    /// Only requests with a service, an operation or attributes.
    pub filter: Filter,
    /// The analysis of a healthy period, to compare with.
    pub baseline: Option<Arc<Analysis>>,
    /// What to keep besides the report.
    pub retain: Retain,
    /// The buffer in which traces wait to complete, in bytes of spans; 80 MiB by default.
    pub window_bytes: usize,
    /// The threads for parsing and analysis; one per CPU by default. They do not change the result.
    pub threads: Threads,
    /// The format of the files; detected by default.
    pub format: InputFormat,
    /// Maps a store's own span names to the Raft span convention, while reading.
    pub raft_spans: Option<SpanMapping>,
    /// The names of the spans that are the requests, below a long-lived root span such as an accept loop.
    /// Each becomes a trace of its own while reading. The whole input is then held in memory.
    pub request_spans: Vec<String>,
    /// What is removed from the spans while reading; secrets by default.
    pub redaction: Redaction,

    /// The number of findings, groups and rows that a report lists.
    #[doc(hidden)]
    pub top: usize,
    #[doc(hidden)]
    pub group_by: GroupBy,
    #[doc(hidden)]
    pub what_if: Vec<WhatIf>,
    /// Whether to keep the critical paths as folded stacks.
    #[doc(hidden)]
    pub keeps_stacks: bool,
    /// Whether the input is only compared with, and so needs no change point and no report.
    #[doc(hidden)]
    pub is_baseline: bool,
    /// The thresholds from a backend's counts in nanoseconds, by service and root operation.
    #[doc(hidden)]
    pub counted_thresholds_ns: Vec<([String; 2], u64)>,
    #[doc(hidden)]
    pub observer: Option<Observer>,
    #[doc(hidden)]
    pub origin: Origin,
    /// Replaces `retain` for an input that exceeds the window, and prepares for reading it again.
    #[doc(hidden)]
    pub wanted: Option<Wanted>,
}

impl Default for Options {
    fn default() -> Options {
        Options { retain: Retain::default(), threads: Threads::available(), ..Options::embedded() }
    }
}

#[doc(hidden)]
impl Options {
    /// Returns the options for a caller that needs every request, and must not start threads.
    pub fn embedded() -> Options {
        Options {
            threshold_ns: None,
            since: None,
            until: None,
            at: None,
            filter: Filter::default(),
            baseline: None,
            retain: Retain::Requests,
            window_bytes: 80 << 20,
            threads: Threads::default(),
            format: InputFormat::default(),
            raft_spans: None,
            request_spans: Vec::new(),
            redaction: Redaction::SECRETS,
            top: 10,
            group_by: GroupBy::Cause,
            what_if: Vec::new(),
            keeps_stacks: false,
            is_baseline: false,
            counted_thresholds_ns: Vec::new(),
            observer: None,
            origin: Origin::default(),
            wanted: None,
        }
    }

    /// Returns the options with which to analyze the baseline of an input.
    #[must_use]
    pub fn for_baseline(&self) -> Options {
        Options {
            since: None,
            until: None,
            baseline: None,
            retain: Retain::Report,
            keeps_stacks: false,
            is_baseline: true,
            origin: Origin::default(),
            wanted: None,
            ..self.clone()
        }
    }

    /// Opens inputs as an analysis with these options does.
    pub fn open(&self, inputs: Vec<Input>) -> Result<Inputs, InputError> {
        let reading = Reading {
            format: self.format.clone(),
            raft_spans: self.raft_spans.clone(),
            request_spans: self.request_spans.clone(),
            redaction: self.redaction,
            threads: self.threads.clone(),
            max_item_bytes: self.window_bytes / 2,
            observer: self.observer,
        };
        Inputs::open(inputs, reading)
    }

    pub(crate) fn period(&self) -> Option<Period> {
        self.since.or(self.until).map(|_| Period { since: self.since, until: self.until })
    }
}
