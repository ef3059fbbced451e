//! Symbol tables of all declarations in a source, cross-referenced by index.

use std::cell::RefCell;
use std::rc::Rc;

use foldhash::{HashMap, HashSet};

use super::alternatives::Alternative;
use super::cfg::{Condition, ConditionId};
use super::features::EnabledFeatures;
use super::macro_rules::Rules;
use super::manifest::Manifest;
use super::ty::{TraitRef, Ty};
use super::{Function, Name};

/// The definition that a name in a module resolves to.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Def {
    Module(usize),
    Type(usize),
    Trait(usize),
    Function(usize),
    /// A variant: its type, and its own name.
    Variant(usize, Rc<str>),
    Constant(usize),
    Macro(usize),
    /// A `use` import with its unresolved path.
    Use(Rc<[String]>),
    /// An external item, by its last path segment.
    Foreign(Rc<str>),
}

/// The Rust namespace in which a name is looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Namespace {
    Type,
    Value,
    Macro,
}

impl Def {
    pub(super) fn is_in_namespace(&self, space: Namespace) -> bool {
        match self {
            Def::Module(_) | Def::Trait(_) => space == Namespace::Type,
            // A tuple struct is a function as well.
            Def::Type(_) | Def::Variant(..) => space != Namespace::Macro,
            Def::Function(_) | Def::Constant(_) => space == Namespace::Value,
            Def::Macro(_) => space == Namespace::Macro,
            Def::Use(_) | Def::Foreign(_) => true,
        }
    }
}

/// A module, or the items inside of a function.
#[derive(Debug, Default)]
pub(super) struct Module {
    pub(super) parent: Option<usize>,
    pub(super) root: usize,
    /// From the crate: `shop::cart`.
    pub(super) path: String,
    /// Whether this is a block scope, which sees the enclosing names.
    pub(super) is_block: bool,
    pub(super) names: HashMap<Rc<str>, Vec<Def>>,
    pub(super) globs: Vec<Rc<[String]>>,
}

/// The type parameters in scope.
pub(super) type Generics = Vec<(String, usize)>;

/// A struct, enum, union or alias.
pub(super) struct TypeDef<'a> {
    pub(super) module: usize,
    pub(super) name: Rc<str>,
    pub(super) syntax: TypeSyntax<'a>,
    pub(super) params: Vec<usize>,
    /// Of a struct; those of a tuple struct are `0`, `1`.
    pub(super) fields: Fields,
    pub(super) variants: HashMap<Rc<str>, Fields>,
    pub(super) alias: Option<Ty>,
    /// Index of each name in the public graph: the type itself, `.field`, `Variant`.
    pub(super) names: HashMap<Rc<str>, usize>,
}

/// Fields with their types.
pub(super) type Fields = Vec<(Rc<str>, Ty)>;

#[derive(Clone, Copy)]
pub(super) enum TypeSyntax<'a> {
    Struct(&'a syn::ItemStruct),
    Enum(&'a syn::ItemEnum),
    Union(&'a syn::ItemUnion),
    Alias(&'a syn::ItemType),
}

/// A trait.
pub(super) struct TraitDef<'a> {
    pub(super) module: usize,
    pub(super) name: Rc<str>,
    pub(super) syntax: &'a syn::ItemTrait,
    /// The parameter that `Self` is in it.
    pub(super) self_param: usize,
    pub(super) generics: Generics,
    pub(super) methods: HashMap<Rc<str>, usize>,
    pub(super) assoc: HashMap<Rc<str>, Rc<[TraitRef]>>,
    /// The trait itself and its supertraits in the source, nearest first.
    pub(super) supertraits: Vec<usize>,
    /// Indices of its implementations.
    pub(super) impls: Vec<usize>,
}

/// An `impl`.
pub(super) struct ImplDef<'a> {
    pub(super) module: usize,
    pub(super) syntax: &'a syn::ItemImpl,
    pub(super) generics: Generics,
    pub(super) self_ty: Ty,
    pub(super) of_trait: Option<usize>,
    pub(super) conditions: Vec<ConditionId>,
    /// Whether it implements a trait for a pointer to another implementation: `Box<dyn Trait>`, or
    /// `&T` where `T: Trait`. Calls skip it.
    pub(super) is_forwarding: bool,
    pub(super) methods: HashMap<Rc<str>, usize>,
    /// Associated types, and the types of associated constants.
    pub(super) assoc: HashMap<Rc<str>, Ty>,
}

/// A generic parameter.
#[derive(Debug, Default)]
pub(super) struct ParamDef {
    pub(super) bounds: Rc<[TraitRef]>,
}

/// The owner of a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Module,
    Impl(usize),
    Trait(usize),
}

