//! Display names of inputs for messages, titles and suggested commands.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raftlens_analysis::internal::prepare::{MAX_NAMED, list_names};
use raftlens_net::internal::live;

use crate::output::redaction;

/// URL prefixes of the backends, with their display names.
const BACKENDS: [(&str, &str); 6] = [
    // An address from the browser.
    ("http://", "Jaeger"),
    ("https://", "Jaeger"),
    (live::SCHEME, "Jaeger"),
    (live::TEMPO_SCHEME, "Tempo"),
    (live::PROMETHEUS_SCHEME, "Prometheus"),
    (live::CLICKHOUSE_SCHEME, "ClickHouse"),
];

/// The plain URLs that were asked what they are, and whether each is a Prometheus.
pub(crate) fn answers() -> MutexGuard<'static, BTreeMap<String, bool>> {
    static ANSWERS: Mutex<BTreeMap<String, bool>> = Mutex::new(BTreeMap::new());
    ANSWERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The display name of an input's backend; `None` for a file.
pub(crate) fn backend(input: &str) -> Option<&'static str> {
    if answers().get(input) == Some(&true) {
        return Some("Prometheus");
    }
    if live::dump_url(input).is_some() {
        return Some("/metrics");
    }
    BACKENDS.iter().find(|(scheme, _)| input.starts_with(scheme)).map(|(_, name)| *name)
}

/// An input's name for messages.
pub(crate) fn source_name(input: &str) -> String {
    match input {
        "-" => "standard input",
        _ => backend(input).unwrap_or(input),
    }
    .to_owned()
}

/// Shell-quotes inputs for a suggested command. Many inputs are replaced by their directory.
pub(crate) fn to_paste<T: AsRef<str>>(inputs: &[T]) -> String {
    if let [first, .., last] = inputs
        && inputs.len() > MAX_NAMED
    {
        let directory = |input: &T| Path::new(input.as_ref()).parent().map(Path::to_path_buf);
        let of_all = directory(first).filter(|of_first| directory(last).as_ref() == Some(of_first));
        if let Some(directory) = of_all {
            let directory = directory.to_string_lossy().into_owned();
            return to_paste(&[if directory.is_empty() { ".".to_owned() } else { directory }]);
        }
    }
    let quoted = |input: &T| {
        let input = input.as_ref();
        let input = &*backend(input).map_or(input.into(), |_| redaction::selected().text(input));
        let is_plain =
            |character: char| character.is_alphanumeric() || "/._-+:=@%,".contains(character);
        match !input.is_empty() && input.chars().all(is_plain) {
            true => input.to_owned(),
            false => format!("'{}'", input.replace('\'', r"'\''")),
        }
    };
    inputs.iter().map(quoted).collect::<Vec<_>>().join(" ")
}

/// Several inputs' names for messages, or just their count if there are many.
pub(crate) fn source_names<T: AsRef<str>>(inputs: &[T]) -> String {
    list_names(&inputs.iter().map(|input| source_name(input.as_ref())).collect::<Vec<_>>())
}

/// An input's name for titles.
pub(crate) fn short_name(input: &str) -> &str {
    if let Some(name) = backend(input) {
        return name;
    }
    let name = Path::new(input).file_name().and_then(|name| name.to_str());
    name.filter(|name| *name != "-").unwrap_or("trace")
}

/// The names of two inputs for a title, with as many of their directories as tell them apart.
pub(crate) fn distinct_names(before: &str, after: &str) -> [String; 2] {
    let names = [before, after].map(short_name);
    if names[0] != names[1] {
        return names.map(str::to_owned);
    }
    if backend(before).is_some() || Path::new(before) == Path::new(after) {
        return ["before", "after"].map(|side| format!("{} ({side})", names[0]));
    }

    let paths = [before, after].map(|input| Vec::from_iter(Path::new(input).components()));
    let pairs = paths[0].iter().rev().zip(paths[1].iter().rev());
    let common = pairs.take_while(|(one, other)| one == other).count();
    paths.map(|path| {
        PathBuf::from_iter(&path[path.len().saturating_sub(common + 1)..]).display().to_string()
    })
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn two_inputs_get_the_shortest_names_that_differ() {
        assert_eq!(distinct_names("a/old.json", "b/new.json"), ["old.json", "new.json"]);
        assert_eq!(distinct_names("/x/a/out/t.pb", "b/out/t.pb"), ["a/out/t.pb", "b/out/t.pb"]);
        assert_eq!(distinct_names("t.pb", "new/t.pb"), ["t.pb", "new/t.pb"]);
        assert_eq!(distinct_names("t.pb", "t.pb"), ["t.pb (before)", "t.pb (after)"]);
    }
}
