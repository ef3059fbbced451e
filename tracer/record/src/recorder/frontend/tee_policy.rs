//! Decides which callsites a [tee](crate::recorder::frontend::tee) records, and which it enables although
//! the logger has not.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftlens_model::read_stages::StageRole;
use tracing::Metadata;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;

use crate::recorder::FlightRecorder;
use crate::recorder::frontend::listener::SpanListener;
use crate::recorder::frontend::log_level;
use crate::recorder::frontend::tee_logger::Route;
use crate::warn::warn;

const TEE_WARNING: &str = "`tee` enables spans and events that the logger has turned off. Their \
    fields are evaluated and recorded, `Span::current()` and `or_current()` may return such spans, and \
    `init()` raises the level of `log`. Use `install` or `beside` to avoid that";

/// The spans of a read and a write in a store with TiKV's names.
const STAGE_REQUESTS: [&str; 2] = ["async_snapshot", "async_write"];
/// The spans of such a store that the analysis reads, besides its requests and the stages of a read.
const OTHER_STAGES: [&str; 5] =
    ["step", "collect_ready", "post_apply", "on_persisted", "answer_write"];

/// Whether the process has one of [`STAGE_REQUESTS`]. The other names are common words, and count only then.
static HAS_STAGES: AtomicBool = AtomicBool::new(false);

/// The callsites that the recorder records, besides those that the program has requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// None.
    Requested,
    /// Those that the logger enables.
    Logged,
    /// The same, and no requested ones: the tee enables nothing, and has the logger's level.
    OnlyLogged,
    /// All that its own level and filter admit. `has_otel` is whether the logger has the version of
    /// `tracing-opentelemetry` whose ids the recorder adopts.
    Independent { has_otel: bool },
    /// The same, beside a subscriber that is installed already. That has told `tracing` its own level and
    /// interest, and gets no span that is not recorded.
    BesideInstalled,
}

/// The parties of a tee other than the logger.
pub(super) struct Policy {
    pub(super) recorder: FlightRecorder,
    pub(super) scope: Scope,
    pub(super) listener: Option<Box<dyn SpanListener>>,
    /// Present if this is the global subscriber. It is `false` while `log` reads the maximum level.
    pub(super) is_installed: Option<Arc<AtomicBool>>,
}

impl Policy {
    pub(super) fn new(recorder: &FlightRecorder, scope: Scope) -> Self {
        Policy { recorder: recorder.clone(), scope, listener: None, is_installed: None }
    }

    #[inline(always)]
    pub(super) fn is_independent(&self) -> bool {
        matches!(self.scope, Scope::Independent { .. } | Scope::BesideInstalled)
    }

    #[inline(always)]
    pub(super) fn is_independent_with_otel(&self) -> bool {
        self.scope == Scope::Independent { has_otel: true }
    }

    /// Returns the level hint of the tee, given the logger's.
    pub(super) fn max_level(&self, logger_level: LevelFilter) -> LevelFilter {
        if self.scope == Scope::BesideInstalled {
            return self.recorder.level();
        }
        if let Some(is_installed) = &self.is_installed {
            if !is_installed.load(Ordering::Acquire) {
                return logger_level;
            }
            log_level::set_logger_level(logger_level);
        }

        let level = match self.listener {
            _ if self.scope == Scope::OnlyLogged => logger_level,
            Some(_) => LevelFilter::TRACE,
            None => self.recorder.level().max(logger_level),
        };
        if self.is_independent() && level > logger_level {
            warn(TEE_WARNING);
        }
        level
    }

    /// Returns the [`Route`] flags of a callsite in which the logger has `interest`.
    pub(super) fn route_flags(&self, metadata: &Metadata<'_>, interest: &Interest) -> u8 {
        // The answer to `enabled!`, `span_enabled!` and `event_enabled!` is the logger's alone.
        if is_enabled_query(metadata) {
            return 0;
        }

        let mut flags = 0;
        if self.listener.as_ref().is_some_and(|listener| listener.wants(metadata)) {
            flags |= Route::ADDED;
            if !is_raft_span(metadata) {
                flags |= Route::INTERNAL;
            }
        }
        if !self.recorder.wants(metadata) {
            return flags;
        }

        if self.scope != Scope::OnlyLogged && self.is_requested(metadata) {
            return flags | Route::ADDED | Route::RECORDED;
        }
        match self.scope {
            Scope::Requested => flags,
            Scope::BesideInstalled => flags | Route::ADDED | Route::RECORDED,
            // A per-layer filter that decides for each event does not tell the registry its decision.
            Scope::Logged | Scope::OnlyLogged => {
                let is_enabled = interest.is_always() || metadata.is_span() && !interest.is_never();
                if is_enabled { flags | Route::RECORDED } else { flags }
            }
            Scope::Independent { .. } => {
                if interest.is_never() {
                    warn(TEE_WARNING);
                }
                flags | Route::ADDED | Route::RECORDED
            }
        }
    }

    /// Whether the recorder gets a span or event that has reached the tee.
    #[inline(always)]
    pub(super) fn records(&self, metadata: &Metadata<'_>, route: Route) -> bool {
        // A `log` record has no registered callsite.
        route.has(Route::RECORDED) || self.is_independent() && self.recorder.wants(metadata)
    }

    /// Whether a callsite exists for raftlens, or the program has named it to the recorder.
    fn is_requested(&self, metadata: &Metadata<'_>) -> bool {
        let shared = &self.recorder.0;
        if shared.also_record.as_ref().is_some_and(|filter| filter(metadata)) {
            return true;
        }

        let (rules, name) = (&shared.recording.rules, metadata.name());
        let is_named =
            rules.limits.contains_key(name) || rules.request_spans.iter().any(|it| it == name);
        let is_of_tower = metadata.target().starts_with("raftlens_record::");
        is_raft_span(metadata)
            || metadata.is_span() && (is_named || is_of_tower || self.is_stage(name))
    }

    /// Whether a span name is a stage of a store with TiKV's names.
    fn is_stage(&self, name: &str) -> bool {
        if !STAGE_REQUESTS.contains(&name) {
            let has_name = StageRole::of(name).is_some() || OTHER_STAGES.contains(&name);
            return has_name && HAS_STAGES.load(Ordering::Relaxed);
        }

        // A stage may have run before the first request did.
        if !HAS_STAGES.swap(true, Ordering::Relaxed) {
            self.recorder.rebuild_interest_soon();
        }
        true
    }
}

/// Whether a callsite is a span of the Raft span convention.
fn is_raft_span(metadata: &Metadata<'_>) -> bool {
    metadata.is_span() && metadata.name().starts_with("raft.")
}

/// Whether a callsite is that of `enabled!` or its like, whose name is `enabled FILE:LINE`.
pub(super) fn is_enabled_query(metadata: &Metadata<'_>) -> bool {
    let place = metadata.name().strip_prefix("enabled ").and_then(|place| place.rsplit_once(':'));
    place.is_some_and(|(file, line)| {
        metadata.file() == Some(file) && metadata.line() == line.parse().ok()
    })
}
