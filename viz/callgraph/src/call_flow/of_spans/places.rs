//! Places a span in the source by its file and line, and confirms that by its name.
//!
//! `tracing` records the line of `#[instrument]`, or that of the outermost macro call. So that line must
//! have the name of the span as a string, or belong to a function of that name.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};
use std::path::Path;

use raftlens_graph::internal::{Placement, SpanSite};
use raftlens_source::internal::outline::BlockKind;

use super::callsites::{Callsites, given_name, instrument_arguments, literal};
use crate::aliases::ends_with;
use crate::call_flow::SourceModel;
use crate::call_flow::comments::SourceText;

/// The code that makes a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::call_flow) struct Place {
    /// The function that has its line.
    pub(crate) host: usize,
    pub(crate) line: u32,
    /// Whether the span stands for that function, and not for a part of it.
    pub(crate) is_whole: bool,
    /// Whether the span gets its name at run time, as for a route. That says more than its function.
    pub(crate) has_variable_name: bool,
    /// The function that it stands for: its host, or another one that it names with its type.
    pub(crate) function: Option<usize>,
}

/// A file of the source.
struct File<'a> {
    name: &'a str,
    /// The parts of its absolute path.
    path: Vec<String>,
    functions: Vec<usize>,
}

/// The files of a source, by their last part.
pub(in crate::call_flow) struct Places<'a> {
    model: &'a SourceModel,
    files: HashMap<&'a str, Vec<File<'a>>>,
}

pub(super) fn parts(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    path.split(['/', '\\']).filter(|part| !matches!(*part, "" | "."))
}

pub(super) fn crate_of(module: &str) -> &str {
    module.split("::").next().unwrap_or(module)
}

/// Returns the function that a span names together with its type.
pub(in crate::call_flow) fn stated_function(site: &SpanSite) -> Option<&str> {
    let path = site.function.as_deref()?;
    let (outer, _) = path.rsplit_once("::")?;
    let owner = outer.rsplit("::").next()?;
    owner.starts_with(char::is_uppercase).then(|| &path[outer.len() - owner.len()..])
}

