//! The level filter as a layer for the whole subscriber, or as a filter for single layers.
//!
//! It decides at callsite registration, not per span, so a disabled callsite costs one load and one
//! comparison.

use std::ops::Deref;
use std::sync::Arc;

use tracing::dispatcher::Dispatch;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, Filter};

use crate::level::LevelSwitch;

/// The level, shared between the layer and the guard.
#[derive(Clone, Debug)]
pub(super) struct LevelLayer(Arc<LevelSwitch>);

impl LevelLayer {
    pub(super) fn new(level: LevelFilter) -> Self {
        LevelLayer(Arc::new(LevelSwitch::new(level)))
    }
}

impl Deref for LevelLayer {
    type Target = LevelSwitch;

    fn deref(&self) -> &LevelSwitch {
        &self.0
    }
}

impl<S: Subscriber> Layer<S> for LevelLayer {
    fn on_register_dispatch(&self, subscriber: &Dispatch) {
        self.register(subscriber);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.admits(metadata) { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        self.admits(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.get())
    }
}

impl<S: Subscriber> Filter<S> for LevelLayer {
    fn callsite_enabled(&self, metadata: &'static Metadata<'static>) -> Interest {
        Layer::<S>::register_callsite(self, metadata)
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: &Context<'_, S>) -> bool {
        self.admits(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.get())
    }
}
