//! Message templates with placeholders, and the values that they capture.

use std::borrow::Cow;

use raftlens_formats::internal::format::parse_duration;

use super::schema::{Field, SchemaStep, Store};
use crate::readers::syntax::brackets::Pair;
use crate::readers::syntax::hclog;
use crate::readers::syntax::json::quoted;

/// A message template with placeholders.
#[derive(Debug)]
pub(crate) struct Template {
    /// The literal before the first placeholder.
    begin: &'static str,
    /// Each placeholder, with the literal that follows it.
    placeholders: Vec<(Option<Field>, &'static str)>,
}

/// The field values of a message.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values<'a> {
    values: [Option<Cow<'a, str>>; Field::COUNT],
    /// Steps that are logged as separate fields, with their durations in nanoseconds.
    pub(crate) waits: Vec<(&'static SchemaStep, u64)>,
}

impl<'a> Values<'a> {
    pub(crate) fn set(&mut self, field: Field, value: Cow<'a, str>) {
        let is_number = || value.bytes().all(|byte| byte.is_ascii_digit());
        if field == Field::TookMilliseconds && is_number() {
            return self.set(Field::Took, Cow::Owned(format!("{value}ms")));
        }
        if field == Field::Leader {
            self.set(Field::Member, value.clone());
            return self.set(Field::Peer, value);
        }
        // etcd publishes its name as a part of `{Name:n1 ClientURLs:[...]}`.
        if let (Field::Name, Some(rest)) = (field, value.strip_prefix("{Name:")) {
            let name = rest.split(' ').next().unwrap_or_default().to_owned();
            return self.set(Field::Name, Cow::Owned(name));
        }
        let field = if field == Field::TookMilliseconds { Field::Took } else { field };
        if let Some(place) = self.values.get_mut(field as usize)
            && !value.is_empty()
        {
            *place = Some(value);
        }
    }

    /// Collects the fields and steps that the store's table lists.
    pub(crate) fn take_fields(&mut self, store: &'static Store, fields: &'a [Pair<'a>]) {
        for (name, value) in fields {
            if let Some(field) = store.fields.get(&**name) {
                self.set(*field, Cow::Borrowed(value));
            }
        }
        for step in store.steps.iter().filter(|_| store.is_bracketed) {
            let value = fields.iter().find(|(name, _)| *name == step.text);
            let ns = value.and_then(|(_, value)| parse_duration(value));
            // A total follows the steps that it sums up.
            let is_sum = step.is_undivided && !self.waits.is_empty();
            self.waits.extend(ns.filter(|_| !is_sum).map(|ns| (step, ns)));
        }
    }

    /// Collects the steps whose duration `text` gives, such as `wait takes Some(0.09)`.
    pub(crate) fn take_steps_in(&mut self, store: &'static Store, text: &str) {
        for step in &store.steps {
            let value = text.split_once(&*step.text).map(|(_, behind)| behind);
            let value = value.map(|text| text.strip_prefix("Some(").unwrap_or(text));
            let value = value.and_then(|text| text.split([',', ')', ' ', ']', '"']).next());
            let ns = value.and_then(|value| parse_duration(&format!("{value}{}", step.unit)));
            self.waits.extend(ns.map(|ns| (step, ns)));
        }
        self.set(Field::Response, Cow::Owned(text.to_owned()));
    }

    /// Collects the `key=value` pairs that the store's table lists, unless the template had them.
    pub(crate) fn take_pairs(&mut self, store: &Store, text: &'a str) {
        for (key, value) in hclog::pairs(text) {
            if let Some(field) = store.fields.get(key).filter(|field| self.get(**field).is_none()) {
                self.set(*field, value);
            }
        }
        // While Vault initializes, it calls itself by its id, and afterwards by its address.
        if self.get(Field::Member).is_some_and(|member| !member.contains(':')) {
            self.values[Field::Alias as usize] = self.values[Field::Member as usize].take();
            self.values[Field::Peer as usize] = None;
        }
    }

    /// Turns the ids of the member and the peer into names such as `node 7`.
    pub(crate) fn name_members(&mut self, prefix: &str) {
        for (id, name) in [
            (Field::Member, Field::Name),
            (Field::Member, Field::Member),
            (Field::Peer, Field::Peer),
        ] {
            if let Some(id) = self.get(id) {
                let id = id.trim_end_matches(|last: char| !last.is_alphanumeric());
                self.set(name, Cow::Owned(format!("{prefix}{id}")));
            }
        }
    }

    pub(crate) fn get(&self, field: Field) -> Option<&str> {
        self.values.get(field as usize)?.as_deref()
    }
}

impl Template {
    /// Compiles `text`, whose placeholders are names in braces.
    pub(crate) fn new(text: &'static str) -> Template {
        let (begin, mut rest) = text.split_once('{').unwrap_or((text, ""));
        let mut placeholders = Vec::new();
        while let Some((name, behind)) = rest.split_once('}') {
            let (literal, next) = behind.split_once('{').unwrap_or((behind, ""));
            placeholders.push((field_of(name), literal));
            rest = next;
        }
        Template { begin, placeholders }
    }

    /// Returns the longest literal, which every matching message contains.
    pub(crate) fn marker(&self) -> &'static str {
        let literals = self.placeholders.iter().map(|(_, literal)| *literal).chain([self.begin]);
        literals.max_by_key(|literal| literal.len()).unwrap_or_default()
    }

    /// Returns the literal before the first placeholder, if that is the marker.
    pub(crate) fn distinctive_start(&self) -> Option<&'static str> {
        (self.begin == self.marker()).then_some(self.begin)
    }

    /// Matches `text`, captures the placeholders into `values`, and returns the offset of the
    /// match. The match is unanchored and tolerates a truncated end.
    pub(crate) fn fill<'a>(&self, text: &'a str, values: &mut Values<'a>) -> Option<usize> {
        let mut begins = if self.begin.is_empty() { 0 } else { text.find(self.begin)? };
        let mut rest = text.get(begins + self.begin.len()..)?;
        let mut found = Values::default();
        for (at, (field, literal)) in self.placeholders.iter().enumerate() {
            let (value, behind) = match quoted(rest) {
                Some((value, length)) => (value, rest.get(length..).unwrap_or_default()),
                None => {
                    let end = match literal.is_empty() {
                        true => rest.find([' ', ',', ';', '\t']).or(Some(rest.len())),
                        // The rest of the line.
                        false if *literal == "\n" => rest.find(literal).or(Some(rest.len())),
                        false => rest.find(literal),
                    };
                    // A truncated line still has its first fields.
                    let Some((mut value, behind)) = end.and_then(|end| rest.split_at_checked(end))
                    else {
                        if at > 0 {
                            break;
                        }
                        return None;
                    };
                    // Any text may precede a message that starts with a placeholder.
                    if at == 0 && self.begin.is_empty() {
                        begins = value.rfind([' ', '\t']).map_or(0, |space| space + 1);
                        value = value.get(begins..)?;
                    }
                    (Cow::Borrowed(value), behind)
                }
            };
            if let Some(field) = field {
                // Without a name it is another message: there was no leader yet, or there is none.
                if value.is_empty() && matches!(field, Field::Peer | Field::Leader) {
                    return None;
                }
                // At the end of a line, `12` or `12m` is what a cut left of `12ms`.
                let lacks_unit = value.ends_with(|last: char| last.is_ascii_digit() || last == 'm');
                if !(*field == Field::Took && behind.is_empty() && lacks_unit) {
                    found.set(*field, value);
                }
            }
            match behind.strip_prefix(literal) {
                Some(behind) => rest = behind,
                // Truncated inside the literal after the placeholder.
                None if literal.starts_with(behind) => break,
                None => return None,
            }
        }
        for (place, value) in values.values.iter_mut().zip(found.values) {
            if value.is_some() {
                *place = value;
            }
        }
        Some(begins)
    }
}

