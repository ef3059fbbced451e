//! Finds secrets in free text: URLs, headers, connection strings, JSON, `Debug` output and command
//! lines.
//!
//! One pass finds the [`triggers`], the substrings that every secret has in its name or
//! syntax. Only the surroundings of a match are parsed, and the search resumes after them, so
//! the time is linear in the length of the text. A text with escapes is searched again after each
//! layer of them is [decoded](Decoded).

use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::commands::Program;
use super::decoded::Decoded;
use super::names::{self, MAX_NAME_BYTES, Secret};
use super::{issued, paths, prose, redis, sql_secrets, triggers, wrapped};
use crate::operation_names::REDACTED_TOKEN;

/// The placeholder for a secret.
pub(super) const REDACTED: &str = "REDACTED";
/// User info of a URL is looked for within this many bytes. An AWS IAM database token has about 900.
const MAX_USER_INFO_BYTES: usize = 2_048;
/// The most layers of escapes that are decoded: a URL in a parameter of a URL in JSON.
const MAX_LAYERS: usize = 3;

/// The bytes of a secret in a text, and its kind.
type Found = (Range<usize>, Secret);

/// Returns `text` with its secrets replaced, or `None` if it has none.
pub(super) fn redact(text: &str) -> Option<String> {
    // Most texts have no trigger.
    if !triggers::may_have_secret(text) {
        return None;
    }

    let (mut redacted, mut copied) = (String::new(), 0);
    for (range, secret) in merge(secrets(text, MAX_LAYERS)) {
        if let Some(placeholder) = placeholder(&text[range.clone()], secret) {
            redacted += &text[copied..range.start];
            redacted += &placeholder;
            copied = range.end;
        }
    }
    (copied > 0).then(|| redacted + &text[copied..])
}

/// Returns the secrets in `text`, and below up to `layers` of its escapes. They may overlap.
///
/// The text is also searched as it is, since only there an escaped `@` or `&` differs from a separator.
fn secrets(text: &str, layers: usize) -> Vec<Found> {
    let mut found = Vec::new();
    if triggers::find(text, 0).is_some() {
        found.extend(Scanner { text, ..Scanner::default() });

        // The name of a key or a column may stand far from its value, so those have passes of their own.
        let distant = issued::private_keys(text).into_iter().chain(sql_secrets::find(text));
        found.extend(distant.map(|range| (range, Secret::Password)));
    }

    if layers > 0
        && let Some(decoded) = Decoded::new(text)
    {
        let below = merge(secrets(&decoded.text, layers - 1));
        found.extend(below.into_iter().map(|(range, kind)| (decoded.original_value(range), kind)));
    }
    found
}

/// Sorts secrets, and joins those that overlap.
fn merge(mut secrets: Vec<Found>) -> Vec<Found> {
    secrets.retain(|(range, _)| !range.is_empty());
    secrets.sort_by_key(|(range, _)| range.start);

    let mut merged: Vec<Found> = Vec::new();
    for (range, secret) in secrets {
        let Some((last, kind)) = merged.last_mut().filter(|(last, _)| range.start < last.end)
        else {
            merged.push((range, secret));
            continue;
        };

        last.end = last.end.max(range.end);
        // A fingerprint would let a reader test guesses of a password.
        if secret == Secret::Password {
            *kind = secret;
        }
    }
    merged
}

/// Finds the secrets around the triggers of a text, in order.
#[derive(Default)]
struct Scanner<'a> {
    text: &'a str,
    /// The index from which the next trigger is searched.
    searched: usize,
    /// The end of the last name that was parsed, and of the last secret.
    parsed: usize,
    found: usize,
    /// The program that the text has named last.
    program: Option<Program>,
}

impl Iterator for Scanner<'_> {
    type Item = Found;

    fn next(&mut self) -> Option<Found> {
        loop {
            let trigger = triggers::find(self.text, self.searched.max(self.parsed))?;
            self.searched = trigger.start + 1;

            if let Some((range, secret)) = self.secret_at(trigger) {
                self.parsed = self.parsed.max(range.end);
                self.found = range.end;
                return Some((range, secret));
            }
        }
    }
}