impl<'a> Places<'a> {
    pub(crate) fn new(model: &'a SourceModel) -> Places<'a> {
        let mut files: HashMap<&str, Vec<File<'_>>> = HashMap::new();
        for (index, function) in model.graph.functions.iter().enumerate() {
            let name = &*function.file;
            let namesakes = files.entry(parts(name).next_back().unwrap_or(name)).or_default();

            match namesakes.iter_mut().rfind(|file| file.name == name) {
                Some(file) => file.functions.push(index),
                None => {
                    let path =
                        std::fs::canonicalize(name).unwrap_or_else(|_| Path::new(name).into());
                    let path = parts(&path.to_string_lossy()).map(str::to_owned).collect();
                    namesakes.push(File { name, path, functions: vec![index] });
                }
            }
        }
        Places { model, files }
    }

    /// Returns the place of each site, or why it has none.
    pub(crate) fn find_all(&self, sites: &[&SpanSite]) -> Vec<Result<Place, Placement>> {
        let files = Vec::from_iter(sites.iter().map(|site| self.file(site)));
        let mut texts = HashMap::new();

        let mut places = Vec::new();
        for (site, file) in sites.iter().zip(&files) {
            let place = file.clone().and_then(|(file, line)| {
                let text = self.model.outlines.texts.get(file.name).map_or("", String::as_str);
                let text = texts.entry(file.name).or_insert_with(|| SourceText::new(text));

                // The file of another crate may have the same path.
                match self.find(site, file, text, line) {
                    Err(_) if !site.module.is_empty() && !self.is_in_crate(file, site) => {
                        Err(Placement::OtherFile)
                    }
                    place => place,
                }
            });
            places.push(place);
        }

        // A macro may copy an attribute to its wrapper. The span of the function itself proves that line.
        let lines = Vec::from_iter(
            files.iter().map(|it| it.as_ref().ok().map(|(file, line)| (file.name, *line))),
        );
        let confirmed: HashSet<_> =
            lines.iter().zip(&places).filter(|(_, it)| it.is_ok()).map(|(line, _)| line).collect();

        let mut changed = HashSet::new();
        let callsites = LazyCell::new(|| Callsites::new(self.model, sites));
        for ((place, line), site) in places.iter_mut().zip(&lines).zip(sites) {
            match place {
                Err(Placement::Changed) if confirmed.contains(line) => {
                    *place = Err(Placement::Unconfirmed)
                }
                Err(Placement::Changed) => changed.extend(line.map(|(file, _)| file)),
                Err(Placement::NoLocation) if !site.name.is_empty() => {
                    *place = callsites.only_place(site)
                }
                _ => {}
            }
        }

        // In a file whose lines have moved, a span may lie on its namesake.
        for (place, file) in places.iter_mut().zip(files) {
            let (Ok(found), Ok((file, _))) = (&place, file) else { continue };
            let name = |function: &usize| self.model.graph.functions[*function].short_name();
            let namesakes = file.functions.iter().filter(|it| name(it) == name(&found.host));
            if changed.contains(file.name) && namesakes.count() > 1 {
                *place = Err(Placement::Changed);
            }
        }
        places
    }

    /// Returns the file of a site, with its line. The compiler names a file of the workspace from the root
    /// of that, and any other by its path on the machine of the build.
    fn file(&self, site: &SpanSite) -> Result<(&File<'a>, u32), Placement> {
        let (Some(path), Some(line)) = (&site.file, site.line) else {
            return Err(Placement::NoLocation);
        };
        let path = Vec::from_iter(parts(path));
        let namesakes = path.last().and_then(|name| self.files.get(*name)).into_iter().flatten();

        let rank = |file: &'_ File<'a>| {
            let pairs = file.path.iter().rev().zip(path.iter().rev());
            let common = pairs.take_while(|(own, other)| own == *other).count();
            let is_in_crate = self.is_in_crate(file, site);

            // The name of a crate may differ from that of its package, but then the whole path must fit.
            let fits = common == path.len() || is_in_crate && common > 1;
            fits.then_some((common, is_in_crate, std::cmp::Reverse(file.path.len())))
        };
        let best = namesakes.filter_map(|file| Some((rank(file)?, file))).max_by_key(|it| it.0);
        best.map(|(_, file)| (file, line)).ok_or(Placement::OtherFile)
    }

    fn is_in_crate(&self, file: &File<'_>, site: &SpanSite) -> bool {
        crate_of(&self.model.graph.functions[file.functions[0]].module) == crate_of(&site.module)
    }

    fn find(
        &self,
        site: &SpanSite,
        file: &File<'_>,
        text: &SourceText<'_>,
        line: u32,
    ) -> Result<Place, Placement> {
        let code = text.statement(line);
        let is_attribute = code.starts_with("#[");
        let has_macro = code.contains("!(") || code.contains("! {") || code.contains("!{");

        // A macro may declare the function, and a test has none that is read.
        let Some(host) = self.host(file, text, line, is_attribute) else {
            return Err(mismatch(has_macro || is_attribute));
        };
        let (function, stated) = (&self.model.graph.functions[host], stated_function(site));
        let has_own_name = match stated {
            Some(stated) => stated == function.name,
            None => ends_with(&function.name, site.name.trim_start_matches("r#")),
        };

        // tracing-opentelemetry lets a field replace the name.
        let has_literal = code.contains(&format!("\"{}\"", site.name));
        let has_variable_name = !has_literal && !has_own_name && code.contains("otel.name");

        let takes_own_name = match is_attribute {
            true => !has_other_name(&code),
            false => has_macro || line == function.line,
        };
        if !(has_literal || has_variable_name || has_own_name && takes_own_name) {
            return Err(mismatch(match is_attribute {
                true => has_computed_name(&code),
                false => has_macro && !code.contains("span!(\""),
            }));
        }

        let is_whole = is_attribute || has_own_name && !is_in_loop(self.model, host, line);
        let function =
            if is_whole { Some(host) } else { stated.and_then(|it| self.only_named(it)) };
        Ok(Place { host, line, is_whole, has_variable_name, function })
    }

    /// Returns the function of a line: the next one for an attribute, and otherwise the innermost.
    fn host(
        &self,
        file: &File<'_>,
        text: &SourceText<'_>,
        line: u32,
        is_attribute: bool,
    ) -> Option<usize> {
        let first_line = |function: &usize| self.model.graph.functions[*function].line;
        let last_line =
            |function: &usize| self.model.outlines.functions[*function].definition.end.0;
        let all = file.functions.iter().copied();

        if is_attribute {
            let next = all.filter(|it| first_line(it) >= line).min_by_key(first_line);
            return next.filter(|it| text.leads_to_item(line, first_line(it)));
        }
        all.filter(|it| (first_line(it)..=last_line(it)).contains(&line)).max_by_key(first_line)
    }

    /// Returns the place of a site without a line, if one function alone has its name.
    pub(crate) fn only_function(&self, site: &SpanSite) -> Option<Place> {
        let name = stated_function(site).unwrap_or(&site.name);
        let mut named = (0..).zip(&self.model.graph.functions).filter(|(_, own)| {
            own.has_body && (ends_with(&own.name, name) || ends_with(name, &own.name))
        });

        let (host, own) = named.next().filter(|_| named.next().is_none())?;
        Some(Place {
            host,
            line: own.line,
            is_whole: true,
            has_variable_name: false,
            function: Some(host),
        })
    }

    fn only_named(&self, name: &str) -> Option<usize> {
        let all = self.model.graph.functions.iter().enumerate();
        let mut named = all.filter(|(_, function)| function.name == name).map(|(index, _)| index);
        named.next().filter(|_| named.next().is_none())
    }
}

/// Whether the macro on a line stands in a loop. Its spans then count iterations, and not calls.
pub(super) fn is_in_loop(model: &SourceModel, function: usize, line: u32) -> bool {
    let outline = &model.outlines.functions[function];
    let Some(call) = outline.macro_calls.iter().find(|call| call.line == line) else {
        return false;
    };
    outline
        .ancestors(call.block)
        .any(|block| matches!(outline.blocks[block].kind, BlockKind::Loop(_)))
}

/// Returns why a line does not confirm a span. If it `may_make_span` of any name, the source need not be newer.
fn mismatch(may_make_span: bool) -> Placement {
    if may_make_span { Placement::Unconfirmed } else { Placement::Changed }
}

fn has_other_name(attribute: &str) -> bool {
    instrument_arguments(attribute).and_then(|arguments| literal(given_name(&arguments)?)).is_some()
}

/// Whether an attribute may give a name that is not written in it: a constant, or one of another macro.
fn has_computed_name(attribute: &str) -> bool {
    let Some(arguments) = instrument_arguments(attribute) else { return true };
    given_name(&arguments).is_some_and(|name| literal(name).is_none())
}
