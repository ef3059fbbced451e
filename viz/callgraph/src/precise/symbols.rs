//! Matches source functions to index symbols by definition line and name.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;

use super::index::{IndexDocument, Occurrence, ScipIndex};
use crate::SourceGraph;

/// The correspondence between a source and an index.
pub(super) struct SymbolMap<'a> {
    /// Documents of the index that are files of the source, by the name that the source gives them.
    pub(super) documents: Vec<(&'a IndexDocument, String)>,
    /// Functions in these files, and those that the index defines.
    pub(super) functions: usize,
    pub(super) known: usize,
    by_symbol: HashMap<usize, usize>,
    by_function: HashSet<usize>,
}

impl<'a> SymbolMap<'a> {
    pub(super) fn new(graph: &SourceGraph, index: &'a ScipIndex) -> SymbolMap<'a> {
        let mut symbols = SymbolMap {
            documents: documents(graph, index),
            functions: 0,
            known: 0,
            by_symbol: HashMap::new(),
            by_function: HashSet::new(),
        };
        let mut in_file: HashMap<&str, Vec<usize>> = HashMap::new();
        for (number, function) in graph.functions.iter().enumerate() {
            in_file.entry(&function.file).or_default().push(number);
        }
        for (document, file) in std::mem::take(&mut symbols.documents) {
            let mut at_line: HashMap<u32, Vec<&Occurrence>> = HashMap::new();
            for occurrence in
                document.occurrences.iter().filter(|occurrence| occurrence.is_definition)
            {
                at_line.entry(occurrence.start.0 + 1).or_default().push(occurrence);
            }
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let lines: Vec<&str> = text.lines().collect();
            for number in in_file.get(file.as_str()).into_iter().flatten() {
                let function = &graph.functions[*number];
                let name = short_name(&function.name);
                let defined = at_line.get_mut(&function.line).and_then(|all| {
                    // Same-named functions on one line are distinguished only by order.
                    let at =
                        all.iter().position(|occurrence| index.names[occurrence.symbol] == name)?;
                    Some(all.remove(at))
                });
                symbols.functions +=
                    usize::from(defined.is_some() || !is_generated(&lines, function.line, name));
                if let Some(defined) = defined {
                    symbols.known += 1;
                    symbols.by_symbol.insert(defined.symbol, *number);
                    symbols.by_function.insert(*number);
                }
            }
            symbols.documents.push((document, file));
        }
        symbols
    }

    /// Returns the function for a symbol.
    pub(super) fn function_of(&self, symbol: usize) -> Option<usize> {
        self.by_symbol.get(&symbol).copied()
    }

    /// Whether the index has a symbol for a function.
    pub(super) fn is_known(&self, function: usize) -> bool {
        self.by_function.contains(&function)
    }

    /// The functions that implement a method which a trait declares.
    pub(super) fn implementations(&self, graph: &SourceGraph, declared: usize) -> Vec<usize> {
        let declaration = &graph.functions[declared];
        let is_implementation = |number: &usize| {
            let function = &graph.functions[*number];
            *number != declared
                && function.has_body
                && function.of_trait == declaration.of_trait
                && short_name(&function.name) == short_name(&declaration.name)
        };
        (0..graph.functions.len()).filter(is_implementation).collect()
    }
}

/// Whether a macro declares the function `name` on `line`, so that an index need not define it there:
/// the line is an invocation, or is indented below a `macro_rules!`.
fn is_generated(lines: &[&str], line: u32, name: &str) -> bool {
    let Some((own, above)) = lines.get(..line as usize).and_then(<[&str]>::split_last) else {
        return false;
    };
    let mut limit = usize::MAX;
    let mut enclosing = std::iter::once(own).chain(above.iter().rev()).filter(|text| {
        let indent = text.len() - text.trim_start().len();
        let is_outer = indent < limit && !text.trim().is_empty();
        limit = if is_outer { indent } else { limit };
        is_outer
    });
    !(own.contains("fn ") && own.contains(name))
        || enclosing.any(|text| text.contains("macro_rules!"))
}

/// `total` of `Cart::total`.
pub(super) fn short_name(name: &str) -> &str {
    name.rsplit("::").next().unwrap_or(name)
}

/// The documents of an index that are files of the source.
fn documents<'a>(graph: &SourceGraph, index: &'a ScipIndex) -> Vec<(&'a IndexDocument, String)> {
    let names: HashSet<&str> = graph.functions.iter().map(|function| &*function.file).collect();
    let real = |name: &str| std::fs::canonicalize(name).unwrap_or_else(|_| PathBuf::from(name));
    let files: HashMap<PathBuf, &str> = names.into_iter().map(|name| (real(name), name)).collect();
    let found = |document: &IndexDocument| {
        let paths = index.roots.iter().map(|root| root.join(&document.path));
        paths
            .into_iter()
            .find_map(|path| files.get(&path.canonicalize().ok()?).map(|name| (*name).to_owned()))
    };
    index.documents.iter().filter_map(|document| Some((document, found(document)?))).collect()
}
