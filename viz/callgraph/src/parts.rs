//! Dependency graph of a source's crates, modules or files, and its cycles.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use raftlens_graph::FlowGraph;
use raftlens_render::internal::units::pluralize;
use raftlens_render::internal::{EdgeKind, FlowEdge, FlowNode, Tone};
use raftlens_source::{Call, Function};
use serde::Serialize;

use super::SourceGraph;
use super::cycles::{Dependencies, cycles};
use super::flow::is_drawn;

/// The granularity at which a source is divided into parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PartKind {
    /// Crates.
    Crate,
    /// Modules down to `levels` below the crate; deeper modules belong to their ancestor at that
    /// level.
    Module {
        /// At least 1.
        levels: usize,
    },
    /// Files.
    File,
}

/// The parts of a source and their dependency graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Parts {
    /// Parts, sorted by name.
    pub parts: Vec<Part>,
    /// Dependencies, sorted by the indices of both parts.
    pub uses: Vec<Dependency>,
    /// Dependency cycles.
    pub circles: Vec<Cycle>,
}

/// A crate, module or file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Part {
    /// `shop::cart`, or the path of a file.
    pub name: String,
    /// Number of functions.
    pub functions: usize,
    /// Its files, by name.
    pub files: Vec<String>,
}

/// A dependency: one part calls functions of another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Dependency {
    /// Index in [`Parts::parts`].
    pub from: usize,
    /// Index in [`Parts::parts`].
    pub to: usize,
    /// Number of call sites.
    pub calls: usize,
    /// The first call site.
    pub first: CallSite,
}

/// A call site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CallSite {
    /// The caller.
    pub from: String,
    /// The callee.
    pub to: String,
    /// The source file, as it was found.
    pub file: String,
    /// Line of the call, from 1.
    pub line: u32,
}

/// A dependency cycle: each part uses the next, and the last uses the first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Cycle {
    /// Indices in [`Parts::parts`], starting at the tail of the back edge.
    pub parts: Vec<usize>,
    /// Index in [`Parts::uses`] of the back edge, which opposes the direction of most calls.
    /// Removing these edges breaks all cycles and loses few calls.
    pub weakest: usize,
}

impl SourceGraph {
    /// Divides the functions into parts, and counts the calls between them. Calls for logs and spans do
    /// not count.
    pub fn parts(&self, kind: PartKind) -> Parts {
        let names: Vec<String> =
            self.functions.iter().map(|function| part_name(function, kind)).collect();
        let indices: BTreeMap<&str, usize> = names
            .iter()
            .map(String::as_str)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .zip(0..)
            .collect();
        let mut files: Vec<BTreeSet<&Arc<str>>> = vec![BTreeSet::new(); indices.len()];
        let mut functions = vec![0; indices.len()];
        let function_parts: Vec<usize> = names.iter().map(|name| indices[name.as_str()]).collect();
        for (function, part) in self.functions.iter().zip(&function_parts) {
            files[*part].insert(&function.file);
            functions[*part] += 1;
        }
        let mut uses: BTreeMap<(usize, usize), Dependency> = BTreeMap::new();
        for call in self.calls.iter().filter(|call| is_drawn(call)) {
            // A trait call depends on the trait, not on its implementors.
            let (from, to) =
                (function_parts[call.from], function_parts[call.declared.unwrap_or(call.to)]);
            if from != to {
                let first = || Dependency { from, to, calls: 0, first: self.call_site(call) };
                uses.entry((from, to)).or_insert_with(first).calls += 1;
            }
        }
        let parts = indices.into_keys().zip(files).zip(functions);
        let parts = parts.map(|((name, files), functions)| Part {
            name: name.to_owned(),
            functions,
            files: files.into_iter().map(ToString::to_string).collect(),
        });
        let (parts, uses): (Vec<Part>, Vec<Dependency>) =
            (parts.collect(), uses.into_values().collect());
        let cycles = cycles(parts.len(), &uses);
        Parts { parts, uses, circles: cycles }
    }

    fn call_site(&self, call: &Call) -> CallSite {
        let name = |at: usize| self.functions[at].name.clone();
        CallSite {
            from: name(call.from),
            to: name(call.to),
            file: call.file.to_string(),
            line: call.line,
        }
    }
}

fn part_name(function: &Function, kind: PartKind) -> String {
    let levels = match kind {
        PartKind::File => return function.file.to_string(),
        PartKind::Crate => 0,
        PartKind::Module { levels } => levels,
    };
    let names: Vec<&str> = function.module.split("::").take(levels + 1).collect();
    names.join("::")
}

impl Parts {
    /// Describes a cycle, such as `canvas -> history -> canvas`, and the easiest place to break it.
    pub fn describe(&self, cycle: &Cycle) -> String {
        let mut names: Vec<&str> =
            cycle.parts.iter().map(|part| self.parts[*part].name.as_str()).collect();
        names.extend(names.first().copied());
        let Dependency { from, to, calls, first } = &self.uses[cycle.weakest];
        let (from, to) = (&self.parts[*from].name, &self.parts[*to].name);
        let sites = pluralize(*calls, "call site", "call sites");
        format!(
            "{}: {from} calls {to} at {sites}, first {} -> {} ({}:{})",
            names.join(" -> "),
            first.from,
            first.to,
            first.file,
            first.line
        )
    }

    /// Returns an approximate transitive reduction, to show layering: a direct dependency is
    /// dropped if an indirect path exists. Edges of cycles and each part's heaviest dependency are
    /// always kept.
    pub fn without_shortcuts(&self) -> Parts {
        self.without_shortcuts_up_to(usize::MAX)
    }

