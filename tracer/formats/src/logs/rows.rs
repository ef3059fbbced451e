//! Reads log search exports that have the log line in one column: CSV, also with semicolons or
//! tabs.

/// Supported cell separators.
const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];
/// Names of the column that holds the log line.
const LOG: [&str; 12] = [
    "message",
    "msg",
    "log",
    "line",
    "body",
    "text",
    "raw",
    "content",
    "textpayload",
    "jsonpayload",
    "event",
    "entry",
];

/// The layout of a table's rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Columns {
    separator: char,
    names: Vec<String>,
}

impl Columns {
    /// Finds the header in the first lines of an input; a title may precede it.
    pub(super) fn find_header(prefix: &[u8]) -> Option<Columns> {
        const MAX_LINES_ABOVE: usize = 6;
        let lines = prefix.trim_ascii_start().split(|byte| *byte == b'\n');
        lines
            .take(MAX_LINES_ABOVE)
            .find_map(|line| Columns::from_header(&String::from_utf8_lossy(line)))
    }

    /// Parses `line` as a header.
    fn from_header(line: &str) -> Option<Columns> {
        SEPARATORS.into_iter().find_map(|separator| {
            let names = cells(line.trim_end().trim_end_matches(separator), separator);
            let is_name = |name: &String| {
                name.bytes().any(|byte| byte.is_ascii_alphabetic())
                    && name
                        .bytes()
                        .all(|byte| byte.is_ascii_alphanumeric() || b"_.@- /".contains(&byte))
            };
            let is_log = |name: &String| {
                let word = name.rsplit(['.', '_', '@']).next().unwrap_or(name);
                LOG.contains(&word.trim().to_ascii_lowercase().as_str())
            };
            let is_header =
                names.len() > 1 && names.iter().all(is_name) && names.iter().any(is_log);
            is_header.then_some(Columns { separator, names })
        })
    }

    /// The cells of a row, each with the name of its column.
    pub(super) fn cells(&self, line: &str) -> Vec<(String, String)> {
        let cells = cells(line, self.separator).into_iter().enumerate();
        cells.map(|(at, cell)| (self.names.get(at).cloned().unwrap_or_default(), cell)).collect()
    }
}

/// Parses a row without a header, if it has CSV's doubled quotes.
pub(super) fn unnamed(line: &str) -> Option<Vec<(String, String)>> {
    // In JSON, an empty string is never followed by a letter.
    let mut doubled = memchr::memmem::find_iter(line.as_bytes(), b"\"\"");
    let is_row = doubled.any(|at| {
        let behind = line.as_bytes().get(at + 2);
        behind.is_some_and(u8::is_ascii_alphabetic)
    });
    is_row.then(|| cells(line, ',').into_iter().map(|cell| (String::new(), cell)).collect())
}

/// The cells of a row; the last one may be cut off.
fn cells(line: &str, separator: char) -> Vec<String> {
    crate::delimited::cells(line.as_bytes(), separator as u8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_detected_by_name() {
        let columns =
            Columns::from_header("\"time\";\"kubernetes.pod_name\";\"message\"\n").unwrap();
        let row = columns.cells("1;etcd-a;\"{\"\"msg\"\":\"\"slow; fdatasync\"\"}");
        let expected = [
            ("time", "1"),
            ("kubernetes.pod_name", "etcd-a"),
            ("message", r#"{"msg":"slow; fdatasync"}"#),
        ];
        assert_eq!(row, expected.map(|(name, cell)| (name.to_owned(), cell.to_owned())));
        assert_eq!(Columns::from_header("2018-12-11 04:10:12 I | mvcc: a, message"), None);
        assert_eq!(Columns::from_header("message"), None);
    }

    #[test]
    fn rows_are_detected_by_doubled_quotes() {
        assert!(unnamed(r#""a","{""msg"":""x""}""#).is_some());
        assert_eq!(unnamed(r#"{"msg":"x","prefix":"","request":"key:\"\" "}"#), None);
    }
}