impl Scanner<'_> {
    fn secret_at(&mut self, trigger: Range<usize>) -> Option<Found> {
        let text = self.text;
        match &text.as_bytes()[trigger.clone()] {
            b"://" => {
                let webhook = issued::webhook(text, trigger.end).map(|path| (path, Secret::Token));
                webhook.or_else(|| user_info(text, trigger.end))
            }
            [b':', ..] => oracle_password(text, trigger.end),
            [b'@', ..] => dsn_password(text, self.found..trigger.start),
            [b'-', _] => self.option_password(trigger.start),
            _ => {
                let name = name_around(text, trigger.start, self.parsed);
                self.parsed = name.end;
                self.program = Program::named(&text[name.clone()]).or(self.program);

                let token = issued::token(text, &name).or_else(|| paths::token_after(text, &name));
                let token = token.map(|token| (token, Secret::Token));
                token.or_else(|| jwt(text, &name)).or_else(|| value_after(text, name))
            }
        }
    }

    /// Finds the password of the option whose last dash is at `dash`.
    fn option_password(&mut self, dash: usize) -> Option<Found> {
        let program = self.program?;
        let start = dash - usize::from(self.text[..dash].ends_with('-'));
        let password = program.password_in_line(self.text, start)?;

        self.program = self.program.filter(|_| program.takes_several());
        Some((password, Secret::Password))
    }
}

/// Returns the replacement of a secret, or `None` if it is no value or already redacted.
pub(super) fn placeholder(value: &str, secret: Secret) -> Option<String> {
    if is_redacted(value) || is_no_value(value) || secret == Secret::Token && is_figure(value) {
        return None;
    }

    let is_basic = value.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("basic "));
    if secret == Secret::Password || is_basic {
        return Some(REDACTED.to_owned());
    }
    // 32-bit FNV-1a, folded to 24 bits: the same on every platform and in every run.
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let hash = value.bytes().fold(0x811c_9dc5, step);
    Some(format!("{REDACTED_TOKEN}{:06x}", (hash >> 24) ^ (hash & 0xff_ffff)))
}

fn is_redacted(value: &str) -> bool {
    value == REDACTED || value.strip_prefix(REDACTED_TOKEN).is_some_and(|hash| hash.len() == 6)
}

/// Whether a value only says whether there is a secret.
fn is_no_value(value: &str) -> bool {
    let words = ["", "true", "false", "null", "none", "nil", "<nil>", "undefined"];
    words.iter().any(|word| value.eq_ignore_ascii_case(word))
}

