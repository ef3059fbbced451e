//! Finds secrets in free text: URLs, headers, connection strings, JSON, `Debug` output and command
//! lines.
//!
//! One Aho-Corasick pass (Aho and Corasick, 1975) finds the substrings that every secret has in its
//! name or syntax. Only the surroundings of a match are parsed, and the search resumes after them, so
//! the time is linear in the length of the text.

use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind, Input};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::names::{self, MAX_NAME_BYTES, Secret};
use super::wrapped;

/// The placeholder for a secret.
pub(super) const REDACTED: &str = "REDACTED";
/// User info of a URL is looked for within this many bytes. An AWS IAM database token has about 900.
const MAX_USER_INFO_BYTES: usize = 2_048;

/// Substrings of which every secret that is recognised has one, ignoring case.
const TRIGGERS: [&str; 22] = [
    "://",
    "@tcp(",
    "@unix(",
    "eyj",
    "bearer",
    "basic",
    "identified",
    "pass",
    "pwd",
    "secret",
    "token",
    "key",
    "auth",
    "cookie",
    "credential",
    "jwt",
    "sig",
    "sess",
    "csrf",
    "code=",
    "sid=",
    "ticket=",
];

static SEARCHER: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let mut builder = AhoCorasick::builder();
    builder.ascii_case_insensitive(true).kind(Some(AhoCorasickKind::DFA));
    builder.build(TRIGGERS).expect("a few short patterns are within every size limit")
});

/// The bytes of a secret in a text, and its kind.
type Found = (Range<usize>, Secret);

/// Returns `text` with its secrets replaced, or `None` if it has none.
pub(super) fn redact(text: &str) -> Option<String> {
    let mut redacted = String::new();
    let (mut copied, mut searched) = (0, 0);
    while let Some(trigger) = SEARCHER.find(Input::new(text).range(searched..)) {
        let found = match &text[trigger.range()] {
            "://" => {
                searched = trigger.end();
                user_info(text, trigger.end())
            }
            go_dsn if go_dsn.starts_with('@') => {
                searched = trigger.end();
                dsn_password(text, copied..trigger.start())
            }
            _ => {
                let name = name_around(text, trigger.start(), searched);
                searched = name.end;
                jwt(text, &name).or_else(|| value_after(text, name))
            }
        };
        let Some((range, secret)) = found else { continue };
        searched = searched.max(range.end);
        if let Some(placeholder) = placeholder(&text[range.clone()], secret) {
            redacted += &text[copied..range.start];
            redacted += &placeholder;
            copied = range.end;
        }
    }
    (copied > 0).then(|| redacted + &text[copied..])
}

/// Returns the replacement of a secret, or `None` if it is empty or already redacted.
pub(super) fn placeholder(value: &str, secret: Secret) -> Option<String> {
    let is_fingerprint = |rest: &str| rest.is_empty() || rest.starts_with('-') && rest.len() == 7;
    if value.is_empty() || value.strip_prefix(REDACTED).is_some_and(is_fingerprint) {
        return None;
    }
    let is_basic = value.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("basic "));
    if secret == Secret::Password || is_basic {
        return Some(REDACTED.to_owned());
    }
    // 32-bit FNV-1a, folded to 24 bits: the same on every platform and in every run.
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let hash = value.bytes().fold(0x811c_9dc5, step);
    Some(format!("{REDACTED}-{:06x}", (hash >> 24) ^ (hash & 0xff_ffff)))
}

/// Returns an endpoint as an error message may repeat it: without user info and query tokens.
///
/// The endpoint may be malformed, so everything before its last `@` counts as user info.
///
/// ```
/// # use raftlens_model as raftlens_tracer;
/// use raftlens_tracer::redact::endpoint;
///
/// assert_eq!(endpoint("app:p/ss@collector:4317"), "collector:4317");
/// ```
pub fn endpoint(url: &str) -> String {
    let redacted = redact(url);
    let url = redacted.as_deref().unwrap_or(url);
    let Some((before, host)) = url.rsplit_once('@') else { return url.to_owned() };
    let (scheme, user_info) = before.split_at(before.find("://").map_or(0, |at| at + 3));
    // The `@` belongs to the value of a query parameter.
    if user_info.split_once('?').is_some_and(|(_, query)| query.contains('=')) {
        return url.to_owned();
    }
    format!("{scheme}{host}")
}

fn is_name_byte(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.')
}

/// Returns the index of the first byte from `from` on for which `is_end` holds, or the length.
fn scan(text: &str, from: usize, is_end: impl Fn(&u8) -> bool) -> usize {
    text.as_bytes()[from..].iter().position(is_end).map_or(text.len(), |offset| from + offset)
}

/// Returns the name that contains byte `at` and starts at `earliest` or later.
fn name_around(text: &str, at: usize, earliest: usize) -> Range<usize> {
    let before = text.as_bytes()[earliest..at].iter().rev().take_while(|byte| is_name_byte(byte));
    at - before.count()..scan(text, at, |byte| !is_name_byte(byte))
}

