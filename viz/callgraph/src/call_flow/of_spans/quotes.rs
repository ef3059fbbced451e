//! Verifies the code that an author quotes in a node.

use super::ChartOfSpans;
use super::states::MAX_CALLS;
use crate::call_flow::comments::{tokens, without_block_comments};

impl ChartOfSpans<'_> {
    /// Whether a quote is in a function, or in one without a span that it calls.
    pub(super) fn has_quote(&self, start: usize, quote: &str) -> bool {
        let functions = self.reach(start, MAX_CALLS, |it| !self.with_spans.contains(&it));
        functions.into_keys().any(|function| {
            let text = self.program.text(&self.program.model.graph.functions[function].file);
            let body = text.code(self.program.outline(function).body);
            contains(&without_block_comments(&body), quote)
        })
    }
}

/// Whether some code has the tokens of a quote, in which `...` and `…` stand for any others.
fn contains(code: &str, quote: &str) -> bool {
    let code = significant_tokens(code);
    let mut rest = &code[..];

    let quote = quote.replace('…', "...");
    for piece in quote.split("...").map(significant_tokens).filter(|piece| !piece.is_empty()) {
        let Some(at) = rest.windows(piece.len()).position(|window| window == piece) else {
            return false;
        };
        rest = &rest[at + piece.len()..];
    }
    true
}

/// Returns the tokens of some code without `self.`, which a quote may leave out.
fn significant_tokens(code: &str) -> Vec<&str> {
    let mut all = Vec::new();
    for token in tokens(code) {
        if token == "." && all.last() == Some(&"self") {
            all.pop();
        } else {
            all.push(token);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::contains;

    #[test]
    fn a_quote_may_differ_from_its_code_only_in_layout_and_marked_gaps() {
        let code = "self.applied_index >= index && !self.is_merging(now, true)";
        for quote in
            ["applied_index>=index", "index\n&& !is_merging(…)", "self.applied_index ... true"]
        {
            assert!(contains(code, quote), "{quote}");
        }
        for quote in
            ["applied_index > index", "applied >= index", "true ... index", "&& is_merging"]
        {
            assert!(!contains(code, quote), "{quote}");
        }
    }
}
