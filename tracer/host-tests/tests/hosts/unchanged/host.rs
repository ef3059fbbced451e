//! Generates the subscriber of a host.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use rand::RngExt as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use tracing::Subscriber;
use tracing_subscriber::fmt::format::FmtSpan;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, Layer, Registry, filter, fmt, registry, reload};

use super::observe;
use super::otel::Otel;

const DIRECTIVES: [&str; 8] = [
    "error",
    "warn",
    "info",
    "debug",
    "info,noisy=off,wanted=debug",
    "warn,wanted=info",
    "warn,[request]=debug",
    "warn,openraft=debug",
];

pub(super) type Logger = Box<dyn Subscriber + Send + Sync>;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Installation {
    /// `init()`, which installs the `log` bridge.
    Init,
    /// `set_global_default`, so that `log` records go nowhere.
    NoBridge,
    /// `set_global_default`, and then `LogTracer::init()`.
    OwnBridge,
}

#[derive(Clone, Copy, Debug)]
enum Filtering {
    Global,
    /// A global filter that changes to the second directives halfway.
    Reloaded,
    /// A global filter that also drops every third event that it is asked about.
    Counting,
    /// The first directives for the logs, and the second for the other layers.
    PerLayer,
}

#[derive(Debug)]
pub(super) struct Host {
    pub(super) installation: Installation,
    pub(super) otel: Option<Otel>,
    filtering: Filtering,
    directives: [&'static str; 2],
    has_error_layer: bool,
}

impl Host {
    pub(super) fn generate(random: &mut SmallRng) -> Host {
        use Filtering::*;
        use Installation::*;

        let installation = *[Init, Init, Init, NoBridge, OwnBridge].choose(random).unwrap();
        let filtering =
            match *[Global, Reloaded, Counting, PerLayer, PerLayer].choose(random).unwrap() {
                // The manual names this exception: only `install` keeps the level of `log` after a reload.
                Reloaded if installation != Init => Global,
                filtering => filtering,
            };
        Host {
            installation,
            otel: random.random_bool(0.6).then(|| Otel::generate(random)),
            filtering,
            directives: [(); 2].map(|()| *DIRECTIVES.choose(random).unwrap()),
            has_error_layer: random.random(),
        }
    }

    /// Returns the subscriber, and a function that reloads its filter if it has one.
    pub(super) fn logger(&self) -> (Logger, Option<Box<dyn FnOnce()>>) {
        let [first, second] = self.directives.map(EnvFilter::new);
        let logs = fmt::layer().without_time().with_span_events(FmtSpan::FULL);
        let logs = logs.with_writer(|| Printed).boxed();

        let mut others: Vec<Box<dyn Layer<Registry> + Send + Sync>> = Vec::new();
        others.extend(self.otel.map(Otel::layer));
        if self.has_error_layer {
            others.push(tracing_error::ErrorLayer::default().boxed());
        }

        if let Filtering::PerLayer = self.filtering {
            let mut layers = vec![logs.with_filter(first).boxed()];
            layers.extend((!others.is_empty()).then(|| others.with_filter(second).boxed()));
            return (Box::new(registry().with(layers)), None);
        }

        others.push(logs);
        let layers = registry().with(others);
        match self.filtering {
            Filtering::Reloaded => {
                let (filter, handle) = reload::Layer::new(first);
                (
                    Box::new(layers.with(filter)),
                    Some(Box::new(move || handle.reload(second).unwrap())),
                )
            }
            Filtering::Counting => {
                let calls = AtomicU64::new(1);
                let counting = filter::dynamic_filter_fn(move |metadata, _| {
                    metadata.is_span() || !calls.fetch_add(1, Ordering::Relaxed).is_multiple_of(3)
                });
                (Box::new(layers.with(counting).with(first)), None)
            }
            _ => (Box::new(layers.with(first)), None),
        }
    }
}

struct Printed;

impl io::Write for Printed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        observe("printed", String::from_utf8_lossy(bytes).trim_end());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