    /// As [`Parts::without_shortcuts`], but a shortcut stays if it has more calls than the median of
    /// the uses that would stay without it. An omitted use thus never outweighs a typical drawn one.
    pub fn without_light_shortcuts(&self) -> Parts {
        let mut calls: Vec<usize> =
            self.without_shortcuts().uses.iter().map(|used| used.calls).collect();
        calls.sort_unstable();
        self.without_shortcuts_up_to(calls.get(calls.len() / 2).copied().unwrap_or(0))
    }

    fn without_shortcuts_up_to(&self, max_calls: usize) -> Parts {
        let back: BTreeSet<usize> = self.circles.iter().map(|cycle| cycle.weakest).collect();
        let mut graph = Dependencies::new(self.parts.len());
        let forward = self.uses.iter().enumerate().filter(|(at, _)| !back.contains(at));
        forward.for_each(|(_, dependency)| graph.add(dependency));
        let mut in_cycles = BTreeSet::new();
        for Cycle { parts, .. } in &self.circles {
            in_cycles.extend(parts.iter().zip(parts.iter().cycle().skip(1)));
        }
        let mut heaviest = vec![0; self.parts.len()];
        self.uses.iter().for_each(|edge| heaviest[edge.from] = heaviest[edge.from].max(edge.calls));
        let retained: Vec<usize> = (0..self.uses.len())
            .filter(|at| {
                let Dependency { from, to, calls, .. } = &self.uses[*at];
                let is_heavy = *calls > 1 && calls * 3 > heaviest[*from] * 2;
                back.contains(at)
                    || in_cycles.contains(&(from, to))
                    || is_heavy
                    || *calls > max_calls
                    || !graph.has_indirect_path(*from, *to)
            })
            .collect();
        let cycle = |cycle: &Cycle| Cycle {
            weakest: retained.partition_point(|at| *at < cycle.weakest),
            parts: cycle.parts.clone(),
        };
        Parts {
            parts: self.parts.clone(),
            uses: retained.iter().map(|at| self.uses[*at].clone()).collect(),
            circles: self.circles.iter().map(cycle).collect(),
        }
    }

    /// Returns the `count` parts with the most calls from and to other parts, and their dependencies.
    pub fn busiest(&self, count: usize) -> Parts {
        let mut calls = vec![0; self.parts.len()];
        for used in &self.uses {
            calls[used.from] += used.calls;
            calls[used.to] += used.calls;
        }
        let mut kept: Vec<usize> = (0..self.parts.len()).collect();
        kept.sort_by_key(|part| std::cmp::Reverse(calls[*part]));
        kept.truncate(count);
        kept.sort_unstable();
        let renumbered = |used: &Dependency| {
            let (from, to) =
                (kept.binary_search(&used.from).ok()?, kept.binary_search(&used.to).ok()?);
            Some(Dependency { from, to, ..used.clone() })
        };
        let uses: Vec<Dependency> = self.uses.iter().filter_map(renumbered).collect();
        let parts = kept.iter().map(|part| self.parts[*part].clone()).collect();
        Parts { parts, circles: cycles(kept.len(), &uses), uses }
    }

    /// Builds a graph of the parts that call or are called, with back edges in red.
    pub fn flow_graph(&self, title: impl Into<String>) -> FlowGraph {
        let mut graph = FlowGraph::new(title);
        let is_files = self.parts.iter().all(is_file);
        graph.node_noun = Some(if is_files { "file" } else { "module or crate" });
        let used: BTreeSet<usize> =
            self.uses.iter().flat_map(|edge| [edge.from, edge.to]).collect();
        let back_edges: BTreeSet<usize> = self.circles.iter().map(|cycle| cycle.weakest).collect();
        let mut node_ids = HashMap::new();
        for (at, part) in self.parts.iter().enumerate() {
            // Isolated parts are drawn only if there is nothing else.
            if used.contains(&at) || used.is_empty() {
                node_ids.insert(at, graph.add_node(self.part_node(part)));
            }
        }
        for (at, used) in self.uses.iter().enumerate() {
            let tone = if back_edges.contains(&at) { Tone::Wrong } else { Tone::Plain };
            let edge = FlowEdge { tone, count: used.calls as u64, ..FlowEdge::new(EdgeKind::Call) };
            graph.add_edge(node_ids[&used.from], node_ids[&used.to], edge);
        }
        graph
    }

    fn part_node(&self, part: &Part) -> FlowNode {
        let separator = if is_file(part) { "/" } else { "::" };
        let file = part.files.iter().min_by_key(|file| file.len());
        let is_descendant = |other: &Part| {
            other.name.strip_prefix(&part.name).is_some_and(|rest| rest.starts_with(separator))
        };
        let (owner, title) = match file {
            // The code in `lib.rs` is one more part of the crate, not the crate itself.
            Some(file) if self.parts.iter().any(is_descendant) => {
                (&*part.name, file.rsplit(['/', '\\']).next().unwrap_or(file))
            }
            _ => part.name.rsplit_once(separator).unwrap_or(("", &part.name)),
        };

        FlowNode {
            identity: part.name.clone(),
            title: title.to_owned(),
            owner: (!owner.is_empty()).then(|| owner.to_owned()).into_iter().collect(),
            note: Some(pluralize(part.functions, "function", "functions")),
            file: file.cloned(),
            line: Some(1),
            ..FlowNode::default()
        }
    }
}

fn is_file(part: &Part) -> bool {
    part.files.first().is_some_and(|file| *file == part.name)
}
