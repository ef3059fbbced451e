//! Pass 2: resolves fields, signatures, bounds and impls, once all names are collected.

use std::rc::Rc;

use syn::{FnArg, GenericParam, ImplItem, TraitItem, WherePredicate};

use super::collect::ident_text;
use super::lookup::is_wrapper;
use super::lower::Scope;
use super::tables::Def;
use super::tables::{
    Fields, Generics, Namespace, Owner, ParamDef, ReceiverKey, Tables, TypeSyntax,
};
use super::ty::{TraitRef, Ty};

/// Fills the tables.
pub(super) fn declare(tables: &mut Tables<'_>) {
    aliases(tables);
    for index in 0..tables.types.len() {
        type_def(tables, index);
    }
    for index in 0..tables.constants.len() {
        let (module, ty, ..) = tables.constants[index];
        let scope = Scope { module, self_ty: None, generics: &Vec::new() };
        tables.constants[index].2 = tables.lower(ty, scope);
    }
    for index in 0..tables.traits.len() {
        trait_def(tables, index);
    }
    close_supertraits(tables);
    for index in 0..tables.impls.len() {
        impl_def(tables, index);
    }
    for index in 0..tables.impls.len() {
        assoc_types(tables, index);
    }
    for index in 0..tables.functions.len() {
        function(tables, index);
    }
}

/// Adds the generic parameters of `syntax` to those in scope.
fn generics(
    tables: &mut Tables<'_>,
    syntax: &syn::Generics,
    module: usize,
    self_ty: Option<&Ty>,
    outer: &Generics,
) -> (Generics, Vec<usize>) {
    let mut all = outer.clone();
    let mut own = Vec::new();
    for param in &syntax.params {
        if let GenericParam::Type(param) = param {
            let index = tables.params.len();
            tables.params.push(ParamDef::default());
            all.push((param.ident.to_string(), index));
            own.push(index);
        }
    }
    let mut bounds: Vec<(usize, Vec<TraitRef>)> = Vec::new();
    let scope = Scope { module, self_ty, generics: &all };
    let types = syntax.params.iter().filter_map(|param| match param {
        GenericParam::Type(param) => Some(param),
        _ => None,
    });
    for (param, index) in types.zip(&own) {
        bounds.push((*index, tables.bounds(param.bounds.iter(), scope, 0)));
    }
    for predicate in syntax.where_clause.iter().flat_map(|clause| &clause.predicates) {
        if let WherePredicate::Type(predicate) = predicate
            && let Ty::Param(index) = tables.lower(&predicate.bounded_ty, scope)
        {
            bounds.push((index, tables.bounds(predicate.bounds.iter(), scope, 0)));
        }
    }
    for (index, more) in bounds {
        let mut known = tables.params[index].bounds.to_vec();
        known.extend(more);
        tables.params[index].bounds = known.into();
    }
    (all, own)
}

/// Resolves aliases first, in several passes, since one may refer to another.
fn aliases(tables: &mut Tables<'_>) {
    for round in 0..4 {
        for index in 0..tables.types.len() {
            let TypeSyntax::Alias(item) = tables.types[index].syntax else { continue };
            let module = tables.types[index].module;
            if round == 0 {
                let (_, own) = generics(tables, &item.generics, module, None, &Vec::new());
                tables.types[index].params = own;
            }
            let names = item.generics.type_params().map(|param| param.ident.to_string());
            let all: Generics = names.zip(tables.types[index].params.iter().copied()).collect();
            let scope = Scope { module, self_ty: None, generics: &all };
            let lowered = tables.lower(&item.ty, scope);
            tables.types[index].alias = Some(lowered);
        }
    }
}

fn type_def(tables: &mut Tables<'_>, index: usize) {
    let module = tables.types[index].module;
    let syntax = match tables.types[index].syntax {
        TypeSyntax::Struct(item) => &item.generics,
        TypeSyntax::Enum(item) => &item.generics,
        TypeSyntax::Union(item) => &item.generics,
        TypeSyntax::Alias(_) => return,
    };
    let (all, own) = generics(tables, syntax, module, None, &Vec::new());
    let args: Rc<[Ty]> = own.iter().map(|param| Ty::Param(*param)).collect();
    let self_ty = Ty::Local(index, args);
    tables.types[index].params = own;
    let scope = Scope { module, self_ty: Some(&self_ty), generics: &all };
    match tables.types[index].syntax {
        TypeSyntax::Struct(item) => {
            let fields = fields(tables, item.fields.iter(), scope);
            tables.types[index].fields = fields;
        }
        TypeSyntax::Union(item) => {
            let fields = fields(tables, item.fields.named.iter(), scope);
            tables.types[index].fields = fields;
        }
        TypeSyntax::Enum(item) => {
            for variant in &item.variants {
                let fields = fields(tables, variant.fields.iter(), scope);
                tables.types[index].variants.insert(ident_text(&variant.ident), fields);
            }
        }
        TypeSyntax::Alias(_) => {}
    }
}

