//! The size of the tables on services.

/// The most rows of each table, and the most characters of a name.
#[derive(Clone, Copy)]
pub(super) struct TableSize {
    pub(super) operations: usize,
    pub(super) failures: usize,
    pub(super) steps: usize,
    name_chars: usize,
}

impl TableSize {
    /// The sizes of which a report takes the first that fits. Long names take several lines, and are cut
    /// before a table loses the rows that tell a constant fault from an incident.
    pub(super) const BRIEF: [TableSize; 10] = [
        TableSize { operations: 5, failures: 4, steps: 7, name_chars: 120 },
        TableSize { operations: 4, failures: 3, steps: 6, name_chars: 120 },
        TableSize { operations: 4, failures: 3, steps: 5, name_chars: 120 },
        TableSize { operations: 3, failures: 3, steps: 4, name_chars: 120 },
        TableSize { operations: 3, failures: 2, steps: 4, name_chars: 120 },
        TableSize { operations: 3, failures: 2, steps: 4, name_chars: 64 },
        TableSize { operations: 2, failures: 1, steps: 4, name_chars: 64 },
        TableSize { operations: 2, failures: 1, steps: 3, name_chars: 44 },
        TableSize { operations: 1, failures: 1, steps: 2, name_chars: 44 },
        TableSize { operations: 1, failures: 1, steps: 1, name_chars: 24 },
    ];

    /// Returns the size with that many rows in each table, and whole names.
    pub(super) fn with_rows(rows: usize) -> TableSize {
        TableSize { operations: rows, failures: rows, steps: rows, name_chars: usize::MAX }
    }

    pub(super) fn at_most(self, rows: usize) -> TableSize {
        TableSize {
            operations: self.operations.min(rows),
            failures: self.failures.min(rows),
            steps: self.steps.min(rows),
            ..self
        }
    }

    /// Returns a name without its middle, if it is too long. Its end often names the callee.
    pub(super) fn shortened(&self, name: &str) -> String {
        let chars = name.chars().count();
        if chars <= self.name_chars {
            return name.to_owned();
        }

        let half = self.name_chars / 2;
        let start = String::from_iter(name.chars().take(half));
        let end = String::from_iter(name.chars().skip(chars - half));
        format!("{start}...{end}")
    }

    /// Returns an error message or a warning. It may be twice as long as a name.
    pub(super) fn message(&self, text: &str) -> String {
        TableSize { name_chars: self.name_chars.saturating_mul(2), ..*self }.shortened(text)
    }
}