/// Whether a value is a count or a duration, as that of `time_to_first_token` is.
fn is_figure(value: &str) -> bool {
    /// A one-time code has at least four digits.
    const MAX_DIGITS: usize = 3;

    let unit = value.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    let is_count = unit.is_empty() && (value.len() <= MAX_DIGITS || value.contains('.'));
    is_count || unit.len() < value.len() && ["ns", "us", "µs", "ms", "s"].contains(&unit)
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

/// Finds the password in the `user/password@` of an Oracle JDBC URL, which is at `start`.
fn oracle_password(text: &str, start: usize) -> Option<Found> {
    let slash = scan(text, start, |byte| !is_name_byte(byte));
    let at = scan(text, slash, |byte| b"@:\" \t\r\n".contains(byte));
    let has_both = text[slash..].starts_with('/') && text[at..].starts_with('@');
    has_both.then_some((slash + 1..at, Secret::Password))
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
    let after_spaces = |from: usize| scan(text, from, |byte| !b" \t".contains(byte));
    let name_end = scan(text, name.end, |byte| !b"\\\"']".contains(byte));
    let in_structure = value_in_tuple(text, &name, name_end)
        .or_else(|| value_in_pair(text, &name))
        .or_else(|| value_in_element(text, &name));
    if in_structure.is_some() {
        return in_structure;
    }
    let separator = after_spaces(name_end);
    let Some(&sign @ (b'=' | b':')) = bytes.get(separator) else {
        return (name_end == name.end && separator > name_end)
            .then(|| value_after_space(text, name, separator))?;
    };
    let after_sign = separator + 1 + usize::from(bytes.get(separator + 1) == Some(&b'>'));
    let start = value_start(text, after_sign);
    let previous = name.start.checked_sub(1).map(|at| bytes[at]);
    let is_parameter = sign == b'=' && matches!(previous, Some(b'?' | b'&' | b';'));
    let is_setting = sign == b'=' && follows_setting(&text[..name.start]);
    let is_field = sign == b':' && wrapped::is_string(text, start);
    let secret = if is_parameter {
        // Only the length of an ambiguous value matters, and a long one is consumed.
        names::classify_parameter(word, usize::MAX)?
    } else if is_field && word.eq_ignore_ascii_case("auth") {
        // Docker's `config.json`.
        return quoted(text, start).and_then(|value| basic_credentials(text, value));
    } else if is_field || sign == b'=' && may_be_password(&text[start..], is_setting) {
        names::classify_field(word)?
    } else {
        names::classify(word).or_else(|| spaced_key(text, &name))?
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
        _ => start == after_sign || secret != Secret::Token || is_generated(&text[start..]),
    };
    if !is_assignment && wrapped_end.is_none() {
        return None;
    }

    let is_prose = sign == b':' && start > after_sign && name_end == name.end;
    if is_prose
        && wrapped_end.is_none()
        && prose::is_message(&text[..name.start], &text[start..])
        && !(secret == Secret::Header && prose::has_credentials(&text[start..]))
    {
        return None;
    }

    let end = match secret {
        // The headline of a finding goes on after a value that was redacted before.
        _ if starts_with_placeholder(&text[start..]) => start,
        // The line goes on with other fields.
        Secret::Header if wrapped_end.is_some_and(|end| text[start..end].contains('"')) => start,
        Secret::Header if !is_parameter => scan(text, start, |byte| b"\r\n".contains(byte)),
        // A password may contain anything but the separator of its list.
        Secret::Password if is_setting || previous == Some(b';') => {
            scan(text, start, |byte| *byte == b';')
        }
        Secret::Password => scan(text, start, |byte| b"&\" \t\r\n".contains(byte)),
        _ => scan(text, start, |byte| b"&;,#)}\"' \t\r\n".contains(byte)),
    };
    if let Some(wrapped_end) = wrapped_end {
        // An unquoted secret may only look wrapped: `a(b)c`.
        let goes_on = bytes[wrapped_end.min(end)..end].iter().any(u8::is_ascii_alphanumeric);
        return Some((start..if goes_on { end } else { wrapped_end }, secret));
    }
    let value = &text[start..end];
    // The credentials follow, and their scheme is a trigger.
    let is_scheme = ["bearer", "basic"].iter().any(|scheme| value.eq_ignore_ascii_case(scheme));
    if is_scheme && text[end..].starts_with(' ') {
        return None;
    }
    let is_short = is_parameter && names::classify_parameter(word, value.len()).is_none();
    // An empty range makes the search skip what was scanned.
    Some((if is_short || is_placeholder(value) { end..end } else { start..end }, secret))
}

/// Returns the start of the value after a sign. A quoted one may be on the next line.
fn value_start(text: &str, after_sign: usize) -> usize {
    let on_any_line = scan(text, after_sign, |byte| !byte.is_ascii_whitespace());
    if wrapped::is_string(text, on_any_line) {
        return on_any_line;
    }
    scan(text, after_sign, |byte| !b" \t".contains(byte))
}

/// Classifies a name that prose writes as two words: `API key`.
fn spaced_key(text: &str, name: &Range<usize>) -> Option<Secret> {
    if !text[name.clone()].eq_ignore_ascii_case("key") {
        return None;
    }

    let before = text[..name.start].strip_suffix(' ')?;
    let first = before.bytes().rev().take(MAX_NAME_BYTES).take_while(u8::is_ascii_alphabetic);
    names::classify(&text[before.len() - first.count()..name.end])
}

/// Whether a text begins with a generated token, and not with the name of a column.
fn is_generated(text: &str) -> bool {
    let length = text.bytes().take(MAX_NAME_BYTES).take_while(is_name_byte).count();
    issued::is_random(&text[..length]) && prose::looks_like_password(&text[..length])
}

/// Whether a text ends as `Server=db; ` does, so that another setting of a connection string follows.
fn follows_setting(before: &str) -> bool {
    let Some(setting) = before.trim_end_matches(' ').strip_suffix(';') else { return false };
    setting.bytes().rev().take(MAX_NAME_BYTES).any(|byte| byte == b'=')
}

/// Whether the value that starts `rest` makes `pass` or `pwd` a password, and not a count or a directory.
fn may_be_password(rest: &str, is_setting: bool) -> bool {
    let start = &rest[..rest.floor_char_boundary(MAX_NAME_BYTES)];
    let (value, after) = start.split_at(start.find([';', '&', ' ', '\n']).unwrap_or(start.len()));
    if value.starts_with(['/', '~']) || value.contains(":\\") || is_figure(value) {
        return false;
    }
    is_setting || after.starts_with([';', '&']) || prose::looks_like_password(value)
}

/// Whether a text begins with a placeholder and a space.
fn starts_with_placeholder(text: &str) -> bool {
    let start = &text[..text.floor_char_boundary(MAX_NAME_BYTES)];
    start.split_once(' ').is_some_and(|(first, _)| is_redacted(first))
}

/// Finds the secret at `start`, which follows `name` and a space.
fn value_after_space(text: &str, name: Range<usize>, start: usize) -> Option<Found> {
    let word = &text[name.clone()];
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
        return basic_credentials(text, token());
    }
    // SQL's `PASSWORD '...'`.
    if is("password") && wrapped::is_string(text, start) {
        return Some((quoted(text, start)?, Secret::Password));
    }
    if is("auth") {
        return Some((redis::in_text(text, name, start)?, Secret::Password));
    }

    let secret = names::classify(word).or_else(|| spaced_key(text, &name))?;
    if word.starts_with('-') || is("requirepass") || is("masterauth") {
        let value = quoted(text, start).unwrap_or_else(token);
        return (!text[value.clone()].starts_with('-')).then_some((value, secret));
    }
    value_in_prose(text, start, secret)
}

