//! Changes the text of a recipe. `toml_edit` keeps its layout; a comment beside a removed value moves to a neighbour.

use raftlens_graph::internal::picker::Picks;
use raftlens_render::internal::StatedEdge;
use toml_edit::{
    Array, Decor, DocumentMut, InlineTable, Item, Key, RawString, Table, TableLike, Value,
};

use super::RecipeError;
use super::names::line_at;

/// The lists of names besides `show` and `hide`.
const LISTS: [&str; 4] = ["highlight", "quote", "number", "branches"];
/// The tables whose keys are names or, for `conditions`, code of a drawn function.
const TABLES: [&str; 5] = ["names", "notes", "frames", "quote", "conditions"];
const EDGE_LISTS: [&str; 2] = ["edges", "hide-edges"];
/// A list that is longer on one line gets a line for each item. With its key, it then fits 100 columns.
const MAX_LINE: usize = 85;

/// The TOML of a recipe.
pub struct RecipeText {
    document: DocumentMut,
    /// The comments of removed keys, which go to the end of the text.
    orphans: String,
}

impl RecipeText {
    /// # Errors
    /// Fails if the text is not TOML.
    pub fn parse(text: &str) -> Result<RecipeText, RecipeError> {
        let document = text.parse().map_err(|error: toml_edit::TomlError| RecipeError {
            line: line_at(text, error.span().map_or(0, |span| span.start)),
            message: error.message().to_owned(),
        })?;
        Ok(RecipeText { document, orphans: String::new() })
    }

    /// Returns the changed text.
    pub fn finish(self) -> String {
        let mut text = self.document.to_string();
        if !self.orphans.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        text + &self.orphans
    }

    /// Sets a top-level string or Boolean, or removes its key.
    pub fn set(&mut self, key: &str, value: Option<impl Into<Value>>) {
        set_value(self.document.as_table_mut(), key, value.map(Into::into), &mut self.orphans);
    }

    /// Applies the lists and the names of a pick.
    pub fn apply(&mut self, picks: &Picks) {
        for name in &picks.removed_names {
            self.replace_name(name, None);
        }
        for (old, new) in &picks.renamed {
            self.replace_name(old, Some(new));
        }

        for (key, names) in [("show", &picks.show), ("hide", &picks.hide)] {
            set_list(self.document.as_table_mut(), key, names, &mut self.orphans);
        }
        for key in ["to", "expand"].into_iter().filter(|_| picks.is_complete) {
            self.set(key, None::<bool>);
        }
    }

    /// Returns a top-level list of names.
    pub fn list(&self, key: &str) -> Vec<String> {
        self.document.get(key).map(names_in).unwrap_or_default()
    }

    pub fn set_list(&mut self, key: &str, names: &[String]) {
        set_list(self.document.as_table_mut(), key, names, &mut self.orphans);
    }

    /// Returns the keys of a table, each with its text or its names.
    pub fn table(&self, key: &str) -> Vec<(String, Vec<String>)> {
        let entries = self.document.get(key).and_then(Item::as_table_like).into_iter();
        entries
            .flat_map(TableLike::iter)
            .map(|(name, it)| (name.to_owned(), names_in(it)))
            .collect()
    }

    /// Sets the text of a name in a table such as `notes`, or removes it.
    pub fn set_text(&mut self, key: &str, name: &str, text: Option<&str>) {
        self.edit_table(key, |table, orphans| {
            set_value(table, name, text.map(Value::from), orphans)
        });
    }

    /// Sets the members of a group. Without any, it is removed.
    pub fn set_group(&mut self, title: &str, names: &[String]) {
        self.edit_table("groups", |table, orphans| set_list(table, title, names, orphans));
    }

    pub fn add_edge(&mut self, edge: &StatedEdge) {
        let mut table = InlineTable::from_iter([("from", &edge.from), ("to", &edge.to)]);
        if !edge.label.is_empty() {
            table.insert("label", (&edge.label).into());
        }

        match self.document.entry("edges").or_insert(Array::new().into()) {
            Item::ArrayOfTables(edges) => edges.push(table.into_table()),
            Item::Value(Value::Array(edges)) => push(edges, table.into()),
            _ => {}
        }
    }

    /// Removes the edge at a position of `edges`.
    pub fn remove_edge(&mut self, position: usize) {
        self.edit_edges("edges", &|at, _| at != position);
    }

    fn edit_table(&mut self, key: &str, edit: impl FnOnce(&mut dyn TableLike, &mut String)) {
        let item = self.document.entry(key).or_insert_with(|| {
            let mut table = Table::new();
            table.decor_mut().set_prefix("\n");
            table.into()
        });
        let Some(table) = item.as_table_like_mut() else { return };

        edit(table, &mut self.orphans);
        if table.is_empty() {
            self.set(key, None::<bool>);
        }
    }

