//! Replaces parts of conditions by an author's short labels.
//!
//! A label replaces only the operands of `&&` and `||` that its piece of code touches, and keeps a `!`
//! that the piece leaves out. So it cannot drop or invert a part that the author did not look at.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use super::comments::{tokens, without_self};
use super::program::Program;
use super::{CallFlowError, CallFlowOptions};

/// Stands for any code in a piece.
const WILDCARD: &str = "...";

/// Returns the labelled form of each condition of `functions` that has a label. Adds a piece that fits no
/// single condition to `errors`.
pub(super) fn relabel(
    program: &Program<'_>,
    functions: &BTreeSet<usize>,
    options: &CallFlowOptions,
    errors: &mut Vec<CallFlowError>,
) -> HashMap<String, String> {
    let mut labelled: HashMap<String, String> = HashMap::new();
    for (piece, label) in &options.conditions {
        let sites = functions.iter().flat_map(|function| {
            (1..program.outline(*function).blocks.len()).map(|block| (*function, block))
        });
        let mut found: BTreeSet<String> = sites.filter_map(|site| program.code(site)).collect();
        found.retain(|code| find_piece(code, piece).is_some());

        // The value of a `match` and the left side of `&&` are printed too. A condition comes first.
        let mut operands = operands(program, functions);
        operands.retain(|code| find_piece(code, piece).is_some());
        if found.is_empty() {
            found = std::mem::take(&mut operands);
        }

        let is_whole = |code: &String| find_piece(code, piece) == Some(0..code.len());
        if found.iter().any(is_whole) {
            found.retain(is_whole);
        }

        let name = piece.clone();
        if found.len() > 1 {
            errors.push(CallFlowError::Ambiguous { name, candidates: Vec::from_iter(found) });
            continue;
        }

        // An earlier label may have replaced the same operand.
        let mut replace = |code: String| {
            let current = labelled.get(&code).unwrap_or(&code);
            let text = with_label(current, find_piece(current, piece)?, label);
            labelled.insert(code, text);
            Some(())
        };
        let Some(code) = found.pop_first().filter(|code| replace(code.clone()).is_some()) else {
            errors.push(CallFlowError::NoCondition { name });
            continue;
        };
        for part in
            operands.into_iter().filter(|part| *part != code && code.contains(part.as_str()))
        {
            replace(part);
        }
    }
    labelled
}

/// Like [`relabel`] for one function, where a piece may fit several conditions. Those that fit any are `used`.
pub(super) fn relabel_all(
    program: &Program<'_>,
    function: usize,
    labels: &BTreeMap<String, String>,
    used: &mut BTreeSet<String>,
) -> HashMap<String, String> {
    let mut codes = operands(program, &BTreeSet::from([function]));
    codes.extend(
        (1..program.outline(function).blocks.len())
            .filter_map(|block| program.code((function, block))),
    );

    let mut labelled = HashMap::new();
    for code in codes {
        let mut text = code.clone();
        for (piece, label) in labels {
            if let Some(range) = find_piece(&text, piece) {
                text = with_label(&text, range, label);
                used.insert(piece.clone());
            }
        }
        labelled.insert(code, text);
    }
    labelled
}

/// Returns the code of each value that `functions` match, and of each left side of `&&` and `||`.
fn operands(program: &Program<'_>, functions: &BTreeSet<usize>) -> BTreeSet<String> {
    let mut codes = BTreeSet::new();
    for function in functions {
        let outline = program.outline(*function);
        let subjects = outline.blocks.iter().filter_map(|block| block.subject);
        let ranges = subjects.chain(outline.short_circuits.iter().map(|own| own.left));
        codes.extend(ranges.map(|range| program.code_in(*function, range)));
    }
    codes
}

/// Returns the bytes of `code` that have the whole tokens of a `piece`, which an author has copied from
/// the source.
pub(super) fn find_piece(code: &str, piece: &str) -> Option<Range<usize>> {
    let mut rest = code;
    let mut positions: Vec<Range<usize>> = Vec::new();
    for token in tokens(code) {
        let start = code.len() - rest.len() + rest.find(token)?;
        positions.push(start..start + token.len());
        rest = &code[start + token.len()..];
    }

    let piece = without_self(piece);
    let (mut first, mut end) = (None, 0);
    for part in piece.split(WILDCARD) {
        let wanted: Vec<&str> = tokens(part).collect();
        if wanted.is_empty() {
            continue;
        }

        let is_match = |window: &[Range<usize>]| {
            window.iter().map(|range| &code[range.clone()]).eq(wanted.iter().copied())
        };
        let start = end + positions[end..].windows(wanted.len()).position(is_match)?;
        first.get_or_insert(start);
        end = start + wanted.len();
    }
    Some(positions[first?].start..positions[end - 1].end)
}

fn with_label(code: &str, piece: Range<usize>, label: &str) -> String {
    let operators = top_level_operators(code);
    let start =
        operators.iter().rfind(|offset| **offset < piece.start).map_or(0, |offset| offset + 2);
    let end = operators.iter().copied().find(|offset| *offset >= piece.end).unwrap_or(code.len());

    let operands = code[start..end].trim();
    let start = start + code[start..].find(operands).unwrap_or(0);
    let is_one_operand = !operators.iter().any(|offset| (start..end).contains(offset));
    let keeps_negation = is_one_operand && operands.starts_with('!') && piece.start > start;

    let label = match (keeps_negation, label.contains(' ')) {
        (false, _) => label.to_owned(),
        (true, false) => format!("!{label}"),
        (true, true) => format!("!({label})"),
    };
    format!("{}{label}{}", &code[..start], &code[start + operands.len()..])
}

/// Returns the offsets of the `&&` and `||` that lie in no brackets.
fn top_level_operators(code: &str) -> Vec<usize> {
    let mut depth = 0;
    let mut offsets = Vec::new();
    for (offset, character) in code.char_indices() {
        depth += i32::from("([{".contains(character)) - i32::from(")]}".contains(character));
        if depth == 0 && (code[offset..].starts_with("&&") || code[offset..].starts_with("||")) {
            offsets.push(offset);
        }
    }
    offsets
}