fn field_of(name: &str) -> Option<Field> {
    let names = [
        ("took", Field::Took),
        ("operation", Field::Operation),
        ("request", Field::Request),
        ("response", Field::Response),
        ("error", Field::Error),
        ("member", Field::Member),
        ("name", Field::Name),
        ("peer", Field::Peer),
        ("term", Field::Term),
        ("version", Field::Version),
        ("region", Field::Region),
        ("leader", Field::Leader),
        ("alias", Field::Alias),
        ("prefix", Field::Prefix),
        ("ms", Field::TookMilliseconds),
    ];
    names.into_iter().find(|(known, _)| *known == name).map(|(_, field)| field)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: &str = "request {request} with result {response} took too long ({took}) to execute";

    #[test]
    fn placeholders_capture_fields() {
        let text =
            r#"x: request "key:\"a b\" " with result "size:6" took too long (1.2s) to execute"#;
        let mut values = Values::default();
        assert_eq!(Template::new(SLOW).fill(text, &mut values), Some(3));
        assert_eq!(values.get(Field::Request), Some("key:\"a b\" "));
        assert_eq!(values.get(Field::Response), Some("size:6"));
        assert_eq!(values.get(Field::Took), Some("1.2s"));
        assert_eq!(Template::new(SLOW).marker(), " took too long (");
    }

    #[test]
    fn a_message_that_is_cut_off_has_its_first_fields() {
        let mut values = Values::default();
        let text = r#"request "key" with result "size:6" took"#;
        assert_eq!(Template::new(SLOW).fill(text, &mut values), Some(0));
        assert_eq!((values.get(Field::Request), values.get(Field::Took)), (Some("key"), None));
    }

    #[test]
    fn other_messages_do_not_match() {
        let mut values = Values::default();
        let mut fill = |template, text| Template::new(template).fill(text, &mut values);
        assert_eq!(fill(SLOW, "request \"key\" was refused"), None);
        assert_eq!(fill("slow fdatasync", "fdatasync"), None);
        assert_eq!(fill("slow fdatasync", "a slow fdatasync"), Some(2));
        assert_eq!(fill("{member} became leader", "INFO: a1 became leader"), Some(6));
    }
}
