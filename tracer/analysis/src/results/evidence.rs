//! A cited line of a log or a metrics dump, and the node that wrote it.

use std::fmt;

use raftlens_model::{ArcStr, Resource, Value, find};

/// The node that logged a line.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeName {
    /// Its name.
    pub name: ArcStr,
    /// Its log file; empty if unknown.
    pub file: ArcStr,
}

impl NodeName {
    pub fn from_resource(resource: Option<&Resource>) -> NodeName {
        let names = ["service.instance.id", "raft.member_id", "service.name"].into_iter();
        let name = names.map(|key| resource_text(resource, key)).find(|name| !name.is_empty());
        NodeName { name: name.unwrap_or_default(), file: resource_text(resource, "log.file.name") }
    }

    /// Formats the location of a line; line 0 stands for the whole file.
    pub fn line(&self, line: i64) -> String {
        match (self.file.is_empty(), line) {
            (true, 0) => self.name.to_string(),
            (true, _) => format!("{}, line {line}", self.name),
            (false, 0) => self.file.to_string(),
            (false, _) => format!("{}:{line}", self.file),
        }
    }

    /// Returns whether its name or file has the host of `address` as a whole word.
    pub fn has_host(&self, address: &str) -> bool {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let is_in = |text: &str| {
            text.match_indices(host).any(|(at, _)| {
                let (before, after) = (&text[..at], &text[at + host.len()..]);
                !before.ends_with(char::is_alphanumeric)
                    && !after.starts_with(char::is_alphanumeric)
            })
        };
        !host.is_empty() && (is_in(&self.name) || is_in(&self.file))
    }
}

/// Returns a text attribute of a resource; empty if it has none.
pub fn resource_text(resource: Option<&Resource>, key: &str) -> ArcStr {
    match resource.and_then(|resource| find(&resource.attributes, key)) {
        Some(Value::Str(text)) => ArcStr::clone(text),
        _ => ArcStr::default(),
    }
}

/// A log line, or a metrics dump, that supports a diagnosis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The node and its file.
    pub node: NodeName,
    /// The 1-based line number; 0 for metrics.
    pub line: i64,
    /// When it was logged, in nanoseconds since the Unix epoch; 0 for metrics.
    pub time_ns: u64,
    /// The meaning of the line.
    pub text: String,
    /// The message or fields as logged.
    pub quote: Option<ArcStr>,
}

impl Evidence {
    /// Returns whether both cite one record of a file. A JSON export may have all on one line.
    pub fn is_same_record(&self, other: &Evidence) -> bool {
        /// The end of a request and the time of its line differ by less, in nanoseconds.
        const TOLERANCE_NS: u64 = 100_000_000;

        self.line == other.line && self.time_ns.abs_diff(other.time_ns) <= TOLERANCE_NS
    }

    /// Whether it cites a line of a log, and not metrics.
    pub fn has_line(&self) -> bool {
        self.line > 0
    }

    /// Cites a metrics dump.
    pub fn from_metrics(node: &NodeName, text: String) -> Evidence {
        Evidence { node: node.clone(), line: 0, time_ns: 0, text, quote: None }
    }

    /// Returns `file:line`, or the file of a metrics dump.
    pub fn location(&self) -> String {
        self.node.line(self.line)
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // One file of metrics may have several members.
        let location = self.location();
        match self.has_line() || location.contains(&*self.node.name) {
            true => write!(f, "{location}: {}", self.text)?,
            false => write!(f, "{location} ({}): {}", self.node.name, self.text)?,
        }
        self.quote.iter().try_for_each(|quote| write!(f, ": \"{quote}\""))
    }
}

impl serde::Serialize for Evidence {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let object = serde_json::json!({
            "node": &*self.node.name,
            "file": &*self.node.file,
            "line": self.has_line().then_some(self.line),
            "time_ns": (self.time_ns > 0).then_some(self.time_ns),
            "text": self.text,
            "quote": self.quote.as_deref(),
        });
        object.serialize(serializer)
    }
}
