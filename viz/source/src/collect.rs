//! Pass 1: adds every item to the symbol tables and binds its name in its module.

use std::rc::Rc;

use foldhash::{HashMap, HashSet};
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, Ident, ImplItem, Item, TraitItem, UseTree};

use super::cfg::{self, Condition, ConditionId};
use super::files::{Files, module_key};
use super::macro_rules::Rules;
use super::tables::{
    Def, FnDef, Generics, ImplDef, MacroDef, Module, Owner, ParamDef, Tables, TraitDef, TypeDef,
    TypeSyntax,
};
use super::ty::{TraitRef, Ty};
use super::{Function, Name, NameKind, SkippedSource};

/// The location of an item.
#[derive(Clone)]
struct ItemLocation {
    module: usize,
    file: usize,
    /// The conditions of the item and of those around it, outermost first.
    conditions: Vec<ConditionId>,
}

/// Builds the symbol tables of a source, with names only.
pub(super) fn collect<'a>(files: &'a Files, skipped: &mut Vec<SkippedSource>) -> Tables<'a> {
    let mut collector = Collector {
        files,
        skipped,
        tables: Tables::default(),
        own_conditions: Vec::new(),
        collected_files: HashSet::default(),
    };
    for (manifest, file) in &files.crates {
        let module = collector.module(None, manifest.name.clone());
        collector.tables.manifests.insert(module, manifest);
        // A binary with the same name refers to the library by that name.
        for name in std::iter::once(&manifest.name).chain(&manifest.package) {
            collector.tables.crates.entry(name.clone()).or_insert(module);
        }
        let location = ItemLocation { module, file: *file, conditions: Vec::new() };
        collector.items(&files.files[*file].syntax.items, &location);
    }
    collector.tables
}

struct Collector<'a, 'l> {
    files: &'a Files,
    skipped: &'l mut Vec<SkippedSource>,
    tables: Tables<'a>,
    /// The conditions written on the item that is being defined.
    own_conditions: Vec<ConditionId>,
    collected_files: HashSet<usize>,
}

pub(super) fn line(ident: &Ident) -> u32 {
    ident.span().start().line as u32
}

/// The name without the `r#` of a keyword.
pub(super) fn ident_text(ident: &Ident) -> Rc<str> {
    let text = ident.to_string();
    text.strip_prefix("r#").unwrap_or(&text).into()
}

