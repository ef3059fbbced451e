//! Limits the size of all charts of a file together, so that many small blocks cost no more than one large one.

use super::BlockError;

/// Maximum number of nodes, and of edges. A check takes time in proportion to their product.
const MAX_ELEMENTS: usize = 20_000;
/// Maximum length of the text that macros, includes and shared attributes expand to: 16 times a Mermaid chart.
const MAX_BYTES: usize = 16 << 20;

/// What the further charts of a file may have.
pub(super) struct Budget {
    pub(super) nodes: usize,
    pub(super) edges: usize,
    pub(super) bytes: usize,
}

impl Budget {
    pub(super) fn new() -> Budget {
        Budget { nodes: MAX_ELEMENTS, edges: MAX_ELEMENTS, bytes: MAX_BYTES }
    }

    pub(super) fn spend_elements(&mut self, nodes: usize, edges: usize) -> Result<(), BlockError> {
        self.nodes = self.nodes.checked_sub(nodes).ok_or_else(exceeded)?;
        self.edges = self.edges.checked_sub(edges).ok_or_else(exceeded)?;
        Ok(())
    }

    pub(super) fn spend_bytes(&mut self, bytes: usize) -> Result<(), BlockError> {
        self.bytes = self.bytes.checked_sub(bytes).ok_or_else(exceeded)?;
        Ok(())
    }
}

/// Returns the error for the chart that exceeds the budget.
pub(super) fn exceeded() -> BlockError {
    let reason = format!(
        "the charts of this file have more than {MAX_ELEMENTS} nodes or edges, or expand to more than {} MB; split it",
        MAX_BYTES >> 20
    );
    BlockError { is_over_budget: true, ..BlockError::new(1, reason) }
}
