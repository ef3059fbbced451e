//! Refines the syntactic call graph with a SCIP index of the same source. `rust-analyzer scip .`
//! writes `index.scip`.
//!
//! ```text
//! SourceGraph --+
//!               +--> symbols (function to symbol) --> sites (references) --> corrected SourceGraph
//! ScipIndex ----+
//! ```
//!
//! The syntax locates a call and the index identifies its callee. Where both cover a name on the
//! same line of a function, the index wins: calls resolved by name only are confirmed or removed,
//! unresolved calls are resolved, and calls invisible to the syntax (in macro arguments, or on
//! macro-generated items) are added. Calls that the index does not cover (a missing file, or code
//! changed since indexing) are left unchanged and counted.

mod index;
mod scip;
mod sites;
mod symbols;

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;

use raftlens_source::{Call, CallKind, External};
use thiserror::Error;

use super::SourceGraph;
use sites::{Site, sites};
use symbols::SymbolMap;

pub use index::ScipIndex;

/// Counts of the corrections made with an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CorrectionCounts {
    /// Source functions in files that the index covers, without those that only a macro declares.
    pub functions: usize,
    /// Those that the index has at the same line; fewer if the index is stale.
    pub known: usize,
    /// Calls resolved by name only that the index confirmed.
    pub confirmed: usize,
    /// Previously unresolved calls, now resolved to source functions.
    pub resolved: usize,
    /// Previously unresolved calls, now resolved to external functions.
    pub resolved_outside: usize,
    /// Calls added because they had been misresolved or missed.
    pub added: usize,
    /// Calls removed because they are not calls or have another callee.
    pub taken_back: usize,
}

/// A failure to read a SCIP index.
#[derive(Debug, Error)]
pub enum ScipError {
    /// The file could not be opened.
    #[error("cannot read {path}: {error}", path = path.display())]
    Io {
        /// The path.
        path: PathBuf,
        /// The I/O error.
        error: std::io::Error,
    },
    /// The data is not a SCIP index.
    #[error(
        "byte {byte}: {why}: not a SCIP index, or a truncated one; `rust-analyzer scip .` writes one"
    )]
    Damaged {
        /// Byte offset, from 0.
        byte: usize,
        /// The cause.
        why: String,
    },
    /// The index is empty.
    #[error("the index has no files: run `rust-analyzer scip .` in the project's directory")]
    Empty,
}

impl SourceGraph {
    /// Corrects the calls with `index`, which must come from the same source, and returns the
    /// counts of corrections.
    pub fn correct(&mut self, index: &ScipIndex) -> CorrectionCounts {
        let symbols = SymbolMap::new(self, index);
        let mut correction = Correction::new(self, &symbols);
        for site in sites(self, index, &symbols) {
            correction.site(self, &site);
        }
        let Correction {
            counts,
            false_calls,
            resolved_indices,
            added_calls,
            added_external,
            false_external,
            ..
        } = correction;
        retain_indexed(&mut self.calls, |number, _| !false_calls.contains(&number));
        retain_indexed(&mut self.unresolved, |number, _| !resolved_indices.contains(&number));
        retain_indexed(&mut self.external, |_, external| {
            !false_external.contains(&(external.from, external.line, external.name.clone()))
        });
        self.calls.extend(added_calls);
        self.external.extend(added_external);
        self.sort_and_dedup();
        counts
    }
}

/// Retains the elements of `all` whose index `is_kept` accepts.
fn retain_indexed<T>(all: &mut Vec<T>, is_kept: impl Fn(usize, &T) -> bool) {
    let mut numbers = 0..;
    all.retain(|element| numbers.next().is_some_and(|number| is_kept(number, element)));
}

/// State of an ongoing graph correction.
struct Correction<'a> {
    symbols: &'a SymbolMap<'a>,
    counts: CorrectionCounts,
    /// Indices of unresolved calls, by caller and line.
    unresolved_by_line: HashMap<(usize, u32), Vec<usize>>,
    /// Indices of those that are now resolved.
    resolved_indices: HashSet<usize>,
    /// Indices of false calls.
    false_calls: HashSet<usize>,
    added_calls: Vec<Call>,
    added_external: Vec<External>,
    /// Calls wrongly classified as external: caller, line and name.
    false_external: HashSet<(usize, u32, String)>,
}

