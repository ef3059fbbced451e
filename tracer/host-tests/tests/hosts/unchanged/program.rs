//! Generates the calls of a host, among the spans of Raft.

use std::fmt;

use rand::RngExt as _;
use rand::rngs::SmallRng;
use tracing::field::Empty;
use tracing::{
    Level, Span, debug, debug_span, error, info, info_span, trace_span, warn, warn_span,
};
use tracing_error::SpanTrace;

use super::observe;
use super::otel::Otel;

const MAX_DEPTH: u32 = 4;

struct Program<'a> {
    random: &'a mut SmallRng,
    otel: Option<Otel>,
    /// Spans that outlive their scope, as those of tasks do.
    held: Vec<Span>,
}

pub(super) fn run(random: &mut SmallRng, otel: Option<Otel>) {
    let mut program = Program { random, otel, held: Vec::new() };
    info_span!("raft.read").in_scope(|| program.step(1));
    for _ in 0..60 {
        program.step(0);
    }
}

/// Returns `n`, and shows that a macro has evaluated its argument.
fn evaluated(n: u32) -> u32 {
    observe("evaluated", n);
    n
}

impl Program<'_> {
    fn step(&mut self, depth: u32) {
        let n = self.random.random_range(0..1_000_u32);
        let other = self.held.get(n as usize % self.held.len().max(1));
        let other = other.cloned().unwrap_or_else(Span::none);

        let span = match self.random.random_range(0..10) {
            0..=2 => self.application_span(n, &other),
            3 => self.raft_span(n, &other),
            4..=6 => return self.log(n, &other),
            7 | 8 => return self.ask(n),
            _ => {
                self.held.truncate(self.held.len() * 3 / 4);
                other
            }
        };

        if depth < MAX_DEPTH && self.random.random_bool(0.8) {
            span.in_scope(|| (0..4).for_each(|_| self.step(depth + 1)));
        }
        if self.random.random_bool(0.3) {
            self.held.push(span);
        }
    }

    fn application_span(&mut self, n: u32, other: &Span) -> Span {
        let span = match self.random.random_range(0..8) {
            0 | 1 => info_span!("request", n = evaluated(n), user = Empty),
            2 => debug_span!("query", n = evaluated(n), user = Empty),
            3 => warn_span!(parent: other, "retry", n = evaluated(n), user = Empty),
            4 => info_span!(target: "noisy", "poll", n = evaluated(n)),
            5 => info_span!("task", n = evaluated(n)).or_current(),
            6 => tracing::error_span!(parent: &Span::current(), "job", n = evaluated(n)),
            _ => Span::current(),
        };

        // Sometimes the parent comes after the span has run.
        if self.random.random_bool(0.2) {
            span.in_scope(|| {});
        }
        if let Some(otel) = self.otel.filter(|_| self.random.random_bool(0.3)) {
            observe("set_parent", otel.set_parent(&span, u128::from(n) + 1, n.is_multiple_of(2)));
        }
        // tracing-opentelemetry deadlocks on a span that follows itself.
        if self.random.random_bool(0.1) && span.id() != other.id() {
            span.follows_from(other);
        }
        span
    }

    /// Returns a span of the convention or of openraft. The recorder enables those, so what the host asks
    /// of their own handles is not observed, but it must not panic.
    fn raft_span(&mut self, n: u32, other: &Span) -> Span {
        let span = match self.random.random_range(0..5) {
            0 => return debug_span!(target: "openraft::raft", "client_write"),
            1 => return trace_span!(target: "openraft::core::raft_core", "append_to_log"),
            2 => info_span!(parent: other, "raft.persist", n),
            _ => info_span!("raft.read", n, user = Empty),
        };

        if let Some(otel) = self.otel {
            otel.set_parent(&span, u128::from(n) + 1, true);
        }
        span.record("user", n);
        span
    }

    fn log(&mut self, n: u32, other: &Span) {
        match self.random.random_range(0..11) {
            0 => info!(n = evaluated(n), "served"),
            1 => debug!(target: "wanted", n = evaluated(n), "detail"),
            2 => {
                let error: &dyn std::error::Error = &fmt::Error;
                warn!(parent: other, error, big = u128::MAX, bytes = &b"ab"[..]);
            }
            3 => log::info!(target: "noisy", "record {}", evaluated(n)),
            4 => log::debug!(target: "wanted", "record {}", evaluated(n)),
            5 => log::trace!("record {}", evaluated(n)),
            6 => log::warn!("record {}", evaluated(n)),
            7 => debug!(target: "openraft::core::raft_core", upto_index = n, "committed"),
            8 => _ = Span::current().record("user", n),
            _ => error!(n, "disk failed"),
        }
    }

    fn ask(&mut self, n: u32) {
        let answer = match self.random.random_range(0..9) {
            0 => tracing::enabled!(Level::DEBUG).to_string(),
            1 => tracing::enabled!(Level::INFO).to_string(),
            2 => tracing::event_enabled!(target: "openraft::replication", Level::DEBUG).to_string(),
            3 => log::log_enabled!(log::Level::Debug).to_string(),
            4 => log::log_enabled!(log::Level::Info).to_string(),
            5 => log::max_level().to_string(),
            6 => format!("{:?}", Span::current().metadata().map(|span| span.name())),
            7 => format!("{:?}", self.otel.map(|otel| otel.context(&Span::current()))),
            _ => {
                let trace = SpanTrace::capture();
                format!("{:?} {:?}", trace.status(), trace.to_string())
            }
        };
        observe("answered", format_args!("{n} {answer}"));
    }
}
