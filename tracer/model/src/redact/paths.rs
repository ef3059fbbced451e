//! Finds a token that is a segment of a URL's path, as in `/password/reset/TOKEN`.
//!
//! Its form does not tell it from an ID or a commit hash, so the segment before it must name a link
//! that grants access.

use std::ops::Range;

use super::issued;
use super::names::{self, Secret};

/// The beginnings of the words that name such a link.
#[rustfmt::skip]
const LINKS: [&str; 12] = [
    "reset", "recover", "verif", "confirm", "activat", "invit", "magic", "login", "unsubscribe",
    "share", "signin", "passwordreset",
];
/// Segments that are followed by an ID, which is often a UUID, in one API and a token in another.
#[rustfmt::skip]
const COLLECTIONS: [&str; 9] =
    ["hook", "hooks", "webhook", "webhooks", "tokens", "api-keys", "session", "sessions", "auth"];

/// The longest account ID between the name and the token, in bytes, as in Django's `/reset/MTIz/TOKEN`.
const MAX_ACCOUNT_BYTES: usize = 12;

/// Returns the token that follows the path segment `name`.
pub(super) fn token_after(text: &str, name: &Range<usize>) -> Option<Range<usize>> {
    if !text[..name.start].ends_with('/') {
        return None;
    }
    let mut token = segment_after(text, name.end)?;

    let word = &text[name.clone()];
    let secret = names::classify(word);
    let is_link = secret.is_some() || names_link(word);

    // An action may stand in between too: `/password/forgot/TOKEN`.
    let between = &text[token.clone()];
    let is_action = secret == Some(Secret::Password) && between.len() <= MAX_ACCOUNT_BYTES;
    if is_action || is_link && is_account(between) {
        token = segment_after(text, token.end)?;
    }

    let value = &text[token.clone()];
    let is_member = COLLECTIONS.contains(&&*word.to_ascii_lowercase());
    let is_token =
        if is_uuid(value) { is_link } else { (is_link || is_member) && is_generated(value) };
    is_token.then_some(token)
}

/// Returns the segment after the slash at `slash`.
fn segment_after(text: &str, slash: usize) -> Option<Range<usize>> {
    let rest = text[slash..].strip_prefix('/')?;
    let is_in_segment = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.~=%".contains(byte);

    let segment = &rest[..rest.bytes().take_while(is_in_segment).count()];
    Some(slash + 1..slash + 1 + segment.trim_end_matches('.').len())
}

fn names_link(segment: &str) -> bool {
    // A host name may have any word: `//login.example.org/TENANT`.
    !segment.contains('.')
        && names::words(segment).iter().any(|word| LINKS.iter().any(|link| word.starts_with(link)))
}

fn is_account(segment: &str) -> bool {
    segment.len() <= MAX_ACCOUNT_BYTES && !segment.bytes().all(|byte| byte.is_ascii_lowercase())
}

fn is_uuid(segment: &str) -> bool {
    segment.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && segment.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
}

/// Whether a segment is random, and neither a number nor a long name such as `ResendConfirmationMail`.
fn is_generated(segment: &str) -> bool {
    let capitals = segment.bytes().filter(u8::is_ascii_uppercase).count();
    let has_digit = segment.contains(|it: char| it.is_ascii_digit());

    // Half of random letters are capitals, and a fifth of those in a name.
    let is_irregular = has_digit || 3 * capitals > segment.len();

    // A slug has several words: `2026-annual-report-Final`.
    let is_word =
        |part: &&str| part.len() > 3 && part.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_slug = segment.split(['-', '_']).filter(is_word).count() > 1;
    issued::is_random(segment) && is_irregular && !is_slug && segment.contains(char::is_alphabetic)
}
