//! Names the nodes and clusters of a chart of spans, so that they are short and none reads like another,
//! and finds the operations that a user means by such a name.

use std::collections::{HashMap, HashSet};

use raftlens_model::read_stages::StageRole;
use raftlens_model::{Span, Value};
use raftlens_render::internal::{FlowNode, NodeKind, is_same_route, is_same_statement, letters};

use super::contexts::{ContextId, ContextTree, Operation};
use crate::call_tree::names::similar_names;
use crate::call_tree::names::{CALLS, WILDCARDS, is_path_named, matches};
use crate::span_source::Placement;

use raftlens_model::internal::pod_names::workload;

use raftlens_render::internal::has_same_words;

/// Maximum length of a node's title, in characters: half a page.
const MAX_TITLE: usize = 60;
/// The characters at the start of a long name that stay, even if others have them too.
const KEPT_START: usize = 26;
/// A qualified name loses its package beyond this many characters: a third of a page.
const MAX_QUALIFIED: usize = 40;
/// Maximum length of a module as the title of a cluster, in characters: the width of a large node.
const MAX_MODULE: usize = 26;

/// Some operations for each name.
pub(super) type ExactNames = HashMap<String, HashSet<usize>>;

/// Returns the cluster of an operation. Among several services, each is one cluster. Within one, the
/// modules or types are.
pub(super) fn owner(operation: &Operation, has_services: bool) -> Vec<String> {
    if !operation.node.owner.is_empty() {
        return operation.node.owner.clone();
    }

    let name = match has_services || operation.module.is_empty() {
        true => operation.service.as_str(),
        false => short_module(&operation.module),
    };
    if name.is_empty() { Vec::new() } else { vec![name.to_owned()] }
}

/// Returns what stands before the title of an operation outside its cluster, as in `Peer::` or `auth: `.
pub(super) fn qualifier(operation: &Operation, title: &str, has_services: bool) -> String {
    let Operation { node, module, service, .. } = operation;
    let service =
        if has_services && !service.is_empty() { format!("{service}: ") } else { String::new() };
    let inner = match node.owner.last() {
        Some(owner) => owner,
        None if has_services => "",
        None => module.rsplit([':', '.', '\\']).next().unwrap_or_default(),
    };

    // A value or a branch is no member of the type whose function records it.
    if inner.is_empty() || operation.outer.is_some() {
        return service;
    }

    // Only the name of a function makes a path with it. Any other name speaks for itself.
    let is_inner_span =
        matches!(&operation.placement, Placement::Found(words) if words.function.is_none());
    if is_inner_span || !title.chars().all(|it| it.is_alphanumeric() || it == '_') {
        let lacks_type = !node.owner.is_empty() && !title.contains(inner);
        return if lacks_type { format!("{service}{inner}: ") } else { service };
    }

    // A source is Rust, even if the directory that names its crate has a dot.
    let is_dotted = module.contains('.') && !matches!(operation.placement, Placement::Found(_));
    format!("{service}{inner}{}", if is_dotted { "." } else { "::" })
}

/// Returns the database that an operation calls, unless its title or its service is named after that.
pub(super) fn database(operation: &Operation, title: &str) -> Option<String> {
    let name = operation.database.as_ref()?;
    let is_named =
        title.to_lowercase().contains(&name.to_lowercase()) || operation.service == *name;
    (!is_named).then(|| shortened(name, 0))
}

