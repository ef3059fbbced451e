//! Reads where a span was created, and counts the spans that a source has no place for.

use std::collections::HashSet;

use raftlens_model::Span;
use raftlens_model::conventions::{FILE, FUNCTION, LINE};
use raftlens_model::internal::profile;
use raftlens_model::internal::view::integer;
use raftlens_render::internal::units;

use crate::span_source::{Placement, SpanSite};

/// Most sites that a warning names for one reason.
const MAX_EXAMPLES: usize = 3;

const LINE_ADVICE: &str = "pass the Rust crate that makes these spans, and record their lines: \
    with_file(true).with_line_number(true) in a log, include_locations(true) in tracing-chrome, \
    with_location(true) in tracing-opentelemetry";

/// Returns the site of a span. The second names of the attributes are those of earlier semantic conventions.
pub fn site_of(span: &Span) -> SpanSite {
    let text = |keys: [&str; 2]| keys.into_iter().find_map(|key| span.text(key));
    let line =
        [LINE, "code.lineno"].into_iter().find_map(|key| span.attribute(key)).and_then(integer);

    let module = text(["code.module.name", "code.namespace"]).or_else(|| profile::module_of(span));
    SpanSite {
        name: span.name.to_string(),
        function: span.text(FUNCTION).map(str::to_owned),
        module: module.unwrap_or(&span.scope_name).to_owned(),
        file: text([FILE, "code.filepath"]).map(str::to_owned),
        line: line.and_then(|line| u32::try_from(line).ok()),
        is_event: false,
    }
}

/// Returns the warnings about some sites, each with its place and its number of spans.
pub fn unplaced<'a>(
    sites: impl Iterator<Item = ((&'a SpanSite, &'a Placement), u64)>,
) -> Vec<String> {
    let mut sites = Vec::from_iter(sites.filter(|(_, count)| *count > 0));
    let all: u64 = sites.iter().map(|(_, count)| count).sum();
    sites.retain(|((_, place), _)| !matches!(place, Placement::Found(_)));
    sites.sort_by_key(|(_, count)| std::cmp::Reverse(*count));

    let reasons = [
        (Placement::Changed, "not on the recorded line"),
        (
            Placement::OtherFile,
            "in files that were not read (pass a dependency or an example as a further source)",
        ),
        (Placement::Unconfirmed, "with a name that their line does not have"),
        (
            Placement::NoLocation,
            "without a file and a line, and with a name that no span in the source has",
        ),
        (
            Placement::Ambiguous,
            "without a file and a line, and with a name that several spans in the source have",
        ),
    ];
    let mut parts = Vec::new();
    for (reason, words) in &reasons {
        let own = sites.iter().filter(|((_, place), _)| *place == reason);
        let count = units::count(own.clone().map(|(_, count)| count).sum());

        // Each crate needs a source of its own.
        let mut crates = HashSet::new();
        let firsts = own
            .map(|((site, _), _)| *site)
            .filter(|site| crates.insert(site.module.split("::").next()));
        let examples = Vec::from_iter(firsts.take(MAX_EXAMPLES).map(describe));
        if !examples.is_empty() {
            parts.push(format!("{count} {words}, such as {}", examples.join(", ")));
        }
    }
    if parts.is_empty() {
        return Vec::new();
    }

    let missing = units::count(sites.iter().map(|(_, count)| count).sum());
    let mut warnings = vec![format!(
        "{missing} of {} spans were not placed in the source: {}",
        units::count(all),
        parts.join("; ")
    )];
    if sites.iter().any(|((_, place), _)| **place == Placement::Changed) {
        let advice =
            "the source has changed since these spans; use the version that ran, or record again";
        warnings.push(advice.to_owned());
    }

    let is_all = sites.iter().map(|(_, count)| count).sum::<u64>() == all;
    let needs_line = |place: &Placement| {
        *place == Placement::Ambiguous || is_all && *place == Placement::NoLocation
    };
    if sites.iter().any(|((_, place), _)| needs_line(place)) {
        warnings.push(LINE_ADVICE.to_owned());
    }
    warnings
}

fn describe(site: &SpanSite) -> String {
    match (&site.file, site.line) {
        (Some(file), Some(line)) => format!("{:?} ({file}:{line})", site.name),
        _ => format!("{:?}", site.name),
    }
}
