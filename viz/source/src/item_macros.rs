//! Replaces macro invocations in item position by the items that they declare.
//!
//! A `macro_rules!` macro of the source is expanded. Any other macro whose arguments are items, such
//! as `thread_local!` or `pin_project!`, is taken to declare those, and `cfg_if!` adds its conditions.
//! What remains is reported when the items are collected.

use std::collections::HashMap;

use proc_macro2::{Delimiter, Group, Ident, Punct, Spacing, Span, TokenStream, TokenTree};
use syn::parse::{Parse, ParseStream, Parser as _};
use syn::{Attribute, ImplItem, Item, ItemMacro, Macro, Token, TraitItem};

use super::cfg;
use super::files::Files;
use super::macro_rules::{Invocation, Rules};

/// Name of the attribute that [`marker`] returns.
pub(super) const MARKER: &str = "inlined_from";
/// Maximum nesting of invocations; rustc's default `recursion_limit`.
const MAX_DEPTH: usize = 128;
/// Tokens that one written invocation may expand to, and all of them together. The first is enough
/// for trait impls over tuples of 16; the second bounds the time at a few seconds.
const INVOCATION_BUDGET: usize = 200_000;
const TOTAL_BUDGET: usize = 5_000_000;

/// Inlines the invocations that hide `mod x;` or a macro definition, which must be known before any
/// macro can be expanded.
pub(super) fn inline_declarations(items: &mut Vec<Item>) {
    let mut stack: Vec<Item> = std::mem::take(items).into_iter().rev().collect();
    while let Some(mut item) = stack.pop() {
        match &mut item {
            Item::Macro(call)
                if call.ident.is_none() && has_declaration(call.mac.tokens.clone()) =>
            {
                if let Some(mut inner) = wrapped_items(&call.mac) {
                    for attributes in inner.iter_mut().filter_map(Item::attributes) {
                        attributes.push(marker(call));
                    }
                    stack.extend(with_conditions(inner, &call.attrs).into_iter().rev());
                    continue;
                }
            }
            Item::Mod(syn::ItemMod { content: Some((_, inner)), .. }) => inline_declarations(inner),
            _ => {}
        }
        items.push(item);
    }
}

/// Returns an attribute that names the macros from which an item was inlined: `call` and those around it.
fn marker(call: &ItemMacro) -> Attribute {
    let own = call.mac.path.segments.last().map(|last| TokenTree::from(last.ident.clone()));
    cfg::list_attribute(MARKER, marked_macros(&call.attrs).into_iter().chain(own).collect())
}

fn marked_macros(attributes: &[Attribute]) -> Vec<TokenTree> {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.filter(|list| list.path.is_ident(MARKER)).flat_map(|list| list.tokens.clone()).collect()
}

/// Whether `tokens` contain `mod x;` or `macro_rules`.
fn has_declaration(tokens: TokenStream) -> bool {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    tokens.iter().enumerate().any(|(at, token)| match token {
        TokenTree::Ident(word) if word == "mod" => {
            matches!(tokens.get(at + 2), Some(TokenTree::Punct(_)))
        }
        TokenTree::Ident(word) => word == "macro_rules",
        TokenTree::Group(group) => {
            group.delimiter() == Delimiter::Brace && has_declaration(group.stream())
        }
        _ => false,
    })
}

fn all<T: Parse>(input: ParseStream<'_>) -> syn::Result<Vec<T>> {
    // `cfg_feature! { #![unix] .. }` begins with its condition.
    input.call(Attribute::parse_inner)?;
    std::iter::from_fn(|| (!input.is_empty()).then(|| input.parse())).collect()
}

/// Returns the items among the arguments of a macro, if it has nothing else.
fn wrapped_items(call: &Macro) -> Option<Vec<Item>> {
    let is_cfg_if = call.path.segments.last().is_some_and(|segment| segment.ident == "cfg_if");
    let items = if is_cfg_if {
        cfg_if.parse2(call.tokens.clone())
    } else {
        all.parse2(call.tokens.clone())
    };
    // `thread_local!(static KEY: u8 = 0)` may omit the semicolon.
    let semicolon = TokenTree::from(Punct::new(';', Spacing::Alone));
    let items =
        items.or_else(|_| all.parse2(call.tokens.clone().into_iter().chain([semicolon]).collect()));
    items.ok().filter(|items| !items.is_empty())
}