/// Finds the password in the authority of a URL, which starts at `start`.
fn user_info(text: &str, start: usize) -> Option<Found> {
    let rest = &text.as_bytes()[start..text.len().min(start + MAX_USER_INFO_BYTES)];
    let authority = rest.split(|byte| b"/?# \t\r\n\"<>".contains(byte)).next()?;
    let colon = authority.iter().position(|byte| *byte == b':');
    let at = authority.iter().rposition(|byte| *byte == b'@').or_else(|| {
        // What follows the colon is no port, so it is a password with an unescaped `/`, `?` or `#`.
        let port = &authority[colon? + 1..];
        let is_port = port.iter().all(|byte| !byte.is_ascii_alphabetic()) || authority[0] == b'[';
        let mut url = rest.iter().take_while(|byte| !byte.is_ascii_whitespace());
        if is_port { None } else { url.position(|byte| *byte == b'@') }
    })?;
    let is_http = |scheme: &str| {
        let from = start.saturating_sub(scheme.len());
        text.as_bytes()[from..start].eq_ignore_ascii_case(scheme.as_bytes())
    };
    match colon.filter(|colon| *colon + 1 < at) {
        Some(colon) => Some((start + colon + 1..start + at, Secret::Password)),
        // Over HTTP, a user name without a password is how API tokens are passed.
        None if is_http("http://") || is_http("https://") => {
            Some((start..start + at, Secret::Token))
        }
        None => None,
    }
}

/// Finds the password at the end of `before` in a DSN of Go's MySQL driver: `user:password@tcp(host)`.
fn dsn_password(text: &str, before: Range<usize>) -> Option<Found> {
    let from = before.start.max(before.end.saturating_sub(MAX_NAME_BYTES));
    let word = text.as_bytes()[from..before.end].rsplit(u8::is_ascii_whitespace).next()?;
    let colon = word.iter().position(|byte| *byte == b':')?;
    Some((before.end - word.len() + colon + 1..before.end, Secret::Password))
}

/// Finds a JSON Web Token (RFC 7519): base64url parts, of which the first encodes `{"`.
fn jwt(text: &str, word: &Range<usize>) -> Option<Found> {
    let start = word.start + text[word.clone()].find("eyJ")?;
    let token = text[start..word.end].trim_end_matches('.');
    let is_jwt = token.matches('.').count() >= 2 && token.find('.') >= Some("eyJhbGciOi".len());
    is_jwt.then_some((start..start + token.len(), Secret::Token))
}

/// Finds the secret that follows a name: `name=value`, `name: value`, `"name": "value"`,
/// `--name value`, or an authentication scheme and its credentials.
fn value_after(text: &str, name: Range<usize>) -> Option<Found> {
    let bytes = text.as_bytes();
    let word = &text[name.clone()];
    let after_spaces = |from: usize| scan(text, from, |byte| *byte != b' ');
    if bytes.get(name.end..name.end + 3).is_some_and(|sign| sign.eq_ignore_ascii_case(b"%3D")) {
        return encoded_parameter(text, name);
    }
    let name_end = scan(text, name.end, |byte| !b"\\\"']".contains(byte));
    if let Some(found) = value_in_tuple(text, &name, name_end) {
        return Some(found);
    }
    let separator = after_spaces(name_end);
    let Some(&sign @ (b'=' | b':')) = bytes.get(separator) else {
        return (name_end == name.end && separator > name_end)
            .then(|| value_after_space(text, word, separator))?;
    };
    let after_sign = separator + 1 + usize::from(bytes.get(separator + 1) == Some(&b'>'));
    let start = after_spaces(after_sign);
    let previous = name.start.checked_sub(1).map(|at| bytes[at]);
    let is_parameter = sign == b'=' && matches!(previous, Some(b'?' | b'&' | b';'));
    // Only the length of an ambiguous value matters, and a long one is consumed.
    let secret = match is_parameter {
        true => names::classify_parameter(word, usize::MAX)?,
        false => names::classify(word)?,
    };
    if let Some(value) = quoted(text, start) {
        return Some((value, secret));
    }
    let is_path = start == after_sign && bytes.get(start) == Some(&b':');
    let wrapped_end = if is_path { None } else { wrapped::end(text, start) };
    // Prose (`invalid token: expired`), a path (`Token::parse`), a host and port, or SQL (`a.token = b.token`).
    let is_random = || {
        let value =
            bytes[start..].iter().take(MAX_NAME_BYTES).take_while(|byte| is_name_byte(byte));
        value.clone().any(u8::is_ascii_digit) && value.clone().any(u8::is_ascii_alphabetic)
    };
    let is_label =
        secret != Secret::Token || word.contains(['-', '_']) || name_end > name.end || is_random();
    let is_assignment = match sign {
        b':' => {
            is_label && bytes.get(start) != Some(&b':') && !matches!(previous, Some(b'/' | b'@'))
        }
        _ => start == after_sign || secret != Secret::Token,
    };
    if !is_assignment && wrapped_end.is_none() {
        return None;
    }
    let end = match secret {
        // The line goes on with other fields.
        Secret::Header if wrapped_end.is_some_and(|end| text[start..end].contains('"')) => start,
        Secret::Header if !is_parameter => scan(text, start, |byte| b"\r\n".contains(byte)),
        // A password may contain anything but the separator of its list.
        Secret::Password if previous == Some(b';') => scan(text, start, |byte| *byte == b';'),
        Secret::Password => scan(text, start, |byte| b"&\" \t\r\n".contains(byte)),
        _ => scan(text, start, |byte| b"&;,#)}\"' \t\r\n".contains(byte)),
    };
    if let Some(wrapped_end) = wrapped_end {
        // An unquoted secret may only look wrapped: `a(b)c`.
        let goes_on = bytes[wrapped_end.min(end)..end].iter().any(u8::is_ascii_alphanumeric);
        return Some((start..if goes_on { end } else { wrapped_end }, secret));
    }
    let value = &text[start..end];
    let is_short = is_parameter && names::classify_parameter(word, value.len()).is_none();
    // An empty range makes the search skip what was scanned.
    Some((if is_short || is_placeholder(value) { end..end } else { start..end }, secret))
}

