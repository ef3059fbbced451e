//! Separates the declarations of a file from its function bodies, so that each body is parsed only when
//! it is walked, and those of tests never.
//!
//! Both parts keep their lines and columns. A body stays with the declarations if they depend on it, and
//! so does everything in a macro.

use std::collections::BTreeMap;
use std::ops::Range;

use super::lexer::{Lexer, Token};

/// The keywords with which a body may declare an item.
const ITEM_KEYWORDS: [&str; 13] = [
    "const",
    "enum",
    "extern",
    "fn",
    "impl",
    "macro_rules",
    "mod",
    "static",
    "struct",
    "trait",
    "type",
    "union",
    "use",
];

/// A line from 1 and a column in characters from 0, as `proc_macro2` counts them.
pub(super) type Position = (usize, usize);

/// The byte range of each body that was left out, with its braces, by the position of the first.
pub(super) type Bodies = BTreeMap<Position, Range<usize>>;

/// Returns the text with empty bodies and tables and without line comments, and where those bodies are.
pub(super) fn split(text: &str) -> (String, Bodies) {
    let mut splitter =
        Splitter { lexer: Lexer::new(text), excerpt: Excerpt::new(text), bodies: Bodies::new() };
    splitter.run();
    splitter.excerpt.keep_until(text.len());
    (splitter.excerpt.kept, splitter.bodies)
}

/// Returns the text with nothing but these bodies, which are in order.
pub(super) fn only<'r>(text: &str, bodies: impl Iterator<Item = &'r Range<usize>>) -> String {
    let mut excerpt = Excerpt::new(text);
    for body in bodies {
        excerpt.blank_until(body.start);
        excerpt.keep_until(body.end);
    }
    excerpt.kept
}

/// A copy of parts of a text, each at its position.
struct Excerpt<'a> {
    text: &'a str,
    kept: String,
    /// The offset up to which the text was kept or left out, and the position there.
    at: usize,
    position: Position,
}

impl<'a> Excerpt<'a> {
    fn new(text: &'a str) -> Self {
        Excerpt { text, kept: String::new(), at: 0, position: (1, 0) }
    }

    fn keep_until(&mut self, end: usize) {
        let part = self.advance(end);
        self.kept.push_str(part);
    }

    fn blank_until(&mut self, end: usize) {
        let (line, column) = self.position;
        self.advance(end);

        let lines = self.position.0 - line;
        let columns = self.position.1 - if lines == 0 { column } else { 0 };
        self.kept.extend(std::iter::repeat_n('\n', lines).chain(std::iter::repeat_n(' ', columns)));
    }

    fn advance(&mut self, end: usize) -> &'a str {
        let part = self.text.get(self.at..end).unwrap_or_default();
        self.at += part.len();

        let (line, column) = self.position;
        self.position = match part.rsplit_once('\n') {
            Some((_, last)) => {
                (line + part.bytes().filter(|byte| *byte == b'\n').count(), last.chars().count())
            }
            None => (line, column + part.chars().count()),
        };
        part
    }
}

struct Splitter<'a> {
    lexer: Lexer<'a>,
    excerpt: Excerpt<'a>,
    bodies: Bodies,
}

