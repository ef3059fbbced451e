//! Finds the derives and attribute macros of a source, which may declare items that the reader does not see.

use syn::punctuated::Punctuated;
use syn::{Attribute, ImplItem, Item, Meta, Token, TraitItem};

use super::files::Files;
use super::{SkippedSource, cfg};

/// The derives of std, serde and thiserror. They declare no items but [`DERIVED_METHODS`].
const KNOWN_DERIVES: [&str; 12] = [
    "Clone",
    "Copy",
    "Debug",
    "Default",
    "Eq",
    "Hash",
    "Ord",
    "PartialEq",
    "PartialOrd",
    "Serialize",
    "Deserialize",
    "Error",
];

/// The methods that those derives give a type.
pub const DERIVED_METHODS: [&str; 12] = [
    "clone",
    "fmt",
    "default",
    "hash",
    "cmp",
    "eq",
    "partial_cmp",
    "serialize",
    "deserialize",
    "source",
    "from",
    "to_string",
];

/// The attributes that declare nothing, by the first part of their path: those that the Rust Reference lists for
/// items, those of its tools and of the known derives, those of tracing, fastrace, tokio and async-trait, and the
/// reader's own marker.
const INERT_ATTRIBUTES: [&str; 44] = [
    "allow",
    "automatically_derived",
    "cfg",
    "cold",
    "deny",
    "deprecated",
    "doc",
    "expect",
    "export_name",
    "forbid",
    "global_allocator",
    "ignore",
    "inline",
    "link",
    "link_section",
    "macro_export",
    "macro_use",
    "must_use",
    "no_mangle",
    "non_exhaustive",
    "panic_handler",
    "path",
    "proc_macro",
    "proc_macro_attribute",
    "proc_macro_derive",
    "repr",
    "should_panic",
    "target_feature",
    "test",
    "track_caller",
    "unsafe",
    "used",
    "warn",
    "clippy",
    "diagnostic",
    "rustfmt",
    "serde",
    "error",
    "tracing",
    "instrument",
    "fastrace",
    "tokio",
    "async_trait",
    super::item_macros::MARKER,
];

/// Returns the first such macro of each file.
pub(super) fn collect(files: &Files) -> Vec<SkippedSource> {
    let mut generators = Vec::new();
    for file in &files.files {
        let Some(name) = first_in_items(&file.syntax.items) else { continue };
        let start = name.span().start();
        generators.push(SkippedSource {
            file: file.path.clone(),
            line: start.line as u32,
            column: start.column as u32 + 1,
            why: format!("the macro `{name}` is not expanded"),
        });
    }
    generators
}

fn first_in_items(items: &[Item]) -> Option<syn::Ident> {
    let mut items = items.iter().filter(|item| !cfg::is_excluded(cfg::attributes(item)));
    items.find_map(|item| first_in(cfg::attributes(item)).or_else(|| first_in_members(item)))
}

fn first_in_members(item: &Item) -> Option<syn::Ident> {
    match item {
        Item::Mod(module) => first_in_items(&module.content.as_ref()?.1),
        Item::Impl(block) => block.items.iter().find_map(|member| match member {
            ImplItem::Fn(method) => first_in(&method.attrs),
            _ => None,
        }),
        Item::Trait(block) => block.items.iter().find_map(|member| match member {
            TraitItem::Fn(method) => first_in(&method.attrs),
            _ => None,
        }),
        _ => None,
    }
}

fn first_in(attributes: &[Attribute]) -> Option<syn::Ident> {
    attributes.iter().find_map(|attribute| generator(&attribute.meta))
}

/// Returns the name of the macro in an attribute, unless it is known to declare nothing.
fn generator(attribute: &Meta) -> Option<syn::Ident> {
    let path = attribute.path();
    if path.is_ident("cfg_attr") {
        return arguments(attribute).iter().skip(1).find_map(generator);
    }
    if path.is_ident("derive") {
        let derives = arguments(attribute);
        let mut names = derives.iter().filter_map(|it| Some(&it.path().segments.last()?.ident));
        return names.find(|name| !KNOWN_DERIVES.iter().any(|known| *name == known)).cloned();
    }

    let first = &path.segments.first()?.ident;
    (!INERT_ATTRIBUTES.iter().any(|inert| first == inert)).then(|| first.clone())
}

fn arguments(attribute: &Meta) -> Punctuated<Meta, Token![,]> {
    let list = attribute.require_list();
    list.and_then(|list| list.parse_args_with(Punctuated::parse_terminated)).unwrap_or_default()
}
