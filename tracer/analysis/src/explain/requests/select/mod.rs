//! Stage 3: proposes ways to split observations into a target and a reference group. Whether a
//! split is a finding is decided by the comparison.

pub(super) mod attributes;
pub(super) mod change_point;
pub(super) mod counted;
pub(crate) mod filter;
pub(super) mod outliers;
pub(super) mod slow;
