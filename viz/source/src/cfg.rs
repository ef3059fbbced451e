//! Evaluates `cfg` attributes: code for tests and checking tools is excluded, and any other
//! conditional code is read and marked with its condition.

use proc_macro2::{Ident, Span, TokenStream};
use serde::{Deserialize, Serialize};
use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, Item, Meta, Token};

use super::features::EnabledFeatures;

/// Index of a `Condition`.
pub type ConditionId = usize;

/// The predicate of a `#[cfg(..)]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// As written: `not(feature = "tls")`.
    pub text: String,
    /// Whether it holds with the default features on 64-bit Linux.
    pub is_default: bool,
}

/// The options of the default build: a release build for 64-bit Linux. It is not the host's, so that
/// a source gives the same chart everywhere.
const DEFAULT_TARGET: [&str; 8] = [
    "unix",
    "target_family = \"unix\"",
    "target_os = \"linux\"",
    "target_env = \"gnu\"",
    "target_arch = \"x86_64\"",
    "target_pointer_width = \"64\"",
    "target_endian = \"little\"",
    "panic = \"unwind\"",
];

impl Condition {
    /// Evaluates `predicate` for a crate with these features; `None` if it is invalid, or
    /// holds in every build that is read, as `not(test)` does.
    pub(super) fn new(predicate: TokenStream, features: &EnabledFeatures) -> Option<Condition> {
        let meta: Meta = syn::parse2(predicate).ok()?;
        (evaluate(&meta, features, 0) != Some(true))
            .then(|| Condition::from_meta(&meta, features, 0))
    }

    fn from_meta(meta: &Meta, features: &EnabledFeatures, depth: usize) -> Condition {
        let name = meta.path().get_ident().map(Ident::to_string).unwrap_or_default();
        if let Meta::List(list) = meta {
            let parts = list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
            let parts = parts.iter().flatten().filter(|_| depth < MAX_DEPTH);
            let (texts, values): (Vec<String>, Vec<bool>) = parts
                .map(|part| Condition::from_meta(part, features, depth + 1))
                .map(|part| (part.text, part.is_default))
                .unzip();
            let is_default = match name.as_str() {
                "all" => !values.contains(&false),
                "any" => values.contains(&true),
                _ => !values.contains(&true),
            };
            return Condition { text: format!("{name}({})", texts.join(", ")), is_default };
        }
        let value = string_value(meta);
        let text = value.as_ref().map_or(name.clone(), |value| format!("{name} = {value:?}"));
        let is_default = match name.as_str() {
            "feature" => value.is_some_and(|feature| features.names.contains(&feature)),
            "target_has_atomic" => true,
            _ => evaluate_target(meta, features).unwrap_or(DEFAULT_TARGET.contains(&text.as_str())),
        };
        Condition { text, is_default }
    }

    /// Whether one of the two conditions is the negation of the other.
    pub fn contradicts(&self, other: &Condition) -> bool {
        let negates =
            |a: &str, b: &str| a.strip_prefix("not(").and_then(|a| a.strip_suffix(')')) == Some(b);
        negates(&self.text, &other.text) || negates(&other.text, &self.text)
    }
}

/// Returns the string in `name = "string"`.
pub(super) fn string_value(meta: &Meta) -> Option<String> {
    match &meta.require_name_value().ok()?.value {
        Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(text), .. }) => Some(text.value()),
        _ => None,
    }
}

/// Iterates over the predicates of the `cfg` attributes.
pub(super) fn predicates(attributes: &[Attribute]) -> impl Iterator<Item = TokenStream> {
    attributes.iter().filter_map(|attribute| match &attribute.meta {
        Meta::List(list) if list.path.is_ident("cfg") => Some(list.tokens.clone()),
        _ => None,
    })
}

/// Returns `#[cfg(predicate)]`.
pub(super) fn attribute(predicate: TokenStream) -> Attribute {
    list_attribute("cfg", predicate)
}

/// Returns `#[name(tokens)]`.
pub(super) fn list_attribute(name: &str, tokens: TokenStream) -> Attribute {
    Attribute {
        pound_token: Default::default(),
        style: syn::AttrStyle::Outer,
        bracket_token: Default::default(),
        meta: Meta::List(syn::MetaList {
            path: Ident::new(name, Span::call_site()).into(),
            delimiter: syn::MacroDelimiter::Paren(Default::default()),
            tokens,
        }),
    }
}

/// Maximum nesting of a predicate.
const MAX_DEPTH: usize = 32;

