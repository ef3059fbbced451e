//! What inputs are called in messages and titles, and in commands to paste.

use std::path::Path;

use raftlens_tracer::live;

use crate::redaction;

/// How many inputs are named one by one in a message.
const MAX_NAMED: usize = 3;

/// The beginnings of inputs that are running backends, with what to call these.
const BACKENDS: [(&str, &str); 3] = [
    (live::SCHEME, "Jaeger"),
    (live::TEMPO_SCHEME, "Tempo"),
    (live::CLICKHOUSE_SCHEME, "ClickHouse"),
];

/// What to call the running backend that an input is; none if it is a file.
pub(crate) fn backend(input: &str) -> Option<&'static str> {
    BACKENDS.iter().find(|(scheme, _)| input.starts_with(scheme)).map(|(_, name)| *name)
}

/// What to call an input in a message.
pub(crate) fn source_name(input: &str) -> String {
    match input {
        "-" => "standard input",
        _ => backend(input).unwrap_or(input),
    }
    .to_owned()
}

/// Inputs as they can be pasted into a shell behind a command. Of many the folder that they are in.
pub(crate) fn to_paste<T: AsRef<str>>(inputs: &[T]) -> String {
    if let [first, .., last] = inputs
        && inputs.len() > MAX_NAMED
    {
        let folder = |input: &T| Path::new(input.as_ref()).parent().map(Path::to_path_buf);
        let of_all = folder(first).filter(|of_first| folder(last).as_ref() == Some(of_first));
        if let Some(folder) = of_all {
            let folder = folder.to_string_lossy().into_owned();
            return to_paste(&[if folder.is_empty() { ".".to_owned() } else { folder }]);
        }
    }
    let quoted = |input: &T| {
        let input = input.as_ref();
        let input = &*backend(input).map_or(input.into(), |_| redaction::selected().text(input));
        let is_plain = |it: char| it.is_alphanumeric() || "/._-+:=@%,".contains(it);
        match !input.is_empty() && input.chars().all(is_plain) {
            true => input.to_owned(),
            false => format!("'{}'", input.replace('\'', r"'\''")),
        }
    };
    inputs.iter().map(quoted).collect::<Vec<_>>().join(" ")
}

/// What to call several inputs in a message: a thousand names are no help.
pub(crate) fn source_names<T: AsRef<str>>(inputs: &[T]) -> String {
    match inputs {
        [] => "no input".to_owned(),
        _ if inputs.len() > MAX_NAMED => format!("{} files", inputs.len()),
        _ => inputs.iter().map(|it| source_name(it.as_ref())).collect::<Vec<_>>().join(", "),
    }
}

/// What to call an input in a title.
pub(crate) fn short_name(input: &str) -> &str {
    if let Some(name) = backend(input) {
        return name;
    }
    let name = Path::new(input).file_name().and_then(|name| name.to_str());
    name.filter(|name| *name != "-").unwrap_or("trace")
}
