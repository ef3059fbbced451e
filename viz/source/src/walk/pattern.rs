//! Patterns: their bindings, the types of those, and the items that they reference.

use syn::{Member, Pat};

use super::{Walker, line, path_line};
use crate::collect::ident_text;
use crate::std_types;
use crate::tables::{Def, Fields, Namespace};
use crate::ty::{Substitutions, Ty};

impl Walker<'_, '_> {
    /// Binds the names in `pat`, matched against a value of type `ty`.
    pub(super) fn bind(&mut self, pat: &Pat, ty: &Ty) {
        match pat {
            Pat::Ident(pat) => {
                // The name of a unit struct, variant or constant is not a variable.
                let name = ident_text(&pat.ident);
                let path = [name.to_string()];
                let is_upper = name.starts_with(char::is_uppercase);
                if is_upper && pat.subpat.is_none() {
                    match self.tables.resolve(self.module, &path, Namespace::Value) {
                        Some((Def::Variant(owner, variant), [])) => {
                            self.record_mention(owner, &variant, line(pat.ident.span()));
                            return;
                        }
                        Some((Def::Constant(_) | Def::Type(_), [])) => return,
                        _ => {}
                    }
                }
                if let Some((_, inner)) = &pat.subpat {
                    self.bind(inner, ty);
                }
                self.variables.push((name, ty.clone()));
                self.declare_variable();
            }
            Pat::Type(pat) => {
                let annotated = self.tables.lower(&pat.ty, self.scope());
                let ty = merge_types(&annotated, ty);
                self.bind(&pat.pat, &ty);
            }
            Pat::Reference(pat) => self.bind(&pat.pat, ty),
            Pat::Paren(pat) => self.bind(&pat.pat, ty),
            Pat::Guard(pat) => {
                self.bind(&pat.pat, ty);
                self.expr(&pat.guard);
            }
            Pat::Or(pat) => {
                // All alternatives bind the same names; the first gives the best types.
                for case in pat.cases.iter().rev() {
                    self.bind(case, ty);
                }
            }
            Pat::Tuple(pat) => {
                let rest = pat.elems.iter().position(|element| matches!(element, Pat::Rest(_)));
                let parts = self.tuple_fields(ty);
                for (at, inner) in pat.elems.iter().enumerate() {
                    let at = from_end(at, rest, pat.elems.len(), parts.len());
                    let ty = parts.get(at).cloned().unwrap_or(unknown_part(ty));
                    self.bind(inner, &ty);
                }
            }
            Pat::Slice(pat) => {
                let item = match ty {
                    Ty::Unknown => Ty::Unknown,
                    ty => std_types::item_type(ty),
                };
                for inner in &pat.elems {
                    match inner {
                        Pat::Ident(rest) if rest.subpat.is_some() => self.bind(inner, ty),
                        inner => self.bind(inner, &item),
                    }
                }
            }
            Pat::TupleStruct(pat) => {
                let at = path_line(&pat.path);
                let fields = self.fields_of_path(&pat.path, ty, at);
                let rest = pat.elems.iter().position(|element| matches!(element, Pat::Rest(_)));
                for (at, inner) in pat.elems.iter().enumerate() {
                    let ty = match &fields {
                        Some(fields) => {
                            let at = from_end(at, rest, pat.elems.len(), fields.len());
                            fields.get(at).map_or(Ty::Unknown, |(_, ty)| ty.clone())
                        }
                        None => unknown_part(ty),
                    };
                    self.bind(inner, &ty);
                }
            }
            Pat::Struct(pat) => {
                let at = path_line(&pat.path);
                let fields = self.fields_of_path(&pat.path, ty, at);
                for field in &pat.fields {
                    let name = match &field.member {
                        Member::Named(name) => ident_text(name),
                        Member::Unnamed(index) => index.index.to_string().as_str().into(),
                    };
                    let known = fields.as_ref().and_then(|fields| {
                        fields.iter().find(|(known, _)| *known == name).map(|(_, ty)| ty.clone())
                    });
                    self.destructured_field(ty, &name, &field.pat, at);
                    self.bind(&field.pat, &known.unwrap_or(unknown_part(ty)));
                }
            }
            Pat::Path(pat) => {
                let at = path_line(&pat.path);
                if pat.qself.is_none() {
                    self.fields_of_path(&pat.path, ty, at);
                }
            }
            Pat::Macro(pat) => {
                self.macro_call(&pat.mac);
            }
            Pat::Const(_) | Pat::Lit(_) | Pat::Range(_) | Pat::Rest(_) | Pat::Wild(_) => {}
            _ => {}
        }
    }

    /// Adds the step that reads a field in `let Self { name, .. } = self`.
    fn destructured_field(&mut self, ty: &Ty, name: &str, pattern: &Pat, line: u32) {
        if let Ty::Local(index, _) = self.unwrap_wrappers(ty)
            && let Some(id) = self.tables.types[index].names.get(format!(".{name}").as_str())
            && !matches!(pattern, Pat::Wild(_))
        {
            self.field_step(*id, line);
        }
    }