/// Finds the secret after `name%3D` in a percent-encoded URL, such as a `redirect_uri`.
fn encoded_parameter(text: &str, name: Range<usize>) -> Option<Found> {
    let secret = names::classify(&text[name.clone()])?;
    let start = name.end + "%3D".len();
    let is_end = |at: &usize| {
        let rest = &text.as_bytes()[*at..];
        rest.starts_with(b"%26") || b"&\" \t\r\n".contains(&rest[0])
    };
    Some((start..(start..text.len()).find(is_end).unwrap_or(text.len()), secret))
}

/// Finds the secret at `start`, which follows `word` and a space.
fn value_after_space(text: &str, word: &str, start: usize) -> Option<Found> {
    let is = |keyword: &str| word.eq_ignore_ascii_case(keyword);
    let token = || start..scan(text, start, |byte| b",;\"' \t\r\n".contains(byte));
    if is("bearer") {
        // Prose has a word here: `Bearer token is missing`.
        let value = text[token()].trim_end_matches(['.', ':']);
        let is_word = value.len() <= "authentication".len()
            && value.bytes().skip(1).all(|byte| byte.is_ascii_lowercase());
        return (!is_word && !value.starts_with("realm=")).then(|| (token(), Secret::Token));
    }
    if is("basic") {
        let decoded = STANDARD_NO_PAD.decode(text[token()].trim_end_matches('=')).ok()?;
        return decoded.contains(&b':').then(|| (token(), Secret::Password));
    }
    // SQL's `IDENTIFIED BY '...'` and `PASSWORD '...'`.
    if is("identified") || is("password") {
        let has_by = text.get(start..start + 3).is_some_and(|by| by.eq_ignore_ascii_case("by "));
        return Some((quoted(text, start + if has_by { 3 } else { 0 })?, Secret::Password));
    }
    // Redis' `AUTH [user] password`, as a whole statement.
    if is("auth") && text.starts_with("AUTH ") && start == "AUTH ".len() {
        return Some((start..text.len(), Secret::Password));
    }
    let secret = names::classify(word.strip_prefix("--")?)?;
    let value = quoted(text, start).unwrap_or_else(token);
    (!text[value.clone()].starts_with('-')).then_some((value, secret))
}

/// Returns the content of the quoted string at `start`, which may be the only element of a list.
fn quoted(text: &str, start: usize) -> Option<Range<usize>> {
    let is_list = text.as_bytes().get(start) == Some(&b'[');
    let (content, after) = wrapped::string(text, start + usize::from(is_list))?;
    (!is_list || text.as_bytes().get(after).is_none_or(|byte| *byte == b']')).then_some(content)
}

/// Finds the secret in a tuple: `Password("x")`, or the header `("authorization", "x")`. The quotes
/// after the name, if any, end at `after_name`.
fn value_in_tuple(text: &str, name: &Range<usize>, after_name: usize) -> Option<Found> {
    let (bytes, word) = (text.as_bytes(), &text[name.clone()]);
    let before = bytes[..name.start].iter().rev().find(|byte| !b"\\\"'".contains(byte));
    let start = match bytes.get(after_name)? {
        b'(' if after_name == name.end && word.starts_with(char::is_uppercase) => after_name + 1,
        b',' if after_name > name.end && before == Some(&b'(') => after_name + 1,
        _ => return None,
    };
    let secret = names::classify(word)?;
    let start = scan(text, start, |byte| !byte.is_ascii_whitespace());
    let value = quoted(text, start).or_else(|| Some(start..wrapped::end(text, start)?))?;
    Some((value, secret))
}

/// Whether a value is a placeholder of a statement or a template, already redacted, or no value at all.
fn is_placeholder(value: &str) -> bool {
    let value = value.trim_end_matches([',', ')', ';', '}', ']', '\\']);
    let is_numbered = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    matches!(value, "?" | "%s" | "*" | "null" | "None" | "true" | "false" | REDACTED)
        || value.starts_with('{')
        || value.strip_prefix('$').is_some_and(is_numbered)
}