/// Finds the secret in `password hunter2`, `password is hunter2` or `invalid token 9f86d081884c7d65`. Only
/// its form tells it from the word in `password reset`.
fn value_in_prose(text: &str, start: usize, secret: Secret) -> Option<Found> {
    const FILLERS: [&str; 5] = ["is ", "is: ", "provided: ", "supplied: ", "given: "];

    let filler = FILLERS.iter().find(|filler| text[start..].starts_with(**filler));
    let start = start + filler.map_or(0, |filler| filler.len());
    let end = scan(text, start, |byte| b",;\\\"' \t\r\n".contains(byte));
    let value = text[start..end].trim_end_matches(['.', ')']);

    // `key=value` is the next field of a log line.
    let is_field = value.trim_end_matches('=').contains(['=', ':']);
    let has_both =
        value.contains(|it: char| it.is_ascii_digit()) && value.starts_with(char::is_alphanumeric);
    let has_form = match secret {
        Secret::Password => prose::looks_like_password(value),
        Secret::Token => issued::is_random(value),
        Secret::Header => false,
    };
    (has_both && has_form && !is_field).then_some((start..start + value.len(), secret))
}

/// Returns `value` if it is `user:password` in base64.
fn basic_credentials(text: &str, value: Range<usize>) -> Option<Found> {
    let decoded = STANDARD_NO_PAD.decode(text[value.clone()].trim_end_matches('=')).ok()?;
    decoded.contains(&b':').then_some((value, Secret::Password))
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

    // Python's byte strings have a prefix, and JSON has arrays in place of tuples.
    let before = text[..name.start].trim_end_matches(['\\', '"', '\'']);
    let bracket = before.strip_suffix('b').unwrap_or(before).trim_end().bytes().next_back();
    let start = match (bytes.get(after_name)?, bracket) {
        (b'(', _) if after_name == name.end && word.starts_with(char::is_uppercase) => {
            after_name + 1
        }
        (b',', Some(b'(' | b'[')) if after_name > name.end => after_name + 1,
        _ => return None,
    };
    let secret = names::classify(word)?;
    let start = scan(text, start, |byte| !byte.is_ascii_whitespace());
    let value = quoted(text, start).or_else(|| Some(start..wrapped::end(text, start)?))?;

    // An array may also list the names of headers or columns.
    let is_array = bracket == Some(b'[') && after_name > name.end;
    let is_name =
        text[value.clone()].bytes().all(|byte| is_name_byte(&byte) && !byte.is_ascii_digit());
    (!(is_array && is_name)).then_some((value, secret))
}

/// Finds the secret in `{"name": "DB_PASSWORD", "value": "x"}`, as Kubernetes and HAR have it, also in YAML.
fn value_in_pair(text: &str, name: &Range<usize>) -> Option<Found> {
    let key = scan(text, name.end, |byte| !b"\\\"', \r\n".contains(byte));
    let (field, rest) = text[key..].split_at_checked("value".len())?;
    let rest =
        field.eq_ignore_ascii_case("value").then_some(rest)?.trim_start_matches(['\\', '"', '\'']);
    let start = text.len() - rest.strip_prefix(':')?.trim_start_matches(' ').len();
    let secret = names::classify(&text[name.clone()])?;

    let is_yaml = text[name.end..key].contains('\n');
    let line = || start..scan(text, start, |byte| b"\r\n".contains(byte));
    Some((quoted(text, start).or_else(|| is_yaml.then(line))?, secret))
}

/// Finds the secret in an XML element: `<password>x</password>`, or `<wsse:Password Type="...">x</...>`.
fn value_in_element(text: &str, name: &Range<usize>) -> Option<Found> {
    let before = &text[..name.start];
    let namespace = before.strip_suffix(':').map(|it| it.trim_end_matches(char::is_alphanumeric));
    if !namespace.unwrap_or(before).ends_with('<') {
        return None;
    }

    let secret = names::classify(&text[name.clone()])?;
    let end = scan(text, name.end, |byte| *byte == b'<');
    let start = name.end + text[name.end..end].find('>')? + 1;
    let has_content = text[end..].starts_with("</") && !text[start..end].trim().is_empty();
    has_content.then_some((start..end, secret))
}

/// Whether a value is a placeholder of a statement or a template, already redacted, or no value at all.
fn is_placeholder(value: &str) -> bool {
    let value = value.trim_end_matches([',', ')', ';', '}', ']', '\\']);
    let is_numbered = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    matches!(value, "?" | "%s" | "*" | REDACTED)
        || is_no_value(value)
        || value.starts_with('{')
        || value.strip_prefix('$').is_some_and(is_numbered)
}
