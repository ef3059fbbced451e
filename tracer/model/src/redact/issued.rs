//! Finds the secrets that have no name beside them, by the form that their issuer gives them.

use std::ops::Range;

/// The prefixes that AWS, Google, GitHub, Docker Hub, GitLab, Grafana, Slack, OpenAI, Anthropic, Stripe,
/// SendGrid, npm, Vault and age give their tokens.
#[rustfmt::skip]
pub(super) const PREFIXES: [&str; 28] = [
    "AKIA", "ASIA", "AIza", "ya29.", "ghp_", "gho_", "ghs_", "ghu_", "ghr_", "github_pat_", "dckr_pat_",
    "glpat-", "glsa_", "xoxa-", "xoxb-", "xoxp-", "xoxr-", "xapp-", "sk-", "sk_live_", "sk_test_",
    "rk_live_", "rk_test_", "whsec_", "SG.", "npm_", "hvs.", "AGE-SECRET-KEY-",
];

/// The shortest random part of those tokens, in bytes: that of an AWS access key ID.
const MIN_RANDOM_BYTES: usize = 16;

/// URLs whose rest is the credential, after their scheme.
const WEBHOOKS: [&str; 5] = [
    "hooks.slack.com/services/",
    "hooks.slack.com/workflows/",
    "discord.com/api/webhooks/",
    "discordapp.com/api/webhooks/",
    "api.telegram.org/bot",
];

/// Returns the token that `word` is.
pub(super) fn token(text: &str, word: &Range<usize>) -> Option<Range<usize>> {
    let token = text[word.clone()].trim_end_matches('.');
    let body = PREFIXES.iter().find_map(|prefix| token.strip_prefix(prefix))?;
    is_random(body).then_some(word.start..word.start + token.len())
}

/// Whether a text is generated, and no name such as `worker-7d9f8b6c5-x2k4j`.
pub(super) fn is_random(text: &str) -> bool {
    let has = |class: fn(&u8) -> bool| text.as_bytes().iter().any(class);
    let is_mixed =
        has(u8::is_ascii_digit) && has(u8::is_ascii_lowercase) && has(u8::is_ascii_uppercase);
    if is_mixed && text.len() >= MIN_RANDOM_BYTES {
        return true;
    }

    let mut runs = text.as_bytes().split(|byte| !byte.is_ascii_alphanumeric());
    runs.any(|run| run.len() >= MIN_RANDOM_BYTES)
}

/// Returns the secret path of a webhook whose host is at `start`.
pub(super) fn webhook(text: &str, start: usize) -> Option<Range<usize>> {
    let path = WEBHOOKS.iter().find_map(|prefix| text[start..].strip_prefix(prefix))?;
    let is_in_path = |byte: &u8| byte.is_ascii_alphanumeric() || b"/:_-".contains(byte);

    let path_start = text.len() - path.len();
    Some(path_start..path_start + path.bytes().take_while(is_in_path).count())
}

/// Returns the bodies of the private keys in PEM (RFC 7468) or OpenPGP armor. A truncated one ends with its
/// string.
pub(super) fn private_keys(text: &str) -> Vec<Range<usize>> {
    const LABEL: &str = "PRIVATE KEY";

    let mut bodies: Vec<Range<usize>> = Vec::new();
    for (at, _) in text.match_indices(LABEL) {
        let is_in_body = bodies.last().is_some_and(|body| at < body.end);
        let after = &text[at + LABEL.len()..];
        let body = after.strip_prefix(" BLOCK").unwrap_or(after).strip_prefix("-----");
        let Some(body) = body.filter(|_| !is_in_body && !is_last_line(&text[..at])) else {
            continue;
        };

        let start = text.len() - body.len();
        let is_end = |at: &usize| {
            let rest = &text.as_bytes()[*at..];
            rest.starts_with(b"-----") || rest.starts_with(b"\\\"") || rest[0] == b'"'
        };
        bodies.push(start..(start..text.len()).find(is_end).unwrap_or(text.len()));
    }
    bodies
}

/// Whether the text before a label is that of `-----END RSA PRIVATE KEY-----`.
fn is_last_line(before: &str) -> bool {
    let line = before.bytes().rev().take_while(|byte| byte.is_ascii_uppercase() || *byte == b' ');
    before[before.len() - line.count()..].starts_with("END ")
}
