//! Parses nested execution details, such as
//! `{total:2.9s, store: 10.0.0.1:20160, scan_detail: {get_snapshot_time: 2.8s}}`.

/// Maximum nesting depth; deeper details are skipped.
const DEPTH_MAX: usize = 8;

/// Calls `take` with each value, its name, and the name of its enclosing group.
pub(super) fn each<'a>(text: &'a str, mut take: impl FnMut(&'a str, &'a str, &'a str)) {
    each_nested(text, |groups, name, value| {
        take(groups.last().copied().unwrap_or_default(), name, value);
    });
}

/// Calls `take` with the names of the groups around each value, from the outermost, its name, and the value.
pub(super) fn each_nested<'a>(text: &'a str, mut take: impl FnMut(&[&'a str], &'a str, &'a str)) {
    let mut around = [""; DEPTH_MAX];
    let (mut depth, mut name, mut from) = (0_usize, "", 0);
    let between = |from: usize, to: usize| text.get(from..to).unwrap_or_default().trim_ascii();

    // The last value ends with the text, unless that was cut off inside of a group.
    for (at, sign) in text.bytes().chain(*b",").enumerate() {
        match sign {
            // The address of a store has a colon, too.
            b':' if name.is_empty() => {
                name = between(from, at);
                from = at + 1;
            }
            b'{' => {
                // `backoff{regionMiss: 2ms}`
                name = if name.is_empty() { between(from, at) } else { name };
                if let Some(place) = around.get_mut(depth) {
                    *place = name;
                }
                depth += 1;
                (name, from) = ("", at + 1);
            }
            b',' | b'}' => {
                let value = between(from, at);
                let is_whole =
                    !name.is_empty() && !value.is_empty() && (at < text.len() || depth == 0);
                if let Some(groups) = around.get(..depth).filter(|_| is_whole) {
                    take(groups, name, value);
                }
                depth -= usize::from(sign == b'}' && depth > 0);
                (name, from) = ("", at + 1);
            }
            _ => {}
        }
    }
}

/// Returns the length of the braced or bracketed group at the start of `text`, or the whole length
/// if it is unclosed.
pub(super) fn enclosed_bytes(text: &str) -> usize {
    let mut depth = 0_usize;
    for (at, sign) in text.bytes().enumerate() {
        match sign {
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 {
            return at + 1;
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_their_enclosing_group() {
        let text = "{total:2.9s, store: 10.0.0.1:20160, scan_detail: {get_snapshot_time: 2.8s, \
                    rocksdb: {block: {}}}, apply: {total:61µs}} rest";
        let mut found = Vec::new();
        let end = enclosed_bytes(text);
        assert_eq!(&text[end..], " rest");
        each(&text[..end], |around, name, value| found.push((around, name, value)));
        let expected = [
            ("", "total", "2.9s"),
            ("", "store", "10.0.0.1:20160"),
            ("scan_detail", "get_snapshot_time", "2.8s"),
            ("apply", "total", "61µs"),
        ];
        assert_eq!(found, expected);
        for cut in 0..end {
            let text = text.get(..cut).unwrap_or_default();
            each(text, |_, _, _| {});
            assert_eq!(enclosed_bytes(text), text.len());
        }
    }

    #[test]
    fn arbitrarily_deep_nesting_is_tolerated() {
        let values = |text: &str| {
            let mut found = Vec::new();
            each(text, |around, name, value| found.push(format!("{around}.{name}={value}")));
            found
        };
        let nested = |depth| format!("{}b: 1{}, c: 2", "a: {".repeat(depth), "}".repeat(depth));

        assert_eq!(values(&"a: {".repeat(99)), [""; 0]);
        assert_eq!(values(&"}".repeat(99)), [""; 0]);

        // Only the values beyond the limit are skipped.
        assert_eq!(values(&nested(DEPTH_MAX)), ["a.b=1", ".c=2"]);
        assert_eq!(values(&nested(DEPTH_MAX + 1)), [".c=2"]);
        assert_eq!(values(&nested(99)), [".c=2"]);
        assert_eq!(values(&("}".repeat(99) + "c: 2")), [".c=2"]);
    }
}
