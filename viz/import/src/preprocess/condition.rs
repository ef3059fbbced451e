//! Evaluates `#if` conditions: numbers, `defined`, identifiers, `!`, `&&`, `||`, `==` and `!=`.

use super::directive_error;
use super::macros::{Macros, name_length};
use crate::parse::DotErrorKind;

/// Maximum depth of parentheses, and of macro alias chains.
const MAX_DEPTH: usize = 50;

/// Whether a condition holds.
pub(super) fn evaluate(text: &str, macros: &Macros) -> Result<bool, DotErrorKind> {
    let mut parser = ConditionParser { rest: text, macros, depth: 0 };
    let value = parser.or_expr();
    match value {
        Some(value) if parser.rest.trim().is_empty() || parser.rest.trim().starts_with('/') => {
            Ok(value != 0)
        }
        _ => {
            let hint = "use numbers, names, defined(NAME), !, &&, ||, == and !=";
            Err(directive_error(format!("#if {text}: invalid condition; {hint}")))
        }
    }
}

struct ConditionParser<'a> {
    rest: &'a str,
    macros: &'a Macros,
    depth: usize,
}

impl<'a> ConditionParser<'a> {
    fn eat(&mut self, operator: &str) -> bool {
        self.rest = self.rest.trim_start();
        match self.rest.strip_prefix(operator) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }

    fn or_expr(&mut self) -> Option<i64> {
        let mut value = self.and_expr()?;
        while self.eat("||") {
            let other = self.and_expr()?;
            value = i64::from(value != 0 || other != 0);
        }
        Some(value)
    }

    fn and_expr(&mut self) -> Option<i64> {
        let mut value = self.equality_expr()?;
        while self.eat("&&") {
            let other = self.equality_expr()?;
            value = i64::from(value != 0 && other != 0);
        }
        Some(value)
    }

    fn equality_expr(&mut self) -> Option<i64> {
        let value = self.unary_expr()?;
        if self.eat("==") {
            return Some(i64::from(value == self.unary_expr()?));
        }
        if self.eat("!=") {
            return Some(i64::from(value != self.unary_expr()?));
        }
        Some(value)
    }

    fn unary_expr(&mut self) -> Option<i64> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return None;
        }
        let value = self.primary_expr();
        self.depth -= 1;
        value
    }

    fn primary_expr(&mut self) -> Option<i64> {
        if self.eat("(") {
            let value = self.or_expr()?;
            return self.eat(")").then_some(value);
        }
        // `!=` cannot stand here, since a value must come first.
        if self.eat("!") {
            return Some(i64::from(self.unary_expr()? == 0));
        }
        let digits = self.rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(self.rest.len());
        if digits > 0 {
            let (number, rest) = self.rest.split_at(digits);
            self.rest = rest;
            return number.parse().ok();
        }
        let name = self.name()?;
        if name == "defined" {
            let in_parentheses = self.eat("(");
            let name = self.name()?;
            let is_closed = !in_parentheses || self.eat(")");
            return is_closed.then(|| i64::from(self.macros.get(name).is_some()));
        }
        // An identifier evaluates to its value, or to zero if it has none.
        let Some(found) = self.macros.get(name) else { return Some(0) };
        let mut inner =
            ConditionParser { rest: &found.body, macros: self.macros, depth: self.depth };
        let value = inner.or_expr();
        value.filter(|_| inner.rest.trim().is_empty())
    }

    fn name(&mut self) -> Option<&'a str> {
        self.rest = self.rest.trim_start();
        let (name, rest) = self.rest.split_at(name_length(self.rest));
        self.rest = rest;
        Some(name).filter(|name| !name.is_empty())
    }
}