/// `cfg` options that a normal build never sets.
const TEST_ONLY_OPTIONS: [&str; 6] = ["test", "loom", "miri", "kani", "fuzzing", "doctest"];

/// Whether the attributes exclude an item from a normal build.
pub(super) fn is_excluded(attributes: &[Attribute]) -> bool {
    is_excluded_with(attributes, &EnabledFeatures::default())
}

/// Whether the attributes exclude an item from a normal build with the selected features.
pub(super) fn is_excluded_with(attributes: &[Attribute], features: &EnabledFeatures) -> bool {
    attributes.iter().any(|attribute| {
        let path = attribute.path();
        // `#[test]`, and those of frameworks: `#[tokio::test]`.
        if path.segments.last().is_some_and(|last| last.ident == "test" || last.ident == "bench") {
            return true;
        }
        path.is_ident("cfg")
            && attribute
                .parse_args::<Meta>()
                .is_ok_and(|meta| evaluate(&meta, features, 0) == Some(false))
    })
}

/// Evaluates a `cfg` predicate; `None` if it depends on the build.
fn evaluate(meta: &Meta, features: &EnabledFeatures, depth: usize) -> Option<bool> {
    if depth > MAX_DEPTH {
        return None;
    }
    if let Some(holds) = evaluate_target(meta, features) {
        return Some(holds);
    }

    match meta {
        Meta::Path(path) => {
            TEST_ONLY_OPTIONS.iter().any(|name| path.is_ident(name)).then_some(false)
        }
        Meta::List(list) => {
            let parser = Punctuated::<Meta, Token![,]>::parse_terminated;
            let parts = list.parse_args_with(parser).ok()?;
            let parts: Vec<_> =
                parts.iter().map(|part| evaluate(part, features, depth + 1)).collect();
            // One part with this value decides the result.
            let decisive = match list.path.get_ident()?.to_string().as_str() {
                "not" => return parts.first()?.map(|is_true| !is_true),
                "all" => false,
                "any" => true,
                _ => return None,
            };
            if parts.contains(&Some(decisive)) {
                return Some(decisive);
            }
            (!parts.contains(&None)).then_some(!decisive)
        }
        Meta::NameValue(pair) if features.is_selected && pair.path.is_ident("feature") => {
            Some(features.names.contains(&string_value(meta)?))
        }
        Meta::NameValue(_) => None,
    }
}

/// Evaluates one option for the selected operating system; `None` if that does not decide it.
fn evaluate_target(option: &Meta, features: &EnabledFeatures) -> Option<bool> {
    let target = features.target_os?;
    target.evaluate(&option.path().get_ident()?.to_string(), string_value(option).as_deref())
}

/// The attributes of an item, of whatever kind.
pub(super) fn attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Const(item) => &item.attrs,
        Item::Enum(item) => &item.attrs,
        Item::ExternCrate(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::ForeignMod(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Macro(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Static(item) => &item.attrs,
        Item::Struct(item) => &item.attrs,
        Item::Trait(item) => &item.attrs,
        Item::TraitAlias(item) => &item.attrs,
        Item::Type(item) => &item.attrs,
        Item::Union(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

/// The attributes of a statement.
pub(super) fn statement_attributes(statement: &syn::Stmt) -> &[Attribute] {
    match statement {
        syn::Stmt::Local(local) => &local.attrs,
        syn::Stmt::Macro(call) => &call.attrs,
        syn::Stmt::Item(_) => &[],
        syn::Stmt::Expr(expr, _) => {
            // The attributes of an assignment are those of its left side.
            let expr = if let Expr::Assign(assign) = expr { &*assign.left } else { expr };
            match expr {
                Expr::Await(expr) => &expr.attrs,
                Expr::Block(expr) => &expr.attrs,
                Expr::Call(expr) => &expr.attrs,
                Expr::Field(expr) => &expr.attrs,
                Expr::ForLoop(expr) => &expr.attrs,
                Expr::If(expr) => &expr.attrs,
                Expr::Loop(expr) => &expr.attrs,
                Expr::Macro(expr) => &expr.attrs,
                Expr::Match(expr) => &expr.attrs,
                Expr::MethodCall(expr) => &expr.attrs,
                Expr::Path(expr) => &expr.attrs,
                Expr::Return(expr) => &expr.attrs,
                Expr::Struct(expr) => &expr.attrs,
                Expr::Try(expr) => &expr.attrs,
                Expr::Unsafe(expr) => &expr.attrs,
                Expr::While(expr) => &expr.attrs,
                _ => &[],
            }
        }
    }
}