/// Parses `if #[cfg(a)] { .. } else { .. }` into items with conditions.
fn cfg_if(input: ParseStream<'_>) -> syn::Result<Vec<Item>> {
    let call = |name: &str, arguments: TokenStream| -> TokenStream {
        let name = TokenTree::from(Ident::new(name, Span::call_site()));
        [name, Group::new(Delimiter::Parenthesis, arguments).into()].into_iter().collect()
    };
    let (mut items, mut earlier) = (Vec::new(), Vec::<TokenStream>::new());
    while !input.is_empty() {
        input.parse::<Option<Token![else]>>()?;
        input.parse::<Option<Token![if]>>()?;
        let own = cfg::predicates(&input.call(Attribute::parse_outer)?).next();
        let condition = own.clone().unwrap_or_else(|| match &earlier[..] {
            [only] => call("not", only.clone()),
            several => {
                let comma = TokenTree::from(Punct::new(',', Spacing::Alone));
                let list =
                    several.iter().flat_map(|one| one.clone().into_iter().chain([comma.clone()]));
                call("not", call("any", list.collect()))
            }
        });
        earlier.extend(own);
        let branch = all.parse2(input.parse::<Group>()?.stream())?;
        items.extend(with_conditions(branch, &[cfg::attribute(condition)]));
    }
    Ok(items)
}

/// Adds the `cfg` attributes among `attributes` to each item.
fn with_conditions<T: Member>(mut items: Vec<T>, attributes: &[Attribute]) -> Vec<T> {
    for own in items.iter_mut().filter_map(T::attributes) {
        own.extend(cfg::predicates(attributes).map(cfg::attribute));
    }
    items
}

/// An item of a module, an impl or a trait.
trait Member: Parse {
    fn attributes(&mut self) -> Option<&mut Vec<Attribute>>;
    fn invocation(&self) -> Option<(&Macro, &[Attribute])>;
    /// Returns the items that an unknown macro is taken to declare.
    fn wrapped(_: &Macro) -> Option<Vec<Self>> {
        None
    }
    /// Expands the macros among its own members.
    fn expand_members(&mut self, _: &mut Expander<'_>, _depth: usize) {}
}

impl Member for Item {
    fn attributes(&mut self) -> Option<&mut Vec<Attribute>> {
        Some(match self {
            Item::Const(item) => &mut item.attrs,
            Item::Enum(item) => &mut item.attrs,
            Item::Fn(item) => &mut item.attrs,
            Item::Impl(item) => &mut item.attrs,
            Item::Macro(item) => &mut item.attrs,
            Item::Mod(item) => &mut item.attrs,
            Item::Static(item) => &mut item.attrs,
            Item::Struct(item) => &mut item.attrs,
            Item::Trait(item) => &mut item.attrs,
            Item::Type(item) => &mut item.attrs,
            Item::Use(item) => &mut item.attrs,
            _ => return None,
        })
    }

    fn invocation(&self) -> Option<(&Macro, &[Attribute])> {
        match self {
            Item::Macro(ItemMacro { ident: None, mac, attrs, .. }) => Some((mac, attrs)),
            _ => None,
        }
    }

    fn wrapped(call: &Macro) -> Option<Vec<Item>> {
        wrapped_items(call)
    }

    fn expand_members(&mut self, expander: &mut Expander<'_>, depth: usize) {
        match self {
            _ if cfg::is_excluded(cfg::attributes(self)) => {}
            Item::Mod(syn::ItemMod { content: Some((_, items)), .. }) => {
                expander.expand(items, depth)
            }
            Item::Impl(item) => expander.expand(&mut item.items, depth),
            Item::Trait(item) => expander.expand(&mut item.items, depth),
            _ => {}
        }
    }
}

impl Member for ImplItem {
    fn attributes(&mut self) -> Option<&mut Vec<Attribute>> {
        if let ImplItem::Fn(item) = self { Some(&mut item.attrs) } else { None }
    }

    fn invocation(&self) -> Option<(&Macro, &[Attribute])> {
        if let ImplItem::Macro(item) = self { Some((&item.mac, &item.attrs)) } else { None }
    }
}

impl Member for TraitItem {
    fn attributes(&mut self) -> Option<&mut Vec<Attribute>> {
        if let TraitItem::Fn(item) = self { Some(&mut item.attrs) } else { None }
    }

