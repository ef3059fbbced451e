//! Extracts the calls within one crate from its textual MIR, printed with full paths and spans.
//!
//! The format is unstable. This parser was written for Rust 1.95, and fails if it finds almost no
//! functions.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

use raftlens_graph::from_source::{Function, SourceGraph};

use crate::Edge;
use crate::names::{Callee, callee, is_implicit, last, pointee};

/// The ground truth from the compiler.
pub(crate) struct Truth {
    /// The functions that were compiled.
    pub(crate) callers: BTreeSet<String>,
    /// The calls, each with its first location.
    pub(crate) calls: BTreeMap<Edge, String>,
    /// The lines on which compiled code begins, by canonical file.
    pub(crate) lines: HashMap<PathBuf, HashSet<u32>>,
    /// Pairs of a call through a pointer's impl, such as `Box::next`, and of the call that it forwards.
    pub(crate) forwarded: Vec<(Edge, Edge)>,
}

/// Names the functions of a MIR file.
struct Namer<'a> {
    /// The directory that relative paths in the MIR start from.
    root: &'a Path,
    source: PathBuf,
    by_file: HashMap<PathBuf, Vec<&'a Function>>,
    types: HashSet<&'a str>,
    texts: HashMap<String, (PathBuf, Vec<String>)>,
}

/// Returns the calls from the functions written in `source` to functions of the same crate.
pub(crate) fn calls(text: &str, root: &Path, source: &Path, graph: &SourceGraph) -> Truth {
    let mut namer = Namer {
        root,
        source: canonical(source),
        by_file: HashMap::new(),
        types: graph.names.iter().map(|name| &*name.name).collect(),
        texts: HashMap::new(),
    };
    for function in &graph.functions {
        namer.by_file.entry(canonical(Path::new(&*function.file))).or_default().push(function);
    }
    let mut bodies: BTreeMap<String, Vec<(&str, &str)>> = BTreeMap::new();
    let mut lines: HashMap<&str, HashSet<u32>> = HashMap::new();
    let mut modules: HashSet<&str> = HashSet::new();
    // A closure follows its function, and its calls count as the function's.
    let mut names: HashMap<&str, Option<String>> = HashMap::new();
    let mut caller: Option<String> = None;
    let mut rest = text.lines().peekable();
    while let Some(line) = rest.next() {
        if let Some(head) = line.strip_prefix("fn ") {
            let (path, signature) = head.split_at(head.find('(').unwrap_or(0));
            let function = path.split("::{").next().unwrap_or(path);
            if function == path {
                names.insert(
                    function,
                    namer.name(
                        function,
                        signature,
                        rest.peek().is_some_and(|next| next.contains("debug self ")),
                    ),
                );
            }
            modules.extend(path.split("::").next());
            caller = names.get(function).cloned().flatten();
            caller.iter().for_each(|name| _ = bodies.entry(name.clone()).or_default());
        } else if line.starts_with(|first: char| !first.is_whitespace() && first != '}') {
            caller = None;
        } else if let Some(name) = &caller {
            let place = line
                .rsplit_once(" at ")
                .or(line.split_once("+ span: "))
                .map_or("", |(_, place)| place);
            if let Some((file, line, _)) = location(place) {
                lines.entry(file).or_default().insert(line as u32);
            }
            bodies.get_mut(name).unwrap().extend(called(line).map(|called| (called, place)));
        }
    }
    assert!(bodies.len() > 100, "only {} functions: has MIR changed?", bodies.len());
    modules
        .extend(graph.functions.iter().filter_map(|function| function.module.split("::").nth(1)));
    let declared: HashSet<&str> = graph
        .functions
        .iter()
        .filter(|function| !function.has_body)
        .map(|function| &*function.name)
        .collect();
    let is_known = |name: &String| bodies.contains_key(name) || declared.contains(name.as_str());
    let is_local = |path: &str| {
        // A derive imports its crate in an anonymous constant, and rustc prints that path.
        if path.split('<').next().is_some_and(|path| path.contains("::_::")) {
            return false;
        }
        let path = path
            .trim_start_matches(['&', '('])
            .trim_start_matches("mut ")
            .trim_start_matches("dyn ");
        path.split('<').next().unwrap_or(path).split_once("::").is_none_or(|(first, _)| {
            modules.contains(first) || first.starts_with(char::is_uppercase)
        })
    };
    let trait_method = |self_type: &str, of_trait: &str, method: &str| {
        let own = format!("{}::{method}", last(self_type));
        // A type parameter or a projection is not a path, and any implementation may run.
        let is_named = !self_type.starts_with('<')
            && (self_type.contains("::")
                || !last(self_type).starts_with(char::is_uppercase)
                || last(self_type).len() > 2);
        let is_own = is_named
            && is_known(&own)
            && (is_local(self_type)
                || is_local(of_trait)
                || of_trait.contains('<')
                    && graph.names.iter().all(|name| name.name != last(self_type)));
        if is_own {
            Some(own)
        } else {
            is_local(of_trait).then(|| format!("{}::{method}", last(of_trait)))
        }
    };
    let (mut calls, mut forwarded) = (BTreeMap::new(), Vec::new());
    for (from, (text, place)) in
        bodies.iter().flat_map(|(from, all)| all.iter().map(move |call| (from, call)))
    {
        let to = match callee(text) {
            Some(Callee::Path(path)) if is_local(text) || text.starts_with('<') => {
                match &path[..] {
                    [.., owner, name] if !owner.starts_with(char::is_lowercase) => {
                        Some(format!("{owner}::{name}"))
                    }
                    path => path.last().cloned(),
                }
            }
            Some(Callee::OfTrait(self_type, of_trait, method)) if !is_implicit(&last(of_trait)) => {
                let to = trait_method(self_type, of_trait, &method);
                let inner = pointee(self_type)
                    .filter(|_| is_local(of_trait))
                    .and_then(|inner| trait_method(inner, of_trait, &method));
                forwarded.extend(
                    to.clone()
                        .zip(inner)
                        .map(|(to, inner)| ((from.clone(), to), (from.clone(), inner))),
                );
                to
            }
            _ => None,
        };
        let is_written = || {
            location(place)
                .is_some_and(|(file, ..)| canonical(&root.join(file)).starts_with(&namer.source))
        };
        if let Some(to) = to.filter(|to| is_known(to) && is_written()) {
            calls.entry((from.clone(), to)).or_insert((*place).to_owned());
        }
    }
    let lines =
        lines.into_iter().map(|(file, lines)| (canonical(&root.join(file)), lines)).collect();
    Truth { callers: bodies.into_keys().collect(), calls, lines, forwarded }
}

