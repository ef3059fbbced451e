//! Keeps Rust functions of one name in different modules apart: `barn::new` and `tractor::new`.
//!
//! A name gets its module only if another module has it too. A stream cannot rename earlier batches,
//! so a name that they used without its module keeps that form.

use std::collections::HashMap;

use arcstr::ArcStr;
use foldhash::fast::RandomState;
use raftlens_model::internal::profile::CATEGORY;
use raftlens_model::internal::view::recorded::BUSY;
use raftlens_model::internal::view::{Key, SpanView};
use raftlens_model::{Span, TraceSet};

use super::roles::Role;

/// The attributes in which tracing-opentelemetry and tracing-chrome record the module.
const MODULE_KEYS: [&str; 3] = ["code.module.name", "code.namespace", CATEGORY];
/// Maximum numbers of names, and of modules per name. The analysis keeps 2,000 operations apart.
const MAX_NAMES: usize = 10_000;
const MAX_MODULES: usize = 64;

/// A module that has a function, and the name of its spans once that is decided.
type Definition = (String, Option<ArcStr>);

/// The modules of each function name so far.
#[derive(Default)]
pub(crate) struct Modules(HashMap<ArcStr, Vec<Definition>, RandomState>);

impl Modules {
    /// Renames the spans of a batch that `tracing` recorded.
    pub(crate) fn qualify(&mut self, batch: &mut TraceSet) {
        let Some(first) = batch.spans.first() else { return };
        let has_path =
            |span: &Span| span.text(CATEGORY).is_some_and(|category| category.contains("::"));
        if first.attribute(BUSY).is_none()
            && !(first.attribute(CATEGORY).is_some() && batch.spans.iter().any(has_path))
        {
            return;
        }

        let indices: Vec<Option<usize>> = batch.spans.iter().map(|span| self.learn(span)).collect();
        for (span, at) in batch.spans.iter_mut().zip(indices) {
            if let Some(at) = at
                && let Some(definitions) = self.0.get_mut(&span.name)
            {
                let name = definitions[at]
                    .1
                    .clone()
                    .unwrap_or_else(|| distinct_name(&span.name, definitions, at));
                span.name = definitions[at].1.insert(name).clone();
            }
        }
    }

    /// Returns the index of a span's module among those of its name.
    fn learn(&mut self, span: &Span) -> Option<usize> {
        // Charts and the Raft analysis find their spans by name.
        let is_function =
            span.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let is_of_store = span.has(Key::Store)
            || span.has(Key::Function)
            || Role::from_span(span) == Some(Role::Read);
        if !is_function
            || is_of_store
            || self.0.len() >= MAX_NAMES && !self.0.contains_key(&span.name)
        {
            return None;
        }

        // The readers of span logs keep the target as the scope.
        let target = Some(&*span.scope_name).filter(|scope| scope.contains("::"));
        let module = MODULE_KEYS.iter().find_map(|key| span.text(key)).or(target)?;
        let definitions = self.0.entry(span.name.clone()).or_default();
        let known = definitions.iter().position(|(known, _)| known == module);
        if known.is_some() || definitions.len() >= MAX_MODULES {
            return known;
        }

        definitions.push((module.to_owned(), None));
        Some(definitions.len() - 1)
    }
}

/// Returns a name with as much of its module as tells it from the others.
fn distinct_name(name: &ArcStr, definitions: &[Definition], at: usize) -> ArcStr {
    if definitions.len() == 1 {
        return name.clone();
    }

    let module = &definitions[at].0;
    let last = module.rsplit("::").next();
    let is_unique =
        definitions.iter().filter(|(other, _)| other.rsplit("::").next() == last).count() == 1;
    format!("{}::{name}", last.filter(|_| is_unique).unwrap_or(module)).into()
}
