//! Lists the other paths of items: re-exports and type aliases, such as `tokio::spawn`.

use serde::{Deserialize, Serialize};

use super::outline::NameId;
use super::tables::{Def, Namespace, Tables};
use super::ty::Ty;

/// A path, and the item that it stands for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Alias {
    /// From the crate: `tokio::spawn`. For a glob import, the importing module.
    pub path: String,
    pub target: Target,
}

/// The item that an alias stands for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Target {
    /// The path at which a function, a trait or a module is defined.
    Path(String),
    /// A type, whose methods may be defined in any module.
    Type(NameId),
}

/// Lists the imports and the types of all modules.
pub(super) fn collect(tables: &Tables<'_>) -> Vec<Alias> {
    let mut aliases = Vec::new();
    for (index, module) in tables.modules.iter().enumerate().filter(|(_, module)| !module.is_block)
    {
        for (name, defs) in &module.names {
            for def in defs.iter().filter(|def| matches!(def, Def::Use(_) | Def::Type(_))) {
                for target in targets(tables, index, def) {
                    aliases.push(Alias { path: format!("{}::{name}", module.path), target });
                }
            }
        }
        for glob in &module.globs {
            for target in targets(tables, index, &Def::Use(glob.clone())) {
                aliases.push(Alias { path: module.path.clone(), target });
            }
        }
    }
    aliases
}

/// Returns what a name of `module` stands for; an import may have a target in each namespace.
fn targets(tables: &Tables<'_>, module: usize, def: &Def) -> Vec<Target> {
    let path = match def {
        Def::Use(path) => {
            let spaces = [Namespace::Type, Namespace::Value].into_iter();
            let resolved = spaces.filter_map(|space| tables.resolve(module, path, space));
            return resolved.flat_map(|(def, _)| targets(tables, module, &def)).collect();
        }
        Def::Type(index) => {
            let Ty::Local(index, _) = tables.instantiate(*index, &[]) else { return Vec::new() };
            return tables.type_id(index).map(Target::Type).into_iter().collect();
        }
        Def::Module(index) => tables.modules[*index].path.clone(),
        Def::Function(index) => {
            let function = &tables.public_functions[*index];
            format!("{}::{}", function.module, function.name)
        }
        Def::Trait(index) => {
            let def = &tables.traits[*index];
            format!("{}::{}", tables.modules[def.module].path, def.name)
        }
        _ => return Vec::new(),
    };
    vec![Target::Path(path)]
}
