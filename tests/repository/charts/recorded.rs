//! Finds every span and event that `core` can record, with its cluster.
//!
//! It scans for calls of the macros in `core/src/trace/spans.rs` and of `tracing::info_span!`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use proc_macro2::{TokenStream, TokenTree};

use crate::tidy::rust_files;

/// A span or event in the source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Recorded {
    /// For example `Peer::inspect`.
    pub(crate) identity: String,
    /// Its clusters, outermost first, joined by `/`.
    pub(crate) owner: String,
    /// False for an event. Only calls of spans are measured.
    pub(crate) is_span: bool,
}

const SPANS: [&str; 5] =
    ["stage_span", "lean_stage_span", "function_span", "enter_function", "round_span"];
const TRACING_SPANS: [&str; 2] = ["info_span", "trace_span"];
const EVENTS: [&str; 3] = ["case", "variable", "record"];

/// Returns everything that the sources of `core` record.
pub(crate) fn core_records() -> BTreeSet<Recorded> {
    let mut files = rust_files();
    files.retain(|(name, _)| name.starts_with("core/src/"));

    // A type may be defined next to the file that records it.
    let mut by_directory: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for (name, source) in &files {
        by_directory.entry(Path::new(name).parent()).or_default().extend(titles(source));
    }

    // The macros themselves record nothing.
    let mut found = BTreeSet::new();
    for (name, source) in files.iter().filter(|(name, _)| !name.ends_with("/spans.rs")) {
        found.extend(in_source(source, &by_directory[&Path::new(name).parent()]));
    }
    found
}

/// Returns what one file records. Computed titles come from the file itself or, if it has none,
/// from its siblings.
fn in_source(source: &str, beside: &[String]) -> Vec<Recorded> {
    let own = titles(source);
    let titles = if own.is_empty() { beside } else { &own };

    let mut found = Vec::new();
    for window in flattened(source.parse().unwrap()).windows(3) {
        let [name, TokenTree::Punct(mark), TokenTree::Group(group)] = window else { continue };
        if mark.as_char() != '!' {
            continue;
        }

        let (name, arguments) = (name.to_string(), flattened(group.stream()));
        let texts: Vec<String> = arguments.iter().filter_map(text).collect();
        if SPANS.contains(&name.as_str()) {
            assert!(texts.len() >= 3, "{name}! without name, owner and function: {group}");
            found.push(recorded(&texts[2], &texts[1], true));
        } else if TRACING_SPANS.contains(&name.as_str()) {
            let fields = field(&arguments, "name").zip(field(&arguments, "owner"));
            found.extend(fields.map(|(identity, owner)| recorded(&identity, &owner, true)));
        } else if EVENTS.contains(&name.as_str()) {
            match text(&arguments[0]) {
                Some(title) => found.push(recorded(&title, &texts[1], false)),
                None => found.extend(titles.iter().map(|title| recorded(title, &texts[0], false))),
            }
        }
    }
    found
}

fn recorded(identity: &str, owner: &str, is_span: bool) -> Recorded {
    Recorded { identity: identity.to_owned(), owner: owner.to_owned(), is_span }
}

/// Returns all tokens in source order, each group before its contents.
fn flattened(stream: TokenStream) -> Vec<TokenTree> {
    let mut tokens = Vec::new();
    for token in stream {
        tokens.push(token.clone());
        if let TokenTree::Group(group) = token {
            tokens.extend(flattened(group.stream()));
        }
    }
    tokens
}

/// Returns the value of a string literal.
fn text(token: &TokenTree) -> Option<String> {
    syn::parse2::<syn::LitStr>(token.clone().into()).ok().map(|literal| literal.value())
}

/// Returns the string given to a field: `key = "..."`, or `... .key = "..."`.
fn field(arguments: &[TokenTree], key: &str) -> Option<String> {
    arguments.windows(3).find_map(|window| match window {
        [TokenTree::Ident(name), TokenTree::Punct(_), value] if name == key => text(value),
        _ => None,
    })
}

/// Returns the strings that a file's `title` functions can return.
fn titles(source: &str) -> Vec<String> {
    let tokens = flattened(source.parse().unwrap());
    let mut found = Vec::new();
    for (at, pair) in tokens.windows(2).enumerate() {
        let [TokenTree::Ident(keyword), TokenTree::Ident(name)] = pair else { continue };
        if keyword == "fn" && name == "title" {
            let body = tokens[at..].iter().find(|token| token.to_string().starts_with('{'));
            found.extend(flattened(body.unwrap().clone().into()).iter().filter_map(text));
        }
    }
    found
}

#[test]
fn every_recording_macro_is_recognised() {
    let source = r#"
        fn title(self) -> &'static str { match self { A => "State::A", B => "State::B" } }
        // function_span!("old", "Old", "Old::old")
        let span = stage_span!(root: "s", "Peer", "Peer::s", raft.term = f(x) as i64);
        let span = crate::spans::function_span!("f", "Peer/inner", "Peer::f").entered();
        let span = tracing::info_span!(parent: None, "i", owner = "Kv", code.function.name = "Kv::i");
        case!(state.title(), "Peer");
        record!("Ready", "Peer", from = "X");
    "#;
    let mut found: Vec<String> = in_source(source, &[])
        .iter()
        .map(|one| format!("{} in {} {}", one.identity, one.owner, one.is_span))
        .collect();
    found.sort();
    let expected = [
        "Kv::i in Kv true",
        "Peer::f in Peer/inner true",
        "Peer::s in Peer true",
        "Ready in Peer false",
        "State::A in Peer false",
        "State::B in Peer false",
    ];
    assert_eq!(found, expected);
}
