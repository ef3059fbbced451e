//! Writes the code that uses each public item in every way that its declaration allows.
//!
//! | item | its pin |
//! |---|---|
//! | path | imports it |
//! | function | calls it from a function with the released signature |
//! | struct | writes a literal if callers can, and otherwise reads each field |
//! | enum | constructs each variant, and matches without a wildcard if callers can |
//! | trait | calls each method, and implements the required ones |
//! | trait implementation | returns the type as `impl Trait` |
//! | constant | checks its type, and its value if that is a name |

use rustdoc_types::{
    Attribute, Enum, Function, GenericParamDef, GenericParamDefKind, Generics, Id, Impl, ItemEnum,
    StructKind, Trait, Type, VariantKind,
};

use crate::docs::Definition;
use crate::exports::{Export, is_promised};
use crate::names::{Names, use_declarations};
use crate::syntax::{Syntax, enclose, join};

/// What the pins call. A raw pointer, unlike a reference, is not subject to deref coercion.
const HELPERS: &str = "fn _any<T>() -> T { unreachable!() }\nfn _is<T: ?Sized>(_: *const T) {}\n";

/// Traits that are unstable, or that say nothing to a caller.
const UNPINNED_TRAITS: [&str; 5] =
    ["Drop", "Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"];

/// The name of a lifetime that the original elides and its pin cannot.
const ELIDED: &str = "'this";

const NO_GENERICS: Generics = Generics { params: Vec::new(), where_predicates: Vec::new() };

/// Returns the pins of `exports`.
pub(crate) fn write<'a>(exports: &[Export<'a>], names: &'a Names<'a>) -> String {
    let mut text = format!("{HELPERS}\n");
    for declaration in use_declarations(exports.iter().map(Export::path)) {
        text += &block(&[declaration]);
    }

    let mut pinned = Vec::new();
    for export in exports {
        let Some(definition) = export.definition else { continue };
        if pinned.contains(&definition) {
            continue;
        }
        pinned.push(definition);

        let syntax = Syntax { names, krate: definition.krate, this: "Self", elided: None };
        text += &block(&item(syntax, definition, &export.path()));
    }
    text
}

/// Puts pins into a scope of their own.
fn block(pins: &[String]) -> String {
    match pins {
        [] => String::new(),
        [pin] => format!("const _: () = {{ {pin} }};\n"),
        _ => format!("const _: () = {{\n    {}\n}};\n", pins.join("\n    ")),
    }
}

fn item(syntax: Syntax<'_>, item: Definition<'_>, path: &str) -> Vec<String> {
    match &item.item.inner {
        ItemEnum::Function(function) => vec![call(syntax, path, function, &NO_GENERICS)],
        ItemEnum::Constant { type_, const_ } => vec![constant(syntax, path, type_, &const_.expr)],
        ItemEnum::Static(it) => vec![constant(syntax, path, &it.type_, "")],
        // A generic alias omits the bounds of its target; the functions that use it pin it.
        ItemEnum::TypeAlias(alias) if turbofish(&alias.generics).is_empty() => {
            let body = format!("_is::<{}>(this)", syntax.ty(&alias.type_));
            vec![shape(syntax, item, &alias.generics, &body)]
        }
        ItemEnum::Struct(it) => {
            let mut pins = implementations(syntax, item, &it.generics, &it.impls);
            let body = fields(syntax, item, &it.kind);
            if !body.is_empty() {
                pins.insert(0, shape(syntax, item, &it.generics, &body));
            }
            pins
        }
        ItemEnum::Enum(it) => {
            let mut pins = vec![shape(syntax, item, &it.generics, &variants(syntax, item, it))];
            pins.extend(implementations(syntax, item, &it.generics, &it.impls));
            pins
        }
        ItemEnum::Trait(it) => trait_methods(syntax, item, it),
        // Modules and macros are pinned by their paths.
        _ => Vec::new(),
    }
}

fn constant(syntax: Syntax<'_>, path: &str, ty: &Type, value: &str) -> String {
    let ty = syntax.ty(ty);

    // Attribute and metric names are promised; sentences are not.
    if ty == "&str" && value.starts_with('"') && value.is_ascii() && !value.contains(' ') {
        return format!("assert!(matches!(str::as_bytes({path}), b{value}));");
    }
    format!("let _: &{ty} = &{path};")
}

