//! Recursive-descent parser for DOT, with one function per grammar rule.

use std::rc::Rc;

use super::document::{Attributes, Document, EdgeEnd, Kind, Value};
use super::error::DotErrorKind;
use super::lexer::{Fault, Lexer, Token};

/// Maximum brace nesting depth. Hand-written charts have three or four levels.
pub(super) const MAX_DEPTH: usize = 500;

/// Reads a whole file.
pub(super) fn parse(text: &str) -> Result<Document, Fault> {
    let mut lexer = Lexer::new(text);
    let (at, token) = lexer.next()?;
    let mut parser = Parser { lexer, at, token };
    if parser.token == Token::End {
        return Err((parser.at, DotErrorKind::NoGraph));
    }
    let mut first = parser.graph()?;
    while parser.token != Token::End {
        parser.graph()?;
        first.more_graphs += 1;
    }
    Ok(first)
}

/// One endpoint of an edge statement.
enum Group {
    Nodes(Vec<EdgeEnd>),
    Subgraph(usize),
}

/// The endpoints of an edge statement parsed so far.
struct Statement {
    at: usize,
    ends: Vec<Group>,
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    at: usize,
    token: Token<'a>,
}

impl<'a> Parser<'a> {
    fn advance(&mut self) -> Result<Token<'a>, Fault> {
        let (at, next) = self.lexer.next()?;
        self.at = at;
        Ok(std::mem::replace(&mut self.token, next))
    }

    fn is_mark(&self, mark: u8) -> bool {
        self.token == Token::Mark(mark)
    }

    /// Consumes `mark` if it is next.
    fn take(&mut self, mark: u8) -> Result<bool, Fault> {
        let is_there = self.is_mark(mark);
        if is_there {
            self.advance()?;
        }
        Ok(is_there)
    }

    fn expect(&mut self, mark: u8, expected: &'static str) -> Result<(), Fault> {
        if self.take(mark)? { Ok(()) } else { Err(self.unexpected(expected)) }
    }

    fn unexpected(&self, expected: &'static str) -> Fault {
        let found = match &self.token {
            Token::Word(word) => format!("`{}`", short(word)),
            Token::Quoted(text) => format!("the string \"{}\"", short(text)),
            Token::Html(_) => "an HTML label".to_owned(),
            Token::Arrow(sign) => format!("`{sign}`"),
            Token::Mark(mark) => format!("`{}`", char::from(*mark)),
            Token::End => "the end of the file".to_owned(),
        };
        (self.at, DotErrorKind::Unexpected { found, expected })
    }

    /// Whether the next token is this keyword, ignoring case.
    fn is_keyword(&self, keyword: &str) -> bool {
        matches!(self.token, Token::Word(word) if word.eq_ignore_ascii_case(keyword))
    }

    fn graph(&mut self) -> Result<Document, Fault> {
        const BEGINNING: &str = "`digraph` or `graph`";
        let is_strict = self.is_keyword("strict");
        if is_strict {
            self.advance()?;
        }
        let is_directed = self.is_keyword("digraph");
        if !is_directed && !self.is_keyword("graph") {
            return Err(self.unexpected(BEGINNING));
        }
        self.advance()?;
        let name = self.optional_atom()?.map(|value| value.text);
        let mut document = Document::new(is_strict, is_directed, name);
        self.expect(b'{', "`{`")?;
        self.statements(&mut document)?;
        self.expect(b'}', "a statement or `}`")?;
        Ok(document)
    }

    /// Parses a graph body, including nested subgraphs. It is iterative, so stack use does not
    /// depend on nesting depth.
    fn statements(&mut self, document: &mut Document) -> Result<(), Fault> {
        let mut scope = 0;
        let mut around: Vec<(usize, Statement)> = Vec::new();
        loop {
            let statement = if self.is_mark(b'}') || self.token == Token::End {
                let Some((outer, mut statement)) = around.pop() else { return Ok(()) };
                self.expect(b'}', "a statement or `}`")?;
                statement.ends.push(Group::Subgraph(scope));
                scope = outer;
                Some(statement)
            } else {
                self.statement(document, scope)?
            };
            if let Some(mut statement) = statement {
                if self.read_ends(document, scope, &mut statement)? {
                    let group = self.open_group(document, scope, around.len() + 1)?;
                    around.push((scope, statement));
                    scope = group;
                    continue;
                }
                self.end_statement(document, scope, statement)?;
            }
            self.take(b';')?;
        }
    }

    /// Parses a default or attribute statement completely and returns `None`; otherwise parses the
    /// start of a statement.
    fn statement(
        &mut self,
        document: &mut Document,
        scope: usize,
    ) -> Result<Option<Statement>, Fault> {
        let at = self.at;
        let kinds = [("graph", Kind::Graph), ("node", Kind::Node), ("edge", Kind::Edge)];
        for (keyword, kind) in kinds {
            if self.is_keyword(keyword) {
                self.advance()?;
                if !self.is_mark(b'[') {
                    return Err(self.unexpected("`[` with defaults"));
                }
                let list = self.attributes()?;
                document.set_defaults(scope, kind, &list).map_err(|fault| (at, fault))?;
                return Ok(None);
            }
        }
        if self.is_group() {
            return Ok(Some(Statement { at, ends: Vec::new() }));
        }
        let Some(name) = self.optional_atom()? else {
            return Err(self.unexpected("a statement or `}`"));
        };
        if self.take(b'=')? {
            let value = self.atom("a value")?;
            let list = vec![(name.text, value)];
            document.set_defaults(scope, Kind::Graph, &list).map_err(|fault| (at, fault))?;
            return Ok(None);
        }
        let nodes = self.nodes(document, scope, name.text)?;
        Ok(Some(Statement { at, ends: vec![Group::Nodes(nodes)] }))
    }

    /// Parses a statement's endpoints; returns whether it reached a subgraph.
    fn read_ends(
        &mut self,
        document: &mut Document,
        scope: usize,
        statement: &mut Statement,
    ) -> Result<bool, Fault> {
        if statement.ends.is_empty() {
            return Ok(true);
        }
        while let Token::Arrow(found) = self.token {
            let expected = if document.is_directed { "->" } else { "--" };
            if found != expected {
                return Err((self.at, DotErrorKind::WrongArrow { found, expected }));
            }
            self.advance()?;
            if self.is_group() {
                return Ok(true);
            }
            let name = self.atom("the end of an arrow: a name or a group in braces")?;
            let nodes = self.nodes(document, scope, name.text)?;
            statement.ends.push(Group::Nodes(nodes));
        }
        Ok(false)
    }

    /// Parses the attribute list, which applies to everything in the statement.
    fn end_statement(
        &mut self,
        document: &mut Document,
        scope: usize,
        statement: Statement,
    ) -> Result<(), Fault> {
        let Statement { at, ends: groups } = statement;
        let list = self.attributes()?;
        if let [Group::Nodes(nodes)] = groups.as_slice() {
            nodes.iter().for_each(|end| document.set_node(end.node, &list));
            return Ok(());
        }
        if groups.len() == 1 {
            return Ok(());
        }
        let ends: Vec<Vec<EdgeEnd>> = groups.into_iter().map(|of| ends(document, of)).collect();
        for pair in ends.windows(2) {
            document.edges(scope, &pair[0], &pair[1], &list).map_err(|fault| (at, fault))?;
        }
        Ok(())
    }

    /// One or more nodes between commas, each with its port; `name` is already read.
    fn nodes(
        &mut self,
        document: &mut Document,
        scope: usize,
        name: Rc<str>,
    ) -> Result<Vec<EdgeEnd>, Fault> {
        let mut ends = Vec::new();
        let mut name = name;
        loop {
            let node = document.node(scope, name);
            document.check_room().map_err(|fault| (self.at, fault))?;
            let mut port: Option<Rc<str>> = None;
            if self.take(b':')? {
                let first = self.atom("a port")?.text;
                port = Some(match self.take(b':')? {
                    true => format!("{first}:{}", self.atom("a compass point")?.text).into(),
                    false => first,
                });
            }
            ends.push(EdgeEnd { node, port });
            if !self.take(b',')? {
                return Ok(ends);
            }
            name = self.atom("the name of a box")?.text;
        }
    }

    fn is_group(&self) -> bool {
        self.is_mark(b'{') || self.is_keyword("subgraph")
    }

    /// Parses a subgraph up to its first statement.
    fn open_group(
        &mut self,
        document: &mut Document,
        scope: usize,
        depth: usize,
    ) -> Result<usize, Fault> {
        let at = self.at;
        let mut name = None;
        if self.is_keyword("subgraph") {
            self.advance()?;
            name = self.optional_atom()?.map(|value| value.text);
        }
        document.check_room().map_err(|fault| (at, fault))?;
        if depth > MAX_DEPTH {
            return Err((at, DotErrorKind::TooDeep));
        }
        self.expect(b'{', "`{`")?;
        Ok(document.subgraph(scope, name))
    }

    /// Any number of lists in brackets.
    fn attributes(&mut self) -> Result<Attributes, Fault> {
        let mut list = Attributes::new();
        while self.take(b'[')? {
            while !self.is_mark(b']') {
                let name = self.atom("an attribute or `]`")?.text;
                self.expect(b'=', "`=` and a value")?;
                list.push((name, self.atom("a value")?));
                if !self.take(b',')? {
                    self.take(b';')?;
                }
            }
            self.advance()?;
        }
        Ok(list)
    }

    fn atom(&mut self, expected: &'static str) -> Result<Value, Fault> {
        match self.optional_atom()? {
            Some(value) => Ok(value),
            None => Err(self.unexpected(expected)),
        }
    }

    /// Parses a name, number, string or HTML label, if one is next. Unquoted keywords do not count.
    fn optional_atom(&mut self) -> Result<Option<Value>, Fault> {
        const KEYWORDS: [&str; 6] = ["strict", "graph", "digraph", "subgraph", "node", "edge"];
        match &self.token {
            Token::Word(word) if KEYWORDS.iter().any(|key| word.eq_ignore_ascii_case(key)) => {
                return Ok(None);
            }
            Token::Word(_) | Token::Quoted(_) | Token::Html(_) => {}
            Token::Arrow(_) | Token::Mark(_) | Token::End => return Ok(None),
        }
        Ok(match self.advance()? {
            Token::Word(text) | Token::Html(text) if text.is_empty() => {
                Some(Value { text: text.into(), is_html: true })
            }
            Token::Word(word) => Some(Value { text: word.into(), is_html: false }),
            Token::Quoted(text) => Some(Value { text: text.into(), is_html: false }),
            Token::Html(text) => Some(Value { text: text.into(), is_html: true }),
            Token::Arrow(_) | Token::Mark(_) | Token::End => None,
        })
    }
}

/// Returns the nodes at one endpoint of an edge statement.
fn ends(document: &Document, group: Group) -> Vec<EdgeEnd> {
    match group {
        Group::Nodes(nodes) => nodes,
        Group::Subgraph(index) => {
            document.members(index).into_iter().map(|node| EdgeEnd { node, port: None }).collect()
        }
    }
}

/// Truncates text for an error message.
fn short(text: &str) -> String {
    const MAX_LENGTH: usize = 40;
    let line = text.lines().next().unwrap_or("");
    match line.char_indices().nth(MAX_LENGTH) {
        Some((at, _)) => format!("{}…", &line[..at]),
        None => line.to_owned(),
    }
}
