//! Schema detection for the span table; the Collector's exporter has used several schemas, and
//! Jaeger and SigNoz have their own.

use std::collections::BTreeMap;

use super::schemas::{SCHEMAS, Schema};
use super::statement::{Database, SqlQuery, rows};
use super::{ClickHouseError, ClickHouseQuery, sql};

/// A table with one row for each span.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    /// Quoted table name, or a subquery that maps the table to the Collector's schema.
    pub(crate) name: String,
    /// The same for the table of trace time ranges, which may not exist.
    pub(super) time_table: String,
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
const REQUIRED: [&str; 6] =
    ["Timestamp", "Duration", "TraceId", "SpanId", "SpanName", "ServiceName"];
/// Span columns in the field order of [`SpanRow`](super::spans::SpanRow), each with a default for
/// when it is missing.
const SPAN_COLUMNS: [(&str, &str); 21] = [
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
    pub(crate) fn look_up(
        database: &dyn Database,
        query: &ClickHouseQuery,
    ) -> Result<Table, ClickHouseError> {
        let name = query.spans();
        let typed = EXAMPLE.iter().map(|column| (column[0], column[1]));
        let others = SPAN_COLUMNS.iter().map(|(column, _)| (*column, "String"));
        let known: BTreeMap<&str, &str> = others.chain(typed).collect();
        let example: Vec<String> =
            known.iter().map(|(column, kind)| format!("[\"{column}\", \"{kind}\"]")).collect();
        let statement = SqlQuery::new(
            "the table's columns",
            // This needs only read access to the table.
            format!("DESCRIBE TABLE {name}"),
            example.join("\n"),
        );
        // Each row has the column's name, its type, and further fields.
        let columns: Vec<Vec<String>> = rows(database, &statement)?;
        let columns: BTreeMap<String, String> = columns
            .into_iter()
            .filter_map(|column| {
                let mut parts = column.into_iter();
                Some((parts.next()?, parts.next()?))
            })
            .collect();
        let missing: Vec<&str> =
            REQUIRED.into_iter().filter(|needed| !columns.contains_key(*needed)).collect();
        if missing.is_empty() {
            let time_table = query.table_named(&format!("{}_trace_id_ts", query.table));
            return Ok(Table { name, time_table, columns });
        }
        let matches =
            |schema: &&Schema| schema.required.iter().all(|name| columns.contains_key(*name));
        let Some(schema) = SCHEMAS.iter().find(matches) else {
            return Err(ClickHouseError::Answer(format!(
                "the table {name} has no column {}; expected a span table of the OpenTelemetry \
                 Collector, Jaeger v2 or SigNoz (table=NAME)",
                missing.join(", ")
            )));
        };
        Ok(Table::mapped(query, schema, &columns))
    }

    /// Presents a table with the columns `actual` in the Collector's schema.
    fn mapped(
        query: &ClickHouseQuery,
        schema: &Schema,
        actual: &BTreeMap<String, String>,
    ) -> Table {
        let (mut columns, mut list) = (BTreeMap::new(), Vec::new());
        for (name, default) in [("Timestamp", "")].into_iter().chain(SPAN_COLUMNS) {
            let mut candidates = schema.columns.iter();
            let found = candidates
                .find(|(target, source, _)| *target == name && actual.contains_key(*source));
            // Conditions use the scalar columns and the attribute maps even if they are empty.
            let default = match default {
                "[]" if found.is_none() => continue,
                "map()" => "CAST(map(), 'Map(String, String)')",
                other => other,
            };
            list.push(format!(
                "{} AS {}",
                found.map_or(default, |(.., expression)| expression),
                sql::name(name)
            ));
            let kind = if default.contains("Map") { "Map" } else { "" };
            columns.insert(name.to_owned(), kind.to_owned());
        }
        let database = query.table.split_once('.').map(|(database, _)| format!("{database}."));
        let time_table = database.unwrap_or_default() + schema.time_table;
        Table {
            name: format!("(SELECT {} FROM {})", list.join(", "), query.spans()),
            time_table: format!(
                "(SELECT trace_id AS TraceId, start AS Start, `end` AS `End` FROM {})",
                query.table_named(&time_table)
            ),
            columns,
        }
    }

    /// SQL expression for the number of requests that a root span stands for.
    pub(crate) fn weight(&self) -> &'static str {
        if self.columns.contains_key("TraceState") { super::weights::WEIGHT } else { "1.0" }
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
            .then(|| columns.map(|name| format!("CAST({name}, 'Array(Tuple(String, String))')")))
    }

    /// The `SELECT` list for complete spans.
    pub(super) fn span_columns(&self) -> String {
        let column = |(name, otherwise): &(&str, &str)| match self.columns.contains_key(*name) {
            true if *name == "Events.Timestamp" => {
                "arrayMap(it -> toUnixTimestamp64Nano(toDateTime64(it, 9)), Events.Timestamp)"
                    .to_owned()
            }
            true => (*name).to_owned(),
            false => (*otherwise).to_owned(),
        };
        let columns: Vec<String> = SPAN_COLUMNS.iter().map(column).collect();
        format!("{START}, {}", columns.join(", "))
    }
}

/// SQL expression for a span's start time, in nanoseconds since the Unix epoch.
pub(crate) const START: &str = "toUnixTimestamp64Nano(toDateTime64(Timestamp, 9))";
