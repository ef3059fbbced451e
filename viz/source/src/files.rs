//! Source file discovery: from the given paths to crates, and from `lib.rs` through each `mod` to
//! its file.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use proc_macro2::{TokenStream, TokenTree};
use syn::{Item, ItemMod};

use super::disk::{Disk, Kind};
use super::features::{self, Features};
use super::manifest::Manifest;
use super::skeleton::{self, Bodies};
use super::{SkippedSource, SourceError, cfg, item_macros, parse};

/// Directories next to a crate's source that are not part of it.
const IGNORED_DIRS: [&str; 6] = ["target", "tests", "benches", "examples", "fuzz", "testdata"];
/// Maximum nesting depth of directories and modules.
const MAX_DEPTH: usize = 64;
/// Maximum number of modules that one file may back via `#[path]`. A file that includes itself
/// twice would otherwise never terminate.
const MAX_MODULES: usize = 16;

/// One file that was parsed.
pub(super) struct File {
    pub(super) path: Arc<str>,
    pub(super) syntax: syn::File,
    pub(super) text: String,
    /// The function bodies that are empty in `syntax`.
    pub(super) bodies: Bodies,
}

/// A `mod x;` declaration: its file, and the line and column of its name.
pub(super) type ModuleKey = (usize, u32, u32);

/// Returns the key of a module that is declared in `file`.
pub(super) fn module_key(file: usize, item: &ItemMod) -> ModuleKey {
    let start = item.ident.span().start();
    (file, start.line as u32, start.column as u32 + 1)
}

/// All files of a source.
#[derive(Default)]
pub(super) struct Files {
    pub(super) files: Vec<File>,
    /// Manifest and root file of each crate; its other files follow the root.
    pub(super) crates: Vec<(Manifest, usize)>,
    /// The files of each module, with the predicate of `#[cfg_attr(predicate, path = "..")]`.
    pub(super) modules: HashMap<ModuleKey, Vec<(usize, Option<TokenStream>)>>,
    /// The files of the modules that are declared more than once, under different conditions.
    pub(super) declared_repeatedly: HashSet<usize>,
    pub(super) skipped: Vec<SkippedSource>,
    pub(super) lines: usize,
    /// The files that are parsed at once, because one of their bodies is invalid.
    whole: HashSet<Arc<str>>,
    /// Number of modules that each file backs.
    module_counts: HashMap<PathBuf, usize>,
}

/// A module whose file has still to be read.
struct PendingModule {
    path: PathBuf,
    /// The directory of its submodule files.
    dir: PathBuf,
    /// Its declarations, each with its `cfg_attr` predicate.
    keys: Vec<(ModuleKey, Option<TokenStream>)>,
    depth: usize,
}

impl Files {
    pub(super) fn read(
        disk: &Disk,
        paths: &[PathBuf],
        selection: &Features,
        whole: &HashSet<Arc<str>>,
    ) -> Result<Files, SourceError> {
        let mut all = Files { whole: whole.clone(), ..Files::default() };
        let mut known_roots = HashSet::new();
        for path in paths {
            let mut roots = Vec::new();
            let io = |error| SourceError::Io { path: path.clone(), error };
            match disk.kind(path).map_err(io)? {
                Kind::Directory => find_roots(disk, path, 0, &mut roots).map_err(io)?,
                Kind::File | Kind::Other => roots.push(path.clone()),
            }
            if roots.is_empty() {
                return Err(SourceError::NoSource { path: path.clone() });
            }
            roots.sort();
            for root in roots {
                if known_roots.insert(disk.real_path(&root)) {
                    all.read_crate(disk, &root);
                }
            }
        }

        let mut manifests: Vec<_> = all.crates.iter_mut().map(|(manifest, _)| manifest).collect();
        features::resolve(&mut manifests, selection).map_err(|error| SourceError::Io {
            path: paths.first().cloned().unwrap_or_default(),
            error: std::io::Error::new(std::io::ErrorKind::InvalidInput, error),
        })?;
        item_macros::expand(&mut all);
        Ok(all)
    }