    /// Keeps the edges that `keep` accepts, which may also change them.
    fn edit_edges(&mut self, key: &str, keep: &dyn Fn(usize, &mut dyn TableLike) -> bool) {
        let remaining = match self.document.get_mut(key) {
            Some(Item::ArrayOfTables(edges)) => {
                for at in (0..edges.len()).rev() {
                    if edges.get_mut(at).is_some_and(|edge| !keep(at, edge)) {
                        self.orphans += &comments_in(&edges.remove(at).into());
                    }
                }
                edges.len()
            }
            Some(Item::Value(Value::Array(edges))) => {
                for at in (0..edges.len()).rev() {
                    let edge = edges.get_mut(at).and_then(Value::as_inline_table_mut);
                    if edge.is_some_and(|edge| !keep(at, edge)) {
                        remove(edges, at);
                    }
                }
                edges.len()
            }
            _ => return,
        };
        if remaining == 0 {
            self.set(key, None::<bool>);
        }
    }

    /// Gives a name another spelling in all keys but `show` and `hide`, or removes it there.
    fn replace_name(&mut self, old: &str, new: Option<&String>) {
        let replaced = |names: Vec<String>| {
            let names = names.into_iter();
            Vec::from_iter(
                names.filter_map(|name| if name == old { new.cloned() } else { Some(name) }),
            )
        };

        for key in LISTS {
            if self.list(key).iter().any(|name| name == old) {
                self.set_list(key, &replaced(self.list(key)));
            }
        }
        for (title, names) in self.table("groups") {
            self.set_group(&title, &replaced(names));
        }

        for key in TABLES {
            let Some((_, text)) = self.table(key).into_iter().find(|(name, _)| name == old) else {
                continue;
            };
            new.inspect(|new| self.set_text(key, new, text.first().map(String::as_str)));
            self.set_text(key, old, None);
        }

        for key in EDGE_LISTS {
            self.edit_edges(key, &|_, edge| {
                let mut ends = ["from", "to"].to_vec();
                ends.retain(|end| edge.get(end).and_then(Item::as_str) == Some(old));
                let Some(new) = new else { return ends.is_empty() };
                ends.iter()
                    .for_each(|end| set_value(edge, end, Some(new.into()), &mut String::new()));
                true
            });
        }
    }
}

/// Returns a string, or those of a list.
fn names_in(item: &Item) -> Vec<String> {
    let listed = item.as_array().into_iter().flatten().filter_map(Value::as_str);
    item.as_str().into_iter().chain(listed).map(str::to_owned).collect()
}

fn set_value(table: &mut dyn TableLike, key: &str, value: Option<Value>, orphans: &mut String) {
    match (table.get_mut(key).and_then(Item::as_value_mut), value) {
        (Some(old), Some(mut new)) => {
            *new.decor_mut() = old.decor().clone();
            *old = new;
        }
        (None, Some(new)) => drop(table.insert(key, new.into())),
        (_, None) => {
            let above =
                table.key(key).map(Key::leaf_decor).map(comments_around).unwrap_or_default();
            *orphans += &above;
            orphans.extend(table.remove(key).map(|item| comments_in(&item)));
        }
    }
}

/// Makes a list have `names`. Those that it has already keep their places and their comments.
fn set_list(table: &mut dyn TableLike, key: &str, names: &[String], orphans: &mut String) {
    if table.get(key).map(names_in).unwrap_or_default() == names {
        return;
    }
    if names.is_empty() {
        return set_value(table, key, None, orphans);
    }

    let mut list = table.get(key).and_then(Item::as_array).cloned().unwrap_or_default();
    for at in (0..list.len()).rev() {
        let name = list.get(at).and_then(Value::as_str);
        if !names.iter().any(|kept| Some(kept.as_str()) == name) {
            remove(&mut list, at);
        }
    }
    for name in names {
        if !list.iter().any(|item| item.as_str() == Some(name)) {
            push(&mut list, name.into());
        }
    }
    set_value(table, key, Some(list.into()), orphans);
}

/// Appends an item in the style of its list: on the same line while that has room, or else on its own.
fn push(list: &mut Array, mut item: Value) {
    let has_lines = list.iter().any(|it| prefix(it.decor()).contains('\n'))
        || raw(list.trailing()).contains('\n');
    if !has_lines {
        list.push(item);
        if list.to_string().len() > MAX_LINE {
            list.iter_mut().for_each(|it| *it.decor_mut() = Decor::new("\n  ", ""));
            list.set_trailing("\n");
            list.set_trailing_comma(true);
        }
        return;
    }

    // A comment after the last item is stored after its comma or, without one, before that.
    let mut after_last = String::new();
    if let Some(last) = list.len().checked_sub(1).and_then(|last| list.get_mut(last)) {
        after_last += suffix(last.decor());
        last.decor_mut().set_suffix("");
    }
    after_last += raw(list.trailing());

    *item.decor_mut() = Decor::new(format!("{}\n  ", after_last.trim_end()), "");
    list.push_formatted(item);
    list.set_trailing("\n");
    list.set_trailing_comma(true);
}

