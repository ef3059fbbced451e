//! Writes rustdoc's types, bounds and generics as Rust source.

use rustdoc_types::{
    AssocItemConstraintKind, Crate, DynTrait, GenericArg, GenericArgs, GenericBound,
    GenericParamDef, GenericParamDefKind, Generics, Path, Term, TraitBoundModifier, Type,
    WherePredicate,
};

use crate::names::Names;

/// The context in which a type is written.
#[derive(Clone, Copy)]
pub(crate) struct Syntax<'a> {
    pub(crate) names: &'a Names<'a>,
    pub(crate) krate: &'a Crate,
    /// What to write for `Self`.
    pub(crate) this: &'a str,
    /// What to write for an elided lifetime, if it must be explicit.
    pub(crate) elided: Option<&'a str>,
}

/// Joins the non-empty `parts`.
pub(crate) fn join(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    parts.join(separator)
}

/// Returns `text` between `open` and `close`, or nothing if it is empty.
pub(crate) fn enclose(open: &str, text: &str, close: &str) -> String {
    if text.is_empty() { String::new() } else { format!("{open}{text}{close}") }
}

/// Stands in for syntax that the generator cannot write, so that the gap is a compile error.
fn unsupported(what: &str) -> String {
    format!("compile_error!(\"tests/api-pins cannot write {what}\")")
}