fn fields<'f>(
    tables: &Tables<'_>,
    fields: impl Iterator<Item = &'f syn::Field>,
    scope: Scope<'_>,
) -> Fields {
    let named = fields.enumerate().map(|(at, field)| {
        let name = field.ident.as_ref().map_or_else(|| at.to_string().as_str().into(), ident_text);
        (name, tables.lower(&field.ty, scope))
    });
    named.collect()
}

fn trait_def(tables: &mut Tables<'_>, index: usize) {
    let (module, item) = (tables.traits[index].module, tables.traits[index].syntax);
    let self_ty = Ty::Param(tables.traits[index].self_param);
    let (all, _) = generics(tables, &item.generics, module, Some(&self_ty), &Vec::new());
    let scope = Scope { module, self_ty: Some(&self_ty), generics: &all };
    let mut supertraits = tables.bounds(item.supertraits.iter(), scope, 0);
    // Those of `where Self: Trait`; the first bound is the trait itself.
    supertraits
        .extend(tables.params[tables.traits[index].self_param].bounds.iter().skip(1).cloned());
    let supertrait = supertraits.iter().filter_map(|supertrait| match supertrait {
        TraitRef::Local(supertrait, _) => Some(*supertrait),
        TraitRef::Foreign(..) | TraitRef::Call(_) => None,
    });
    tables.traits[index].supertraits.extend(supertrait);
    for inner in &item.items {
        if let TraitItem::Type(inner) = inner {
            let bounds = tables.bounds(inner.bounds.iter(), scope, 0);
            tables.traits[index].assoc.insert(ident_text(&inner.ident), bounds.into());
        }
    }
    tables.traits[index].generics = all;
}

/// Computes the transitive closure of supertraits, without duplicates.
fn close_supertraits(tables: &mut Tables<'_>) {
    let direct: Vec<Vec<usize>> = tables.traits.iter().map(|def| def.supertraits.clone()).collect();
    for (index, trait_def) in tables.traits.iter_mut().enumerate() {
        let mut all = vec![index];
        let mut at = 0;
        while let Some(next) = all.get(at).copied() {
            let more: Vec<usize> = direct[next]
                .iter()
                .copied()
                .filter(|supertrait| !all.contains(supertrait))
                .collect();
            all.extend(more);
            at += 1;
        }
        trait_def.supertraits = all;
    }
}

fn impl_def(tables: &mut Tables<'_>, index: usize) {
    let (module, item) = (tables.impls[index].module, tables.impls[index].syntax);
    let (all, _) = generics(tables, &item.generics, module, None, &Vec::new());
    let scope = Scope { module, self_ty: None, generics: &all };
    let self_ty = conditional_self_type(tables, index, scope)
        .unwrap_or_else(|| tables.lower(&item.self_ty, scope));
    let key = match &self_ty {
        Ty::Local(index, _) => ReceiverKey::Local(*index),
        Ty::Foreign(name, _) => ReceiverKey::Foreign(name.clone()),
        Ty::Tuple(_) => ReceiverKey::Foreign("(,)".into()),
        Ty::Function(_) => ReceiverKey::Foreign("fn".into()),
        // `impl dyn Trait`: found through the trait.
        Ty::Bound(_) | Ty::Param(_) | Ty::Unknown | Ty::Assoc(..) | Ty::Part(_) => {
            ReceiverKey::Blanket
        }
    };
    if let Some((path, _)) = &item.trait_ {
        let names = super::lower::segments(path);
        if let Some((Def::Trait(trait_def), [])) = tables.resolve(module, &names, Namespace::Type) {
            tables.impls[index].of_trait = Some(trait_def);
            tables.traits[trait_def].impls.push(index);
        }
    }
    if is_forwarding(tables, index, &self_ty) {
        let def = &mut tables.impls[index];
        (def.generics, def.self_ty, def.is_forwarding) = (all, self_ty, true);
        return;
    }
    let methods = tables.impls[index].methods.clone();
    let known = tables.methods.entry(key.clone()).or_default();
    for (name, function) in methods {
        let found = known.entry(name).or_default();
        // Inherent methods take precedence over trait methods.
        let is_inherent = |other: &usize| matches!(tables.functions[*other].owner, Owner::Impl(at) if tables.impls[at].syntax.trait_.is_none());
        let position =
            if item.trait_.is_some() { found.len() } else { found.partition_point(is_inherent) };
        found.insert(position, function);
    }
    tables.impls_of.entry(key).or_default().push(index);
    let def = &mut tables.impls[index];
    (def.generics, def.self_ty) = (all, self_ty);
}

