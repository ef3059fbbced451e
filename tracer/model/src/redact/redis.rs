//! Finds the credentials in Redis' `AUTH [user] password`, `HELLO 3 AUTH user password` and
//! `ACL SETUSER user >password`.

use std::ops::Range;

use super::prose;

/// Returns the secret arguments of a text that is known to be a statement, if it is one of those commands.
pub(super) fn in_statement(statement: &str) -> Option<Range<usize>> {
    // `MONITOR` and some clients quote each argument.
    let command = statement.trim_start_matches(['[', '"', '\'', ' ']);
    if command.get(.."acl".len()).is_some_and(|name| name.eq_ignore_ascii_case("acl")) {
        return statement.find('>').map(|rule| rule + 1..statement.len());
    }

    let (name, rest) = command.split_at_checked("auth".len())?;
    if !name.eq_ignore_ascii_case("auth") {
        return None;
    }

    let arguments =
        rest.trim_start_matches(['"', '\'', ',']).strip_prefix([' ', '\t', '"', '\''])?;
    let is_masked = arguments.chars().all(|character| "? ".contains(character));
    (!is_masked).then_some(statement.len() - arguments.len()..statement.len())
}

/// Returns the arguments at `start` of the word `auth` at `name`, if that is a command and no prose
/// such as `auth failed`.
pub(super) fn in_text(text: &str, name: Range<usize>, start: usize) -> Option<Range<usize>> {
    let before = &text.as_bytes()[..name.start];
    let hello = before.last_chunk::<8>().map(|hello| hello.to_ascii_lowercase());
    let is_hello = matches!(hello.as_deref(), Some(b"hello 2 " | b"hello 3 "));
    if !is_hello && before.last().is_some_and(|byte| *byte != b'\n') {
        return None;
    }

    let line = text[start..].lines().next()?;
    let arguments = start..start + line.len();
    if is_hello {
        return Some(arguments);
    }

    let ([password] | [_, password]) = Vec::from_iter(line.split(' ').take(3))[..] else {
        return None;
    };
    let is_password = if &text[name] == "AUTH" {
        password != "?" && !prose::has_english_ending(password)
    } else {
        prose::looks_like_password(password) && !password.contains(['=', '/', ':'])
    };
    is_password.then_some(arguments)
}
