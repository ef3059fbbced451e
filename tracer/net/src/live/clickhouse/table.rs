//! The table of spans as it stands in this database: the collector's exporter has made several forms of it.

use std::collections::BTreeMap;

use super::question::{Database, Question, rows};
use super::{ClickHouseError, sql};

/// A table with one row for each span.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    /// As it stands in a query.
    pub(crate) name: String,
    /// The types of its columns.
    columns: BTreeMap<String, String>,
}

/// What the exporter's default form has, as far as somebody asks for it.
const EXAMPLE: [[&str; 2]; 3] = [
    ["Timestamp", "DateTime64(9)"],
    ["SpanAttributes", "Map(LowCardinality(String), String)"],
    ["ResourceAttributes", "Map(LowCardinality(String), String)"],
];
/// Without these nothing can be told.
const NEEDED: [&str; 6] = ["Timestamp", "Duration", "TraceId", "SpanId", "SpanName", "ServiceName"];
/// Columns of spans in the order in which a [`SpanRow`](super::spans::SpanRow) has them, with what stands for one
/// that is missing.
const OF_SPANS: [(&str, &str); 21] = [
    ("TraceId", "''"),
    ("SpanId", "''"),
    ("ParentSpanId", "''"),
    ("TraceState", "''"),
    ("SpanName", "''"),
    ("SpanKind", "''"),
    ("ServiceName", "''"),
    ("ResourceAttributes", "map()"),
    ("ScopeName", "''"),
    ("ScopeVersion", "''"),
    ("SpanAttributes", "map()"),
    ("Duration", "0"),
    ("StatusCode", "''"),
    ("StatusMessage", "''"),
    ("Events.Timestamp", "[]"),
    ("Events.Name", "[]"),
    ("Events.Attributes", "[]"),
    ("Links.TraceId", "[]"),
    ("Links.SpanId", "[]"),
    ("Links.TraceState", "[]"),
    ("Links.Attributes", "[]"),
];

impl Table {
    /// Asks which columns there are.
    pub(crate) fn look_up(database: &dyn Database, name: String) -> Result<Table, ClickHouseError> {
        let of_form = EXAMPLE.iter().map(|it| (it[0], it[1]));
        let others = OF_SPANS.iter().map(|(column, _)| (*column, "String"));
        let known: BTreeMap<&str, &str> = others.chain(of_form).collect();
        let example: Vec<String> =
            known.iter().map(|(column, kind)| format!("[\"{column}\", \"{kind}\"]")).collect();
        let question = Question::new(
            "the columns of the table",
            // Which needs no right but to read the table.
            format!("DESCRIBE TABLE {name}"),
            example.join("\n"),
        );
        // The name of each, its type, and more.
        let columns: Vec<Vec<String>> = rows(database, &question)?;
        let columns: BTreeMap<String, String> = columns
            .into_iter()
            .filter_map(|column| {
                let mut parts = column.into_iter();
                Some((parts.next()?, parts.next()?))
            })
            .collect();
        let missing: Vec<&str> =
            NEEDED.into_iter().filter(|needed| !columns.contains_key(*needed)).collect();
        if !missing.is_empty() {
            let missing = missing.join(", ");
            return Err(ClickHouseError::Answer(format!(
                "the table {name} has no {missing}: it is not one that the OpenTelemetry Collector's \
                 exporter made; table=NAME names another one"
            )));
        }
        Ok(Table { name, columns })
    }

    /// The value of an attribute as text; empty if a span has none. `column` is that of spans, or of their
    /// resources.
    pub(crate) fn attribute(&self, column: &str, key: &str) -> String {
        let kind = self.columns.get(column).map_or("", String::as_str);
        if kind.starts_with("JSON") || kind.starts_with("Object") {
            // A key with dots in it is a path.
            let path: Vec<String> = key.split('.').map(sql::name).collect();
            return format!("ifNull(toString({column}.{}), '')", path.join("."));
        }
        format!("{column}[{}]", sql::text(key))
    }

    /// The attributes of a span and of its resource as lists of keys with their values; none where a column
    /// cannot be taken apart.
    pub(crate) fn pairs(&self) -> Option<[String; 2]> {
        let columns = ["SpanAttributes", "ResourceAttributes"];
        let is_map =
            |column: &&str| self.columns.get(*column).is_some_and(|it| it.starts_with("Map"));
        columns
            .iter()
            .all(is_map)
            .then(|| columns.map(|it| format!("CAST({it}, 'Array(Tuple(String, String))')")))
    }

    /// The columns of whole spans.
    pub(super) fn columns_of_spans(&self) -> String {
        let column = |(name, otherwise): &(&str, &str)| match self.columns.contains_key(*name) {
            true if *name == "Events.Timestamp" => {
                "arrayMap(it -> toUnixTimestamp64Nano(toDateTime64(it, 9)), Events.Timestamp)"
                    .to_owned()
            }
            true => (*name).to_owned(),
            false => (*otherwise).to_owned(),
        };
        let columns: Vec<String> = OF_SPANS.iter().map(column).collect();
        format!("{START}, {}", columns.join(", "))
    }
}

/// When a span began, in nanoseconds since the Unix epoch.
pub(crate) const START: &str = "toUnixTimestamp64Nano(toDateTime64(Timestamp, 9))";