/// A function.
pub(super) struct FnDef<'a> {
    pub(super) module: usize,
    pub(super) owner: Owner,
    pub(super) signature: &'a syn::Signature,
    /// The index of its file.
    pub(super) file: usize,
    /// Its body, which is empty if the file has it among its `bodies`.
    pub(super) body: Option<&'a syn::Block>,
    pub(super) generics: Generics,
    /// The `cfg` conditions of the function and of the items around it, outermost first.
    pub(super) conditions: Vec<ConditionId>,
    pub(super) has_self: bool,
    /// Types of its arguments, without `self`.
    pub(super) inputs: Vec<Ty>,
    pub(super) output: Ty,
}

/// The lookup key for a type's methods.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum ReceiverKey {
    Local(usize),
    Foreign(Rc<str>),
    /// A type parameter: a blanket impl for every type that satisfies its bounds.
    Blanket,
}

/// A macro by example: the paths that it calls, and the macros that it uses.
#[derive(Debug, Default)]
pub(super) struct MacroDef {
    pub(super) module: usize,
    pub(super) calls: Vec<Vec<String>>,
    pub(super) macros: Vec<Vec<String>>,
    pub(super) rules: Rules,
}

/// A path in a module.
pub(super) type PathKey = (usize, Vec<String>, Namespace);

/// All tables.
#[derive(Default)]
pub(super) struct Tables<'a> {
    pub(super) modules: Vec<Module>,
    /// The root module of each crate, by its name and by that of its package.
    pub(super) crates: HashMap<String, usize>,
    /// The manifest of each root module.
    pub(super) manifests: HashMap<usize, &'a Manifest>,
    pub(super) conditions: Vec<Condition>,
    /// The names that are defined or imported under conditions, with their module; `*` for a glob.
    pub(super) conditional_names: Vec<(usize, Rc<str>, Def, Vec<ConditionId>)>,
    pub(super) alternatives: HashMap<usize, Rc<[Alternative]>>,
    pub(super) types: Vec<TypeDef<'a>>,
    pub(super) traits: Vec<TraitDef<'a>>,
    pub(super) impls: Vec<ImplDef<'a>>,
    pub(super) params: Vec<ParamDef>,
    pub(super) functions: Vec<FnDef<'a>>,
    pub(super) macros: Vec<MacroDef>,
    pub(super) constants: Vec<(usize, &'a syn::Type, Ty, usize)>,
    pub(super) methods: HashMap<ReceiverKey, HashMap<Rc<str>, Vec<usize>>>,
    pub(super) impls_of: HashMap<ReceiverKey, Vec<usize>>,
    /// All methods of a name, those that take `self`.
    pub(super) by_name: HashMap<Rc<str>, Vec<usize>>,
    /// All functions of a name in impls and traits that do not take `self`.
    pub(super) associated_by_name: HashMap<Rc<str>, Vec<usize>>,
    /// The items inside of a function's block.
    pub(super) blocks: HashMap<usize, usize>,
    /// Cache of resolved paths, with the number of remaining segments.
    pub(super) resolved: RefCell<HashMap<PathKey, Option<(Def, usize)>>>,
    /// Cache of whether a trait is in scope in a module.
    pub(super) traits_in_scope: RefCell<HashMap<(usize, usize), bool>>,
    /// Lookups visited while resolving the current path.
    pub(super) visited: RefCell<HashSet<(usize, Rc<str>, Namespace)>>,
    pub(super) names: Vec<Name>,
    /// The public form of each function, by index.
    pub(super) public_functions: Vec<Function>,
}

impl<'a> Tables<'a> {
    /// Returns the features of the crate that `module` belongs to.
    pub(super) fn features(&self, module: usize) -> &'a EnabledFeatures {
        &self.manifests[&self.modules[module].root].enabled
    }
}
