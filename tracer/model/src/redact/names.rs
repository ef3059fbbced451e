//! Decides from the name of an attribute, header or parameter whether its value is a secret.

/// The kind of a secret, which decides how it is replaced and where it ends in a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Secret {
    /// Chosen by a person, so it may be guessable.
    Password,
    /// Generated at random: a token, an API key, a signature.
    Token,
    /// An `Authorization` or `Cookie` header, whose value may contain spaces and semicolons.
    Header,
}

/// Names are compared by their last word, and no real name is longer than this many bytes.
pub(super) const MAX_NAME_BYTES: usize = 128;

const PASSWORDS: [&str; 11] = [
    "password",
    "passwordconfirm",
    "passwordconfirmation",
    "passwd",
    "passphrase",
    "passcode",
    "passwordhash",
    "requirepass",
    "masterauth",
    "pwd",
    "pass",
];
/// Words beside which `pass` and `pwd` are passwords, as in `MYSQL_PWD`.
#[rustfmt::skip]
const ACCOUNTS: [&str; 16] = [
    "db", "database", "user", "admin", "root", "auth", "login", "proxy", "ftp", "ldap", "smtp", "mail",
    "mysql", "postgres", "rabbitmq", "redis",
];
const TOKENS: [&str; 21] = [
    "token",
    "secret",
    "credential",
    "credentials",
    "jwt",
    "apikey",
    "accesskey",
    "secretkey",
    "privatekey",
    "accountkey",
    "subscriptionkey",
    "authkey",
    "clientkeydata",
    "encryptionkey",
    "licensekey",
    "masterkey",
    "sharedkey",
    "signingkey",
    "secretkeybase",
    "applicationkey",
    "sharedaccesssignature",
];
/// Names that are secrets in a URL or a header, and ordinary elsewhere (`code.signature`).
const IN_REQUESTS: [&str; 8] =
    ["sig", "signature", "auth", "jsessionid", "phpsessid", "sessionid", "awsaccesskeyid", "csrf"];
/// Query parameters that hold either a secret or a short, ordinary value (`?code=US`).
const AMBIGUOUS: [&str; 5] = ["key", "code", "sid", "session", "ticket"];
/// Words that make the name of a secret that of a flag: `has_password`, `useDefaultCredentials`.
const FLAGS: [&str; 8] = ["has", "is", "use", "uses", "needs", "require", "requires", "skip"];
/// An ambiguous parameter is a secret from this length on, in bytes: the usual minimum of a password.
const MIN_AMBIGUOUS_BYTES: usize = 8;

/// Classifies an attribute key, header name or option name.
pub(super) fn classify(name: &str) -> Option<Secret> {
    classify_by_ending(name).filter(|_| !is_flag(name))
}

fn classify_by_ending(name: &str) -> Option<Secret> {
    let words = words(name);
    let has = |word: &str| words.iter().any(|known| known == word);
    let last = words.last()?;
    let is_header = matches!(&**last, "authorization" | "cookie" | "cookies");
    // `http.request.cookie.session` is the value of a cookie, `cookie.name` is not.
    if is_header || has("http") && (has("cookie") || has("cookies")) {
        return Some(Secret::Header);
    }
    // `pass` alone is also a compiler pass or a test result, and `PWD` is a directory.
    let is_qualified = !matches!(&**last, "pass" | "pwd") || ACCOUNTS.into_iter().any(has);
    if ends_with(&words, &PASSWORDS) && is_qualified || last.ends_with("password") {
        return Some(Secret::Password);
    }
    let is_in_request = has("header") || has("headers") || words[0] == "x";
    // `accesstoken`, `csrftoken`, `clientsecret`.
    let is_compound = last.ends_with("token") || last.ends_with("secret");
    let is_token = ends_with(&words, &TOKENS) || is_compound;
    (is_token || is_in_request && ends_with(&words, &IN_REQUESTS)).then_some(Secret::Token)
}

/// Whether the last part of a dotted name begins as that of a flag does.
fn is_flag(name: &str) -> bool {
    let words = words(name.rsplit('.').next().unwrap_or(name));
    // Redis' `requirepass` is the password itself.
    matches!(&words[..], [first, .., last] if FLAGS.contains(&&**first) && last != "pass")
}

/// Classifies a column of a table or a key of a JSON object, where `pass` and `pwd` have one meaning.
pub(super) fn classify_field(name: &str) -> Option<Secret> {
    let is_password = matches!(&words(name)[..], [word] if PASSWORDS.contains(&&**word));
    classify(name).or(is_password.then_some(Secret::Password))
}

/// Classifies a parameter of a URL or a connection string, whose value has `value_bytes` bytes.
pub(super) fn classify_parameter(name: &str, value_bytes: usize) -> Option<Secret> {
    let words = words(name);
    let is_ambiguous = matches!(&words[..], [word] if AMBIGUOUS.contains(&&**word));
    if ends_with(&words, &PASSWORDS) && !is_flag(name) {
        return Some(Secret::Password);
    }
    let is_token =
        ends_with(&words, &IN_REQUESTS) || is_ambiguous && value_bytes >= MIN_AMBIGUOUS_BYTES;
    classify(name).or(is_token.then_some(Secret::Token))
}

/// Whether the last words of a name, joined, are in `list`: `x-api-key` ends with `apikey`.
fn ends_with(words: &[String], list: &[&str]) -> bool {
    let first = words.len().saturating_sub(4);
    (first..words.len()).any(|from| list.contains(&&*words[from..].concat()))
}

/// Splits a name into lowercase words, at punctuation and at the humps of camelCase.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut previous = b'.';
    for &byte in &name.as_bytes()[name.len().saturating_sub(MAX_NAME_BYTES)..] {
        if byte.is_ascii_alphabetic() {
            let is_hump = previous.is_ascii_lowercase() && byte.is_ascii_uppercase();
            let character = char::from(byte.to_ascii_lowercase());
            match words.last_mut() {
                Some(word) if previous.is_ascii_alphabetic() && !is_hump => word.push(character),
                _ => words.push(character.to_string()),
            }
        }
        previous = byte;
    }
    words
}
