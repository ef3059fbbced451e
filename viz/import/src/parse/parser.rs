//! Recursive-descent parser for DOT, with one function per grammar rule.

use std::rc::Rc;

use raftlens_model::internal::text::truncated;

use super::document::{Attributes, DefaultsTarget, Document, DocumentLimits, EdgeEnd, Value};
use super::error::DotErrorKind;
use super::lexer::{Lexer, OffsetError, Token};

/// Maximum brace nesting depth. Hand-written charts have three or four levels.
pub(super) const MAX_DEPTH: usize = 500;

/// Reads a whole file.
pub(super) fn parse(text: &str, limits: DocumentLimits) -> Result<Document, OffsetError> {
    let mut lexer = Lexer::new(text);
    let (at, token) = lexer.next()?;
    let mut parser = Parser { lexer, offset: at, token, limits };
    if parser.token == Token::End {
        return Err((parser.offset, DotErrorKind::NoGraph));
    }
    let mut first = parser.graph()?;
    while parser.token != Token::End {
        parser.graph()?;
        first.more_graphs += 1;
    }
    Ok(first)
}

/// One endpoint of an edge statement.
enum Endpoint {
    Nodes(Vec<EdgeEnd>),
    Subgraph(usize),
}

/// The endpoints of an edge statement parsed so far.
struct ParserStatement {
    offset: usize,
    ends: Vec<Endpoint>,
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    offset: usize,
    token: Token<'a>,
    limits: DocumentLimits,
}

