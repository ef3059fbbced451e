//! Repairs a recipe that was copied from a web page or a chat.

use toml::de::DeTable;

const NO_BREAK_SPACE: char = '\u{a0}';

/// Returns the TOML of a recipe without a Markdown fence around it, and with plain spaces. Each line keeps
/// its number. Valid TOML is returned unchanged, since its strings may have either.
pub fn repaired(text: &str) -> String {
    if DeTable::parse(text).is_ok() {
        return text.to_owned();
    }

    let text = text.replace(NO_BREAK_SPACE, " ");
    let mut lines = Vec::from_iter(text.split_inclusive('\n'));
    let has_text = |line: &&str| !line.trim().is_empty();
    let ends = [lines.iter().position(has_text), lines.iter().rposition(has_text)];
    for index in ends.into_iter().flatten() {
        if is_fence(lines[index]) {
            lines[index] = "\n";
        }
    }
    lines.concat()
}

fn is_fence(line: &str) -> bool {
    let line = line.trim_start();
    line.starts_with("```") || line.starts_with("~~~")
}
