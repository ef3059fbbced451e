//! Tells whether a file defines a function, type, variant or field.
//!
//! It ignores macros and nested modules, which chart nodes do not need.

use syn::{Ident, ImplItem, Item, TraitItem, Type};

/// Whether `source` defines `name`: `Type::member` (a function of the type or trait, a variant or a
/// field), or one word (a free function or a type).
pub(crate) fn defines(source: &str, name: &str) -> bool {
    let items = syn::parse_file(source).unwrap().items;
    let Some((owner, member)) = name.split_once("::") else {
        let definitions = items.iter().filter(|item| !matches!(item, Item::Impl(_)));
        return definitions.filter_map(name_of).any(|found| found == name);
    };

    let owners = items.iter().filter(|item| name_of(item).is_some_and(|found| found == owner));
    owners.flat_map(members).any(|found| found == member)
}

/// Returns the name of an item, or that of the self type of an `impl`.
fn name_of(item: &Item) -> Option<&Ident> {
    match item {
        Item::Enum(item) => Some(&item.ident),
        Item::Fn(item) => Some(&item.sig.ident),
        Item::Struct(item) => Some(&item.ident),
        Item::Trait(item) => Some(&item.ident),
        Item::Type(item) => Some(&item.ident),
        Item::Impl(item) => match &*item.self_ty {
            Type::Path(self_type) => Some(&self_type.path.segments.last()?.ident),
            _ => None,
        },
        _ => None,
    }
}

/// Returns the names of the variants, fields or functions of an item.
fn members(item: &Item) -> Vec<&Ident> {
    match item {
        Item::Enum(item) => item.variants.iter().map(|variant| &variant.ident).collect(),
        Item::Struct(item) => item.fields.iter().flat_map(|field| &field.ident).collect(),
        Item::Impl(item) => Vec::from_iter(item.items.iter().filter_map(|member| match member {
            ImplItem::Fn(function) => Some(&function.sig.ident),
            _ => None,
        })),
        Item::Trait(item) => Vec::from_iter(item.items.iter().filter_map(|member| match member {
            TraitItem::Fn(function) => Some(&function.sig.ident),
            _ => None,
        })),
        _ => Vec::new(),
    }
}

#[test]
fn names_are_found_where_they_are_defined_and_nowhere_else() {
    let source = r##"
        /// fn commented() {}
        pub(crate) trait Clock { fn now(&self) -> u64; }
        impl<E: Engine> Clock for Peer<E> where E: Clone { fn now(&self) -> u64 { '"'; "fn text() {"; r#"fn raw() {""#; 1 } }
        impl<'a, F: Fn(u8) -> u8> crate::Peer<F> { pub(crate) fn inspect<'b>(x: &'b str) { fn inner() {} } }
        #[derive(Debug)] pub struct Lease { bound: u8, pub(crate) term: Option<u8> }
        enum State { #[default] Valid, Read(Box<u8>), Both { field: u8 } }
        type Boxed = u8;
        pub(crate) fn free() {}
    "##;
    for name in [
        "Clock::now",
        "Peer::now",
        "Peer::inspect",
        "Lease::bound",
        "Lease::term",
        "State::Valid",
        "State::Read",
        "State::Both",
        "free",
        "Boxed",
        "Lease",
    ] {
        assert!(defines(source, name), "{name}");
    }
    for name in [
        "Peer::commented",
        "Peer::text",
        "Peer::raw",
        "now",
        "Peer::inner",
        "Clock::inspect",
        "Lease::now",
        "State::field",
        "State::Box",
        "E::now",
        "Engine::now",
        "commented",
        "bound",
        "Clone::now",
        "inspect",
    ] {
        assert!(!defines(source, name), "{name}");
    }
}