    fn read_crate(&mut self, disk: &Disk, root: &Path) {
        let first = self.files.len();
        let dir = root.parent().unwrap_or(Path::new("")).to_owned();
        let mut stack =
            vec![PendingModule { path: root.to_owned(), dir, keys: Vec::new(), depth: 0 }];
        while let Some(next) = stack.pop() {
            let Some(index) = self.read_file(disk, &next.path) else { continue };
            if next.keys.len() > 1 {
                self.declared_repeatedly.insert(index);
            }
            for (key, predicate) in next.keys {
                self.modules.entry(key).or_default().push((index, predicate));
            }
            let mut found = Vec::new();
            let items = &self.files[index].syntax.items;
            find_modules(items, &mut Vec::new(), &mut |item, inline_modules| {
                let mut dir = next.dir.clone();
                dir.extend(inline_modules);
                // A `#[path]` is relative to the file itself where no inline module is around it.
                let base = next.path.parent().filter(|_| inline_modules.is_empty()).unwrap_or(&dir);
                for candidate in module_files(disk, item, &dir, base) {
                    let name = [inline_modules, &[item.ident.to_string()]].concat().join("::");
                    found.push((module_key(index, item), name, candidate));
                }
            });
            let mut positions: HashMap<(String, PathBuf), usize> = HashMap::new();
            for (key, name, (path, dir, predicate)) in found.into_iter().rev() {
                if let Some(position) = positions.get(&(name.clone(), path.clone())) {
                    stack[*position].keys.push((key, predicate));
                    continue;
                }

                let exists = disk.is_file(&path);
                if exists && next.depth < MAX_DEPTH && self.try_add_module(disk.real_path(&path)) {
                    positions.insert((name, path.clone()), stack.len());
                    let keys = vec![(key, predicate)];
                    stack.push(PendingModule { path, dir, keys, depth: next.depth + 1 });
                    continue;
                }
                self.skipped.push(SkippedSource {
                    file: self.files[index].path.clone(),
                    line: key.1,
                    column: key.2,
                    why: match exists {
                        true => format!("`mod {name}` is circular"),
                        false => format!("file not found for `mod {name}`"),
                    },
                });
            }
        }
        if self.files.len() > first {
            self.crates.push((Manifest::for_root(disk, root), first));
        }
    }

    /// Counts another module backed by a file; returns `false` if that exceeds the
    /// limit.
    fn try_add_module(&mut self, real_path: PathBuf) -> bool {
        let count = self.module_counts.entry(real_path).or_default();
        *count += 1;
        *count <= MAX_MODULES
    }

    /// Parses one file, recording any error.
    fn read_file(&mut self, disk: &Disk, path: &Path) -> Option<usize> {
        let name: Arc<str> = path.to_string_lossy().replace('\\', "/").into();
        let skipped = |line: usize, column: usize, reason: String| SkippedSource {
            file: name.clone(),
            line: line as u32,
            column: column as u32,
            why: reason,
        };
        let bytes = match disk.read(path) {
            Ok(bytes) => bytes,
            Err(error) => {
                self.skipped.push(skipped(1, 1, format!("cannot be read: {error}")));
                return None;
            }
        };
        let text = match String::from_utf8(bytes) {
            Ok(text) => text,
            Err(error) => {
                let (bytes, at) = (error.as_bytes(), error.utf8_error().valid_up_to());
                let valid = String::from_utf8_lossy(&bytes[..at]);
                let line = valid.matches('\n').count() + 1;
                let column = valid.chars().rev().take_while(|c| *c != '\n').count() + 1;
                let byte = bytes[at];
                self.skipped.push(skipped(line, column, format!("byte {byte:#04x} is not UTF-8")));
                return None;
            }
        };

        // Only the whole file shows its first error.
        let code = parse::code(&text);
        let split = (!self.whole.contains(&name)).then(|| skeleton::split(code));
        let declarations =
            split.and_then(|(text, bodies)| Some((parse::file(&text).ok()?, bodies)));
        match declarations
            .map_or_else(|| parse::file(code).map(|syntax| (syntax, Bodies::new())), Ok)
        {
            Ok((syntax, bodies)) => {
                self.lines += text.lines().count();
                self.files.push(File { path: name, syntax, text, bodies });
                Some(self.files.len() - 1)
            }
            Err(error) => {
                self.skipped.push(skipped(error.line, error.column, error.message));
                None
            }
        }
    }
}

/// Finds the crate root files in a directory; loose files are separate crates.
fn find_roots(
    disk: &Disk,
    dir: &Path,
    depth: usize,
    roots: &mut Vec<PathBuf>,
) -> std::io::Result<()> {
    let crate_roots = |dir: &Path| -> Vec<PathBuf> {
        let names = ["lib.rs", "main.rs"].map(|name| dir.join(name));
        names.into_iter().filter(|path| disk.is_file(path)).collect()
    };
    let own = crate_roots(dir);
    if !own.is_empty() {
        roots.extend(own);
        find_binaries(disk, &dir.join("bin"), roots)?;
        return find_packages(disk, dir, depth, roots);
    }
    let source = dir.join("src");
    let package = crate_roots(&source);
    let is_package = !package.is_empty();
    if is_package {
        roots.extend(package);
        find_binaries(disk, &source.join("bin"), roots)?;
        find_packages(disk, &source, depth, roots)?;
    }
    for (name, kind) in disk.entries(dir)? {
        let (path, name) = (dir.join(&name), name.to_string_lossy());
        let is_own_source = is_package && name == "src";
        // A symlink is neither, because it may point to an ancestor.
        if kind == Kind::Directory && !is_ignored(&name) && !is_own_source && depth < MAX_DEPTH {
            find_roots(disk, &path, depth + 1, roots)?;
        } else if kind == Kind::File && name != "build.rs" {
            roots.push(path);
        }
    }
    Ok(())
}

