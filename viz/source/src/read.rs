//! Builds a [`Source`] from files in three passes over the syntax, on threads whose stacks are
//! large enough for the deepest accepted file.
//!
//! A syntax tree cannot leave its thread. So each thread reads the declarations of all files, and they
//! share the bodies. Every body is walked, because a chart depends on all callers, senders and receivers.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::thread::{self, Scope, ScopedJoinHandle};

use serde::{Deserialize, Serialize};

use super::bodies::{self, Share};
use super::collect::collect;
use super::declare::declare;
use super::disk::Disk;
use super::files::{self, Files};
use super::outline::{Outlines, StepKind};
use super::signatures::add_data_types;
use super::tables::{Owner, Tables};
use super::ty::Ty;
use super::walk::{Collected, MACRO_BUDGET};
use super::{
    Call, External, Features, Function, Mention, Name, SkippedSource, SourceError, Unresolved,
};

/// Stack size of the analysis thread. Only the pages in use are committed.
const STACK_BYTES: usize = 1 << 30;
/// The bytes of source from which threads and a cache are used. Less is read in a tenth of a second.
const LARGE_BYTES: u64 = 2 << 20;
/// Maximum number of threads. Each holds all declarations, so a further one costs more than it gains.
const MAX_THREADS: usize = 2;

/// Everything that was read. Indices of functions and names refer to its own lists.
#[derive(Debug, Serialize, Deserialize)]
pub struct Source {
    /// The functions, in the order of files and lines.
    pub functions: Vec<Function>,
    /// Types, variants, fields and constants.
    pub names: Vec<Name>,
    /// Calls between the functions, in any order and with duplicates, like the next three lists.
    pub calls: Vec<Call>,
    /// References from functions to names.
    pub mentions: Vec<Mention>,
    /// Calls to functions outside the source.
    pub external: Vec<External>,
    /// Calls whose callee could not be resolved.
    pub unresolved: Vec<Unresolved>,
    /// Source that could not be read.
    pub skipped: Vec<SkippedSource>,
    /// The number of lines read.
    pub lines: usize,
    /// The control flow of each function.
    pub outlines: Outlines,
}

/// Reads the crates, directories of crates or single files in `paths`.
///
/// # Errors
/// Fails if a path cannot be opened or contains no Rust.
pub fn read(paths: &[PathBuf], features: &Features) -> Result<Source, SourceError> {
    read_from(&Disk::default(), paths, features)
}

/// Reads like [`read`], and leaves in `disk` all that the result depends on.
pub(super) fn read_from(
    disk: &Disk,
    paths: &[PathBuf],
    features: &Features,
) -> Result<Source, SourceError> {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let threads = if is_large(paths) { cores.min(MAX_THREADS) } else { 1 };
    Attempt::new(disk, paths, features, threads).until_done()
}

/// Whether a source takes noticeable time to read.
pub(super) fn is_large(paths: &[PathBuf]) -> bool {
    let bytes: u64 = paths.iter().map(|path| files::size_up_to(path, LARGE_BYTES, 0)).sum();
    bytes >= LARGE_BYTES
}

/// One attempt to read a source.
struct Attempt<'a> {
    disk: &'a Disk,
    paths: &'a [PathBuf],
    features: &'a Features,
    threads: usize,
    /// The files that are parsed with their bodies.
    whole: HashSet<Arc<str>>,
    /// The index of the next file whose bodies no thread has taken.
    next_file: AtomicUsize,
}

enum Outcome {
    Done(Box<Source>),
    /// These files have an invalid body, so their declarations must not count either.
    Invalid(Vec<Arc<str>>),
    /// The macros exceed their budget. Which ones are then expanded must not depend on a race.
    OverBudget,
}

type Spawned<'scope, T> = std::io::Result<ScopedJoinHandle<'scope, Result<T, SourceError>>>;

fn spawn<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    work: impl FnOnce() -> Result<T, SourceError> + Send + 'scope,
) -> Spawned<'scope, T> {
    thread::Builder::new()
        .name("source".to_owned())
        .stack_size(STACK_BYTES)
        .spawn_scoped(scope, work)
}

impl<'a> Attempt<'a> {
    fn new(disk: &'a Disk, paths: &'a [PathBuf], features: &'a Features, threads: usize) -> Self {
        Attempt {
            disk,
            paths,
            features,
            threads,
            whole: HashSet::new(),
            next_file: AtomicUsize::new(0),
        }
    }

    /// Runs, and again with what it has learned until its result holds.
    fn until_done(mut self) -> Result<Source, SourceError> {
        loop {
            match thread::scope(|scope| self.join(spawn(scope, || self.run())))? {
                Outcome::Done(source) => return Ok(*source),
                Outcome::Invalid(files) => self.whole.extend(files),
                Outcome::OverBudget => self.threads = 1,
            }
            *self.next_file.get_mut() = 0;
        }
    }