impl<'a> Collector<'a, '_> {
    fn module(&mut self, parent: Option<usize>, name: String) -> usize {
        let index = self.tables.modules.len();
        let root = parent.map_or(index, |parent| self.tables.modules[parent].root);
        let path = match parent {
            Some(parent) => format!("{}::{name}", self.tables.modules[parent].path),
            None => name,
        };
        self.tables.modules.push(Module { parent, root, path, ..Module::default() });
        index
    }

    fn define(&mut self, module: usize, name: Rc<str>, def: Def) {
        self.note_conditions(module, &name, &def);
        self.tables.modules[module].names.entry(name).or_default().push(def);
    }

    fn note_conditions(&mut self, module: usize, name: &Rc<str>, def: &Def) {
        if !self.own_conditions.is_empty() {
            let conditions = self.own_conditions.clone();
            self.tables.conditional_names.push((module, name.clone(), def.clone(), conditions));
        }
    }

    /// Returns the location inside `outer` that is under these predicates too.
    fn under(
        &mut self,
        predicates: impl Iterator<Item = TokenStream>,
        outer: &ItemLocation,
    ) -> ItemLocation {
        let features = self.tables.features(outer.module);
        let mut location = outer.clone();
        for condition in predicates.filter_map(|predicate| Condition::new(predicate, features)) {
            let known = &mut self.tables.conditions;
            let id = known.iter().position(|other| *other == condition).unwrap_or(known.len());
            known.extend((id == known.len()).then_some(condition));
            location.conditions.push(id);
        }
        location
    }

    /// Returns the items that are not excluded, with their locations. Those of the default build come
    /// first, so that names resolve to them.
    fn included<T>(
        &mut self,
        items: impl Iterator<Item = (T, &'a [Attribute])>,
        outer: &ItemLocation,
    ) -> Vec<(T, ItemLocation)> {
        let features = self.tables.features(outer.module);
        let items = items.filter(|(_, attributes)| !cfg::is_excluded_with(attributes, features));
        let items = items
            .map(|(item, attributes)| (item, self.under(cfg::predicates(attributes), outer)))
            .collect();
        self.default_first(items, outer)
    }

    fn default_first<T>(
        &self,
        items: Vec<(T, ItemLocation)>,
        outer: &ItemLocation,
    ) -> Vec<(T, ItemLocation)> {
        let (mut default, other): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|(_, location)| {
                location
                    .conditions
                    .iter()
                    .skip(outer.conditions.len())
                    .all(|id| self.tables.conditions[*id].is_default)
            });
        default.extend(other);
        default
    }

    fn items(&mut self, items: impl IntoIterator<Item = &'a Item>, outer: &ItemLocation) {
        let items = items.into_iter().map(|item| (item, cfg::attributes(item)));
        let enclosing = std::mem::take(&mut self.own_conditions);
        for (item, location) in self.included(items, outer) {
            self.own_conditions = location.conditions[outer.conditions.len()..].to_vec();
            self.item(item, &location);
        }
        self.own_conditions = enclosing;
    }

    fn item(&mut self, item: &'a Item, location: &ItemLocation) {
        match item {
            Item::Fn(item) => {
                let function = self.function(&item.sig, Some(&item.block), location, Owner::Module);
                self.define(location.module, ident_text(&item.sig.ident), Def::Function(function));
            }
            Item::Struct(item) => self.type_def(&item.ident, TypeSyntax::Struct(item), location),
            Item::Enum(item) => self.type_def(&item.ident, TypeSyntax::Enum(item), location),
            Item::Union(item) => self.type_def(&item.ident, TypeSyntax::Union(item), location),
            Item::Type(item) => self.type_def(&item.ident, TypeSyntax::Alias(item), location),
            Item::Trait(item) => self.trait_def(item, location),
            Item::Impl(item) => self.impl_def(item, location),
            Item::Const(item) => self.constant(&item.ident, &item.ty, location),
            Item::Static(item) => self.constant(&item.ident, &item.ty, location),
            Item::Mod(item) => self.inner_module(item, location),
            Item::Use(item) => {
                let is_global = item.leading_colon.is_some();
                let mut path = if is_global { vec![String::new()] } else { Vec::new() };
                self.import(&item.tree, &mut path, location.module);
            }
            Item::ExternCrate(item) => {
                let path: Rc<[String]> = Rc::new([String::new(), item.ident.to_string()]);
                let name = item.rename.as_ref().map_or(&item.ident, |(_, name)| name);
                self.define(location.module, ident_text(name), Def::Use(path));
            }
            Item::Macro(item) => self.macro_item(item, location),
            Item::ForeignMod(_) | Item::TraitAlias(_) | Item::Verbatim(_) => {}
            _ => {}
        }
    }

    fn inner_module(&mut self, item: &'a syn::ItemMod, outer: &ItemLocation) {
        let mut bodies = Vec::new();
        bodies.extend(item.content.as_ref().map(|(_, items)| (items, outer.clone())));
        let files = self.files;
        let backing =
            files.modules.get(&module_key(outer.file, item)).filter(|_| item.content.is_none());
        for (file, predicate) in backing.into_iter().flatten() {
            let syntax = &files.files[*file].syntax;
            let features = self.tables.features(outer.module);
            let selector = predicate.clone().map(cfg::attribute);
            if cfg::is_excluded_with(&syntax.attrs, features)
                || cfg::is_excluded_with(selector.as_slice(), features)
                || !self.collected_files.insert(*file)
            {
                continue;
            }

            // A module that several `cfg` alternatives declare depends on none of their conditions.
            let mut outer = outer.clone();
            if files.declared_repeatedly.contains(file) {
                let own = std::mem::take(&mut self.own_conditions);
                outer.conditions.truncate(outer.conditions.len() - own.len());
            }
            let predicates = predicate.clone().into_iter().chain(cfg::predicates(&syntax.attrs));
            bodies.push((
                &syntax.items,
                ItemLocation { file: *file, ..self.under(predicates, &outer) },
            ));

            // A `path` that holds in the selected build replaces the module's other files.
            if predicate
                .clone()
                .is_some_and(|predicate| Condition::new(predicate, features).is_none())
            {
                break;
            }
        }
        for (items, location) in self.default_first(bodies, outer) {
            let module = self.module(Some(outer.module), item.ident.to_string());
            self.define(outer.module, ident_text(&item.ident), Def::Module(module));
            self.items(items, &ItemLocation { module, ..location });
        }
    }

    fn import(&mut self, tree: &UseTree, path: &mut Vec<String>, module: usize) {
        match tree {
            UseTree::Path(tree) => {
                path.push(tree.ident.to_string());
                self.import(&tree.tree, path, module);
                path.pop();
            }
            UseTree::Name(tree) if tree.ident == "self" => {
                let name: Rc<str> = path.last().map(String::as_str).unwrap_or_default().into();
                self.define(module, name, Def::Use(path.as_slice().into()));
            }
            UseTree::Name(tree) => {
                path.push(tree.ident.to_string());
                self.define(module, ident_text(&tree.ident), Def::Use(path.as_slice().into()));
                path.pop();
            }
            UseTree::Rename(tree) => {
                if tree.ident != "self" {
                    path.push(tree.ident.to_string());
                }
                self.define(module, ident_text(&tree.rename), Def::Use(path.as_slice().into()));
                if tree.ident != "self" {
                    path.pop();
                }
            }
            UseTree::Glob(_) => {
                self.note_conditions(module, &"*".into(), &Def::Use(path.as_slice().into()));
                self.tables.modules[module].globs.push(path.as_slice().into());
            }
            UseTree::Group(tree) => {
                tree.items.iter().for_each(|item| self.import(item, path, module));
            }
        }
    }

    /// Adds a name to the public graph.
    fn name(
        &mut self,
        name: String,
        kind: NameKind,
        ident: &Ident,
        location: &ItemLocation,
    ) -> usize {
        let file = self.files.files[location.file].path.clone();
        self.tables.names.push(Name { name, kind, file, line: line(ident) });
        self.tables.names.len() - 1
    }

    fn type_def(&mut self, ident: &'a Ident, syntax: TypeSyntax<'a>, location: &ItemLocation) {
        let index = self.tables.types.len();
        let name = ident_text(ident);
        let mut names = HashMap::default();
        names.insert("".into(), self.name(name.to_string(), NameKind::Type, ident, location));
        let fields = match syntax {
            TypeSyntax::Struct(item) => Some(item.fields.iter()),
            TypeSyntax::Union(_) | TypeSyntax::Enum(_) | TypeSyntax::Alias(_) => None,
        };
        for field in fields.into_iter().flatten().filter_map(|field| field.ident.as_ref()) {
            let qualified = format!("{name}::{}", ident_text(field));
            let at = self.name(qualified, NameKind::Field, field, location);
            names.insert(format!(".{}", ident_text(field)).into(), at);
        }
        if let TypeSyntax::Enum(item) = syntax {
            for variant in item.variants.iter().filter(|variant| !cfg::is_excluded(&variant.attrs))
            {
                let qualified = format!("{name}::{}", ident_text(&variant.ident));
                let at = self.name(qualified, NameKind::Variant, &variant.ident, location);
                names.insert(ident_text(&variant.ident), at);
            }
        }
        self.tables.types.push(TypeDef {
            module: location.module,
            name: name.clone(),
            syntax,
            params: Vec::new(),
            fields: Vec::new(),
            variants: HashMap::default(),
            alias: None,
            names,
        });
        // The projections that `pin_project` generates have the same fields and variants.
        if let TypeSyntax::Enum(syn::ItemEnum { attrs, .. })
        | TypeSyntax::Struct(syn::ItemStruct { attrs, .. }) = syntax
        {
            for projection in attrs.iter().flat_map(projections) {
                self.define(location.module, projection, Def::Type(index));
            }
        }
        self.define(location.module, name.clone(), Def::Type(index));

        // Of two `cfg` alternatives, an alias is the fallback for the type that has the code.
        let Tables { modules, types, .. } = &mut self.tables;
        if let Some(defs) = modules[location.module].names.get_mut(&name)
            && let Some(Def::Type(first)) = defs.first()
            && matches!(types[*first].syntax, TypeSyntax::Alias(_))
            && !matches!(syntax, TypeSyntax::Alias(_))
        {
            defs.rotate_right(1);
        }
    }

    fn trait_def(&mut self, item: &'a syn::ItemTrait, location: &ItemLocation) {
        let index = self.tables.traits.len();
        self.name(item.ident.to_string(), NameKind::Type, &item.ident, location);
        let self_param = self.tables.params.len();
        let bounds = Rc::new([TraitRef::Local(index, Rc::new([]))]);
        self.tables.params.push(ParamDef { bounds });
        self.tables.traits.push(TraitDef {
            module: location.module,
            name: ident_text(&item.ident),
            syntax: item,
            self_param,
            generics: Generics::new(),
            methods: HashMap::default(),
            assoc: HashMap::default(),
            supertraits: vec![index],
            impls: Vec::new(),
        });
        let methods = item.items.iter().filter_map(|inner| match inner {
            TraitItem::Fn(method) => Some((method, &method.attrs[..])),
            _ => None,
        });
        for (method, location) in self.included(methods, location) {
            let function =
                self.function(&method.sig, method.default.as_ref(), &location, Owner::Trait(index));
            self.tables.traits[index]
                .methods
                .entry(ident_text(&method.sig.ident))
                .or_insert(function);
        }
        self.define(location.module, ident_text(&item.ident), Def::Trait(index));
    }

    fn impl_def(&mut self, item: &'a syn::ItemImpl, location: &ItemLocation) {
        let index = self.tables.impls.len();
        self.tables.impls.push(ImplDef {
            module: location.module,
            syntax: item,
            generics: Generics::new(),
            self_ty: Ty::Unknown,
            of_trait: None,
            conditions: location.conditions.clone(),
            is_forwarding: false,
            methods: HashMap::default(),
            assoc: HashMap::default(),
        });
        let mut methods = Vec::new();
        for inner in &item.items {
            match inner {
                ImplItem::Fn(method) => methods.push((method, &method.attrs[..])),
                ImplItem::Macro(call) if !cfg::is_excluded(&call.attrs) => {
                    self.skip_macro(&call.mac, location)
                }
                _ => {}
            }
        }
        for (method, location) in self.included(methods.into_iter(), location) {
            let function =
                self.function(&method.sig, Some(&method.block), &location, Owner::Impl(index));
            self.tables.impls[index]
                .methods
                .entry(ident_text(&method.sig.ident))
                .or_insert(function);
        }
    }

    fn constant(&mut self, ident: &'a Ident, ty: &'a syn::Type, location: &ItemLocation) {
        let index = self.tables.constants.len();
        let name = self.name(ident.to_string(), NameKind::Constant, ident, location);
        self.tables.constants.push((location.module, ty, Ty::Unknown, name));
        self.define(location.module, ident_text(ident), Def::Constant(index));
    }

    fn function(
        &mut self,
        signature: &'a syn::Signature,
        body: Option<&'a syn::Block>,
        location: &ItemLocation,
        owner: Owner,
    ) -> usize {
        let index = self.tables.functions.len();
        self.tables.functions.push(FnDef {
            module: location.module,
            owner,
            signature,
            file: location.file,
            body,
            generics: Generics::new(),
            conditions: location.conditions.clone(),
            has_self: signature.receiver().is_some(),
            inputs: Vec::new(),
            output: Ty::Unknown,
        });
        self.tables.public_functions.push(Function {
            name: signature.ident.to_string(),
            owner: Vec::new(),
            module: String::new(),
            of_trait: None,
            has_body: body.is_some(),
            file: self.files.files[location.file].path.clone(),
            line: line(&signature.ident),
        });
        if let Some(body) = body {
            self.block(body, index, location);
        }
        index
    }

    /// Collects a function's local items into an anonymous module that sees the enclosing scope.
    fn block(&mut self, body: &'a syn::Block, function: usize, location: &ItemLocation) {
        let mut local = LocalItems { items: Vec::new() };
        local.visit_block(body);
        if local.items.is_empty() {
            return;
        }
        let name = self.tables.public_functions[function].name.clone();
        let module = self.module(Some(location.module), name);
        self.tables.modules[module].is_block = true;
        self.tables.blocks.insert(function, module);
        self.items(local.items, &ItemLocation { module, ..location.clone() });
    }

    fn macro_item(&mut self, item: &'a syn::ItemMacro, location: &ItemLocation) {
        if let Some(ident) = &item.ident {
            let rules = Rules::new(item.mac.tokens.clone());
            let mut definition = MacroDef { module: location.module, rules, ..MacroDef::default() };
            macro_body(item.mac.tokens.clone(), &mut definition);
            let index = self.tables.macros.len();
            self.tables.macros.push(definition);
            // A macro is visible by name in all later code, and by path in the crate root.
            let root = self.tables.modules[location.module].root;
            self.define(location.module, ident_text(ident), Def::Macro(index));
            if root != location.module {
                self.define(root, ident_text(ident), Def::Macro(index));
            }
        } else if !["thread_local", "compile_error"].iter().any(|name| item.mac.path.is_ident(name))
        {
            self.skip_macro(&item.mac, location);
        }
    }

    /// Reports an invocation that could not be expanded.
    fn skip_macro(&mut self, call: &syn::Macro, location: &ItemLocation) {
        let (Some(first), Some(last)) = (call.path.segments.first(), call.path.segments.last())
        else {
            return;
        };
        let start = first.ident.span().start();
        self.skipped.push(SkippedSource {
            file: self.files.files[location.file].path.clone(),
            line: start.line as u32,
            column: start.column as u32 + 1,
            why: format!("items declared by `{}!` are not expanded", last.ident),
        });
    }
}