/// Returns the name of a type or trait with its own generic parameters as arguments.
fn generic_name(syntax: Syntax<'_>, item: Definition<'_>, generics: &Generics) -> String {
    let arguments = join(generics.params.iter().map(|parameter| parameter.name.clone()), ", ");
    syntax.names.of(syntax.krate, item.item.id) + &enclose("<", &arguments, ">")
}

/// Writes a function in whose `body` `this` refers to a value of the type `item`.
fn shape(syntax: Syntax<'_>, item: Definition<'_>, generics: &Generics, body: &str) -> String {
    let parameters = syntax.parameters(&generics.params);
    let this = generic_name(syntax, item, generics);
    format!(
        "fn _shape{parameters}(this: &mut {this}){} {{ {body} }}",
        syntax.where_clause(generics)
    )
}

/// A public field of a struct or variant.
struct Field {
    name: String,
    ty: String,
}

fn public_fields(syntax: Syntax<'_>, owner: Definition<'_>, ids: &[Id]) -> Vec<Field> {
    let mut fields = Vec::new();
    for member in owner.members(ids).filter(|member| is_promised(member.item)) {
        if let ItemEnum::StructField(ty) = &member.item.inner {
            fields.push(Field { name: member.name().to_owned(), ty: syntax.ty(ty) });
        }
    }
    fields
}

fn is_exhaustive(item: Definition<'_>) -> bool {
    !item.item.attrs.contains(&Attribute::NonExhaustive)
}

/// Writes a struct literal, which also works for tuple and unit structs and for variants.
fn literal(name: &str, fields: &[Field]) -> String {
    let values = fields.iter().map(|field| format!("{}: _any::<{}>()", field.name, field.ty));
    format!("*this = {name} {{{}}}", enclose(" ", &join(values, ", "), " "))
}

fn fields(syntax: Syntax<'_>, item: Definition<'_>, kind: &StructKind) -> String {
    let (ids, has_private) = match kind {
        StructKind::Unit => (Vec::new(), false),
        StructKind::Tuple(ids) => (ids.iter().flatten().copied().collect(), ids.contains(&None)),
        StructKind::Plain { fields, has_stripped_fields } => (fields.clone(), *has_stripped_fields),
    };
    let fields = public_fields(syntax, item, &ids);

    if is_exhaustive(item) && !has_private && fields.len() == ids.len() {
        return literal(&syntax.names.of(syntax.krate, item.item.id), &fields);
    }
    join(fields.iter().map(|field| format!("_is::<{}>(&this.{});", field.ty, field.name)), " ")
}

fn variants(syntax: Syntax<'_>, item: Definition<'_>, declaration: &Enum) -> String {
    let owner = syntax.names.of(syntax.krate, item.item.id);
    let mut arms = Vec::new();
    for member in item.members(&declaration.variants).filter(|member| is_promised(member.item)) {
        let ItemEnum::Variant(variant) = &member.item.inner else { continue };
        let name = format!("{owner}::{}", member.name());
        let ids = match &variant.kind {
            VariantKind::Plain => {
                arms.push(format!("{name} => {{}}"));
                continue;
            }
            VariantKind::Tuple(ids) => ids.iter().flatten().copied().collect(),
            VariantKind::Struct { fields, .. } => fields.clone(),
        };

        let fields = public_fields(syntax, member, &ids);
        if is_exhaustive(member) {
            arms.push(format!("{name} {{ .. }} => {}", literal(&name, &fields)));
            continue;
        }
        for field in fields {
            arms.push(format!("{name} {{ {}: it, .. }} => _is::<{}>(it)", field.name, field.ty));
        }
    }

    if !is_exhaustive(item) || arms.len() < declaration.variants.len() {
        arms.push("_ => {}".to_owned());
    }
    format!("match this {{ {} }}", arms.join(", "))
}