/// Returns the type of a conditional impl, if its module defines one of that name under one of its
/// conditions. The name alone would resolve to the type of the default build.
fn conditional_self_type(tables: &Tables<'_>, index: usize, scope: Scope<'_>) -> Option<Ty> {
    let def = &tables.impls[index];
    let syn::Type::Path(path) = &*def.syntax.self_ty else { return None };
    let name = path
        .path
        .segments
        .first()
        .filter(|_| path.path.segments.len() == 1 && !def.conditions.is_empty())?;
    tables.conditional_names.iter().find_map(|(module, own, target, conditions)| match target {
        Def::Type(ty)
            if *module == def.module
                && name.ident == own
                && conditions.iter().all(|id| def.conditions.contains(id)) =>
        {
            Some(tables.instantiate(*ty, &tables.arguments(&name.arguments, scope, 0)))
        }
        _ => None,
    })
}

/// Whether an impl passes each call on to the same method of the value behind a pointer.
fn is_forwarding(tables: &Tables<'_>, index: usize, self_ty: &Ty) -> bool {
    let def = &tables.impls[index];
    let pointee = match self_ty {
        Ty::Foreign(name, _) if is_wrapper(name) => self_ty.argument(0),
        _ if matches!(*def.syntax.self_ty, syn::Type::Reference(_)) => self_ty.clone(),
        _ => return false,
    };
    let bounds = match &pointee {
        Ty::Param(param) => &tables.params[*param].bounds,
        Ty::Bound(bounds) => bounds,
        _ => return false,
    };
    let has_trait = |bound: &TraitRef| matches!((bound, def.of_trait), (TraitRef::Local(bound, _), Some(own)) if tables.traits[*bound].supertraits.contains(&own));
    let only_forwards = |(name, function): (&Rc<str>, &usize)| {
        let statements = tables.functions[*function].body.map(|body| &body.stmts[..]);
        matches!(statements, Some([syn::Stmt::Expr(expr, _)]) if is_call_of(expr, name))
    };
    bounds.iter().any(has_trait) && def.methods.iter().all(only_forwards)
}

fn is_call_of(expr: &syn::Expr, name: &str) -> bool {
    match expr {
        syn::Expr::Await(expr) => is_call_of(&expr.base, name),
        syn::Expr::MethodCall(call) => call.method == name,
        syn::Expr::Call(call) => {
            matches!(&*call.func, syn::Expr::Path(callee) if callee.path.segments.last().is_some_and(|last| last.ident == name))
        }
        _ => false,
    }
}

fn assoc_types(tables: &mut Tables<'_>, index: usize) {
    let item = tables.impls[index].syntax;
    for inner in &item.items {
        let (ident, ty) = match inner {
            ImplItem::Type(inner) => (&inner.ident, &inner.ty),
            ImplItem::Const(inner) => (&inner.ident, &inner.ty),
            _ => continue,
        };
        let def = &tables.impls[index];
        let scope =
            Scope { module: def.module, self_ty: Some(&def.self_ty), generics: &def.generics };
        let ty = tables.lower(ty, scope);
        tables.impls[index].assoc.insert(ident_text(ident), ty);
    }
}

/// Returns a function's `Self` type and the generic parameters in scope.
pub(super) fn enclosing_scope(tables: &Tables<'_>, owner: Owner) -> (Option<Ty>, Generics) {
    match owner {
        Owner::Module => (None, Generics::new()),
        Owner::Impl(index) => {
            let def = &tables.impls[index];
            (Some(def.self_ty.clone()), def.generics.clone())
        }
        Owner::Trait(index) => {
            let def = &tables.traits[index];
            (Some(Ty::Param(def.self_param)), def.generics.clone())
        }
    }
}

fn function(tables: &mut Tables<'_>, index: usize) {
    let (module, signature, owner) = {
        let def = &tables.functions[index];
        (def.module, def.signature, def.owner)
    };
    let (self_ty, outer) = enclosing_scope(tables, owner);
    let self_ty = self_ty.as_ref();
    let (all, _) = generics(tables, &signature.generics, module, self_ty, &outer);
    let scope = Scope { module, self_ty, generics: &all };
    let inputs = signature.inputs.iter().filter_map(|input| match input {
        FnArg::Typed(input) => Some(tables.lower(&input.ty, scope)),
        FnArg::Receiver(_) => None,
    });
    let inputs = inputs.collect();
    let output = tables.output(&signature.output, scope, 0);
    let output = match signature.asyncness {
        Some(_) => Ty::foreign("Future", [output]),
        None => output,
    };
    let has_self = tables.functions[index].has_self;
    if has_self {
        tables.by_name.entry(ident_text(&signature.ident)).or_default().push(index);
    } else if owner != Owner::Module {
        tables.associated_by_name.entry(ident_text(&signature.ident)).or_default().push(index);
    }
    let def = &mut tables.functions[index];
    (def.generics, def.inputs, def.output) = (all, inputs, output);
}
