//! Lists the names that a node of a hand-written chart may stand for, the most specific first.

use raftlens_import::internal::ChartNode;
use raftlens_render::internal::letters;

use super::model::{ModelRole, WrittenChart, has_class};

/// The classes by which an author declares that a node is an item of the source.
const ITEM_CLASSES: [&str; 4] = ["function", "variable", "struct", "case"];
/// Keywords and operators that a label may have before a path, in the order of Rust's grammar.
const BEFORE_PATH: [&str; 11] = [
    "if ", "!", "pub ", "async ", "fn ", "trait ", "struct ", "enum ", "self.", "Self::", "crate::",
];
/// Maximum number of words of one label that are looked up. A label names its step at its start.
const MAX_WORDS: usize = 8;
/// Minimum length of an ID that is looked up beside a label, in bytes. Shorter ones only number the nodes.
const MIN_ID: usize = 3;

/// The names of one node.
#[derive(Debug, Default)]
pub(super) struct Names {
    pub(super) all: Vec<Name>,
    /// The name that must exist for the node to be right, if it is written as code.
    pub(super) claim: Option<Claim>,
    /// Whether its attributes or a comment say which item it is, so that its label does not count.
    pub(super) is_declared: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Name {
    pub(super) text: String,
    /// Whether a match may be a coincidence, as that of an ID or of one word of a sentence. It can confirm an
    /// edge, and never contradicts one.
    pub(super) is_weak: bool,
}

/// An identifier or a path that a node shows.
#[derive(Clone, Debug)]
pub(super) struct Claim {
    pub(super) path: String,
    /// Whether its form leaves no doubt that it is code: `a::b`, `a()` or `a_b`.
    pub(super) is_code: bool,
}

impl Names {
    pub(super) fn new(chart: &WrittenChart, node: usize) -> Names {
        let (declared, written) = (&chart.chart.nodes[node], &chart.nodes[node]);
        let mut names = Names::default();
        if written.role == ModelRole::Ignored {
            return names;
        }

        if let Some(binding) = &written.binding {
            names.is_declared = true;
            names.add_label(binding);
            return names;
        }

        let identity = code_name(declared);
        if is_item(declared, written.label.is_empty())
            || identity.contains("::") && path(identity).is_some()
        {
            names.is_declared = true;
            names.add(identity, false);
            names.claim = Some(Claim { path: identity.to_owned(), is_code: true });
            return names;
        }

        let Some(first_line) = written.label.first() else {
            names.add_label(&declared.name);
            names.add(identity, !has_several_words(identity));
            return names;
        };

        // `Lease_inspect` with the label `inspect` says more than that label.
        let [id_letters, label_letters] =
            [identity, first_line].map(|name| String::from_iter(letters(name)));
        if id_letters.len() > label_letters.len() && id_letters.ends_with(&label_letters) {
            names.add(identity, !identity.contains('_'));
        }

        names.add(&written.label.join(" "), false);
        names.add_label(first_line);
        for word in written.label.iter().flat_map(|line| code_words(line)).take(MAX_WORDS) {
            names.add(word, true);
        }

        // A label such as `parse_header checks the magic` starts with the name of its step.
        if names.claim.is_none() && !first_line.contains('=') {
            names.claim =
                without_number(first_line).split(' ').next().and_then(path).filter(|it| it.is_code);
        }

        // An ID such as `C` or `start` says less than a label that is written as code.
        let has_code = names.claim.as_ref().is_some_and(|claim| claim.is_code);
        if has_several_words(identity) || !has_code && identity.len() >= MIN_ID {
            names.add(identity, has_code || !has_several_words(identity));
        }
        names
    }

    fn add_label(&mut self, label: &str) {
        self.add(label, false);
        let label = without_number(label);
        self.add(label, false);

        let Some(claim) = path(label) else { return };
        self.add(&claim.path, false);
        if let Some((_, method)) = claim.path.rsplit_once('.').filter(|_| claim.is_code) {
            self.add(method, true);
        }
        self.claim = Some(claim);
    }