impl Syntax<'_> {
    pub(crate) fn ty(self, ty: &Type) -> String {
        match ty {
            Type::ResolvedPath(path) => self.path(path),
            Type::Generic(name) if name == "Self" => self.this.to_owned(),
            Type::Primitive(name) if name == "never" => "!".to_owned(),
            Type::Generic(name) | Type::Primitive(name) => name.clone(),
            Type::Tuple(types) if types.len() == 1 => format!("({},)", self.types(types)),
            Type::Tuple(types) => format!("({})", self.types(types)),
            Type::Slice(element) => format!("[{}]", self.ty(element)),
            Type::Array { type_, len } => format!("[{}; {len}]", self.ty(type_)),
            Type::ImplTrait(bounds) => format!("impl {}", self.bounds(bounds)),
            Type::DynTrait(object) => self.trait_object(object),
            Type::BorrowedRef { lifetime, is_mutable, type_ } => {
                let lifetime = lifetime.as_deref().or(self.elided).unwrap_or_default();
                let mutability = if *is_mutable { "mut " } else { "" };
                format!("&{}{mutability}{}", enclose("", lifetime, " "), self.referent(type_))
            }
            Type::FunctionPointer(pointer) => {
                let inputs: Vec<Type> = pointer.sig.inputs.iter().map(|it| it.1.clone()).collect();
                format!("fn{}", self.callable(&inputs, pointer.sig.output.as_ref()))
            }
            Type::QualifiedPath { name, args, self_type, trait_ } => {
                let owner = self.ty(self_type);
                let arguments = self.arguments(args.as_deref());
                match trait_.as_ref().filter(|path| !path.path.is_empty()) {
                    Some(path) => format!("<{owner} as {}>::{name}{arguments}", self.path(path)),
                    None => format!("{owner}::{name}{arguments}"),
                }
            }
            Type::RawPointer { .. } | Type::Pat { .. } | Type::Infer => unsupported("this type"),
        }
    }

    fn types(self, types: &[Type]) -> String {
        join(types.iter().map(|ty| self.ty(ty)), ", ")
    }

    /// Writes the type behind `&`, where a `+` needs parentheses.
    fn referent(self, ty: &Type) -> String {
        let text = self.ty(ty);
        if text.contains(" + ") { format!("({text})") } else { text }
    }

    fn trait_object(self, object: &DynTrait) -> String {
        let traits = object.traits.iter();
        let traits = traits.map(|it| self.binder(&it.generic_params) + &self.path(&it.trait_));
        let lifetime = object.lifetime.as_deref().map(|name| self.lifetime(name));
        format!("dyn {}", join(traits.chain(lifetime), " + "))
    }

    fn lifetime(self, name: &str) -> String {
        match self.elided {
            Some(explicit) if name == "'_" => explicit.to_owned(),
            _ => name.to_owned(),
        }
    }

    pub(crate) fn path(self, path: &Path) -> String {
        self.names.of(self.krate, path.id) + &self.arguments(path.args.as_deref())
    }

    /// Writes `(A, B) -> C`, which has its own scope of lifetime elision.
    fn callable(self, inputs: &[Type], output: Option<&Type>) -> String {
        let inner = Syntax { elided: None, ..self };
        format!("({}){}", inner.types(inputs), inner.output(output))
    }

    /// Writes a return type with its arrow.
    pub(crate) fn output(self, output: Option<&Type>) -> String {
        output.map(|ty| format!(" -> {}", self.ty(ty))).unwrap_or_default()
    }

    fn arguments(self, arguments: Option<&GenericArgs>) -> String {
        let (arguments, constraints) = match arguments {
            None => return String::new(),
            Some(GenericArgs::ReturnTypeNotation) => return "(..)".to_owned(),
            Some(GenericArgs::Parenthesized { inputs, output }) => {
                return self.callable(inputs, output.as_ref());
            }
            Some(GenericArgs::AngleBracketed { args, constraints }) => (args, constraints),
        };

        let arguments = arguments.iter().map(|argument| match argument {
            GenericArg::Lifetime(name) => self.lifetime(name),
            GenericArg::Type(ty) => self.ty(ty),
            GenericArg::Const(constant) => constant.expr.clone(),
            GenericArg::Infer => "_".to_owned(),
        });
        let constraints = constraints.iter().map(|constraint| match &constraint.binding {
            AssocItemConstraintKind::Equality(Term::Type(ty)) => {
                format!("{} = {}", constraint.name, self.ty(ty))
            }
            AssocItemConstraintKind::Equality(Term::Constant(_)) => unsupported("this constraint"),
            AssocItemConstraintKind::Constraint(bounds) => {
                format!("{}: {}", constraint.name, self.bounds(bounds))
            }
        });
        enclose("<", &join(arguments.chain(constraints), ", "), ">")
    }

    pub(crate) fn bounds(self, bounds: &[GenericBound]) -> String {
        let bounds = bounds.iter().map(|bound| match bound {
            GenericBound::TraitBound { trait_, generic_params, modifier } => {
                let maybe = if *modifier == TraitBoundModifier::Maybe { "?" } else { "" };
                format!("{}{maybe}{}", self.binder(generic_params), self.path(trait_))
            }
            GenericBound::Outlives(name) => self.lifetime(name),
            // A pin has other generic parameters than its function, and captures all of them.
            GenericBound::Use(_) => String::new(),
        });
        join(bounds, " + ")
    }

    fn binder(self, parameters: &[GenericParamDef]) -> String {
        enclose("for", &self.parameters(parameters), " ")
    }

    /// Declares generic parameters with their bounds, lifetimes first.
    pub(crate) fn parameters(self, parameters: &[GenericParamDef]) -> String {
        let mut declared = Vec::new();
        for parameter in parameters {
            let name = &parameter.name;
            declared.push(match &parameter.kind {
                GenericParamDefKind::Lifetime { outlives } => {
                    format!("{name}{}", enclose(": ", &outlives.join(" + "), ""))
                }
                // The parameter behind an `impl Trait` argument.
                GenericParamDefKind::Type { is_synthetic: true, .. } => continue,
                GenericParamDefKind::Type { bounds, .. } => {
                    format!("{name}{}", enclose(": ", &self.bounds(bounds), ""))
                }
                GenericParamDefKind::Const { type_, .. } => {
                    format!("const {name}: {}", self.ty(type_))
                }
            });
        }

        declared.sort_by_key(|parameter| !parameter.starts_with('\''));
        enclose("<", &join(declared, ", "), ">")
    }

    pub(crate) fn where_clause(self, generics: &Generics) -> String {
        let predicates = generics.where_predicates.iter().map(|predicate| match predicate {
            WherePredicate::BoundPredicate { type_, bounds, generic_params } => {
                let binder = self.binder(generic_params);
                format!("{binder}{}: {}", self.ty(type_), self.bounds(bounds))
            }
            WherePredicate::LifetimePredicate { lifetime, outlives } => {
                format!("{lifetime}: {}", outlives.join(" + "))
            }
            WherePredicate::EqPredicate { .. } => unsupported("an equality predicate"),
        });
        enclose(" where ", &join(predicates, ", "), "")
    }
}