/// Returns the names in `#[project = Name]` or `#[pin_project(project = Name)]`.
fn projections(attribute: &Attribute) -> Vec<Rc<str>> {
    match &attribute.meta {
        syn::Meta::NameValue(syn::MetaNameValue { path, value: syn::Expr::Path(name), .. })
            if path.get_ident().is_some_and(|key| key.to_string().starts_with("project")) =>
        {
            name.path.get_ident().map(ident_text).into_iter().collect()
        }
        syn::Meta::List(list) if list.path.is_ident("pin_project") => {
            let tokens: Vec<String> =
                list.tokens.clone().into_iter().map(|token| token.to_string()).collect();
            tokens
                .windows(2)
                .filter(|pair| pair[0] == "=")
                .map(|pair| pair[1].as_str().into())
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Collects `$crate::a::b(` and `a::b!` from a macro body.
fn macro_body(body: TokenStream, definition: &mut MacroDef) {
    let mut stack = vec![body];
    while let Some(tokens) = stack.pop() {
        let mut path: Vec<String> = Vec::new();
        let mut is_method = false;
        let mut colons = 0;
        for token in tokens {
            match token {
                TokenTree::Ident(word) => {
                    if colons != 2 {
                        path.clear();
                    }
                    path.push(word.to_string());
                    colons = 0;
                }
                TokenTree::Punct(punct) => match punct.as_char() {
                    ':' => colons += 1,
                    '$' => (colons, is_method) = (0, false),
                    '!' => {
                        if !path.is_empty() {
                            definition.macros.push(std::mem::take(&mut path));
                        }
                    }
                    other => {
                        is_method = other == '.';
                        path.clear();
                        colons = 0;
                    }
                },
                TokenTree::Group(group) => {
                    let is_call = group.delimiter() == Delimiter::Parenthesis;
                    if is_call && path.len() > 1 && !is_method {
                        definition.calls.push(std::mem::take(&mut path));
                    }
                    path.clear();
                    (colons, is_method) = (0, false);
                    stack.push(group.stream());
                }
                TokenTree::Literal(_) => path.clear(),
            }
        }
    }
}

/// The items in a block and in the blocks inside of it, but not inside of other items.
struct LocalItems<'a> {
    items: Vec<&'a Item>,
}

impl<'a> Visit<'a> for LocalItems<'a> {
    fn visit_item(&mut self, item: &'a Item) {
        self.items.push(item);
    }

    fn visit_expr(&mut self, expr: &'a syn::Expr) {
        visit::visit_expr(self, expr);
    }
}