    fn join<T>(&self, spawned: Spawned<'_, T>) -> Result<T, SourceError> {
        let panicked =
            |_| std::io::Error::other("the source reader panicked; please report this bug");
        let path = self.paths.first().cloned().unwrap_or_default();
        spawned
            .and_then(|handle| handle.join().map_err(panicked))
            .map_err(|error| SourceError::Io { path, error })?
    }

    fn run(&self) -> Result<Outcome, SourceError> {
        thread::scope(|scope| {
            // A helper that cannot start leaves its files to the others.
            let helpers = (1..self.threads).map(|_| spawn(scope, || self.help()));
            let helpers: Vec<_> = helpers.filter(Result::is_ok).collect();

            let mut files = Files::read(self.disk, self.paths, self.features, &self.whole)?;
            let mut skipped = std::mem::take(&mut files.skipped);
            let tables = declarations(&files, &mut skipped);
            let aliases = super::aliases::collect(&tables);

            let mut shares = vec![Share::walk(&files, &tables, &self.next_file)];
            for helper in helpers {
                shares.push(self.join(helper)?);
            }
            if let Some(outcome) = retry(&shares) {
                return Ok(outcome);
            }

            let mut collected = bodies::merge(shares, &tables.conditions);
            collected.outlines.aliases = aliases;
            add_data_types(&tables, &mut collected.outlines);
            let mut source = renumber(tables, collected, skipped, files.lines);
            source.outlines.generators = super::generators::collect(&files);
            source.outlines.texts =
                files.files.into_iter().map(|file| (file.path, file.text)).collect();
            Ok(Outcome::Done(Box::new(source)))
        })
    }

    fn help(&self) -> Result<Share, SourceError> {
        let files = Files::read(self.disk, self.paths, self.features, &self.whole)?;
        Ok(Share::walk(&files, &declarations(&files, &mut Vec::new()), &self.next_file))
    }
}

fn declarations<'a>(files: &'a Files, skipped: &mut Vec<SkippedSource>) -> Tables<'a> {
    let mut tables = collect(files, skipped);
    declare(&mut tables);
    assign_display_names(&mut tables);
    tables.alternatives = super::alternatives::find(&tables);
    tables
}

/// Returns why the shares of an attempt cannot be used, if so.
fn retry(shares: &[Share]) -> Option<Outcome> {
    let invalid: Vec<_> = shares.iter().flat_map(|share| share.invalid.iter().cloned()).collect();
    if !invalid.is_empty() {
        return Some(Outcome::Invalid(invalid));
    }

    let expanded: usize = shares.iter().map(Share::expanded_tokens).sum();
    (shares.len() > 1 && expanded > MACRO_BUDGET).then_some(Outcome::OverBudget)
}

/// Gives each function the name and the clusters that it is shown with.
fn assign_display_names(tables: &mut Tables<'_>) {
    let mut types: HashMap<String, Vec<usize>> = HashMap::new();
    for owner in &tables.types {
        let modules = types.entry(owner.name.to_string()).or_default();
        modules.push(owner.module);
    }
    let mut modules: HashMap<String, usize> = HashMap::new();
    for module in &tables.modules {
        *modules.entry(last_segment(&module.path).to_owned()).or_default() += 1;
    }
    // The shortest suffix of a module's path that is unique.
    let short = |path: &str| -> String {
        let name = last_segment(path);
        match modules.get(name) {
            Some(1) | None => name.to_owned(),
            Some(_) => path.split_once("::").map_or(path, |(_, inner)| inner).to_owned(),
        }
    };
    for index in 0..tables.functions.len() {
        let def = &tables.functions[index];
        let own = def.signature.ident.to_string();
        let own = own.strip_prefix("r#").unwrap_or(&own).to_owned();
        let module = &tables.modules[def.module];
        let (owner_def, trait_id, home_module) = match def.owner {
            Owner::Module => (None, None, def.module),
            Owner::Trait(owner) => {
                let owner = &tables.traits[owner];
                (Some(owner.name.to_string()), Some(owner.name.to_string()), owner.module)
            }
            Owner::Impl(owner) => {
                let owner = &tables.impls[owner];
                let path = owner.syntax.trait_.as_ref().and_then(|(path, _)| path.segments.last());
                let (name, home_module) = match &owner.self_ty {
                    Ty::Local(index, _) => {
                        let owner = &tables.types[*index];
                        (owner.name.to_string(), owner.module)
                    }
                    other => (impl_type_name(&owner.syntax.self_ty, other), owner.module),
                };
                (Some(name), path.map(|segment| segment.ident.to_string()), home_module)
            }
        };
        let arguments = match def.owner {
            Owner::Impl(owner) => tables.type_arguments(&tables.impls[owner].self_ty),
            Owner::Module | Owner::Trait(_) => String::new(),
        };
        let owner = match &owner_def {
            Some(owner) if types.get(owner).is_some_and(|modules| modules.len() > 1) => {
                vec![format!("{}::{owner}{arguments}", short(&tables.modules[home_module].path))]
            }
            Some(owner) => vec![format!("{owner}{arguments}")],
            None => vec![short(&module.path)],
        };
        let path = module.path.clone();
        let public = &mut tables.public_functions[index];
        public.name = owner_def.map_or_else(|| own.clone(), |owner| format!("{owner}::{own}"));
        (public.owner, public.module, public.of_trait) = (owner, path, trait_id);
    }
}

