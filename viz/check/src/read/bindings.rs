//! Reads the comments by which an author binds a node to a name, as in `%% raftlens: pay = charge_card`.

use super::BlockError;
use crate::model::{ModelRole, WrittenChart};

/// The starts of a comment in Mermaid and in DOT.
const COMMENT_STARTS: [&str; 3] = ["%%", "//", "/*"];
const KEYWORD: &str = "raftlens:";
/// The comment of a chart that is not to be checked.
const SKIP: &str = "skip";
/// The name of a node that is no step.
const NO_NAME: &str = "-";

/// Iterates over what follows the keyword in each such comment, with its line.
fn comments(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines()).filter_map(|(number, line)| {
        let (before, rest) = line.split_once(KEYWORD)?;
        let start = COMMENT_STARTS.into_iter().find(|start| before.trim_end().ends_with(start))?;

        let rest = if start == "/*" { rest.split("*/").next()? } else { rest };
        Some((number, rest.trim()))
    })
}

pub(super) fn asks_to_skip(text: &str) -> bool {
    comments(text).any(|(_, comment)| comment == SKIP)
}

/// Binds the nodes of a chart as the comments in its text say.
pub(super) fn apply(text: &str, chart: &mut WrittenChart) -> Result<(), BlockError> {
    // Other comments may start with the keyword too, as prose.
    for (line, comment) in comments(text) {
        let Some((id, name)) = comment.split_once('=') else { continue };
        let [id, name] = [id, name].map(unquoted);

        let Some(node) = chart.chart.nodes.iter().position(|node| node.name == id) else {
            let reason =
                format!("no node has the ID {id:?}; write its ID before `=`, and not its label");
            return Err(BlockError::new(line, reason));
        };
        match name {
            "" => {
                return Err(BlockError::new(
                    line,
                    "a name is missing after `=`; add it, or `-` for none",
                ));
            }
            NO_NAME => chart.nodes[node].role = ModelRole::Ignored,
            _ => chart.nodes[node].binding = Some(name.to_owned()),
        }
    }
    Ok(())
}

fn unquoted(text: &str) -> &str {
    let text = text.trim();
    text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text)
}
