//! Schema detection for the span table; the Collector's exporter has used several schemas.

use std::collections::BTreeMap;

use super::question::{Database, SqlQuery, rows};
use super::{ClickHouseError, sql};

/// A table with one row for each span.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    /// Quoted table name.
    pub(crate) name: String,
    /// Column types by column name.
    columns: BTreeMap<String, String>,
}

/// The relevant column types of the exporter's default schema.
const EXAMPLE: [[&str; 2]; 3] = [
    ["Timestamp", "DateTime64(9)"],
    ["SpanAttributes", "Map(LowCardinality(String), String)"],
    ["ResourceAttributes", "Map(LowCardinality(String), String)"],
];
/// Required columns.
const NEEDED: [&str; 6] = ["Timestamp", "Duration", "TraceId", "SpanId", "SpanName", "ServiceName"];
/// Span columns in the field order of [`SpanRow`](super::spans::SpanRow), each with a default for
/// when it is missing.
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
    /// Queries the table's columns.
    pub(crate) fn look_up(database: &dyn Database, name: String) -> Result<Table, ClickHouseError> {
        let of_form = EXAMPLE.iter().map(|column| (column[0], column[1]));
        let others = OF_SPANS.iter().map(|(column, _)| (*column, "String"));
        let known: BTreeMap<&str, &str> = others.chain(of_form).collect();
        let example: Vec<String> =
            known.iter().map(|(column, kind)| format!("[\"{column}\", \"{kind}\"]")).collect();
        let question = SqlQuery::new(
            "the columns of the table",
            // This needs only read access to the table.
            format!("DESCRIBE TABLE {name}"),
            example.join("\n"),
        );
        // Each row has the column's name, its type, and further fields.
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

    /// SQL expression for an attribute value as a string, empty if absent. `column` holds either
    /// span or resource attributes.
    pub(crate) fn attribute(&self, column: &str, key: &str) -> String {
        let kind = self.columns.get(column).map_or("", String::as_str);
        if kind.starts_with("JSON") || kind.starts_with("Object") {
            // A dotted key is a JSON path.
            let path: Vec<String> = key.split('.').map(sql::name).collect();
            return format!("ifNull(toString({column}.{}), '')", path.join("."));
        }
        format!("{column}[{}]", sql::text(key))
    }

    /// SQL expressions for the span and resource attributes as arrays of key-value pairs; `None`
    /// unless both columns are maps.
    pub(crate) fn pairs(&self) -> Option<[String; 2]> {
        let columns = ["SpanAttributes", "ResourceAttributes"];
        let is_map =
            |column: &&str| self.columns.get(*column).is_some_and(|kind| kind.starts_with("Map"));
        columns
            .iter()
            .all(is_map)
            .then(|| columns.map(|it| format!("CAST({it}, 'Array(Tuple(String, String))')")))
    }

    /// The `SELECT` list for complete spans.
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

/// SQL expression for a span's start time, in nanoseconds since the Unix epoch.
pub(crate) const START: &str = "toUnixTimestamp64Nano(toDateTime64(Timestamp, 9))";