/// Removes an item, and leaves its comments where it was.
fn remove(list: &mut Array, at: usize) {
    let removed = list.remove(at);
    let around = format!("{}{}", prefix(removed.decor()), suffix(removed.decor()));
    let joined = |next: &str| match (around.contains('#'), next.contains('#')) {
        (true, true) => format!("{}\n  {}", around.trim_end(), next.trim_start()),
        (true, false) if next.contains('\n') => format!("{}{next}", around.trim_end()),
        (true, false) => format!("{}\n  ", around.trim_end()),
        (false, true) => next.to_owned(),
        // The next item takes its place, at the start of the list or of a line.
        (false, false) if at == 0 || around.contains('\n') && !next.contains('\n') => {
            around.clone()
        }
        (false, false) => next.to_owned(),
    };

    match list.get_mut(at) {
        Some(next) => {
            let text = joined(prefix(next.decor()));
            next.decor_mut().set_prefix(text);
        }
        None if around.contains('#') => list.set_trailing(joined(raw(list.trailing()))),
        None => {}
    }
}

fn raw(text: &RawString) -> &str {
    text.as_str().unwrap_or_default()
}

fn prefix(decor: &Decor) -> &str {
    decor.prefix().map_or("", raw)
}

fn suffix(decor: &Decor) -> &str {
    decor.suffix().map_or("", raw)
}

/// Returns the comments in some white space, each on a line.
fn comment_lines(space: &str) -> String {
    let comments = space.lines().map(str::trim).filter(|line| !line.is_empty());
    comments.flat_map(|line| [line, "\n"]).collect()
}

fn comments_around(decor: &Decor) -> String {
    comment_lines(prefix(decor)) + &comment_lines(suffix(decor))
}

/// Returns all comments around and within an item.
fn comments_in(item: &Item) -> String {
    let mut comments = match item {
        Item::Value(value) => comments_around(value.decor()),
        Item::Table(table) => comments_around(table.decor()),
        Item::ArrayOfTables(_) | Item::None => String::new(),
    };

    if let Some(list) = item.as_array() {
        comments.extend(list.iter().map(|value| comments_in(&value.into())));
        comments += &comment_lines(raw(list.trailing()));
    }
    if let Some(table) = item.as_table_like() {
        for (key, inner) in table.iter() {
            comments.extend(table.key(key).map(|key| comments_around(key.leaf_decor())));
            comments += &comments_in(inner);
        }
    }
    comments
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    const COMMENTED: &str = r#"# The write path.
source = "src" # beside this file
root = "Db::put"
show = [
  # First the log.
  "append", # buffered
  "sync", # durable
  "insert" # last
]
highlight = "sync" # the slow one
edges = [{ from = "sync", to = "wake" }, { from = "append", to = "insert" }]

# What a reader should know.
[notes]
# From the design document.
sync = "Durable from here on."
"#;

    fn picked(text: &str, show: &[&str], removed: &[&str]) -> String {
        let names = |names: &[&str]| names.iter().map(ToString::to_string).collect();
        let mut recipe = RecipeText::parse(text).unwrap();
        recipe.apply(&Picks {
            show: names(show),
            removed_names: names(removed),
            ..Picks::default()
        });
        recipe.finish()
    }

    #[test]
    fn a_pick_keeps_the_layout_and_every_comment() {
        expect![[r##"
            # The write path.
            source = "src" # beside this file
            root = "Db::put"
            show = [
              # First the log.
              "append", # buffered
              # durable
              "insert", # last
              "put > notify",
            ]
            edges = [{ from = "append", to = "insert" }]
            # the slow one
            # From the design document.
            # What a reader should know.
        "##]]
        .assert_eq(&picked(COMMENTED, &["append", "insert", "put > notify"], &["sync"]));
    }

    #[test]
    fn no_selection_of_steps_loses_a_comment_or_gives_invalid_toml() {
        let comments = Vec::from_iter(COMMENTED.lines().filter_map(|line| line.split_once('#')));
        let names = ["append", "sync", "insert", "a step whose name is long enough to fill a line"];

        for mask in 0..1 << names.len() {
            let (show, removed): (Vec<_>, Vec<_>) =
                (0..names.len()).partition(|at| mask >> at & 1 == 1);
            let [show, removed] =
                [show, removed].map(|it| Vec::from_iter(it.iter().map(|at| names[*at])));

            let text = picked(COMMENTED, &show, &removed);
            assert_eq!(RecipeText::parse(&text).unwrap().list("show"), show, "{text}");
            assert!(comments.iter().all(|(_, comment)| text.contains(comment)), "{text}");
        }
    }

    #[test]
    fn a_list_gets_a_line_for_each_name_when_it_outgrows_one() {
        let long = [
            "Db::put > Wal::append",
            "Wal::append > File::write_all",
            "Wal::append > File::sync_data",
        ];
        expect![[r#"
            root = "Db::put"
            show = ["Db::put > Wal::append", "Wal::append > File::write_all"]
        "#]]
        .assert_eq(&picked("root = \"Db::put\"\n", &long[..2], &[]));
        expect![[r#"
            show = [
              "Db::put > Wal::append",
              "Wal::append > File::write_all",
              "Wal::append > File::sync_data",
            ]
            [notes]
        "#]]
        .assert_eq(&picked("show = \"Db::put\"\n[notes]\n", &long, &[]));
    }
}