/// Pins the methods, associated constants and trait implementations of a type.
fn implementations(
    syntax: Syntax<'_>,
    item: Definition<'_>,
    declared: &Generics,
    ids: &[Id],
) -> Vec<String> {
    let mut pins = Vec::new();
    let mut groups: Vec<TraitGroup<'_>> = Vec::new();
    for member in item.members(ids).filter(|member| is_promised(member.item)) {
        let ItemEnum::Impl(block) = &member.item.inner else { continue };
        if block.trait_.is_none() {
            pins.extend(inherent_items(syntax, member, block));
            continue;
        }

        let Some(bound) = trait_bound(syntax, member, block) else { continue };

        // The implementations of auto traits omit the bounds that the type declares.
        let mut generics = block.generics.clone();
        if block.is_synthetic {
            generics.params = declared.params.clone();
            generics.where_predicates.extend(declared.where_predicates.iter().cloned());
        }

        match groups.iter_mut().find(|it| *it.ty == block.for_ && it.generics == generics) {
            Some(group) => group.bounds.push(bound),
            None => groups.push(TraitGroup { ty: &block.for_, generics, bounds: vec![bound] }),
        }
    }

    pins.extend(groups.iter().enumerate().map(|(number, group)| group.pin(syntax, number)));
    pins
}

/// The traits that one type implements under the same conditions.
struct TraitGroup<'a> {
    ty: &'a Type,
    generics: Generics,
    bounds: Vec<String>,
}

impl TraitGroup<'_> {
    fn pin(&self, syntax: Syntax<'_>, number: usize) -> String {
        let syntax = Syntax { elided: Some(ELIDED), ..syntax };
        let signature =
            format!("(this: {}) -> impl {}", syntax.ty(self.ty), self.bounds.join(" + "));
        function(syntax, &format!("_traits{number}"), self.generics.clone(), &signature, "this")
    }
}

/// Returns the bound that `block` satisfies, with its associated types, if it is worth a pin.
fn trait_bound(syntax: Syntax<'_>, item: Definition<'_>, block: &Impl) -> Option<String> {
    let path = block.trait_.as_ref()?;
    if block.is_negative || block.blanket_impl.is_some() || UNPINNED_TRAITS.contains(&&*path.path) {
        return None;
    }

    let syntax = Syntax { elided: Some(ELIDED), ..syntax };
    let this = syntax.ty(&block.for_);
    let syntax = Syntax { this: &this, ..syntax };
    let mut bound = syntax.path(path);
    for member in item.members(&block.items) {
        if let ItemEnum::AssocType { type_: Some(ty), generics, .. } = &member.item.inner
            && generics.params.is_empty()
        {
            let constraint = format!("{} = {}", member.name(), syntax.ty(ty));
            bound = match bound.strip_suffix('>') {
                Some(open) => format!("{open}, {constraint}>"),
                None => format!("{bound}<{constraint}>"),
            };
        }
    }

    // A conversion from or to a type that users cannot name is internal.
    (this != "_" && !bound.contains("<_>")).then_some(bound)
}

fn inherent_items(syntax: Syntax<'_>, item: Definition<'_>, block: &Impl) -> Vec<String> {
    // `Self` must mean one type throughout a signature, so its anonymous lifetimes get names.
    let mut this = syntax.ty(&block.for_);
    let mut generics = block.generics.clone();
    while this.contains("'_") {
        let name = format!("'l{}", generics.params.len());
        this = this.replacen("'_", &name, 1);
        generics.params.push(lifetime_parameter(name));
    }
    let syntax = Syntax { this: &this, ..syntax };

    let mut pins = Vec::new();
    for member in item.members(&block.items).filter(|member| is_promised(member.item)) {
        let path = format!("<{this}>::{}", member.name());
        match &member.item.inner {
            ItemEnum::Function(method) => pins.push(call(syntax, &path, method, &generics)),
            ItemEnum::AssocConst { type_, .. } => pins.push(constant(syntax, &path, type_, "")),
            _ => {}
        }
    }
    pins
}

