//! Shortens names to a width, so that they stay distinct.

/// No more characters of a name fit anywhere.
const MAX_CHARS: usize = 200;
const SEPARATORS: [char; 6] = ['-', '_', '/', '.', ':', ' '];

/// Returns the names, each shortened until `fits` accepts its index and text.
///
/// A name first loses the words that it starts with in common with others, then its middle. Names
/// that are equal only after that get a number.
pub(crate) fn shorten(names: &[&str], fits: impl Fn(usize, &str) -> bool) -> Vec<String> {
    let mut short: Vec<String> = Vec::new();
    for (at, name) in names.iter().enumerate() {
        let fits = |text: &str| text.len() <= 4 * MAX_CHARS && fits(at, text);
        if fits(name) {
            short.push((*name).to_owned());
            continue;
        }

        let rest = without_shared_start(name, names, &fits);
        let cut = without_middle(&rest, "", &fits);
        let is_taken = short.iter().zip(names).any(|(taken, other)| *taken == cut && other != name);
        short.push(if is_taken {
            without_middle(&rest, &format!(" #{}", at + 1), &fits)
        } else {
            cut
        });
    }
    short
}

/// Drops leading words that another name has too, until the rest fits.
fn without_shared_start(name: &str, names: &[&str], fits: &impl Fn(&str) -> bool) -> String {
    let starts = name.match_indices(SEPARATORS).take(MAX_CHARS).map(|(at, _)| &name[..=at]);
    let sharers = |start: &str| {
        names.iter().filter(|other| **other != name && other.starts_with(start)).count()
    };

    // Words that the same names share go together. A link has them at both of its ends.
    let (mut rest, mut last_count) = (name.to_owned(), 0);
    for start in starts.filter(|start| start.len() < name.len()) {
        let count = sharers(start);
        if count == 0 || count < last_count && fits(&rest) {
            break;
        }
        (rest, last_count) =
            (format!("…{}", name[start.len()..].replace(&format!(" {start}"), " …")), count);
    }
    rest
}

fn without_middle(name: &str, suffix: &str, fits: &impl Fn(&str) -> bool) -> String {
    let letters: Vec<char> = name.chars().collect();
    let mut text = format!("{name}{suffix}");
    for kept in (2..letters.len().min(MAX_CHARS)).rev() {
        if fits(&text) {
            break;
        }
        let (head, tail) = (&letters[..kept / 2], &letters[letters.len() - kept.div_ceil(2)..]);
        text = format!("{}…{}{suffix}", String::from_iter(head), String::from_iter(tail));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn within(limit: usize, names: &[&str]) -> Vec<String> {
        shorten(names, |_, text| text.chars().count() <= limit)
    }

    #[test]
    fn a_shared_start_goes_first() {
        assert_eq!(
            within(14, &["client", "otel-demo-frontend", "otel-demo-mysql"]),
            ["client", "…frontend", "…mysql"]
        );
        assert_eq!(
            within(9, &["incident/n1", "incident/n2", "incident/n1 ↔ incident/n2"]),
            ["…n1", "…n2", "…n1 ↔ …n2"]
        );
    }

    #[test]
    fn names_that_differ_in_the_middle_are_numbered() {
        assert_eq!(within(8, &["aaaaaaXbbbbbb", "aaaaaaYbbbbbb"]), ["aaa…bbbb", "aa…bb #2"]);
    }
}
