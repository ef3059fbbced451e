//! Replaces `config=tikv.toml` in the line `world` by the settings of that file.

use toml::de::{DeTable, DeValue};

use crate::command::mistake::{Mistake, PlayError};
use crate::command::settings::Setting;
use crate::command::words::{Line, lines};

/// With this key, a restarted TiKV may vote while a lease relies on it (rule L15).
const UNSAFE_VOTE: &str = "raftstore.allow-unsafe-vote-after-start";

/// A script that needs no other file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inlined {
    /// The script, with the same line numbers.
    pub script: String,
    /// The message that lists the keys of the file which have no effect, if it has any.
    pub not_modelled: Option<String>,
}

/// Puts the settings of a script's `config=` file into its line `world`, before the options that it has.
/// `read` gets the name of the file, and returns its text or why it cannot.
///
/// # Errors
/// [`PlayError`] if the file is unreadable or no TOML, or has a malformed value for a modelled key.
pub fn inline_config(
    script: &str,
    read: impl Fn(&str) -> Result<String, String>,
) -> Result<Inlined, PlayError> {
    let mut all = (1..).zip(lines(script));
    let first = all.find(|(_, text)| matches!(Line::parse(text), Line::Command { .. }));
    let Some((number, line, file)) =
        first.and_then(|(number, line)| Some((number, line, config_of(line)?)))
    else {
        return Ok(Inlined { script: script.to_owned(), not_modelled: None });
    };

    let in_file = |why: String| Mistake::ConfigFile { file: file.to_owned(), why }.at(number, line);
    let settings = read(file).and_then(|text| FileSettings::parse(&text)).map_err(in_file)?;

    let world = with_options(line, file, &settings.options);
    let replaced =
        (1..).zip(lines(script)).map(|(at, text)| if at == number { &world } else { text });
    Ok(Inlined {
        script: replaced.flat_map(|text| [text, "\n"]).collect(),
        not_modelled: settings.describe_others(file),
    })
}

/// Returns the file that a line `world` names.
fn config_of(line: &str) -> Option<&str> {
    let Line::Command { mut words, .. } = Line::parse(line) else { return None };
    words.flag("world").then(|| words.take_option(0, "config"))?
}

/// Returns a line `world` with `options` in place of its file. They come first, so its own override them.
fn with_options(line: &str, file: &str, options: &[String]) -> String {
    let mut words = Vec::from_iter(line.split_whitespace());
    let first_option = words.iter().position(|word| word.contains('=')).unwrap_or(words.len());
    words.retain(|word| word.strip_prefix("config=") != Some(file));
    words.splice(first_option..first_option, options.iter().map(String::as_str));

    // An error quotes this line, and should say where to edit.
    format!("{} # with the settings of {file}", words.join(" "))
}

/// The keys of a file.
#[derive(Debug, Default)]
struct FileSettings {
    /// Those that are modelled, as options of `world`.
    options: Vec<String>,
    /// The others, each with its section.
    others: Vec<String>,
}

impl FileSettings {
    fn parse(text: &str) -> Result<FileSettings, String> {
        // The full error quotes its line, which may have a password.
        let table = DeTable::parse(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            format!(
                "line {} is not valid TOML: {}",
                before.matches('\n').count() + 1,
                error.message()
            )
        })?;

        let mut settings = FileSettings::default();
        settings.add_table("", table.get_ref())?;
        Ok(settings)
    }

    fn add_table(&mut self, section: &str, table: &DeTable<'_>) -> Result<(), String> {
        for (key, value) in table {
            let key = format!("{section}{}", key.get_ref());
            match value.get_ref() {
                DeValue::Table(inner) => self.add_table(&format!("{key}."), inner)?,
                value => self.add(key, value)?,
            }
        }
        Ok(())
    }

    fn add(&mut self, key: String, value: &DeValue<'_>) -> Result<(), String> {
        if key == UNSAFE_VOTE && value.as_bool() == Some(true) {
            return Err(format!("`{key}` allows stale reads; set it to false"));
        }

        // TiKV ignores a key outside its section, and has no variable of TiDB.
        let setting = Setting::of_tikv(&key).filter(|it| it.tikv == key && key.contains('.'));
        let Some(setting) = setting else {
            self.others.push(key);
            return Ok(());
        };

        let text = match value {
            DeValue::String(text) => text.trim().to_owned(),
            DeValue::Boolean(switch) => switch.to_string(),
            DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
                .map_or_else(|_| number.to_string(), |it| it.to_string()),
            DeValue::Float(number) => number.to_string(),
            other => other.type_str().to_owned(),
        };
        setting.option_value(&text).map_err(|why| format!("`{key}`: {why}"))?;
        self.options.push(format!("{key}={text}"));
        Ok(())
    }

    /// Lists the keys that are not modelled, with each section once.
    fn describe_others(&self, file: &str) -> Option<String> {
        let split = |key: &'_ str| {
            key.rsplit_once('.').map_or(("".to_owned(), key.to_owned()), |(section, key)| {
                (format!("[{section}] "), key.to_owned())
            })
        };
        let mut keys = Vec::from_iter(self.others.iter().map(|key| split(key)));
        keys.sort();

        let mut sections = Vec::new();
        for group in keys.chunk_by(|one, other| one.0 == other.0) {
            let names = Vec::from_iter(group.iter().map(|(_, key)| key.as_str()));
            sections.push(format!("{}{}", group[0].0, names.join(", ")));
        }
        (!keys.is_empty())
            .then(|| format!("these keys of {file} are not modelled: {}", sections.join("; ")))
    }
}
