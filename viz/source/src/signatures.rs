//! The parts of an outline that come from declarations: signatures, fields and channel types.

use proc_macro2::LineColumn;
use syn::{Expr, Stmt};

use super::data_flow::Field;
use super::naming;
use super::outline::{Block, DataType, NameId, Outline, Outlines, TextRange};
use super::tables::{FnDef, Tables, TypeSyntax};
use super::ty::{TraitRef, Ty};

impl Tables<'_> {
    /// Returns the name of the type with this index.
    pub(super) fn type_id(&self, index: usize) -> Option<NameId> {
        self.types[index].names.get("").copied()
    }

    /// Returns the types of the source that a value of `ty` consists of, looking through tuples and
    /// foreign containers but not at the error type of a `Result`.
    pub(super) fn carried_types(&self, ty: &Ty) -> Vec<NameId> {
        match ty {
            Ty::Local(index, _) => self.type_id(*index).into_iter().collect(),
            Ty::Foreign(name, _) if &**name == "Result" => self.carried_types(&ty.argument(0)),
            Ty::Foreign(name, _) if naming::is_channel(name) => Vec::new(),
            Ty::Foreign(_, parts) | Ty::Tuple(parts) => {
                parts.iter().flat_map(|part| self.carried_types(part)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Writes a type without its paths and references. Returns `None` if a part of it is not known.
    pub(super) fn type_text(&self, ty: &Ty) -> Option<String> {
        let list = |parts: &[Ty]| {
            let texts: Option<Vec<String>> =
                parts.iter().map(|part| self.type_text(part)).collect();
            Some(texts?.join(", "))
        };

        match ty {
            Ty::Local(index, _) => Some(self.types[*index].name.to_string()),
            Ty::Foreign(..) if ty.is_unnamed() => None,
            Ty::Foreign(name, arguments) if arguments.is_empty() => Some(name.to_string()),
            Ty::Foreign(name, arguments) => Some(format!("{name}<{}>", list(arguments)?)),
            Ty::Tuple(parts) => Some(format!("({})", list(parts)?)),
            _ => None,
        }
    }

    /// Returns the item types of the channels in `ty`.
    pub(super) fn channel_items(&self, ty: &Ty) -> Vec<NameId> {
        let (name, args) = match ty {
            Ty::Foreign(name, args) => (name, args),
            Ty::Local(index, args) => (&self.types[*index].name, args),
            _ => return Vec::new(),
        };
        let items = |arg| match naming::is_channel(name) {
            true => self.carried_types(arg),
            false => self.channel_items(arg),
        };
        args.iter().flat_map(items).collect()
    }

    /// Whether a value of `ty` is a closure or a function pointer, or a container of them.
    pub(super) fn holds_function(&self, ty: &Ty) -> bool {
        let is_callable =
            |bounds: &[TraitRef]| bounds.iter().any(|bound| matches!(bound, TraitRef::Call(_)));
        match ty {
            Ty::Function(_) => true,
            Ty::Bound(bounds) => is_callable(bounds),
            Ty::Param(index) => is_callable(&self.params[*index].bounds),
            Ty::Foreign(_, parts) | Ty::Tuple(parts) => {
                parts.iter().any(|part| self.holds_function(part))
            }
            Ty::Unknown | Ty::Local(..) | Ty::Assoc(..) | Ty::Part(_) => false,
        }
    }
}

/// Returns the outline of a function without its steps.
pub(super) fn signature(
    tables: &Tables<'_>,
    function: &FnDef<'_>,
    body: Option<&syn::Block>,
    self_ty: Option<&Ty>,
) -> Outline {
    let local = |ty: &Ty| match ty {
        Ty::Local(index, _) => tables.type_id(*index),
        _ => None,
    };
    let self_type = self_ty.and_then(local);
    let output_name = match &function.output {
        Ty::Local(index, _) => &*tables.types[*index].name,
        Ty::Foreign(name, _) => name,
        _ => "",
    };
    let is_one_expression = body.is_some_and(|body| match &body.stmts[..] {
        [checks @ .., Stmt::Expr(expr, _)] if checks.iter().all(is_diagnostic) => !matches!(
            expr,
            Expr::Match(_) | Expr::If(_) | Expr::ForLoop(_) | Expr::While(_) | Expr::Loop(_)
        ),
        _ => false,
    });
    let name = function.signature.ident.to_string();
    let is_named_accessor = name.starts_with("get_") || name.starts_with("set_");
    Outline {
        blocks: vec![Block::default()],
        returns: tables.carried_types(&function.output),
        constructs: local(&function.output)
            .filter(|id| !function.has_self && Some(*id) == self_type),
        self_type,
        definition: body.map_or_else(TextRange::default, |body| {
            TextRange::new(
                function.signature.ident.span().end(),
                body.brace_token.span.close().end(),
            )
        }),
        body: body.map_or_else(TextRange::default, |body| {
            let braces = &body.brace_token.span;
            TextRange::new(braces.open().end(), braces.close().start())
        }),
        flag_parameters: flag_parameters(function),
        has_builder_shape: takes_self_by_value(function.signature)
            && !function.inputs.is_empty()
            && self_type.is_some()
            && local(&function.output) == self_type,
        condition: function.conditions.last().copied(),
        is_in_other_build: function.conditions.iter().any(|id| !tables.conditions[*id].is_default),
        first_input: function.inputs.first().and_then(local),
        is_predicate: matches!(output_name, "bool" | "Option"),
        returns_value: match &function.output {
            Ty::Tuple(parts) => {
                !parts.is_empty() && !parts.iter().any(|part| part.is_named("Result"))
            }
            _ => !matches!(output_name, "Result" | "bool"),
        },
        returns_error: naming::is_error_type(output_name),
        has_accessor_shape: function.has_self
            && is_one_expression
            && function.signature.asyncness.is_none()
            && (function.inputs.is_empty() || is_named_accessor),
        ..Outline::default()
    }
}

/// Whether a function takes a closure that it cannot keep or send: one without `Send` or a lifetime among its bounds.
pub(crate) fn borrows_closure(signature: &syn::Signature) -> bool {
    #[derive(Default)]
    struct Bounds {
        has_closure: bool,
        has_other: bool,
    }

    impl syn::visit::Visit<'_> for Bounds {
        fn visit_type_param_bound(&mut self, bound: &syn::TypeParamBound) {
            let syn::TypeParamBound::Trait(bound) = bound else { return self.has_other = true };
            let is_named = |name| bound.path.segments.last().is_some_and(|it| it.ident == name);
            self.has_closure |= ["Fn", "FnMut", "FnOnce"].into_iter().any(is_named);
            self.has_other |= is_named("Send") || is_named("Future");
        }
    }

    let mut bounds = Bounds::default();
    syn::visit::Visit::visit_signature(&mut bounds, signature);
    bounds.has_closure && !bounds.has_other
}

fn takes_self_by_value(signature: &syn::Signature) -> bool {
    signature.receiver().is_some_and(|receiver| matches!(receiver.kind, syn::ReceiverKind::Value))
}

/// Returns the name of each parameter of type `bool`, with its position from the last.
fn flag_parameters(function: &FnDef<'_>) -> Vec<(usize, String)> {
    let inputs = function.signature.inputs.iter().rev().zip(function.inputs.iter().rev());

    let mut flags = Vec::new();
    for (position, (input, ty)) in inputs.enumerate() {
        if let syn::FnArg::Typed(input) = input
            && let syn::Pat::Ident(name) = &*input.pat
            && ty.is_named("bool")
        {
            flags.push((position, name.ident.to_string()));
        }
    }
    flags
}

/// Whether a statement only logs or asserts.
fn is_diagnostic(statement: &Stmt) -> bool {
    let Stmt::Macro(call) = statement else { return false };
    call.mac
        .path
        .segments
        .last()
        .is_some_and(|last| naming::is_diagnostic_macro(&last.ident.to_string()))
}

/// Adds the structs, enums and variants of the source, and the item types of declared channels.
pub(super) fn add_data_types(tables: &Tables<'_>, outlines: &mut Outlines) {
    for (index, declared) in tables.types.iter().enumerate() {
        let Some(id) = tables.type_id(index) else { continue };
        let mut data = DataType::default();
        match declared.syntax {
            TypeSyntax::Struct(item) => {
                data.fields = field_ranges(&item.fields);
                add_fields(tables, index, item, outlines);
            }
            TypeSyntax::Enum(item) => {
                for variant in &item.variants {
                    let name = super::collect::ident_text(&variant.ident);
                    let (Some(variant_id), Some(fields)) =
                        (declared.names.get(&name), declared.variants.get(&name))
                    else {
                        continue;
                    };
                    let payload = match &fields[..] {
                        [(_, only)] => tables.carried_types(only).first().copied(),
                        _ => None,
                    };
                    let variant = DataType {
                        fields: field_ranges(&variant.fields),
                        enum_id: Some(id),
                        payload,
                        holds_function: fields.iter().any(|(_, ty)| tables.holds_function(ty)),
                        ..DataType::default()
                    };
                    outlines.data.insert(*variant_id, variant);
                    data.variants.push(*variant_id);
                }
            }
            TypeSyntax::Union(_) | TypeSyntax::Alias(_) => continue,
        }
        outlines.data.insert(id, data);
        outlines
            .channel_items
            .extend(declared.fields.iter().flat_map(|(_, ty)| tables.channel_items(ty)));
    }
    let inputs = tables.functions.iter().flat_map(|function| &function.inputs);
    outlines.channel_items.extend(inputs.flat_map(|ty| tables.channel_items(ty)));
    outlines.sent.extend(&outlines.channel_items);
}

/// Adds the named fields of the struct with this index.
fn add_fields(tables: &Tables<'_>, index: usize, item: &syn::ItemStruct, outlines: &mut Outlines) {
    let (declared, Some(owner)) = (&tables.types[index], tables.type_id(index)) else { return };
    let included = item.fields.iter().filter(|field| !super::cfg::is_excluded(&field.attrs));

    for (position, ident) in included.filter_map(|field| field.ident.as_ref()).enumerate() {
        let name = super::collect::ident_text(ident);
        let ty = declared.fields.iter().find(|(known, _)| *known == name);
        if let Some(id) = declared.names.get(format!(".{name}").as_str()) {
            let holds = ty.map(|(_, ty)| tables.carried_types(ty)).unwrap_or_default();
            outlines.fields.insert(*id, Field { owner, position, holds });
        }
    }
}

/// Returns the text between the separators of a field list.
fn field_ranges(fields: &syn::Fields) -> Vec<TextRange> {
    let (delimiters, list) = match fields {
        syn::Fields::Named(fields) => (&fields.brace_token.span, &fields.named),
        syn::Fields::Unnamed(fields) => (&fields.paren_token.span, &fields.unnamed),
        syn::Fields::Unit => return Vec::new(),
    };
    let mut start: LineColumn = delimiters.open().end();
    let mut ranges = Vec::with_capacity(list.len());
    for pair in list.pairs() {
        let separator = pair.punct().map_or(delimiters.close(), |comma| comma.spans[0]);
        if !super::cfg::is_excluded(&pair.value().attrs) {
            ranges.push(TextRange::new(start, separator.start()));
        }
        start = separator.end();
    }
    ranges
}