    fn invocation(&self) -> Option<(&Macro, &[Attribute])> {
        if let TraitItem::Macro(item) = self { Some((&item.mac, &item.attrs)) } else { None }
    }
}

/// A `macro_rules!` and its place.
struct Definition {
    rules: Rules,
    file: usize,
    line: usize,
    crate_index: usize,
    is_exported: bool,
}

/// Expands the item macros of all files.
pub(super) fn expand(files: &mut Files) {
    let crate_of =
        |file: usize| files.crates.partition_point(|(_, first)| *first <= file).saturating_sub(1);
    let crates: Vec<usize> = (0..files.files.len()).map(crate_of).collect();
    let mut definitions: HashMap<String, Vec<Definition>> = HashMap::new();
    for (file, parsed) in files.files.iter().enumerate() {
        let mut stack: Vec<&Item> = parsed.syntax.items.iter().rev().collect();
        while let Some(item) = stack.pop() {
            match item {
                _ if cfg::is_excluded(cfg::attributes(item)) => {}
                Item::Mod(syn::ItemMod { content: Some((_, inner)), .. }) => {
                    stack.extend(inner.iter().rev())
                }
                Item::Macro(ItemMacro { ident: Some(name), mac, attrs, .. }) => {
                    definitions.entry(name.to_string()).or_default().push(Definition {
                        rules: Rules::new(mac.tokens.clone()),
                        file,
                        line: name.span().start().line,
                        crate_index: crates[file],
                        is_exported: attrs
                            .iter()
                            .any(|attribute| attribute.path().is_ident("macro_export")),
                    });
                }
                _ => {}
            }
        }
    }
    let crate_names: Vec<&str> = files.crates.iter().map(|(manifest, _)| &*manifest.name).collect();
    let mut expander = Expander {
        definitions: &definitions,
        crate_names: &crate_names,
        file: 0,
        crate_index: 0,
        budget: 0,
        total_budget: TOTAL_BUDGET,
    };
    for (file, parsed) in files.files.iter_mut().enumerate() {
        (expander.file, expander.crate_index) = (file, crates[file]);
        expander.expand(&mut parsed.syntax.items, 0);
    }
}

struct Expander<'a> {
    definitions: &'a HashMap<String, Vec<Definition>>,
    crate_names: &'a [&'a str],
    file: usize,
    crate_index: usize,
    /// Tokens left for the current written invocation, and for all later ones.
    budget: usize,
    total_budget: usize,
}

impl Expander<'_> {
    /// Gives an inlined item the conditions of its macros, which are those that they put on a probe.
    fn restore_conditions(&mut self, attributes: &mut Vec<Attribute>) {
        for name in marked_macros(attributes) {
            let arguments: TokenStream = "! { fn probe() {} }".parse().unwrap_or_default();
            let Ok(call) = syn::parse2(std::iter::once(name).chain(arguments).collect()) else {
                continue;
            };
            self.budget = INVOCATION_BUDGET.min(self.total_budget);
            if let Some([Item::Fn(probe)]) = self.expansion::<Item>(&call).as_deref() {
                attributes.extend(cfg::predicates(&probe.attrs).map(cfg::attribute));
            }
        }
    }

    fn expand<T: Member>(&mut self, items: &mut Vec<T>, depth: usize) {
        if depth == 0 {
            for attributes in items.iter_mut().filter_map(T::attributes) {
                self.restore_conditions(attributes);
            }
        }
        if items.iter().all(|item| item.invocation().is_none()) {
            return items.iter_mut().for_each(|item| item.expand_members(self, depth));
        }
        for mut item in std::mem::take(items) {
            let expansion = item.invocation().and_then(|(call, attributes)| {
                if depth >= MAX_DEPTH || cfg::is_excluded(attributes) {
                    return None;
                }
                if depth == 0 {
                    self.budget = INVOCATION_BUDGET.min(self.total_budget);
                }
                Some(with_conditions(
                    self.expansion(call).or_else(|| T::wrapped(call))?,
                    attributes,
                ))
            });
            match expansion {
                Some(mut inner) => {
                    self.expand(&mut inner, depth + 1);
                    items.append(&mut inner);
                }
                None => {
                    item.expand_members(self, depth);
                    items.push(item);
                }
            }
        }
    }

    fn expansion<T: Member>(&mut self, call: &Macro) -> Option<Vec<T>> {
        let name = &call.path.segments.last()?.ident;
        let line = name.span().start().line;
        // Macros are scoped textually: the last one above the invocation shadows the others.
        let closeness = |definition: &&Definition| {
            let above = (definition.file == self.file && definition.line <= line)
                .then_some(definition.line);
            (above, definition.crate_index == self.crate_index)
        };
        let is_visible = |definition: &&Definition| {
            definition.is_exported || definition.crate_index == self.crate_index
        };
        let definition = self
            .definitions
            .get(&name.to_string())?
            .iter()
            .filter(is_visible)
            .max_by_key(closeness)?;
        let before = self.budget;
        let mut invocation = Invocation {
            span: (definition.file != self.file).then(|| name.span()),
            crate_name: match definition.crate_index {
                own if own == self.crate_index => "crate",
                other => self.crate_names[other],
            },
            budget: &mut self.budget,
        };
        let tokens = definition.rules.expand(&call.tokens, &mut invocation);
        self.total_budget = self.total_budget.saturating_sub(before - self.budget);
        // The file of a generated `mod x;` has not been read.
        all.parse2(tokens.filter(|tokens| !has_declaration(tokens.clone()))?).ok()
    }
}