    fn add(&mut self, text: &str, is_weak: bool) {
        if letters(text).next().is_some() && self.all.iter().all(|name| name.text != text) {
            self.all.push(Name { text: text.to_owned(), is_weak });
        }
    }
}

/// Returns a node's name in the code, by its attributes.
pub(crate) fn code_name(node: &ChartNode) -> &str {
    let name = node.code.as_deref().unwrap_or(&node.id);

    // A call tree numbers the nodes that share a name.
    name.split(" #").next().unwrap_or(name)
}

/// Returns the Rust file that a node links to.
pub(super) fn linked_file(node: &ChartNode) -> Option<&str> {
    let file = node.url.as_deref()?.split('#').next()?;
    (file.ends_with(".rs") && !file.contains("://")).then_some(file)
}

/// Whether the attributes of a node declare it an item of the source, and say which.
fn is_item(node: &ChartNode, shows_name: bool) -> bool {
    let has_item_class = ITEM_CLASSES.iter().any(|class| has_class(node, class));
    let has_identity = node.id != node.name || shows_name || node.title == node.name;
    node.code.is_some() || has_identity && (has_item_class || linked_file(node).is_some())
}

pub(crate) fn last_segment(path: &str) -> &str {
    path.rsplit([':', '.']).next().unwrap_or(path)
}

pub(super) fn is_snake_case(name: &str) -> bool {
    name.trim_matches('_').contains('_')
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_')
}

/// Whether an ID is too specific to match by chance, as `load_config` and `LoadConfig` are.
fn has_several_words(id: &str) -> bool {
    let mut pairs = id.chars().zip(id.chars().skip(1));
    is_snake_case(id) || pairs.any(|(one, next)| one.is_lowercase() && next.is_uppercase())
}

/// Returns a label without the number of its step, as in `2. parse`.
fn without_number(label: &str) -> &str {
    let rest = label.trim_start_matches(|it: char| it.is_ascii_digit());
    match rest.strip_prefix(['.', ')', ':']) {
        Some(rest) if rest.starts_with(' ') && rest.len() + 1 < label.len() => rest.trim_start(),
        _ => label,
    }
}

/// Returns the path of a label that is one identifier, path or call, such as `if !self.is_merging()`.
fn path(label: &str) -> Option<Claim> {
    let mut text = label.trim_matches('`');
    for prefix in BEFORE_PATH {
        text = text.strip_prefix(prefix).unwrap_or(text);
    }
    text = text.trim_end_matches([';', '?']).trim_end_matches(".await");

    let (path, arguments) = match text.split_once('(') {
        Some((path, rest)) => (path, Some(rest.split(" -> ").next()?.strip_suffix(')')?)),
        None => (text, None),
    };

    // People write a module as its file, and a crate as its manifest does.
    let path = path.replace(".rs::", "::");
    let path = &match path.split_once("::") {
        Some((first, rest)) => format!("{}::{rest}", first.replace('-', "_")),
        None => path,
    };
    if !is_path(path) || arguments.is_some_and(|arguments| arguments.contains(").")) {
        return None;
    }

    // Prose has brackets too, as in `file(s)`.
    let is_call = arguments.is_some_and(|it| matches!(it, "" | ".." | "...") || path.contains('_'));
    let is_code = is_call || path.contains("::") || is_snake_case(path) || label.contains("self.");
    Some(Claim { path: path.to_owned(), is_code })
}

fn is_path(text: &str) -> bool {
    let is_identifier = |part: &str| {
        part.starts_with(|first: char| first.is_alphabetic() || first == '_')
            && part.chars().all(|it| it.is_alphanumeric() || it == '_')
    };
    text.split("::").flat_map(|part| part.split('.')).all(is_identifier)
}

/// Iterates over the words of a line that are written as code.
fn code_words(line: &str) -> impl Iterator<Item = &str> {
    let is_separator = |it: char| !it.is_alphanumeric() && !matches!(it, '_' | ':');

    line.split_inclusive(is_separator).filter_map(move |part| {
        let word = part.trim_end_matches(is_separator).trim_matches(':');
        let is_code = word.contains("::") || is_snake_case(word) || part.ends_with('(');
        (is_code && is_path(word)).then_some(word)
    })
}

/// Returns the match of the first name that has only one, or else the first ambiguous match. A later name can
/// choose among the candidates of an earlier one, and cannot overrule them.
pub(super) fn best_match<T: PartialEq>(matches: impl Iterator<Item = Match<T>>) -> Match<T> {
    let mut ambiguous: Option<Match<T>> = None;
    for found in matches.filter(|found| !found.items.is_empty()) {
        let fits = |earlier: &Match<T>| found.items.iter().all(|it| earlier.items.contains(it));
        if found.is_ambiguous() {
            ambiguous.get_or_insert(found);
        } else if ambiguous.as_ref().is_none_or(fits) {
            return found;
        }
    }
    ambiguous.unwrap_or_default()
}

/// The functions or the operations that a node stands for.
#[derive(Clone, Debug)]
pub(super) struct Match<T> {
    pub(super) items: Vec<T>,
    /// The distinct steps among them, by their names.
    pub(super) steps: Vec<String>,
    pub(super) is_weak: bool,
}

impl<T> Default for Match<T> {
    fn default() -> Self {
        Match { items: Vec::new(), steps: Vec::new(), is_weak: false }
    }
}

impl<T> Match<T> {
    pub(super) fn new(items: Vec<T>, step: impl Fn(&T) -> String, is_weak: bool) -> Match<T> {
        let steps = std::collections::BTreeSet::from_iter(items.iter().map(step));
        Match { items, steps: Vec::from_iter(steps), is_weak }
    }

    pub(super) fn is_ambiguous(&self) -> bool {
        self.steps.len() > 1
    }

    /// Whether it is one step, beyond doubt.
    pub(super) fn is_certain(&self) -> bool {
        self.steps.len() == 1 && !self.is_weak
    }
}

/// Keeps the items that pass a test, if any does. Returns whether any does.
pub(super) fn prefer<T>(items: &mut Vec<T>, test: impl Fn(&T) -> bool) -> bool {
    let has_any = items.iter().any(&test);
    if has_any {
        items.retain(test);
    }
    has_any
}
