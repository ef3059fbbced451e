//! Finds passwords in the short options of well-known programs, such as `curl -u` and `mysql -p`.
//!
//! Such an option means something else in other programs, so it counts only after the program's name.

use std::ops::Range;

/// How an option has its password.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Argument {
    /// Without a space. After a space comes another argument, and the program prompts for the password.
    Attached,
    Password,
    /// `user:password`.
    UserAndPassword,
}

/// The options of a program that take a password.
#[derive(Clone, Copy)]
pub(super) struct Program {
    options: &'static [&'static str],
    argument: Argument,
}

impl Program {
    /// Returns the program or subcommand of this name.
    pub(super) fn named(name: &str) -> Option<Program> {
        let name = name.to_ascii_lowercase();
        let (options, argument): (&[&str], _) = match name.trim_end_matches(".exe") {
            "curl" => (&["--user", "--proxy-user", "-u", "-U"], Argument::UserAndPassword),
            "mysql" | "mysqldump" | "mysqladmin" | "mysqlimport" | "mysqlsh" | "mariadb"
            | "mariadb-dump" | "mariadb-admin" => (&["-p"], Argument::Attached),
            // `login` is that of docker, helm, az and oc.
            "sshpass" | "login" | "mongo" | "mongosh" | "mongodump" | "mongorestore" => {
                (&["-p"], Argument::Password)
            }
            "sqlcmd" => (&["-P"], Argument::Password),
            "redis-cli" | "valkey-cli" => (&["-a", "--pass"], Argument::Password),
            "ldapsearch" | "ldapadd" | "ldapmodify" => (&["-w"], Argument::Password),
            _ => return None,
        };
        Some(Program { options, argument })
    }

    /// Finds the password of the option at `start` in a command line. That may be a printed list, such as
    /// `["curl", "-u", "user:password"]`.
    pub(super) fn password_in_line(self, text: &str, start: usize) -> Option<Range<usize>> {
        let before = text[..start].bytes().next_back().filter(|byte| b" \t\"'".contains(byte))?;
        let is_in_list = before == b'"' || before == b'\'';
        let after = start + self.option_bytes(&text[start..])?;

        let separators: &[u8] = if is_in_list { b" \\\"'," } else { b" \\\"'" };
        let gap = text[after..].bytes().take_while(|byte| separators.contains(byte)).count();
        let (gap, rest) = text[after..].split_at(gap);
        let is_detached = gap.contains([' ', ',']);
        if is_detached && self.argument == Argument::Attached {
            return None;
        }
        // The option has no value: another one follows, or its string ends.
        if rest.starts_with([',', '}', ']']) || is_detached && rest.starts_with('-') {
            return None;
        }

        let quote = gap.chars().next_back().filter(|last| ['"', '\''].contains(last));
        let length = match quote.or(is_in_list.then_some(char::from(before))) {
            Some(quote) => rest.find([quote, '"']),
            None => rest.find([' ', '\t', '\r', '\n', '"']),
        };
        let value = rest[..length.unwrap_or(rest.len())].trim_end_matches('\\');
        Some(self.password_in_value(value, text.len() - rest.len()))
    }

    /// Finds the password in an element of a list of arguments, which follows `previous`.
    pub(super) fn password_in_argument(
        self,
        previous: &str,
        argument: &str,
    ) -> Option<Range<usize>> {
        if self.options.contains(&previous) && self.argument != Argument::Attached {
            return Some(self.password_in_value(argument, 0));
        }

        let start = self.option_bytes(argument)?;
        Some(self.password_in_value(&argument[start..], start))
    }

    /// Whether a later option is still this program's. In `sshpass -p secret ssh -p 22`, it is not.
    pub(super) fn takes_several(self) -> bool {
        self.argument == Argument::UserAndPassword
    }

    /// Returns the length of the option that starts `text`, with any `=`.
    fn option_bytes(self, text: &str) -> Option<usize> {
        let option = self.options.iter().find(|option| text.starts_with(**option))?;
        match text.as_bytes().get(option.len()) {
            Some(b'=') => Some(option.len() + 1),
            // `--user-agent` is another option.
            Some(next) if option.starts_with("--") && !b" \\\"'".contains(next) => None,
            _ => Some(option.len()),
        }
    }

    /// Returns the password in a value at `start`; it is empty if there is none.
    fn password_in_value(self, value: &str, start: usize) -> Range<usize> {
        let end = start + value.len();
        if self.argument != Argument::UserAndPassword {
            return start..end;
        }

        match value.split_once(':') {
            // A user without a password is how API keys are passed.
            Some((_, "")) => start..end - 1,
            Some((_, password)) => end - password.len()..end,
            None => end..end,
        }
    }
}
