//! Redacts a script as it is read, so that no output of its run has its secrets.
//!
//! The run must not change. So different secrets get different placeholders, since the values of a key are
//! unique, and a key keeps as much of its start as decides its region.

use std::collections::BTreeMap;

use raftlens_tracer::redact::Redaction;

/// The region boundary of `world random`.
const RANDOM_BOUNDARY: &str = "m";
/// The start of each boundary of `regions=1000`.
const NUMBERED_BOUNDARY: &str = "key0";

/// Returns a script without secrets, and with the same line numbers.
pub(super) fn redact(script: &str, redaction: Redaction) -> String {
    let mut redactor =
        ScriptRedactor { redaction, boundaries: boundaries(script), replaced: BTreeMap::new() };
    script.split_inclusive('\n').map(|line| redactor.line(line)).collect()
}

/// Returns the keys at which a script splits its regions.
fn boundaries(script: &str) -> Vec<&str> {
    let mut boundaries = Vec::new();
    for line in script.lines() {
        match &Vec::from_iter(line.split_whitespace())[..] {
            ["split", _, "at", key, ..] => boundaries.push(*key),
            ["world", options @ ..] => {
                let lists = options.iter().filter_map(|option| option.strip_prefix("split="));
                boundaries.extend(lists.flat_map(|list| list.split(',')));
                boundaries.extend(options.contains(&"random").then_some(RANDOM_BOUNDARY));

                let has_regions = options.iter().any(|option| option.starts_with("regions="));
                boundaries.extend(has_regions.then_some(NUMBERED_BOUNDARY));
            }
            _ => {}
        }
    }
    boundaries
}

struct ScriptRedactor<'a> {
    redaction: Redaction,
    boundaries: Vec<&'a str>,
    /// The replacement of each word that had a secret.
    replaced: BTreeMap<&'a str, String>,
}

impl<'a> ScriptRedactor<'a> {
    fn line(&mut self, line: &'a str) -> String {
        let words = Vec::from_iter(line.split_whitespace());

        // A key or a value may begin with `#`. Elsewhere, that begins free text, as `say` does.
        let is_comment = words.first().is_some_and(|word| word.starts_with(['#', '-']));
        let write = words.iter().position(|word| *word == "write").filter(|_| !is_comment);
        let value = write.map(|write| write + 3);
        let is_text = |at: &usize| {
            let is_remark = *at <= 1 && words[*at] == "say";
            is_comment || is_remark || words[*at].starts_with('#') && Some(*at) > value
        };
        let text = (0..words.len()).find(is_text).unwrap_or(words.len());

        let (mut redacted, mut rest) = (String::new(), line);
        for (at, word) in words[..text].iter().enumerate() {
            let (space, after) = rest.split_once(word).unwrap_or_default();
            let key = (Some(at) == value).then(|| words[at - 1]);
            redacted += space;
            redacted += &self.word(word, key);
            rest = after;
        }
        redacted + &self.redaction.text(rest)
    }

    /// Redacts a word of a command. If it is a value, it has a `key`.
    fn word(&mut self, word: &'a str, key: Option<&str>) -> String {
        if let Some(list) = word.strip_prefix("split=") {
            let keys = Vec::from_iter(list.split(',').map(|key| self.word(key, None)));
            return format!("split={}", keys.join(","));
        }

        let mut redacted = match key {
            Some(key) => self.redaction.value(key, word),
            None => self.redaction.text(word).into_owned(),
        };
        if redacted == word {
            return redacted;
        }

        if key.is_none() {
            redacted = self.in_same_region(word, redacted);
        }
        let number = self.replaced.len() + 1;
        self.replaced.entry(word).or_insert_with(|| format!("{redacted}#{number}")).clone()
    }

    /// Restores the start of a redacted key, up to the character that orders it among the boundaries.
    fn in_same_region(&self, key: &str, redacted: String) -> String {
        let common =
            |other: &str| key.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
        let others = self.boundaries.iter().filter(|boundary| **boundary != key);
        let deciding = others.map(|boundary| common(boundary) + 1).max().unwrap_or(0);

        let kept = common(&redacted);
        key.chars().take(deciding.max(kept)).chain(redacted.chars().skip(kept)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stay_unique_and_keys_stay_in_their_region() {
        let key = concat!("ghp_", "Zq7Lw2Xv9Kd4Hs8B");
        let script = format!(
            "world split=g\nwrite n1 password one\nw: write n1 password #two # password=x\nread n1 {key}\n"
        );

        let token = Redaction::SECRETS.text(key);
        let expected = format!(
            "world split=g\nwrite n1 password REDACTED#1\nw: write n1 password REDACTED#2 # password=REDACTED\nread n1 gh{token}#3\n"
        );
        assert_eq!(redact(&script, Redaction::SECRETS), expected);
    }
}
