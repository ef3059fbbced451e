//! Reads OpenTelemetry's standard environment variables for enabling export and for batching.
//!
//! An invalid value never fails the service. It is reported on stderr, as OpenTelemetry's exporters
//! for other languages do.

use std::env;
use std::time::Duration;

use crate::warn::warn;

const DISABLED: &str = "OTEL_SDK_DISABLED";
const EXPORTER: &str = "OTEL_TRACES_EXPORTER";
const TIMEOUTS: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_TIMEOUT", "OTEL_EXPORTER_OTLP_TIMEOUT"];
/// The specification's default exporter timeout.
const TIMEOUT_MS: u64 = 10_000;

/// Looks a variable up; an empty one counts as unset.
pub(super) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Reads a variable from the process environment.
pub(super) fn process_variable(name: &str) -> Option<String> {
    let value = env::var(name).ok()?;
    let value = value.trim();
    (!value.is_empty()).then(|| value.to_owned())
}

/// Whether telemetry is switched off for the whole process.
pub(super) fn is_disabled(variables: Variables<'_>) -> bool {
    variables(DISABLED).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// The value of `OTEL_TRACES_EXPORTER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EnvironmentExporter {
    /// Unset, or not supported by this build.
    Unspecified,
    /// Spans are sent, to the default address if no other is given.
    Otlp,
    /// Spans are not sent.
    None,
}

pub(super) fn exporter(variables: Variables<'_>) -> EnvironmentExporter {
    let Some(value) = variables(EXPORTER) else { return EnvironmentExporter::Unspecified };
    let value = value.to_ascii_lowercase();
    let mut names = value.split(',').map(str::trim);
    if names.clone().any(|name| name == "otlp") {
        return EnvironmentExporter::Otlp;
    }
    if names.any(|name| name == "none") {
        return EnvironmentExporter::None;
    }
    warn(&format!("{EXPORTER} is {value:?}, which is ignored: otlp and none are known"));
    EnvironmentExporter::Unspecified
}

/// The batching settings of the export queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchConfig {
    /// The queue capacity, in spans.
    pub(super) max_queue_size: usize,
    /// The maximum number of spans per request.
    pub(super) max_batch_size: usize,
    /// The maximum wait for a batch to fill.
    pub(super) delay: Duration,
}

impl Default for BatchConfig {
    fn default() -> Self {
        BatchConfig { max_queue_size: 65_536, max_batch_size: 512, delay: Duration::from_secs(1) }
    }
}

impl BatchConfig {
    /// Reads the batch span processor variables (`OTEL_BSP_*`), with defaults for those unset.
    pub(super) fn from_variables(variables: Variables<'_>) -> Self {
        let unset = BatchConfig::default();
        let count = |name: &str| {
            let found = number(variables, name)?;
            if found == 0 {
                warn(&format!("{name} is 0, which is ignored: at least one span has to fit"));
            }
            usize::try_from(found).ok().filter(|found| *found > 0)
        };
        let max_queue_size = count("OTEL_BSP_MAX_QUEUE_SIZE").unwrap_or(unset.max_queue_size);
        let max_batch_size =
            count("OTEL_BSP_MAX_EXPORT_BATCH_SIZE").unwrap_or(unset.max_batch_size);
        let delay = number(variables, "OTEL_BSP_SCHEDULE_DELAY").map(Duration::from_millis);
        BatchConfig {
            max_queue_size,
            max_batch_size: max_batch_size.min(max_queue_size),
            delay: delay.unwrap_or(unset.delay),
        }
    }
}

/// Returns the exporter's timeout, or the batch processor's if that is shorter. Zero means no limit.
pub(super) fn export_timeout(variables: Variables<'_>) -> Duration {
    /// Stands for no limit; the exporter adds the timeout to an `Instant`.
    const YEAR_MS: u64 = 365 * 86_400_000;
    let own = TIMEOUTS.iter().find_map(|name| number(variables, name)).unwrap_or(TIMEOUT_MS);
    let limits = [own, number(variables, "OTEL_BSP_EXPORT_TIMEOUT").unwrap_or(0)];
    Duration::from_millis(limits.into_iter().filter(|ms| *ms > 0).fold(YEAR_MS, u64::min))
}

fn number(variables: Variables<'_>, name: &str) -> Option<u64> {
    let value = variables(name)?;
    let number = value.parse().ok();
    if number.is_none() {
        warn(&format!("{name} is {value:?}, which is ignored: expected a whole number"));
    }
    number
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with<T>(variables: &[(&str, &str)], ask: impl Fn(Variables<'_>) -> T) -> T {
        ask(&|name| {
            let found = variables.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn the_queue_follows_the_batch_processors_variables() {
        assert_eq!(with(&[], BatchConfig::from_variables), BatchConfig::default());
        let given = [
            ("OTEL_BSP_MAX_QUEUE_SIZE", "100"),
            ("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "500"),
            ("OTEL_BSP_SCHEDULE_DELAY", "20"),
        ];
        let expected = BatchConfig {
            max_queue_size: 100,
            max_batch_size: 100,
            delay: Duration::from_millis(20),
        };
        assert_eq!(
            with(&given, BatchConfig::from_variables),
            expected,
            "a batch is no larger than the queue"
        );
        let wrong = [("OTEL_BSP_MAX_QUEUE_SIZE", "0"), ("OTEL_BSP_SCHEDULE_DELAY", "soon")];
        assert_eq!(with(&wrong, BatchConfig::from_variables), BatchConfig::default());
    }

    #[test]
    fn the_shorter_timeout_counts() {
        let limit = |value| ("OTEL_BSP_EXPORT_TIMEOUT", value);
        let own = |value| ("OTEL_EXPORTER_OTLP_TIMEOUT", value);
        let ms = |variables: &[(&str, &str)]| with(variables, export_timeout).as_millis();
        assert_eq!([ms(&[]), ms(&[limit("30000")]), ms(&[limit("0")])], [10_000; 3]);
        assert_eq!([ms(&[limit("300")]), ms(&[limit("300"), own("0")])], [300; 2]);
        assert_eq!(ms(&[limit("300"), own("200")]), 200);
        assert!(ms(&[own("0")]) > 86_400_000);
    }

    #[test]
    fn only_the_word_true_disables() {
        for (value, expected) in [("true", true), ("TRUE", true), ("1", false), ("false", false)] {
            assert_eq!(with(&[(DISABLED, value)], is_disabled), expected, "{value}");
        }
        for (value, expected) in [
            ("console,otlp", EnvironmentExporter::Otlp),
            ("None", EnvironmentExporter::None),
            ("zipkin", EnvironmentExporter::Unspecified),
        ] {
            assert_eq!(with(&[(EXPORTER, value)], exporter), expected, "{value}");
        }
    }
}
