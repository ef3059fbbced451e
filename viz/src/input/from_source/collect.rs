//! Pass 1: adds every item to the symbol tables and binds its name in its module.

use std::collections::HashMap;
use std::rc::Rc;

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Ident, ImplItem, Item, TraitItem, UseTree};

use super::cfg;
use super::files::Files;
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
    /// Index of its file, and the inline modules around it there.
    file: usize,
    inline_modules: Vec<String>,
}

/// Builds the symbol tables of a source, with names only.
pub(super) fn collect<'a>(files: &'a Files, skipped: &mut Vec<SkippedSource>) -> Tables<'a> {
    let mut collector = Collector { files, skipped, tables: Tables::default() };
    for (name, file) in &files.crates {
        let module = collector.module(None, name.clone());
        // A binary with the same name refers to the library by that name.
        collector.tables.crates.entry(name.clone()).or_insert(module);
        let location = ItemLocation { module, file: *file, inline_modules: Vec::new() };
        collector.items(&files.files[*file].syntax.items, &location);
    }
    collector.tables
}

struct Collector<'a, 'l> {
    files: &'a Files,
    skipped: &'l mut Vec<SkippedSource>,
    tables: Tables<'a>,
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
        self.tables.modules[module].names.entry(name).or_default().push(def);
    }

    fn items(&mut self, items: &'a [Item], location: &ItemLocation) {
        for item in items {
            if !cfg::is_excluded(cfg::attributes(item)) {
                self.item(item, location);
            }
        }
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

    fn inner_module(&mut self, item: &'a syn::ItemMod, location: &ItemLocation) {
        let name = item.ident.to_string();
        if let Some((_, items)) = &item.content {
            let module = self.module(Some(location.module), name.clone());
            self.define(location.module, ident_text(&item.ident), Def::Module(module));
            let mut inner = ItemLocation { module, ..location.clone() };
            inner.inline_modules.push(name);
            self.items(items, &inner);
            return;
        }
        let key = (location.file, location.inline_modules.clone(), name.clone());
        if let Some(file) = self.files.modules.get(&key) {
            let module = self.module(Some(location.module), name);
            self.define(location.module, ident_text(&item.ident), Def::Module(module));
            let inner = ItemLocation { module, file: *file, inline_modules: Vec::new() };
            self.items(&self.files.files[*file].syntax.items, &inner);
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
            UseTree::Glob(_) => self.tables.modules[module].globs.push(path.as_slice().into()),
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
        let mut names = HashMap::new();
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
            variants: HashMap::new(),
            alias: None,
            names,
        });
        self.define(location.module, name, Def::Type(index));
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
            methods: HashMap::new(),
            assoc: HashMap::new(),
            supertraits: vec![index],
            impls: Vec::new(),
        });
        for inner in &item.items {
            if let TraitItem::Fn(inner) = inner
                && !cfg::is_excluded(&inner.attrs)
            {
                let owner = Owner::Trait(index);
                let function = self.function(&inner.sig, inner.default.as_ref(), location, owner);
                self.tables.traits[index].methods.insert(ident_text(&inner.sig.ident), function);
            }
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
            methods: HashMap::new(),
            assoc: HashMap::new(),
        });
        for inner in &item.items {
            if let ImplItem::Fn(inner) = inner
                && !cfg::is_excluded(&inner.attrs)
            {
                let owner = Owner::Impl(index);
                let function = self.function(&inner.sig, Some(&inner.block), location, owner);
                self.tables.impls[index].methods.insert(ident_text(&inner.sig.ident), function);
            }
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
            body,
            generics: Generics::new(),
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
        let inner = ItemLocation { module, ..location.clone() };
        for item in local.items {
            if !cfg::is_excluded(cfg::attributes(item)) {
                self.item(item, &inner);
            }
        }
    }

    fn macro_item(&mut self, item: &'a syn::ItemMacro, location: &ItemLocation) {
        if let Some(ident) = &item.ident {
            let mut definition = MacroDef { module: location.module, ..MacroDef::default() };
            let mut arms = item.mac.tokens.clone().into_iter().filter_map(|token| match token {
                TokenTree::Group(group) => Some(group.stream()),
                _ => None,
            });
            // Matchers and bodies alternate.
            while let (Some(matcher), Some(body)) = (arms.next(), arms.next()) {
                definition.rules.push((matcher, body.clone()));
                macro_body(body, &mut definition);
            }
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
            let name = item.mac.path.segments.last().map(|segment| segment.ident.to_string());
            let first = item.mac.path.segments.first();
            let Some(start) = first.map(|segment| segment.ident.span().start()) else { return };
            self.skipped.push(SkippedSource {
                file: self.files.files[location.file].path.clone(),
                line: start.line as u32,
                column: start.column as u32 + 1,
                why: format!("items declared by `{}!` are not expanded", name.unwrap_or_default()),
            });
        }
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