    fn tuple_fields(&self, ty: &Ty) -> Vec<Ty> {
        match self.tables.normalize(ty) {
            Ty::Tuple(parts) => parts.to_vec(),
            Ty::Foreign(name, args) if super::super::lookup::is_wrapper(&name) => {
                args.first().map(|inner| self.tuple_fields(inner)).unwrap_or_default()
            }
            _ => Vec::new(),
        }
    }

    /// The fields of the struct or variant that a pattern names, as those of a value of type `ty`.
    fn fields_of_path(&mut self, path: &syn::Path, ty: &Ty, at: u32) -> Option<Fields> {
        let names = self.segments(path);
        let last = names.last()?.clone();
        let Some((owner, fields)) = self.struct_or_variant(&names, at) else {
            let (name, payload) = ("0".into(), std_types::variant_payload(ty, &last)?);
            return Some(vec![(name, payload)]);
        };
        let known: Substitutions = match self.unwrap_wrappers(ty) {
            Ty::Local(index, args) if index == owner => {
                self.tables.types[owner].params.iter().copied().zip(args.iter().cloned()).collect()
            }
            _ => Substitutions::new(),
        };
        Some(fields.iter().map(|(name, ty)| (name.clone(), ty.substitute(&known))).collect())
    }

    /// Returns the type inside any wrappers.
    pub(super) fn unwrap_wrappers(&self, ty: &Ty) -> Ty {
        match ty {
            Ty::Foreign(name, args) if super::super::lookup::is_wrapper(name) => {
                args.first().map_or(Ty::Unknown, |inner| self.unwrap_wrappers(inner))
            }
            Ty::Assoc(..) => self.tables.normalize(ty),
            other => other.clone(),
        }
    }

    /// Resolves a path to a struct or variant with its type and fields, and records the reference.
    pub(super) fn struct_or_variant(
        &mut self,
        names: &[String],
        at: u32,
    ) -> Option<(usize, Fields)> {
        let (first, rest) = names.split_first()?;
        let found = match (first.as_str(), &self.self_ty) {
            ("Self", Some(Ty::Local(index, _))) => match rest {
                [] => Def::Type(*index),
                [variant, ..] => Def::Variant(*index, variant.as_str().into()),
            },
            _ => match self.tables.resolve(self.module, names, Namespace::Type)? {
                (def, []) => def,
                _ => return None,
            },
        };
        match found {
            Def::Type(index) => {
                // An alias may stand for a struct.
                if let Some(Ty::Local(index, _)) = self.tables.types[index].alias {
                    return Some((index, self.tables.types[index].fields.clone()));
                }
                self.record_mention(index, "", at);
                Some((index, self.tables.types[index].fields.clone()))
            }
            Def::Variant(index, variant) => {
                self.record_mention(index, &variant, at);
                Some((index, self.tables.types[index].variants.get(&variant)?.clone()))
            }
            _ => None,
        }
    }
}

/// Maps element `at` of a pattern with `..` at `rest` to an index among a value's `count` elements.
fn from_end(at: usize, rest: Option<usize>, parts: usize, count: usize) -> usize {
    match rest {
        Some(rest) if at > rest => (count + at).saturating_sub(parts),
        _ => at,
    }
}

/// Returns the type of a component of a value for which only `ty` is known.
pub(super) fn unknown_part(ty: &Ty) -> Ty {
    if !ty.is_unknown() && ty.is_opaque() { ty.external_part() } else { Ty::Unknown }
}

/// Fills the gaps in a written type from the inferred one.
pub(super) fn merge_types(annotated: &Ty, found: &Ty) -> Ty {
    match (annotated, found) {
        (Ty::Unknown, found) => found.clone(),
        (Ty::Local(a, left), Ty::Local(b, right)) if a == b && left.len() == right.len() => {
            Ty::Local(*a, left.iter().zip(right.iter()).map(|(a, b)| merge_types(a, b)).collect())
        }
        (Ty::Foreign(a, left), Ty::Foreign(b, right)) => {
            if left.len() == 2 && matches!(right.first(), Some(Ty::Tuple(_))) {
                // A map that pairs are collected into.
                let Some(Ty::Tuple(pair)) = right.first() else { return annotated.clone() };
                let filled = left.iter().zip(pair.iter()).map(|(a, b)| merge_types(a, b));
                return Ty::Foreign(a.clone(), filled.collect());
            }
            if matches!(&**a, "Option" | "Result") && a != b {
                // The collected items may be `Result`s of the wanted type.
                let inner = right.first().map(|item| item.argument(0)).unwrap_or(Ty::Unknown);
                let inner = Ty::foreign("Vec", [inner]);
                let filled = left.iter().enumerate().map(|(at, arg)| match at {
                    0 => merge_types(arg, &inner),
                    _ => arg.clone(),
                });
                return Ty::Foreign(a.clone(), filled.collect());
            }
            let fill = |(at, arg): (usize, &Ty)| match right.get(at) {
                Some(found) => merge_types(arg, found),
                None => arg.clone(),
            };
            Ty::Foreign(a.clone(), left.iter().enumerate().map(fill).collect())
        }
        (Ty::Tuple(left), Ty::Tuple(right)) if left.len() == right.len() => {
            Ty::Tuple(left.iter().zip(right.iter()).map(|(a, b)| merge_types(a, b)).collect())
        }
        (annotated, _) => annotated.clone(),
    }
}