impl<'a> Correction<'a> {
    fn new(graph: &SourceGraph, symbols: &'a SymbolMap<'a>) -> Self {
        let mut unresolved_here: HashMap<(usize, u32), Vec<usize>> = HashMap::new();
        for (number, unresolved) in graph.unresolved.iter().enumerate() {
            unresolved_here.entry((unresolved.from, unresolved.line)).or_default().push(number);
        }
        let (functions, known) = (symbols.functions, symbols.known);
        Correction {
            symbols,
            counts: CorrectionCounts { functions, known, ..CorrectionCounts::default() },
            unresolved_by_line: unresolved_here,
            resolved_indices: HashSet::new(),
            false_calls: HashSet::new(),
            added_calls: Vec::new(),
            added_external: Vec::new(),
            false_external: HashSet::new(),
        }
    }

    /// Corrects the calls of one name on one line.
    fn site(&mut self, graph: &mut SourceGraph, site: &Site) {
        let source_callees: HashSet<usize> =
            site.references.iter().filter_map(|reference| reference.callee).collect();
        let mut known: HashSet<usize> = HashSet::new();
        for number in &site.calls {
            let call = &mut graph.calls[*number];
            let ends = [Some(call.to), call.declared];
            let confirmed: Vec<usize> =
                ends.into_iter().flatten().filter(|end| source_callees.contains(end)).collect();
            known.extend(&confirmed);
            // A call generated by a macro may not appear in the file.
            let is_refutable = self.symbols.is_known(call.to) && call.kind != CallKind::Macro;
            if confirmed.is_empty() && is_refutable {
                self.false_calls.insert(*number);
                self.counts.taken_back += 1;
                let (from, name, line) = (site.from, site.name.clone(), site.line);
                let is_external =
                    site.references.iter().any(|reference| reference.callee.is_none());
                self.added_external.extend(is_external.then_some(External { from, name, line }));
            } else if !confirmed.is_empty() && call.is_by_name {
                call.is_by_name = false;
                self.counts.confirmed += 1;
            }
        }
        for reference in &site.references {
            match reference.callee {
                Some(callee) if known.insert(callee) => {
                    match self.mark_resolved(graph, site) {
                        true => self.counts.resolved += 1,
                        false => self.counts.added += 1,
                    }
                    self.add(graph, site, callee, reference.kind);
                }
                // A repeat on the same line.
                Some(_) => self.counts.resolved += usize::from(self.mark_resolved(graph, site)),
                None if self.mark_resolved(graph, site) => {
                    self.counts.resolved_outside += 1;
                    let (from, name, line) = (site.from, site.name.clone(), site.line);
                    self.added_external.push(External { from, name, line });
                }
                None => {}
            }
        }
        if site.references.iter().all(|reference| reference.callee.is_some()) {
            self.false_external.insert((site.from, site.line, site.name.clone()));
        }
    }

    /// Marks an unresolved call of this name on this line as resolved; returns whether there was
    /// one.
    fn mark_resolved(&mut self, graph: &SourceGraph, site: &Site) -> bool {
        let unresolved_here =
            self.unresolved_by_line.get(&(site.from, site.line)).map_or(&[][..], Vec::as_slice);
        let is_match = |number: &&usize| {
            last_segment(&graph.unresolved[**number].text) == site.name
                && !self.resolved_indices.contains(number)
        };
        let found = unresolved_here.iter().find(is_match).copied();
        found.is_some_and(|number| self.resolved_indices.insert(number))
    }

    /// Adds a call. A trait method call goes to each implementation.
    fn add(&mut self, graph: &SourceGraph, site: &Site, callee: usize, kind: CallKind) {
        let call = |to: usize, kind: CallKind, declared: Option<usize>| Call {
            from: site.from,
            to,
            kind,
            declared,
            is_by_name: false,
            file: graph.functions[site.from].file.clone(),
            line: site.line,
        };
        let implementations = match graph.functions[callee].has_body {
            true => Vec::new(),
            false => self.symbols.implementations(graph, callee),
        };
        if implementations.is_empty() {
            self.added_calls.push(call(callee, kind, None));
        }
        let kind = if kind == CallKind::Value { kind } else { CallKind::Trait };
        self.added_calls.extend(implementations.into_iter().map(|to| call(to, kind, Some(callee))));
    }
}

/// Returns the name after the path or receiver: `get` for `Cart::get` and `.get()`.
fn last_segment(text: &str) -> &str {
    let text = text.strip_suffix("()").unwrap_or(text);
    text.rsplit(['.', ':']).next().unwrap_or(text)
}