impl<'a> Parser<'a> {
    fn advance(&mut self) -> Result<Token<'a>, OffsetError> {
        let (at, next) = self.lexer.next()?;
        self.offset = at;
        Ok(std::mem::replace(&mut self.token, next))
    }

    fn is_punct(&self, punct: u8) -> bool {
        self.token == Token::Punct(punct)
    }

    /// Consumes `punct` if it is next.
    fn eat(&mut self, punct: u8) -> Result<bool, OffsetError> {
        let is_present = self.is_punct(punct);
        if is_present {
            self.advance()?;
        }
        Ok(is_present)
    }

    fn expect(&mut self, punct: u8, expected: &'static str) -> Result<(), OffsetError> {
        if self.eat(punct)? { Ok(()) } else { Err(self.unexpected(expected)) }
    }

    fn unexpected(&self, expected: &'static str) -> OffsetError {
        let found = match &self.token {
            Token::Word(word) => format!("`{}`", truncate(word)),
            Token::Quoted(text) => format!("the string \"{}\"", truncate(text)),
            Token::Html(_) => "an HTML label".to_owned(),
            Token::EdgeOp(operator) => format!("`{operator}`"),
            Token::Punct(punct) => format!("`{}`", char::from(*punct)),
            Token::End => "the end of the file".to_owned(),
        };
        (self.offset, DotErrorKind::Unexpected { found, expected })
    }

    /// Whether the next token is this keyword, ignoring case.
    fn is_keyword(&self, keyword: &str) -> bool {
        matches!(self.token, Token::Word(word) if word.eq_ignore_ascii_case(keyword))
    }

    fn graph(&mut self) -> Result<Document, OffsetError> {
        const EXPECTED: &str = "`digraph` or `graph`";
        let is_strict = self.is_keyword("strict");
        if is_strict {
            self.advance()?;
        }
        let is_directed = self.is_keyword("digraph");
        if !is_directed && !self.is_keyword("graph") {
            return Err(self.unexpected(EXPECTED));
        }
        self.advance()?;
        let name = self.optional_id()?.map(|value| value.text);
        let mut document = Document::new(is_strict, is_directed, name, self.limits);
        self.expect(b'{', "`{`")?;
        self.statements(&mut document)?;
        document.end = self.offset;
        self.expect(b'}', "a statement or `}`")?;
        Ok(document)
    }

    /// Parses a graph body, including nested subgraphs. It is iterative, so stack use does not
    /// depend on nesting depth.
    fn statements(&mut self, document: &mut Document) -> Result<(), OffsetError> {
        let mut scope = 0;
        let mut enclosing: Vec<(usize, ParserStatement)> = Vec::new();
        loop {
            let statement = if self.is_punct(b'}') || self.token == Token::End {
                let Some((outer, mut statement)) = enclosing.pop() else { return Ok(()) };
                self.expect(b'}', "a statement or `}`")?;
                statement.ends.push(Endpoint::Subgraph(scope));
                scope = outer;
                Some(statement)
            } else {
                self.statement(document, scope)?
            };
            if let Some(mut statement) = statement {
                if self.parse_endpoints(document, scope, &mut statement)? {
                    let group = self.open_subgraph(document, scope, enclosing.len() + 1)?;
                    enclosing.push((scope, statement));
                    scope = group;
                    continue;
                }
                self.end_statement(document, scope, statement)?;
            }
            self.eat(b';')?;
        }
    }

    /// Parses a default or attribute statement completely and returns `None`; otherwise parses the
    /// start of a statement.
    fn statement(
        &mut self,
        document: &mut Document,
        scope: usize,
    ) -> Result<Option<ParserStatement>, OffsetError> {
        let at = self.offset;
        let kinds = [
            ("graph", DefaultsTarget::Graph),
            ("node", DefaultsTarget::Node),
            ("edge", DefaultsTarget::Edge),
        ];
        for (keyword, kind) in kinds {
            if self.is_keyword(keyword) {
                self.advance()?;
                if !self.is_punct(b'[') {
                    return Err(self.unexpected("`[` and default attributes"));
                }
                let list = self.attributes()?;
                document.set_defaults(scope, kind, &list).map_err(|kind| (at, kind))?;
                return Ok(None);
            }
        }
        if self.at_subgraph() {
            return Ok(Some(ParserStatement { offset: at, ends: Vec::new() }));
        }
        let Some(name) = self.optional_id()? else {
            return Err(self.unexpected("a statement or `}`"));
        };
        if self.eat(b'=')? {
            let value = self.id("a value")?;
            let list = vec![(name.text, value)];
            document
                .set_defaults(scope, DefaultsTarget::Graph, &list)
                .map_err(|kind| (at, kind))?;
            return Ok(None);
        }
        let nodes = self.nodes(document, scope, name.text, at)?;
        Ok(Some(ParserStatement { offset: at, ends: vec![Endpoint::Nodes(nodes)] }))
    }

    /// Parses a statement's endpoints; returns whether it reached a subgraph.
    fn parse_endpoints(
        &mut self,
        document: &mut Document,
        scope: usize,
        statement: &mut ParserStatement,
    ) -> Result<bool, OffsetError> {
        if statement.ends.is_empty() {
            return Ok(true);
        }
        while let Token::EdgeOp(found) = self.token {
            let expected = if document.is_directed { "->" } else { "--" };
            if found != expected {
                return Err((self.offset, DotErrorKind::WrongArrow { found, expected }));
            }
            self.advance()?;
            if self.at_subgraph() {
                return Ok(true);
            }
            let at = self.offset;
            let name = self.id("a node name or a subgraph")?;
            let nodes = self.nodes(document, scope, name.text, at)?;
            statement.ends.push(Endpoint::Nodes(nodes));
        }
        Ok(false)
    }

    /// Parses the attribute list, which applies to everything in the statement.
    fn end_statement(
        &mut self,
        document: &mut Document,
        scope: usize,
        statement: ParserStatement,
    ) -> Result<(), OffsetError> {
        let ParserStatement { offset: at, ends: groups } = statement;
        let list = self.attributes()?;
        if let [Endpoint::Nodes(nodes)] = groups.as_slice() {
            nodes.iter().for_each(|end| document.set_node(end, &list));
            return Ok(());
        }
        if groups.len() == 1 {
            return Ok(());
        }
        let ends: Vec<Vec<EdgeEnd>> =
            groups.into_iter().map(|endpoint| ends(document, endpoint, at)).collect();
        let list = Rc::new(list);
        for pair in ends.windows(2) {
            document.edges(scope, &pair[0], &pair[1], &list).map_err(|kind| (at, kind))?;
        }
        Ok(())
    }

    /// One or more nodes between commas, each with its port; `name` is already read, at `offset`.
    fn nodes(
        &mut self,
        document: &mut Document,
        scope: usize,
        name: Rc<str>,
        mut offset: usize,
    ) -> Result<Vec<EdgeEnd>, OffsetError> {
        let mut ends = Vec::new();
        let mut name = name;
        loop {
            let node = document.node(scope, name, offset);
            document.check_limits().map_err(|kind| (self.offset, kind))?;
            let mut port: Option<Rc<str>> = None;
            if self.eat(b':')? {
                let first = self.id("a port")?.text;
                port = Some(match self.eat(b':')? {
                    true => format!("{first}:{}", self.id("a compass point")?.text).into(),
                    false => first,
                });
            }
            ends.push(EdgeEnd { node, port, offset });
            if !self.eat(b',')? {
                return Ok(ends);
            }
            offset = self.offset;
            name = self.id("a node name")?.text;
        }
    }

    fn at_subgraph(&self) -> bool {
        self.is_punct(b'{') || self.is_keyword("subgraph")
    }

    /// Parses a subgraph up to its first statement.
    fn open_subgraph(
        &mut self,
        document: &mut Document,
        scope: usize,
        depth: usize,
    ) -> Result<usize, OffsetError> {
        let at = self.offset;
        let mut name = None;
        if self.is_keyword("subgraph") {
            self.advance()?;
            name = self.optional_id()?.map(|value| value.text);
        }
        document.check_limits().map_err(|kind| (at, kind))?;
        if depth > MAX_DEPTH {
            return Err((at, DotErrorKind::TooDeep));
        }
        self.expect(b'{', "`{`")?;
        Ok(document.subgraph(scope, name))
    }

    /// Any number of lists in brackets.
    fn attributes(&mut self) -> Result<Attributes, OffsetError> {
        let mut list = Attributes::new();
        while self.eat(b'[')? {
            while !self.is_punct(b']') {
                let name = self.id("an attribute or `]`")?.text;
                self.expect(b'=', "`=` and a value")?;
                list.push((name, self.id("a value")?));
                if !self.eat(b',')? {
                    self.eat(b';')?;
                }
            }
            self.advance()?;
        }
        Ok(list)
    }

    fn id(&mut self, expected: &'static str) -> Result<Value, OffsetError> {
        match self.optional_id()? {
            Some(value) => Ok(value),
            None => Err(self.unexpected(expected)),
        }
    }

    /// Parses a name, number, string or HTML label, if one is next. Unquoted keywords do not count.
    fn optional_id(&mut self) -> Result<Option<Value>, OffsetError> {
        const KEYWORDS: [&str; 6] = ["strict", "graph", "digraph", "subgraph", "node", "edge"];
        match &self.token {
            Token::Word(word) if KEYWORDS.iter().any(|key| word.eq_ignore_ascii_case(key)) => {
                return Ok(None);
            }
            Token::Word(_) | Token::Quoted(_) | Token::Html(_) => {}
            Token::EdgeOp(_) | Token::Punct(_) | Token::End => return Ok(None),
        }
        Ok(match self.advance()? {
            Token::Word(text) | Token::Html(text) if text.is_empty() => {
                Some(Value { text: text.into(), is_html: true })
            }
            Token::Word(word) => Some(Value { text: word.into(), is_html: false }),
            Token::Quoted(text) => Some(Value { text: text.into(), is_html: false }),
            Token::Html(text) => Some(Value { text: text.into(), is_html: true }),
            Token::EdgeOp(_) | Token::Punct(_) | Token::End => None,
        })
    }
}

/// Returns the nodes at one endpoint of the edge statement at `offset`.
fn ends(document: &Document, group: Endpoint, offset: usize) -> Vec<EdgeEnd> {
    match group {
        Endpoint::Nodes(nodes) => nodes,
        Endpoint::Subgraph(index) => document
            .members(index)
            .into_iter()
            .map(|node| EdgeEnd { node, port: None, offset })
            .collect(),
    }
}

/// Truncates text for an error message.
fn truncate(text: &str) -> String {
    const MAX_LENGTH: usize = 40;
    let line = text.lines().next().unwrap_or("");
    truncated(line, MAX_LENGTH, "…")
}
