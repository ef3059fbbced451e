//! Parses the `name:value` fields of TiDB's text logs:
//! `[SLOW_QUERY] cost_time:18.6s process_time:1m6.7s table_ids:[31],index_ids:[1],sql:select 1`.

use std::borrow::Cow;

use super::brackets::Pair;

/// Name of the last field, whose value is the rest of the line.
const LAST: &str = "sql";
/// Suffix of the fields that are in milliseconds.
const MILLISECONDS: &str = "_ms";

/// The fields in `text`, with their units.
pub(crate) fn fields(text: &str) -> Vec<Pair<'_>> {
    let mut fields = Vec::new();
    let mut rest = text;
    while let Some((before, behind)) = rest.split_once(':') {
        let name = before.rsplit([' ', ',', ']', '\n', '"']).next().unwrap_or_default();
        if name == LAST {
            fields.push((Cow::Borrowed(name), Cow::Borrowed(behind.trim())));
            break;
        }
        let is_list = behind.starts_with('[');
        let end = if is_list { behind.find(']') } else { behind.find(char::is_whitespace) };
        let end = end.map_or(behind.len(), |end| end + usize::from(is_list));
        let (value, next) = behind.split_at_checked(end).unwrap_or((behind, ""));
        // The whole text may be quoted and bracketed.
        let value = if is_list { value } else { value.trim_end_matches(['"', ']', ',']) };
        let is_number = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
        let value = match name.ends_with(MILLISECONDS) && is_number {
            true => Cow::Owned(format!("{value}ms")),
            false => Cow::Borrowed(value),
        };
        fields.push((Cow::Borrowed(name), value));
        rest = next;
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_their_units() {
        let text = "[SLOW_QUERY] cost_time:1.5s\nkv_wait_ms:20 user:a@[::1] database: \
                    table_ids:[3, 4],index_ids:[1],sql:select a b:c";
        let found = fields(text);
        let found: Vec<_> = found.iter().map(|(name, value)| (&**name, &**value)).collect();
        let expected = [
            ("cost_time", "1.5s"),
            ("kv_wait_ms", "20ms"),
            ("user", "a@[::1"),
            ("database", ""),
            ("table_ids", "[3, 4]"),
            ("index_ids", "[1]"),
            ("sql", "select a b:c"),
        ];
        assert_eq!(found, expected);
        assert_eq!(fields("[\"[X] store_addr:10.0.0.1:20160\"]")[0].1, "10.0.0.1:20160");
        for end in 0..text.len() {
            fields(text.get(..end).unwrap_or_default());
        }
    }
}