impl Splitter<'_> {
    fn run(&mut self) -> Option<()> {
        // The last three tokens, the latest last.
        let mut recent = [Token::Other; 3];
        let (mut function, mut is_constant) = (None, false);

        while let Some((token, range)) = self.lexer.next() {
            match (recent, token) {
                (_, Token::LineComment) => {
                    self.leave_out(range);
                    continue;
                }
                ([.., Token::Punct(b'#')], Token::Open(b'[')) => self.attribute(range.start)?,
                (
                    [.., Token::Word(_) | Token::Punct(b'#'), Token::Punct(b'!')]
                    | [Token::Word("macro_rules"), ..],
                    Token::Open(_),
                ) => {
                    self.lexer.finish_group(|_| {})?;
                }
                ([.., Token::Word("fn")], Token::Word(name)) => function = Some(name),
                (_, Token::Punct(b';')) => (function, is_constant) = (None, false),
                ([before, Token::Word("const" | "static"), _], Token::Punct(b':')) => {
                    is_constant = !matches!(before, Token::Punct(b'<' | b','));
                }
                // Only the type of a constant matters, and its value may be a table of megabytes.
                (
                    [.., Token::Punct(b'=')] | [_, Token::Punct(b'='), Token::Punct(b'&')],
                    Token::Open(b'['),
                ) if is_constant => {
                    let close = self.lexer.finish_group(|_| {})?;
                    self.leave_out(range.end..close);
                }
                (_, Token::Open(bracket)) => match function {
                    Some(name) if bracket == b'{' => {
                        self.body(name, range.start)?;
                        function = None;
                    }
                    // A parameter's pattern may have braces, and a type a semicolon.
                    _ if function.is_some() || is_constant => {
                        self.lexer.finish_group(|_| {})?;
                    }
                    _ => {}
                },
                _ => {}
            }
            recent = [recent[1], recent[2], token];
        }
        Some(())
    }

    fn leave_out(&mut self, range: Range<usize>) {
        self.excerpt.keep_until(range.start);
        self.excerpt.blank_until(range.end);
    }

    /// Skips the attribute whose bracket is at `open`, and leaves out the module of tests that it marks.
    fn attribute(&mut self, open: usize) -> Option<()> {
        let close = self.lexer.finish_group(|_| {})?;
        if self.excerpt.text.get(open..close) != Some("[cfg(test)") {
            return Some(());
        }

        let mut ahead = self.lexer.clone();
        if let [Some((Token::Word("mod"), _)), _, Some((Token::Open(b'{'), brace))] =
            [ahead.next(), ahead.next(), ahead.next()]
        {
            self.leave_out(brace.end..ahead.finish_group(|_| {})?);
            self.lexer = ahead;
        }
        Some(())
    }

    /// Leaves out the body of the function `name`, whose brace is at `open`, unless declarations depend on it.
    fn body(&mut self, name: &str, open: usize) -> Option<()> {
        let (mut declares, mut has_name, mut semicolons, mut last) =
            (false, false, 0_usize, Token::Other);
        let close = self.lexer.finish_group(|token| {
            match token {
                Token::Word(word) => {
                    declares |= ITEM_KEYWORDS.contains(&word);
                    has_name |= word == name;
                }
                // An inner attribute belongs to the function.
                Token::Punct(b'!') => declares |= last == Token::Punct(b'#'),
                Token::Punct(b';') => semicolons += 1,
                _ => {}
            }
            last = token;
        })?;

        // An impl for a pointer is skipped if each method is one call of its namesake.
        let may_forward = has_name && semicolons <= 1;
        if !declares && !may_forward {
            self.excerpt.keep_until(open);
            self.bodies.insert(self.excerpt.position, open..close + 1);
            self.leave_out(open + 1..close);
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_parts_keep_their_positions() {
        let text = "fn é(a: [u8; 2]) { one(); }\n/// Doc.\nfn b() {\n  two()\n } struct S;";
        let (declarations, bodies) = split(text);
        assert_eq!(declarations, "fn é(a: [u8; 2]) {        }\n        \nfn b() {\n\n } struct S;");
        assert_eq!(bodies.keys().collect::<Vec<_>>(), [&(1, 17), &(3, 7)]);
        assert_eq!(only(text, bodies.values().skip(1)), "\n\n       {\n  two()\n }");
    }

    #[test]
    fn a_brace_in_a_literal_or_a_comment_ends_nothing() {
        for inner in [
            r#""}\"}""#,
            r##"r#""}"#"##,
            "'}'",
            r"'\''",
            "b'}'",
            "/* /* } */ } */",
            "// }\n",
            "x::<'a>('é')",
        ] {
            let text = format!("fn f() {{ {inner} }}");
            assert_eq!(
                split(&text).1.into_values().collect::<Vec<_>>(),
                vec![7..text.len(); 1],
                "{inner}"
            );
        }
    }

    #[test]
    fn macros_and_bodies_with_declarations_stay() {
        for text in [
            "macro_rules! m { () => { fn f() { g(); } } }",
            "wrap! { fn f() { g(); } }",
            "fn f() { use a::g; g(); }",
            "fn f() { #![allow(x)] g(); }",
            "fn f(&self) { (**self).f() }",
            "trait T { fn f(); } struct S { a: u8 }",
            "fn f() { unclosed(",
        ] {
            assert_eq!(split(text), (text.to_owned(), Bodies::new()));
        }
    }

    #[test]
    fn the_table_of_a_constant_is_emptied_and_no_type_is() {
        let (declarations, _) = split(
            "const A: [u8; 1] = [1]; const B: &[u8] = &[1]; type C<const N: usize> = [u8; N];",
        );
        assert_eq!(
            declarations,
            "const A: [u8; 1] = [ ]; const B: &[u8] = &[ ]; type C<const N: usize> = [u8; N];"
        );
    }

    #[test]
    fn a_module_of_tests_is_emptied() {
        let (declarations, bodies) = split("#[cfg(test)]\nmod tests {\nfn t() { g(); }\n}");
        assert_eq!((&*declarations, bodies.len()), ("#[cfg(test)]\nmod tests {\n\n}", 0));
    }
}
