//! The ways to set the recorder up beside a logger.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tracing::Subscriber;
use tracing::dispatcher::{self, Dispatch, SetGlobalDefaultError};
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::otel_ids::has_otel_layer;
use crate::recorder::FlightRecorder;
use crate::recorder::frontend::listener::SpanListener;
use crate::recorder::frontend::log_level;
use crate::recorder::frontend::tee::Tee;
use crate::recorder::frontend::tee_policy::{Policy, Scope};

impl FlightRecorder {
    /// Installs the recorder and `logger` as the global subscriber. Call it instead of `logger.init()`.
    ///
    /// [`beside`](Self::beside) describes the result. Like `init()`, this forwards `log` records to
    /// `logger` if `tracing-subscriber` has the feature `tracing-log`. A `log` logger that is already
    /// installed stays, and that is no error. A program without a subscriber passes
    /// [`NoSubscriber`](tracing::subscriber::NoSubscriber), which leaves `log` alone.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let logger = tracing_subscriber::registry();
    /// let recorder = raftlens_record::recorder::FlightRecorder::builder().build();
    /// recorder.install(logger)?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// If a global subscriber is already installed.
    pub fn install<S>(&self, logger: S) -> Result<(), SetGlobalDefaultError>
    where
        S: Subscriber + Send + Sync,
    {
        self.beside(logger).install()
    }

    /// Returns the recorder and `logger` as one subscriber, for `set_global_default` or `with_default`.
    /// Do not call `init()` on it, which would raise the level of `log`; use [`install`](Self::install).
    ///
    /// `logger` gets the calls that it would get alone, and keeps its span ids. `Span::current()`,
    /// `enabled!` and downcasts are its own. Within the recorder's level and filter, these are recorded:
    ///
    /// - the spans that `logger` enables, and the `tracing` events that all its filters enable;
    /// - whatever its filters say, the requested spans: those of a Raft store, those of the tower layers,
    ///   and those named in [`keep_slower_than`](crate::recorder::Builder::keep_slower_than) or
    ///   [`request_span`](crate::recorder::Builder::request_span);
    /// - likewise, the callsites of [`also_record`](crate::recorder::Builder::also_record).
    ///
    /// The recorder copies the text of a field as `logger` formats it, and formats only those that `logger` does
    /// not. A `&dyn Error` is the exception: `logger` may downcast it, so each side displays the error itself.
    ///
    /// A requested span is enabled, so its fields are evaluated, and its `or_current()` returns itself.
    /// If `logger` disables it, it is never `Span::current()`, so record fields on its own handle.
    ///
    /// With the feature `otel`, the recorder uses the ids of a `tracing-opentelemetry` 0.34 layer, and
    /// [`TraceContext`](crate::TraceContext) acts on both.
    pub fn beside<S: Subscriber>(&self, logger: S) -> Tee<S> {
        Tee::new(Policy::new(self, Scope::Logged), logger)
    }

    /// Like [`beside`](Self::beside), but records everything that the recorder's own level and filter
    /// admit. `log` records are recorded only if `other` enables them.
    ///
    /// That can change the program, and stderr says so once. Fields that `other` has disabled are
    /// evaluated, and `init()` raises the level of `log`. `Span::current()` is the current span of both
    /// sides, and has the fields of `other`'s. Where they differ, `tracing-error` and
    /// `tracing-opentelemetry` find nothing in it, except for version 0.34 with the feature `otel`.
    pub fn tee<S: Subscriber>(&self, other: S) -> Tee<S> {
        let scope = Scope::Independent { has_otel: has_otel_layer(&other) };
        Tee::new(Policy::new(self, scope), other)
    }

    /// Like [`tee`](Self::tee), for a `logger` that forwards to a subscriber that is installed already.
    #[doc(hidden)]
    pub fn beside_installed<S: Subscriber>(&self, logger: S) -> Tee<S> {
        Tee::new(Policy::new(self, Scope::BesideInstalled), logger)
    }
}

impl<S: Subscriber> Tee<S> {
    /// Adds a listener. Neither side receives the spans and events that only it enables.
    #[must_use]
    pub fn with_listener(mut self, listener: impl SpanListener) -> Self {
        self.policy.listener = Some(Box::new(listener));
        self
    }

    /// Records only the requested callsites, and not those that the logger enables.
    #[must_use]
    pub fn only_requested(mut self) -> Self {
        self.policy.scope = Scope::Requested;
        self
    }

    /// Records only the callsites that the logger enables, and not the requested ones.
    #[must_use]
    pub fn only_logged(mut self) -> Self {
        self.policy.scope = Scope::OnlyLogged;
        self
    }

    /// See [`FlightRecorder::install`].
    pub fn install(mut self) -> Result<(), SetGlobalDefaultError>
    where
        S: Send + Sync,
    {
        if self.logger.is_absent() {
            return tracing::subscriber::set_global_default(self);
        }

        // `try_init` copies the maximum level to `log`, so until then the hint is the logger's.
        let is_installed = Arc::new(AtomicBool::new(false));
        self.policy.is_installed = Some(Arc::clone(&is_installed));
        let raises_level = self.policy.scope != Scope::OnlyLogged;
        let dispatch = Dispatch::new(self);

        let log_level_before = log::max_level();
        let has_bridge = match dispatch.clone().try_init() {
            Ok(()) => log::max_level() != log_level_before,
            // The error is opaque. It is about `log` unless a second attempt fails in the same words.
            Err(error) => match dispatcher::set_global_default(dispatch.clone()) {
                Err(again) if again.to_string() == error.to_string() => return Err(again),
                _ => false,
            },
        };

        is_installed.store(true, Ordering::Release);
        dispatcher::with_default(&dispatch, tracing::callsite::rebuild_interest_cache);
        if has_bridge && raises_level {
            log_level::note_bridge();
        }
        Ok(())
    }
}