/// Returns the key of each `{key}` in an author's name.
pub(super) fn placeholders(name: &str) -> impl Iterator<Item = &str> {
    name.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

/// Replaces each `{key}` in a name by that attribute of a span. Returns `None` if the span lacks one.
pub(super) fn filled(template: &str, span: &Span) -> Option<String> {
    let mut pieces = template.split('{');
    let mut name = pieces.next()?.to_owned();
    for piece in pieces {
        let (key, after) = piece.split_once('}')?;
        match span.attribute(key)? {
            Value::Int(number) => name += &number.to_string(),
            Value::Bool(flag) => name += &flag.to_string(),
            other => name += other.as_str()?,
        }
        name += after;
    }
    Some(name)
}

/// Returns the outer part of a long Rust module, or the type at the end of a long Java or PHP name.
pub(super) fn short_module(module: &str) -> &str {
    if module.len() <= MAX_MODULE {
        return module;
    }

    let ends: Vec<usize> = module.match_indices("::").map(|(at, _)| at).collect();
    match ends.iter().rfind(|end| **end <= MAX_MODULE).or(ends.first()) {
        Some(end) => &module[..*end],
        None => module.rsplit(['.', '\\']).next().unwrap_or(module),
    }
}

/// Whether a user's name means an operation of a tree. A name that the outline has for some operations means
/// only those, although it is also a pattern.
pub(super) fn means(tree: &ContextTree, operation: usize, name: &str) -> bool {
    if name.contains(WILDCARDS)
        && let Some(own) = tree.exact_names.get_or_init(|| exact_names(tree.operations())).get(name)
    {
        return own.contains(&operation);
    }

    let own = &tree.operations()[operation];
    is_operation(own, name) || is_other_spelling(own, name) && has_no_other_meaning(tree, name)
}

/// Whether a name is not that of an operation, a module, a service, a queue or a state, and cannot be that of a
/// branch. The branches of a chunk are not known yet when its steps are chosen.
fn has_no_other_meaning(tree: &ContextTree, name: &str) -> bool {
    let is_known = |other: &Operation| is_operation(other, name) || is_owner(other, name);
    let is_queue = |id: ContextId| tree.queue_name(id) == Some(name);

    name.contains([' ', '_', '/'])
        && !tree.operations().iter().any(is_known)
        && !(0..tree.node_count()).any(is_queue)
        && tree.source.as_ref().is_none_or(|source| source.0.reader(&[]).state(name).is_none())
}

/// Whether a name is that of an operation as people write it: in other case and separators, after its type or
/// service, as a route, or as a statement with its table.
pub(super) fn is_other_spelling(operation: &Operation, name: &str) -> bool {
    let Operation { node, table, .. } = operation;
    let title = &node.title;
    if is_same_route(name, title)
        || table.as_ref().is_some_and(|it| is_same_statement(name, title, it))
    {
        return true;
    }

    // In a pattern or a path of callers, the separators have a meaning.
    if name.contains(WILDCARDS) || name.contains(['>', '=', '&', '|', '!']) {
        return false;
    }

    let is_member =
        |(owner, own): (&str, &str)| letters(name).eq(letters(owner).chain(letters(own)));
    letters(name).next().is_some() && members(operation).into_iter().any(is_member)
}

/// Returns the pairs of an owner, which may be empty, and a name that together spell an operation.
pub(super) fn members(operation: &Operation) -> [(&str, &str); 7] {
    let Operation { node, module, service, .. } = operation;
    let title = node.title.as_str();

    // A span may have its type, its package or its RPC service in its name.
    let method = title.rsplit(['.', '/']).next().filter(|_| !title.contains(' ')).unwrap_or(title);
    let in_type =
        title.rsplit_once('/').and_then(|(path, _)| path.rsplit('.').next()).unwrap_or("");
    let module = module.rsplit([':', '.', '\\']).next().unwrap_or("");

    [
        ("", title),
        ("", &node.identity),
        ("", operation.recorded_name()),
        ("", method),
        (module, title),
        (service, title),
        (in_type, method),
    ]
}

/// Iterates over the services, types and modules of an operation, after which a hand-written frame may be named.
pub(super) fn frames(operation: &Operation) -> impl Iterator<Item = &str> {
    let Operation { node, module, service, .. } = operation;
    let in_name = node.identity.rsplit([':', '.', '/']).filter(|part| !part.is_empty()).nth(1);

    let owners = node.owner.iter().map(String::as_str).chain(in_name);
    owners.chain([service, workload(service)]).chain(module.split([':', '.', '\\']))
}

/// Whether the title of a frame in a hand-written chart names the service, type or module of an operation.
pub fn is_frame(operation: &Operation, title: &str) -> bool {
    frames(operation).any(|frame| has_same_words(title, frame))
}

/// Iterates over the forms of a long title without its package, its signature or its directory.
pub(super) fn short_titles(title: &str) -> impl Iterator<Item = String> {
    let without_package = without_package(title).map(str::to_owned);
    [without_package, without_signature(title), without_directory(title)].into_iter().flatten()
}

/// Returns the operations whose own names have wildcards, by each form of those names.
fn exact_names(operations: &[Operation]) -> ExactNames {
    let mut names = ExactNames::new();
    for (index, (operation, printed)) in operations.iter().zip(arguments(operations)).enumerate() {
        let title = &operation.node.title;
        for name in [printed, argument(title), title.clone()] {
            if name.contains(WILDCARDS) {
                names.entry(name).or_default().insert(index);
            }
        }
    }
    names
}

/// Whether a name or a pattern fits an operation: as a chart writes it, or with or without its module.
pub(super) fn is_operation(operation: &Operation, name: &str) -> bool {
    let Operation { node, module, .. } = operation;
    if is_node(node, name)
        || matches(name, operation.recorded_name())
        || operation.renamed_from.as_ref().is_some_and(|own| matches(name, own))
        || short_titles(&node.title).any(|title| title == name)
    {
        return true;
    }

    // The span of a stage, such as `route`, is drawn by its function unless a source says which name it has.
    let is_placed = matches!(operation.placement, Placement::Found(_));
    if !is_placed && operation.site.name == name && StageRole::of(name).is_some() {
        return true;
    }

    if let Some((name, line)) = name.strip_suffix(')').and_then(|name| name.rsplit_once(" (line "))
    {
        return line.parse().ok() == node.line && is_operation(operation, name);
    }
    if let Some((name, input)) = name.strip_suffix(')').and_then(|name| name.split_once('('))
        && input_of(operation) == Some(input)
    {
        return is_operation(operation, name);
    }
    name.rsplit_once("::").is_some_and(|(path, function)| {
        let outer = module.strip_suffix(path);
        is_node(node, function)
            && outer.is_some_and(|it| it.is_empty() || it.ends_with([':', '.', '\\']))
    })
}

/// Returns the type of the first parameter of an operation's function, if a source says it.
fn input_of(operation: &Operation) -> Option<&str> {
    let Placement::Found(words) = &operation.placement else { return None };
    words.input.as_deref()
}

/// Whether a user's name is that of a node, with or without its type.
fn is_node(node: &FlowNode, name: &str) -> bool {
    is_path_named(&node.identity, name) || matches(name, &node.title)
}

/// Whether a user's name means an operation, or its module or service.
pub(super) fn is_part(tree: &ContextTree, operation: usize, name: &str) -> bool {
    means(tree, operation, name)
        || !name.is_empty() && is_owner(&tree.operations()[operation], name)
}

/// Whether a user's name means a context itself, and not its module or service.
pub(super) fn is_step(tree: &ContextTree, id: ContextId, name: &str) -> bool {
    means(tree, tree.contexts[id].operation, name)
        || name.contains(CALLS) && is_context(tree, id, name)
}

/// Whether a user's name means a context. `a > b` means `b` only where `a` is its caller.
pub(super) fn is_context(tree: &ContextTree, id: ContextId, name: &str) -> bool {
    if is_part(tree, tree.contexts[id].operation, name) {
        return true;
    }

    let Some((outer, own)) = name.rsplit_once(CALLS) else { return false };
    let Some(caller) = tree.contexts[id].caller else { return false };

    // A branch is no caller, so a name may leave it out.
    let is_branch = tree.operation(caller).node.kind == NodeKind::Case;
    let above_branch = if is_branch { tree.contexts[caller].caller } else { None };
    means(tree, tree.contexts[id].operation, own)
        && [caller].into_iter().chain(above_branch).any(|caller| is_context(tree, caller, outer))
}

/// Returns the names of operations, modules and services that are most like `name`.
pub(super) fn similar(operations: &[Operation], name: &str) -> Vec<String> {
    let all = operations.iter().flat_map(|one| [&*one.service, &one.module, &one.node.identity]);
    similar_names(name, all.filter(|name| !name.is_empty()))
}

/// Whether a user's name means a cluster that an operation may be in.
pub(super) fn is_owner(operation: &Operation, name: &str) -> bool {
    let inner = operation.module.strip_prefix(name);

    operation.service == name
        || operation.node.owner.iter().any(|owner| owner == name)
        || short_module(&operation.module) == name
        || inner.is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// Returns a title for each of some distinct operations.
pub(super) fn titles(operations: &[&Operation]) -> Vec<String> {
    let full = qualified(operations);

    // In sorted order, the name that is most like another is next to it.
    let mut sorted: Vec<&str> = full.iter().map(String::as_str).collect();
    sorted.sort();
    sorted.dedup();

    let mut ends: HashMap<String, usize> = HashMap::new();
    for name in &sorted {
        *ends.entry(shortened(name, 0)).or_default() += 1;
    }

    let mut short: HashMap<&str, String> = HashMap::new();
    let mut taken = HashSet::new();
    for (at, name) in sorted.iter().enumerate() {
        let neighbours =
            [at.checked_sub(1), Some(at + 1)].into_iter().filter_map(|at| sorted.get(at?));
        let shared = neighbours
            .map(|other| name.chars().zip(other.chars()).take_while(|(a, b)| a == b).count());

        // The end of a path or a qualified name says the most.
        let by_end = shortened(name, 0);
        let is_path = !name.contains(' ') && ends[&by_end] == 1;
        let is_distinct = is_path
            || ends[&by_end] == 1 && without_directory(name).is_some()
            || without_signature(name).is_some();
        let mut title =
            if is_distinct { by_end } else { shortened(name, shared.max().unwrap_or(0).max(1)) };
        if !taken.insert(title.clone()) {
            title = format!("{title} #{}", at + 1);
        }
        short.insert(name, title);
    }
    full.iter().map(|name| short[name.as_str()].clone()).collect()
}

/// Returns, for each of some distinct operations, a name that `--show`, `--hide` and `--root` take as it is.
pub(super) fn arguments(operations: &[Operation]) -> Vec<String> {
    let titles = titles(&Vec::from_iter(operations));
    let names = operations.iter().zip(titles).map(|(operation, title)| {
        let choices = [title, shortened(&operation.node.title, 0)].map(|name| argument(&name));
        let short = choices.into_iter().find(|name| is_operation(operation, name));
        short.unwrap_or_else(|| argument(&operation.node.title))
    });
    names.collect()
}

/// Puts a wildcard for what an option would split at or trim, and for what a terminal would not print.
pub(super) fn argument(name: &str) -> String {
    let inner = name.trim();
    let [start, end] = [name.starts_with(inner), name.ends_with(inner)]
        .map(|is_kept| if is_kept { "" } else { "*" });
    format!("{start}{}{end}", inner.replace(|it: char| it == ',' || it.is_control(), "*"))
}

/// Returns the titles, with the module, the parameter or else the line of those that have a namesake in their service.
fn qualified(operations: &[&Operation]) -> Vec<String> {
    let mut names: Vec<String> = operations.iter().map(|one| one.node.title.clone()).collect();

    let with_module = |name: &str, one: &Operation| match one.module.rsplit([':', '.', '\\']).next()
    {
        Some(module) if !module.is_empty() && !name.starts_with(module) => {
            format!("{module}::{name}")
        }
        _ => name.to_owned(),
    };
    let with_crate = |name: &str, one: &Operation| match one.module.split_once("::") {
        Some((first, _)) => format!("{first}::{name}"),
        None => name.to_owned(),
    };
    let with_input = |name: &str, one: &Operation| match input_of(one) {
        Some(input) => format!("{name}({input})"),
        None => name.to_owned(),
    };
    let with_line = |name: &str, one: &Operation| match one.node.line {
        Some(line) => format!("{name} (line {line})"),
        None => name.to_owned(),
    };

    for qualify in
        [&with_module as &dyn Fn(&str, &Operation) -> String, &with_crate, &with_input, &with_line]
    {
        let mut namesakes: HashMap<_, Vec<usize>> = HashMap::new();
        for (at, one) in operations.iter().enumerate() {
            namesakes
                .entry((&one.service, &one.node.owner, names[at].clone()))
                .or_default()
                .push(at);
        }

        for group in namesakes.into_values().filter(|group| group.len() > 1) {
            let longer: Vec<String> =
                group.iter().map(|at| qualify(&names[*at], operations[*at])).collect();
            if longer.iter().any(|name| *name != longer[0]) {
                group.iter().zip(longer).for_each(|(at, name)| names[*at] = name);
            }
        }
    }
    names
}

/// Shortens a long name that ends in its source location, as `load (/usr/lib/json/io.py:7)` does.
fn without_directory(name: &str) -> Option<String> {
    let (function, path) =
        name.strip_suffix(')').filter(|_| name.len() > MAX_TITLE)?.rsplit_once(" (")?;
    let (_, file) = path.rsplit_once(['/', '\\'])?;
    file.rsplit_once(':')?.1.parse::<u32>().ok()?;

    Some(format!("{function} ({file})")).filter(|title| title.chars().count() <= MAX_TITLE)
}

/// Shortens a long signature, such as `bool __cdecl Input::onKey(class Key &, int) const`, to its function.
fn without_signature(name: &str) -> Option<String> {
    let (head, parameters) = name.split_once('(').filter(|_| name.len() > MAX_TITLE)?;
    let (_, qualifiers) = parameters.rsplit_once(')')?;

    // The function follows the last space outside the brackets of a template.
    let mut depth = 0;
    let start = head.rfind(|it: char| {
        depth += i32::from(it == '>') - i32::from(it == '<');
        it == ' ' && depth == 0
    });
    let (types, function) = head.split_at(start.map_or(0, |at| at + 1));

    // A query or a sentence may end in brackets too.
    let is_function = function.ends_with(|it: char| it.is_alphanumeric() || it == '_' || it == '>')
        && (function.contains("::")
            || types.matches(' ').count() <= 2 && !types.starts_with(char::is_uppercase))
        && qualifiers.chars().all(|it| it.is_ascii_lowercase() || it == ' ' || it == '&');

    // A long one loses the arguments of its templates, and then its namespaces.
    let mut depth = 0;
    let mut function = function.trim_start_matches(['*', '&']).to_owned();
    if function.len() > MAX_TITLE {
        function.retain(|it| {
            depth += i32::from(it == '<') - i32::from(it == '>');
            depth == 0 && it != '>'
        });
    }
    while let Some((_, inner)) = function.split_once("::").filter(|_| function.len() > MAX_TITLE) {
        function = inner.to_owned();
    }
    (is_function && function.len() <= MAX_TITLE).then(|| format!("{function}(…)"))
}

/// Shortens a long `package.Service/Method` or `package.Class.method` to its last parts.
fn without_package(name: &str) -> Option<&str> {
    let (package, rest) = name.split_at(name.find(char::is_uppercase)?);
    let is_package =
        package.ends_with('.') && !package.trim_start_matches('/').contains([' ', '/']);
    (is_package && name.len() > MAX_QUALIFIED && rest.len() <= MAX_TITLE).then_some(rest)
}

/// Shortens a long name at separators. If another name has its first `shared` characters too, it keeps its
/// start and the word in which they differ. Otherwise it loses its package or its directory, or its middle.
pub(super) fn shortened(name: &str, shared: usize) -> String {
    if shared == 0
        && let Some(short) = without_package(name)
            .map(str::to_owned)
            .or_else(|| without_directory(name))
            .or_else(|| without_signature(name))
    {
        return short;
    }
    let letters: Vec<char> = name.chars().collect();
    if letters.len() <= MAX_TITLE {
        return name.to_owned();
    }

    let slack = KEPT_START / 3;
    let after_start = (KEPT_START - 2..KEPT_START + slack).chain((1..KEPT_START).rev());
    let start_end = first_cut(&letters, after_start).unwrap_or(KEPT_START);

    let room = MAX_TITLE - start_end - 2;
    let last_part = letters.len() - room;
    let mut from = first_cut(&letters, last_part..letters.len()).unwrap_or(last_part);
    if (start_end..from).contains(&shared) {
        let before = (shared.saturating_sub(room - 1).max(start_end)..=shared).rev();
        from = first_cut(&letters, before).unwrap_or(shared);
    }

    let mut to = letters.len();
    if from < last_part {
        to = first_cut(&letters, (shared + 1..=from + room).rev()).unwrap_or(from + room);
    }

    let gap = if from > start_end { "…" } else { "" };
    let end = if to < letters.len() { "…" } else { "" };
    let [start, part] = [&letters[..start_end], &letters[from..to]].map(String::from_iter);
    format!("{start}{gap}{part}{end}")
}

/// Returns the first of some positions at which a word begins: after a separator or, failing that, within
/// an identifier in snake case or camel case.
fn first_cut(
    letters: &[char],
    mut positions: impl Iterator<Item = usize> + Clone,
) -> Option<usize> {
    let is_in_word = |at: usize| letters[at].is_alphanumeric() || letters[at] == '_';
    let after_separator = positions.clone().find(|at| !is_in_word(at - 1) && is_in_word(*at));

    after_separator.or_else(|| {
        positions.find(|at| {
            letters[at - 1] == '_' || letters[at - 1].is_lowercase() && letters[*at].is_uppercase()
        })
    })
}

/// Returns the words with which all names begin, if they say anything.
pub(super) fn common_start<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut start = names.next()?;
    for name in names {
        let differs = start.char_indices().zip(name.chars()).find(|((_, one), other)| one != other);
        let end = differs.map_or(start.len().min(name.len()), |((at, _), _)| at);
        start = &start[..end];
    }

    let end = start.rfind([' ', '/', '.', ':', '_'])?;
    Some(&start[..=end]).filter(|start| (4..=MAX_TITLE).contains(&start.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn titles_of(names: &[(&str, &str)]) -> Vec<String> {
        let mut all = vec![Operation::default(); names.len()];
        for (line, (operation, (module, name))) in (1..).zip(all.iter_mut().zip(names)) {
            (operation.module, operation.node.title) = ((*module).to_owned(), (*name).to_owned());
            operation.node.line = Some(line);
        }
        titles(&Vec::from_iter(&all))
    }

    #[test]
    fn long_names_keep_the_word_in_which_they_differ() {
        let columns = "id, created_at, updated_at, deleted_at, tenant_id, region, owner";
        let rest = "WHERE tenant_id = ? AND deleted_at IS NULL ORDER BY created_at";
        let [orders, users] =
            ["orders", "users"].map(|table| format!("SELECT {columns} FROM {table} {rest}"));

        let titles = titles_of(&[("", &orders), ("", &users)]);
        assert!(titles[0].starts_with("SELECT id") && titles[0].contains("…orders"), "{titles:?}");
        assert!(
            titles[1].contains("…users") && titles[1].chars().count() <= MAX_TITLE,
            "{titles:?}"
        );
    }

    #[test]
    fn a_long_name_gives_up_its_directory_before_its_function() {
        let name = "Template.render_block (/home/app/.venv/lib/site-packages/pages/template.py:88)";
        assert_eq!(titles_of(&[("", name)]), ["Template.render_block (template.py:88)"]);
    }

    #[test]
    fn an_operation_is_found_by_each_name_that_a_chart_gives_it() {
        let mut operation = Operation::default();
        operation.module = "farm::barn".to_owned();
        operation.node.identity = "open the door".to_owned();
        operation.node.line = Some(7);

        for name in ["open the door", "barn::open the door", "open*door (line 7)", "open…"] {
            assert!(is_operation(&operation, name), "{name}");
        }
        for name in ["open", "arn::open the door", "open the door (line 8)", "*gate", "barn"] {
            assert!(!is_operation(&operation, name), "{name}");
        }
    }

    #[test]
    fn namesakes_get_their_module_or_their_line() {
        let titles = titles_of(&[
            ("farm::barn", "new"),
            ("farm::silo", "new"),
            ("farm", "open"),
            ("farm", "open"),
        ]);
        assert_eq!(titles, ["barn::new", "silo::new", "open (line 3)", "open (line 4)"]);
    }
}
