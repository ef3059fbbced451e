//! Lists the code that makes spans and events, to place those that record no line.

use std::collections::{HashMap, HashSet};

use raftlens_graph::internal::{Placement, SpanSite};

use super::places::{Place, crate_of, is_in_loop, parts};
use crate::call_flow::SourceModel;
use crate::call_flow::comments::SourceText;

/// An `#[instrument]`, or a macro with a name in it.
struct Callsite {
    place: Place,
    is_event: bool,
    /// The code of the target that it has in place of its module.
    target: Option<String>,
}

/// The callsites of a source, by the name of their spans or the title of their events.
pub(super) struct Callsites<'a> {
    model: &'a SourceModel,
    by_name: HashMap<String, Vec<Callsite>>,
    /// Whether the recording names any crate of the source, so that another name is of another crate.
    /// Otherwise it may be that of a binary, or of a tracer.
    has_crate_names: bool,
}

impl<'a> Callsites<'a> {
    pub(super) fn new(model: &'a SourceModel, sites: &[&SpanSite]) -> Callsites<'a> {
        let crates: HashSet<&str> =
            model.graph.functions.iter().map(|it| crate_of(&it.module)).collect();
        let has_crate_names = sites.iter().any(|site| crates.contains(crate_of(&site.module)));
        let mut all = Callsites { model, by_name: HashMap::new(), has_crate_names };

        let mut texts = HashMap::new();
        for (host, function) in model.graph.functions.iter().enumerate() {
            let text = model.outlines.texts.get(&function.file).map_or("", String::as_str);
            let text = texts.entry(&function.file).or_insert_with(|| SourceText::new(text));

            for line in text.attribute_lines(function.line) {
                all.add_attribute(host, line, &text.statement(line));
            }
            for call in &model.outlines.functions[host].macro_calls {
                all.add_macro(host, call.line, &text.statement(call.line));
            }
        }
        all
    }

    fn add_attribute(&mut self, host: usize, line: u32, code: &str) {
        let Some(arguments) = instrument_arguments(code) else { return };
        let own_name = self.model.graph.functions[host].short_name();
        let name = given_name(&arguments).map_or(Some(own_name), literal);
        let fields =
            arguments.iter().find_map(|code| code.strip_prefix("fields(")).map(self::arguments);

        let place =
            Place { host, line, is_whole: true, has_variable_name: false, function: Some(host) };
        let target = value_of(&arguments, "target").map(str::to_owned);
        for name in name.into_iter().chain(otel_name(&fields.unwrap_or_default())) {
            self.add(name, Callsite { place, is_event: false, target: target.clone() });
        }
    }

    fn add_macro(&mut self, host: usize, line: u32, code: &str) {
        let span = code.split_once("span!(");
        let Some((_, rest)) = span.or_else(|| code.split_once("!(")) else { return };
        let (arguments, is_event) = (arguments(rest), span.is_none());

        // The message of an event is its kind, if a field has the title.
        let title = if is_event { value_of(&arguments, "title") } else { None };
        let Some(name) = title.iter().chain(&arguments).find_map(|code| literal(code)) else {
            return;
        };

        let is_whole = !is_event
            && self.model.graph.functions[host].short_name() == name
            && !is_in_loop(self.model, host, line);
        let place = Place {
            host,
            line,
            is_whole,
            has_variable_name: false,
            function: is_whole.then_some(host),
        };

        // In a macro, `target = …` is only a field.
        let target =
            arguments.iter().find_map(|code| Some(code.strip_prefix("target:")?.trim().to_owned()));
        for name in [name].into_iter().chain(otel_name(&arguments).filter(|_| !is_event)) {
            self.add(name, Callsite { place, is_event, target: target.clone() });
        }
    }

    fn add(&mut self, name: &str, callsite: Callsite) {
        let namesakes = self.by_name.entry(name.to_owned()).or_default();

        // A line may have a second macro among the arguments of the first.
        if namesakes.last().is_none_or(|last| last.place != callsite.place) {
            namesakes.push(callsite);
        }
    }

    /// Returns the only place that can have made the spans of a site.
    pub(super) fn only_place(&self, site: &SpanSite) -> Result<Place, Placement> {
        let namesakes = self.by_name.get(site.name.trim_start_matches("r#")).into_iter().flatten();
        let mut possible = namesakes.filter(|callsite| self.can_make(callsite, site));

        let mut place = possible.next().ok_or(Placement::NoLocation)?.place;
        for other in possible {
            if (Place { line: place.line, ..other.place }) != place {
                return Err(Placement::Ambiguous);
            }

            // Alternatives in one function, as under `cfg`, share all but their line and its condition.
            place.line = self.model.graph.functions[place.host].line;
        }
        Ok(place)
    }

    /// Whether a callsite agrees with all that a site records.
    fn can_make(&self, callsite: &Callsite, site: &SpanSite) -> bool {
        let function = &self.model.graph.functions[callsite.place.host];
        let has_file = site
            .file
            .as_ref()
            .is_none_or(|file| parts(file).next_back() == parts(&function.file).next_back());
        let has_line = site.line.is_none_or(|line| line == callsite.place.line);

        let has_target = match callsite.target.as_deref().map(literal) {
            None => self.may_be_module(&site.module, &function.module),
            Some(Some(target)) => [target, &function.module, ""].contains(&&*site.module),

            // A constant may have any value.
            Some(None) => true,
        };
        callsite.is_event == site.is_event && has_file && has_line && has_target
    }

    fn may_be_module(&self, recorded: &str, module: &str) -> bool {
        if recorded.is_empty() || recorded == module {
            return true;
        }

        // The scopes of other languages have dots or slashes.
        if self.has_crate_names || recorded.contains(['.', '/']) {
            return false;
        }
        recorded
            .split_once("::")
            .is_none_or(|(_, path)| module.split_once("::").is_some_and(|(_, own)| own == path))
    }
}

/// Returns the arguments of `instrument`, if an attribute has that, be it within `cfg_attr`.
pub(super) fn instrument_arguments(attribute: &str) -> Option<Vec<&str>> {
    let mut endings =
        attribute.match_indices("instrument").map(|(at, word)| &attribute[at + word.len()..]);
    let rest = endings.find(|rest| rest.starts_with(['(', ')', ']', ',']))?;
    Some(rest.strip_prefix('(').map(arguments).unwrap_or_default())
}

/// Returns the code of the name that those arguments give the span.
pub(super) fn given_name<'c>(arguments: &[&'c str]) -> Option<&'c str> {
    value_of(arguments, "name")
        .or_else(|| arguments.iter().copied().find(|code| literal(code).is_some()))
}

/// Returns the literal in the field `otel.name`, with which tracing-opentelemetry renames a span.
fn otel_name<'c>(fields: &[&'c str]) -> Option<&'c str> {
    literal(value_of(fields, "otel.name").or_else(|| value_of(fields, "\"otel.name\""))?)
}

/// Splits the code after an opening bracket at its commas, up to the closing one.
fn arguments(code: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let (mut start, mut depth, mut is_quoted, mut is_escaped) = (0, 0, false, false);

    for (at, character) in code.char_indices() {
        match character {
            _ if std::mem::take(&mut is_escaped) => {}
            '\\' => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            ',' | ')' if depth == 0 => {
                found.push(code[start..at].trim());
                start = at + 1;
                if character == ')' {
                    break;
                }
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    found
}

/// Returns the code after `key =`.
fn value_of<'c>(arguments: &[&'c str], key: &str) -> Option<&'c str> {
    arguments
        .iter()
        .find_map(|code| Some(code.strip_prefix(key)?.trim_start().strip_prefix('=')?.trim()))
}

/// Returns the text of a string literal.
pub(super) fn literal(code: &str) -> Option<&str> {
    // `instrument` needs no comma between its arguments.
    Some(code.strip_prefix('"')?.split_once('"')?.0)
}