pub(crate) fn canonical(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Parses `file:line:column: ..`.
fn location(place: &str) -> Option<(&str, usize, usize)> {
    let mut parts = place.split(':');
    Some((parts.next()?, parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

impl Namer<'_> {
    /// Returns the name of the function with this path; `None` for one that a derive or another crate's
    /// macro generates.
    fn name(&mut self, path: &str, signature: &str, has_self: bool) -> Option<String> {
        let Some((_, place)) = path.rsplit_once("<impl at ") else {
            let mut segments = path.rsplit("::");
            let name = segments.next().filter(|name| !name.starts_with(char::is_uppercase))?;
            let owner = segments.next().filter(|owner| owner.starts_with(char::is_uppercase));
            return Some(owner.map_or(name.to_owned(), |owner| format!("{owner}::{name}")));
        };
        let (place, method) = place.split_once(">::")?;
        let (file, line, column) = location(place)?;
        let (file, lines) = self.texts.entry(file.to_owned()).or_insert_with(|| {
            let file = canonical(&self.root.join(file));
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            (file, text.lines().map(str::to_owned).collect())
        });
        let self_type = implementation(lines.get(line - 1..)?, column)
            .filter(|_| file.starts_with(&self.source))?;
        // A function nested in a method has its own name.
        if let Some((_, inner)) = method.rsplit_once("::") {
            return Some(inner.to_owned());
        }
        if self_type.contains('$') {
            // The type is a macro argument, so it can only be inferred from the signature.
            let output = signature.rsplit_once(") -> ").map(|(_, output)| {
                let wrappers = [
                    "std::result::Result<",
                    "core::result::Result<",
                    "std::option::Option<",
                    "core::option::Option<",
                ];
                wrappers.iter().find_map(|wrapper| output.strip_prefix(wrapper)).unwrap_or(output)
            });
            let ty = signature.strip_prefix("(_1: ").filter(|_| has_self).or(output)?;
            let ty = if self_type.starts_with('$') { last(ty) } else { last(&self_type) };
            return Some(format!("{ty}::{method}"));
        }
        // An alias, a slice or a tuple has the name that the source reader gives it.
        let mut read = self.by_file.get(file).into_iter().flatten();
        let read = read.find(|function| {
            function.line as usize >= line && function.name.ends_with(&format!("::{method}"))
        });
        Some(match (read, last(&self_type)) {
            (Some(function), name)
                if !self.types.contains(&*name)
                    || self_type.starts_with("dyn ")
                    || lines.iter().any(|line| line.contains(&format!("type {name}"))) =>
            {
                function.name.clone()
            }
            (_, name) => format!("{name}::{method}"),
        })
    }
}

/// Returns the type of the `impl` at the 1-based `column` of `lines`; `None` for a
/// derive.
fn implementation(lines: &[String], column: usize) -> Option<String> {
    let mut text = lines.first()?.get(column - 1..)?.to_owned();
    for more in lines.iter().skip(1).take(12) {
        text.push(' ');
        text.push_str(more);
    }
    let text = text.strip_prefix("unsafe ").unwrap_or(&text);
    let mut rest = text.strip_prefix("impl")?;
    if rest.starts_with('<') {
        let mut depth = 0usize;
        let bytes = rest.as_bytes();
        let end = bytes.iter().enumerate().position(|(at, byte)| {
            match byte {
                b'<' => depth += 1,
                b'>' if bytes[at - 1] != b'-' => depth -= 1,
                _ => {}
            }
            depth == 0
        })?;
        rest = &rest[end + 1..];
    }
    let head = rest.split(['{']).next()?.split(" where").next()?.trim();
    Some(head.split_once(" for ").map_or(head, |(_, self_type)| self_type).trim().to_owned())
}

/// Returns the callee if the line is a call.
fn called(line: &str) -> Option<&str> {
    let (_, right) = line.split("//").next()?.split_once(" = ")?;
    if !right.contains(") -> ") || right.starts_with(['&', '(', '[', '{']) {
        return None;
    }
    let (mut depth, bytes) = (0usize, right.as_bytes());
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            b'<' => depth += 1,
            b'>' if at > 0 && bytes[at - 1] == b'-' => {}
            b'>' => depth = depth.saturating_sub(1),
            b'(' if depth == 0 => {
                let text = &right[..at];
                return (!text.contains(' ') || text.contains('<')).then_some(text);
            }
            _ => {}
        }
    }
    None
}
