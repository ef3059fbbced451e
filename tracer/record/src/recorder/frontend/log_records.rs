//! Writes the `log` records that `tracing`, with its feature `log`, writes in a program without a subscriber.

use std::cell::Cell;
use std::fmt;

use tracing::field::{Field, Visit};
use tracing::{Event, Metadata};

/// The targets that `tracing` documents for the records of spans.
const LIFECYCLE: &str = "tracing::span";
const ACTIVITY: &str = "tracing::span::active";

thread_local! {
    static IS_IN_LOGGER: Cell<bool> = const { Cell::new(false) };
}

/// Whether `tracing` writes such records now. It stops when any subscriber is set, except with `log-always`.
pub(super) fn tracing_logs() -> bool {
    tracing::if_log_enabled!(tracing::Level::ERROR, { true } else { false })
}

/// Whether the logger takes an event, or any record of a span.
pub(super) fn is_enabled(callsite: &Metadata<'_>) -> bool {
    let level = level_of(callsite);
    let takes = |target, level| {
        let metadata = log::Metadata::builder().target(target).level(level).build();
        log::logger().enabled(&metadata)
    };

    let ask = || {
        takes(callsite.target(), level)
            || callsite.is_span() && (takes(LIFECYCLE, level) || takes(ACTIVITY, log::Level::Trace))
    };
    is_within_level(callsite) && outside_logger(ask).unwrap_or(false)
}

pub(super) fn event(event: &Event<'_>) {
    let callsite = event.metadata();
    let fields = LogRecordFields { record: &|visitor| event.record(visitor), starts_line: true };
    write(callsite, callsite.target(), level_of(callsite), format_args!("{fields}"));
}

/// Logs the creation of a span, or further fields of it.
pub(super) fn span_fields(
    callsite: &Metadata<'_>,
    is_empty: bool,
    record: &dyn Fn(&mut dyn Visit),
) {
    let target = if is_empty { LIFECYCLE } else { callsite.target() };
    let fields = LogRecordFields { record, starts_line: false };
    write(callsite, target, level_of(callsite), format_args!("{};{fields}", callsite.name()));
}

pub(super) fn enter(callsite: &Metadata<'_>) {
    write(callsite, ACTIVITY, log::Level::Trace, format_args!("-> {};", callsite.name()));
}

pub(super) fn exit(callsite: &Metadata<'_>) {
    write(callsite, ACTIVITY, log::Level::Trace, format_args!("<- {};", callsite.name()));
}

pub(super) fn drop_handle(callsite: &Metadata<'_>) {
    write(callsite, LIFECYCLE, log::Level::Trace, format_args!("-- {};", callsite.name()));
}

/// Writes a record. As in `tracing`, the maximum level applies to the callsite, and not to that record.
fn write(callsite: &Metadata<'_>, target: &str, level: log::Level, text: fmt::Arguments<'_>) {
    if !is_within_level(callsite) || level > log::STATIC_MAX_LEVEL {
        return;
    }

    outside_logger(|| {
        let metadata = log::Metadata::builder().target(target).level(level).build();
        if !log::logger().enabled(&metadata) {
            return;
        }

        let mut record = log::Record::builder();
        record.metadata(metadata).module_path(callsite.module_path());
        log::logger().log(&record.file(callsite.file()).line(callsite.line()).args(text).build());
    });
}

fn is_within_level(callsite: &Metadata<'_>) -> bool {
    level_of(callsite) <= log::max_level().min(log::STATIC_MAX_LEVEL)
}

fn level_of(callsite: &Metadata<'_>) -> log::Level {
    super::log_level::as_log((*callsite.level()).into()).to_level().unwrap_or(log::Level::Error)
}

/// Calls the logger, unless that is the caller. `LogTracer` turns each record into an event again.
fn outside_logger<T>(call: impl FnOnce() -> T) -> Option<T> {
    /// Clears the flag, even if the logger panics.
    struct Leave;

    impl Drop for Leave {
        fn drop(&mut self) {
            IS_IN_LOGGER.set(false);
        }
    }

    if IS_IN_LOGGER.replace(true) {
        return None;
    }
    let _leave = Leave;
    Some(call())
}

/// Displays fields as `message a=1 b="x"`.
struct LogRecordFields<'a> {
    record: &'a dyn Fn(&mut dyn Visit),
    starts_line: bool,
}

impl fmt::Display for LogRecordFields<'_> {
    fn fmt(&self, output: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The code of a value may log too, and is not the logger's.
        let was_in_logger = IS_IN_LOGGER.replace(false);
        let mut writer = FieldWriter { output, is_first: self.starts_line, result: Ok(()) };
        (self.record)(&mut writer);
        IS_IN_LOGGER.set(was_in_logger);
        writer.result
    }
}

struct FieldWriter<'a, 'b> {
    output: &'a mut fmt::Formatter<'b>,
    is_first: bool,
    result: fmt::Result,
}

impl Visit for FieldWriter<'_, '_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        // A message has no quotes.
        if field.name() == "message" {
            return self.record_debug(field, &format_args!("{value}"));
        }
        self.record_debug(field, &value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let written = match (std::mem::take(&mut self.is_first), field.name()) {
            (true, "message") => write!(self.output, "{value:?}"),
            (true, name) => write!(self.output, "{name}={value:?}"),
            (false, name) => write!(self.output, " {name}={value:?}"),
        };
        self.result = self.result.and(written);
    }
}