/// Returns the name of an external type as written in an impl.
fn impl_type_name(syntax: &syn::Type, ty: &Ty) -> String {
    match (syntax, ty) {
        (_, Ty::Foreign(name, _)) => name.to_string(),
        (syn::Type::Path(path), _) => {
            path.path.segments.last().map(|segment| segment.ident.to_string()).unwrap_or_default()
        }
        (syn::Type::Reference(inner), ty) => impl_type_name(&inner.elem, ty),
        (syn::Type::Group(inner), ty) => impl_type_name(&inner.elem, ty),
        (syn::Type::TraitObject(object), _) => {
            let name = |bound: &syn::TypeParamBound| match bound {
                syn::TypeParamBound::Trait(bound) => {
                    Some(bound.path.segments.last()?.ident.to_string())
                }
                _ => None,
            };
            object.bounds.iter().find_map(name).unwrap_or_default()
        }
        (_, Ty::Tuple(_)) => "(,)".to_owned(),
        (_, Ty::Function(_)) => "fn".to_owned(),
        _ => "_".to_owned(),
    }
}

fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// Sorts the functions by file and line, and updates every index that refers to one.
fn renumber(
    mut tables: Tables<'_>,
    mut collected: Collected,
    skipped: Vec<SkippedSource>,
    lines: usize,
) -> Source {
    let public = std::mem::take(&mut tables.public_functions);
    let mut order: Vec<usize> = (0..public.len()).collect();
    order.sort_by(|a, b| {
        let key = |index: usize| (&public[index].file, public[index].line);
        key(*a).cmp(&key(*b))
    });
    let mut new_index = vec![0; public.len()];
    order.iter().enumerate().for_each(|(at, index)| new_index[*index] = at);
    for call in &mut collected.calls {
        (call.from, call.to) = (new_index[call.from], new_index[call.to]);
        call.declared = call.declared.map(|declared| new_index[declared]);
    }
    collected.mentions.iter_mut().for_each(|mention| mention.from = new_index[mention.from]);
    collected.external.iter_mut().for_each(|external| external.from = new_index[external.from]);
    collected
        .unresolved
        .iter_mut()
        .for_each(|unresolved| unresolved.from = new_index[unresolved.from]);
    let mut outlines = collected.outlines;
    outlines.functions =
        order.iter().map(|index| std::mem::take(&mut outlines.functions[*index])).collect();
    for outline in &mut outlines.functions {
        for step in &mut outline.steps {
            if let StepKind::Call { to, declared, .. } = &mut step.kind {
                (*to, *declared) = (new_index[*to], declared.map(|declared| new_index[declared]));
            }
        }
        for block in &mut outline.blocks {
            block.passed_to = block.passed_to.map(|to| new_index[to]);
        }
    }
    let mut public: Vec<Option<Function>> = public.into_iter().map(Some).collect();
    Source {
        functions: order.iter().filter_map(|index| public[*index].take()).collect(),
        names: tables.names,
        calls: collected.calls,
        mentions: collected.mentions,
        external: collected.external,
        unresolved: collected.unresolved,
        skipped,
        lines,
        outlines,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::path::Path;

    use super::*;

    /// Returns what does not depend on the order of a source's lists.
    pub(crate) fn contents(source: &Source) -> Vec<String> {
        let mut calls: Vec<String> = source.calls.iter().map(|call| format!("{call:?}")).collect();
        calls.sort();

        let Source { functions, names, skipped, outlines, .. } = source;
        let rest = format!(
            "{functions:?} {names:?} {skipped:?} {:?} {:?}",
            outlines.functions, outlines.conditions
        );
        [calls, vec![rest]].concat()
    }

    #[test]
    fn bodies_that_are_parsed_later_and_on_two_threads_give_the_same_source() {
        let (paths, features) =
            ([Path::new(env!("CARGO_MANIFEST_DIR")).join("src")], Features::default());
        let disk = Disk::default();
        let split = Attempt::new(&disk, &paths, &features, 2).until_done().unwrap();

        let whole = split.outlines.texts.keys().cloned().collect();
        let at_once =
            Attempt { whole, ..Attempt::new(&disk, &paths, &features, 1) }.until_done().unwrap();
        assert!(split.calls.len() > 1_000);
        assert!(contents(&split) == contents(&at_once));
    }
}
