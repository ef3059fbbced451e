//! Parses labels as Graphviz does: escapes, entities and per-line alignment.

use raftlens_render::internal::{Align, TextLine};

/// The entities of HTML 4, which Graphviz knows: a name and its character a line.
const ENTITIES: &str = include_str!("entities.txt");

/// The substitutions for a label's escapes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Substitutions<'a> {
    /// `\N`: the name of the node.
    pub node: &'a str,
    /// `\G`: the name of the graph or cluster.
    pub graph: &'a str,
    /// `\T` and `\H`: tail and head; with `\E` both.
    pub ends: (&'a str, &'a str),
    /// `\L`: the label itself, in other attributes.
    pub label: &'a str,
}

impl Substitutions<'_> {
    /// Returns the substitution for the escape `\` plus `letter`, if it is a name escape.
    pub(crate) fn expand(&self, character: char) -> Option<String> {
        Some(match character {
            'N' => self.node.to_owned(),
            'G' => self.graph.to_owned(),
            'T' => self.ends.0.to_owned(),
            'H' => self.ends.1.to_owned(),
            'E' => format!("{}->{}", self.ends.0, self.ends.1),
            'L' => self.label.to_owned(),
            _ => return None,
        })
    }
}

/// Collects lines; `\l`, `\n` and `\r` end a line and set its alignment.
#[derive(Debug, Default)]
pub(crate) struct LineBuilder {
    done: Vec<TextLine>,
    current: String,
}

impl LineBuilder {
    pub(crate) fn push(&mut self, character: char) {
        match character {
            '\n' => self.end(Align::Center),
            '\r' => {}
            _ => self.current.push(character),
        }
    }

    pub(crate) fn push_str(&mut self, text: &str) {
        text.chars().for_each(|character| self.push(character));
    }

    /// Handles the character after a backslash.
    pub(crate) fn escape(&mut self, escaped: Option<char>, names: &Substitutions<'_>) {
        match escaped {
            Some('n') => self.end(Align::Center),
            Some('l') => self.end(Align::Left),
            Some('r') => self.end(Align::Right),
            Some(character) => match names.expand(character) {
                Some(name) => self.push_str(&name),
                None => self.push(character),
            },
            None => self.push('\\'),
        }
    }

    pub(crate) fn end(&mut self, align: Align) {
        let text = entities(&std::mem::take(&mut self.current));
        self.done.push(TextLine { text, align });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.done.is_empty() && self.current.trim().is_empty()
    }

    pub(crate) fn ends_with_space(&self) -> bool {
        self.current.ends_with(' ')
    }

    /// Returns all lines; an unterminated last line is centred.
    pub(crate) fn finish(mut self) -> Vec<TextLine> {
        if !self.current.is_empty() || self.done.is_empty() {
            self.end(Align::Center);
        }
        self.done
    }
}

/// The lines of a label.
pub(crate) fn lines(raw: &str, names: &Substitutions<'_>) -> Vec<TextLine> {
    let mut lines = LineBuilder::default();
    let mut characters = raw.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => lines.escape(characters.next(), names),
            other => lines.push(other),
        }
    }
    lines.finish()
}

/// The text of lines, one below the other.
pub(crate) fn joined(lines: &[TextLine], between: &str) -> String {
    let texts: Vec<&str> = lines.iter().map(|line| line.text.trim()).collect();
    texts.join(between).trim().to_owned()
}

/// Decodes HTML entities in `text`, leaving anything else unchanged.
pub(crate) fn entities(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('&') {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        // No entity is longer, so that many ampersands do not make this slow.
        let end = rest.bytes().take(12).position(|byte| byte == b';');
        let known = end.and_then(|end| Some((entity(&rest[1..end])?, end + 1)));
        match known {
            Some((character, length)) => {
                out.push(character);
                rest = &rest[length..];
            }
            None => {
                out.push('&');
                rest = &rest[1..];
            }
        }
    }
    out.push_str(rest);
    out
}

fn entity(name: &str) -> Option<char> {
    if let Some(number) = name.strip_prefix('#') {
        let code = match number.strip_prefix(['x', 'X']) {
            Some(digits) => u32::from_str_radix(digits, 16).ok()?,
            None => number.parse().ok()?,
        };
        return char::from_u32(code);
    }
    if name == "apos" {
        return Some('\'');
    }
    let code = ENTITIES.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    char::from_u32(u32::from_str_radix(code, 16).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_break_and_align_lines() {
        let names = Substitutions { node: "a", graph: "g", ends: ("t", "h"), label: "" };
        let found = lines(r"\N of \G\lright\rmid\n\E \x&lt;&#65;&bogus; & \", &names);
        let found: Vec<_> = found.iter().map(|line| (line.text.as_str(), line.align)).collect();
        let expected = [
            ("a of g", Align::Left),
            ("right", Align::Right),
            ("mid", Align::Center),
            ("t->h x<A&bogus; & \\", Align::Center),
        ];
        assert_eq!(found, expected);
        assert_eq!(entities("&alpha;&Alpha;&hearts;&euro;&apos;&rarr;"), "αΑ♥€'→");
        assert_eq!(lines("", &names).len(), 1);
        assert_eq!(lines("a\nb", &names).len(), 2);
    }
}