/// Calls each method through a type parameter, and implements the trait with only its required items.
fn trait_methods(syntax: Syntax<'_>, item: Definition<'_>, declaration: &Trait) -> Vec<String> {
    let name = generic_name(syntax, item, &declaration.generics);
    let mut generics = declaration.generics.clone();
    let kind = GenericParamDefKind::Type { bounds: Vec::new(), default: None, is_synthetic: false };
    generics.params.push(GenericParamDef { name: format!("This: {name}"), kind });

    let mut pins = Vec::new();
    let mut required = Vec::new();
    for member in item.members(&declaration.items) {
        let path = format!("This::{}", member.name());
        match &member.item.inner {
            ItemEnum::Function(method) => {
                if is_promised(member.item) {
                    pins.push(call(Syntax { this: "This", ..syntax }, &path, method, &generics));
                }
                if !method.has_body {
                    required.push(required_method(syntax, member.name(), method));
                }
            }
            ItemEnum::AssocType { generics, .. } => {
                let parameters = syntax.parameters(&generics.params);
                let bounds = syntax.where_clause(generics);
                required.push(format!(
                    "type {}{parameters} = {path}{parameters}{bounds};",
                    member.name()
                ));
            }
            _ => {}
        }
    }

    // The `where` clause assumes the released supertraits, so that a new one is an error.
    let parameters = syntax.parameters(&generics.params);
    let supertraits = enclose(" where Self: ", &syntax.bounds(&declaration.bounds), "");
    pins.push("struct Implementor<This>(This);".to_owned());
    pins.push(format!(
        "impl{parameters} {name} for Implementor<This>{supertraits} {{ {} }}",
        required.join(" ")
    ));
    if declaration.is_dyn_compatible {
        pins.push(format!("fn _object(_: &dyn {name}) {{}}"));
    }
    pins
}

fn required_method(syntax: Syntax<'_>, name: &str, method: &Function) -> String {
    let inputs = method.sig.inputs.iter().map(|(name, ty)| format!("{name}: {}", syntax.ty(ty)));
    let output = syntax.output(method.sig.output.as_ref());
    let signature = format!("({}){output}", join(inputs, ", "));

    // An opaque return type needs a concrete type behind it.
    let body =
        if output.starts_with(" -> impl Iterator") { "std::iter::empty()" } else { "_any()" };
    function(syntax, name, method.generics.clone(), &signature, body)
}

/// Writes a function with the signature of `callee` that passes its arguments to `path`.
fn call(syntax: Syntax<'_>, path: &str, callee: &Function, outer: &Generics) -> String {
    let mut generics = outer.clone();
    generics.params.extend(callee.generics.params.iter().cloned());
    generics.where_predicates.extend(callee.generics.where_predicates.iter().cloned());

    // Elided lifetimes in the result of a method are those of `&self`; a free function must say so.
    let borrows_self = matches!(
        callee.sig.inputs.first(),
        Some((name, Type::BorrowedRef { lifetime: None, .. })) if name == "self"
    );
    let explicit = Syntax { elided: borrows_self.then_some(ELIDED), ..syntax };
    let output = explicit.output(callee.sig.output.as_ref());

    let mut inputs = Vec::new();
    let mut arguments = Vec::new();
    for (argument, (name, ty)) in ('a'..).zip(&callee.sig.inputs) {
        let syntax = if name == "self" && output.contains(ELIDED) { explicit } else { syntax };
        inputs.push(format!("{argument}: {}", syntax.ty(ty)));
        arguments.push(argument.to_string());
    }

    let (qualifier, suffix) = match &callee.header {
        header if header.is_async => ("async ", ".await"),
        header if header.is_const => ("const ", ""),
        _ => ("", ""),
    };
    let name = path.rsplit("::").next().unwrap_or(path);
    let signature = format!("({}){output}", inputs.join(", "));
    let body = format!("{path}{}({}){suffix}", turbofish(&callee.generics), arguments.join(", "));
    format!("{qualifier}{}", function(syntax, name, generics, &signature, &body))
}

/// Passes on the type parameters of a function, as in `::<A, B>`.
fn turbofish(generics: &Generics) -> String {
    let types = generics.params.iter().filter(|parameter| {
        matches!(parameter.kind, GenericParamDefKind::Type { is_synthetic: false, .. })
    });
    enclose("::<", &join(types.map(|parameter| parameter.name.clone()), ", "), ">")
}

fn lifetime_parameter(name: String) -> GenericParamDef {
    GenericParamDef { name, kind: GenericParamDefKind::Lifetime { outlives: Vec::new() } }
}

/// Writes a function, and declares [`ELIDED`] if its `signature` uses it.
fn function(
    syntax: Syntax<'_>,
    name: &str,
    mut generics: Generics,
    signature: &str,
    body: &str,
) -> String {
    if signature.contains(ELIDED) {
        generics.params.push(lifetime_parameter(ELIDED.to_owned()));
    }

    let parameters = syntax.parameters(&generics.params);
    format!("fn {name}{parameters}{signature}{} {{ {body} }}", syntax.where_clause(&generics))
}
