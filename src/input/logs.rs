//! What the command itself needs of the feature `logs`.