/// Finds the crate roots of the packages that lie among the modules of another.
fn find_packages(
    disk: &Disk,
    dir: &Path,
    depth: usize,
    roots: &mut Vec<PathBuf>,
) -> std::io::Result<()> {
    for (name, kind) in disk.entries(dir)? {
        if kind != Kind::Directory || is_ignored(&name.to_string_lossy()) || depth >= MAX_DEPTH {
            continue;
        }

        let path = dir.join(name);
        if disk.is_file(&path.join("Cargo.toml")) {
            find_roots(disk, &path, depth + 1, roots)?;
        } else {
            find_packages(disk, &path, depth + 1, roots)?;
        }
    }
    Ok(())
}

/// Counts the bytes of Rust in a path, and stops at `enough`. No result depends on it.
pub(super) fn size_up_to(path: &Path, enough: u64, depth: usize) -> u64 {
    let Ok(entries) = fs::read_dir(path) else {
        let is_rust = path.extension().is_some_and(|extension| extension == "rs");
        return fs::metadata(path).map_or(0, |file| if is_rust { file.len() } else { 0 });
    };

    let mut bytes = 0;
    for entry in
        entries.flatten().filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_symlink()))
    {
        let name = entry.file_name().to_string_lossy().into_owned();
        if bytes < enough && depth < MAX_DEPTH && !is_ignored(&name) {
            bytes += size_up_to(&entry.path(), enough - bytes, depth + 1);
        }
    }
    bytes
}

fn is_ignored(name: &str) -> bool {
    name.starts_with('.') || IGNORED_DIRS.contains(&name)
}

/// Finds the binaries in a crate's `bin` directory.
fn find_binaries(disk: &Disk, dir: &Path, roots: &mut Vec<PathBuf>) -> std::io::Result<()> {
    if !disk.kind(dir).is_ok_and(|kind| kind == Kind::Directory) {
        return Ok(());
    }
    for (name, _) in disk.entries(dir)? {
        let path = dir.join(name);
        if path.extension().is_some_and(|extension| extension == "rs") {
            roots.push(path);
        } else if disk.is_file(&path.join("main.rs")) {
            roots.push(path.join("main.rs"));
        }
    }
    Ok(())
}

/// Every `mod x;` in `items` that is not for tests, with the inline modules around it.
fn find_modules(
    items: &[Item],
    inline_modules: &mut Vec<String>,
    found: &mut impl FnMut(&ItemMod, &[String]),
) {
    for item in items {
        let Item::Mod(module) = item else { continue };
        if cfg::is_excluded(&module.attrs) {
            continue;
        }
        match &module.content {
            None => found(module, inline_modules),
            Some((_, items)) => {
                inline_modules.push(module.ident.to_string());
                find_modules(items, inline_modules, found);
                inline_modules.pop();
            }
        }
    }
}

/// Returns the files that may back `mod x;` in `dir`, each with the directory of its submodules and
/// its `cfg_attr` predicate. A `#[path]` is relative to `base`.
fn module_files(
    disk: &Disk,
    item: &ItemMod,
    dir: &Path,
    base: &Path,
) -> Vec<(PathBuf, PathBuf, Option<TokenStream>)> {
    let named = |meta: &syn::Meta, predicate| {
        let path = base.join(cfg::string_value(meta).filter(|_| meta.path().is_ident("path"))?);
        Some((path.clone(), path.parent()?.to_owned(), predicate))
    };
    if let Some(only) = item.attrs.iter().find_map(|attribute| named(&attribute.meta, None)) {
        return vec![only];
    }
    let conditional = item.attrs.iter().filter_map(|attribute| {
        let list =
            attribute.meta.require_list().ok().filter(|list| list.path.is_ident("cfg_attr"))?;
        let mut tokens = list.tokens.clone().into_iter();
        let is_comma =
            |token: &TokenTree| matches!(token, TokenTree::Punct(punct) if punct.as_char() == ',');
        let predicate = tokens.by_ref().take_while(|token| !is_comma(token)).collect();
        named(&syn::parse2(tokens.collect()).ok()?, Some(predicate))
    });
    let mut files: Vec<_> = conditional.collect();
    let inner = dir.join(&*super::collect::ident_text(&item.ident));
    let path = Some(inner.with_extension("rs"))
        .filter(|path| disk.is_file(path))
        .unwrap_or(inner.join("mod.rs"));
    if files.is_empty() || disk.is_file(&path) {
        files.push((path, inner, None));
    }
    files
}
