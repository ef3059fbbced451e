//! Recognizes a second header row in a table, which holds the column types or units.

/// Returns whether the cells are column types, as databases print below the header: `String`,
/// `DateTime64(9)`, `varchar(32)`.
pub(super) fn are_types(cells: &[String]) -> bool {
    const TYPES: [&str; 38] = [
        "string",
        "fixedstring",
        "text",
        "char",
        "varchar",
        "character",
        "keyword",
        "uuid",
        "int",
        "integer",
        "uint",
        "bigint",
        "smallint",
        "tinyint",
        "long",
        "short",
        "byte",
        "number",
        "float",
        "double",
        "real",
        "decimal",
        "numeric",
        "bool",
        "boolean",
        "date",
        "datetime",
        "time",
        "timestamp",
        "timestamptz",
        "enum",
        "map",
        "array",
        "tuple",
        "nullable",
        "lowcardinality",
        "json",
        "object",
    ];
    let is_type = |cell: &str| {
        let name = cell.split(['(', '<', '[', ':', ' ']).next().unwrap_or(cell);
        let name = name
            .trim_end_matches(|character: char| character.is_ascii_digit())
            .to_ascii_lowercase();
        TYPES.contains(&&*name)
    };
    let mut filled = cells.iter().map(|cell| cell.trim()).filter(|cell| !cell.is_empty());
    filled.clone().count() > 1 && filled.all(is_type)
}

/// Returns the column names with their units, if the cells are a unit row as profilers print it:
/// `ms,us,,KB`.
pub(super) fn with_units(columns: &[String], cells: &[String]) -> Option<Vec<String>> {
    const TIMES: [&str; 5] = ["ns", "us", "\u{b5}s", "ms", "s"];
    const OTHERS: [&str; 8] = ["B", "KB", "MB", "GB", "%", "B/s", "MB/s", "GB/s"];
    let is_time = |cell: &&String| TIMES.contains(&cell.trim());
    let is_unit = |cell: &String| {
        let cell = cell.trim();
        cell.is_empty() || TIMES.contains(&cell) || OTHERS.contains(&cell)
    };
    let are_units = cells.len() == columns.len()
        && cells.iter().all(is_unit)
        && cells.iter().any(|cell| is_time(&cell));
    are_units.then(|| {
        let has_unit = |column: &str, unit: &str| {
            let last_word =
                column.rsplit(|char: char| !char.is_alphanumeric()).find(|word| !word.is_empty());
            last_word == Some(unit.trim())
        };
        let named =
            |(column, cell): (&String, &String)| match is_time(&cell) && !has_unit(column, cell) {
                true => format!("{}_{}", column.trim(), cell.trim()),
                false => column.clone(),
            };
        columns.iter().zip(cells).map(named).collect()
    })
}
