//! Chart recipes: a few lines of TOML that say what to draw of a source or a trace. It serves the CLI, and may
//! change in any release.
//!
//! The source or the spans supply the facts: calls, order, conditions and lines. The recipe supplies the
//! selection and the explanation, by name, so it survives most changes of the code.

mod document;
mod edits;
mod markdown;
mod names;
mod pasted;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use raftlens_graph::internal::similar_names;
use raftlens_render::internal::{StatedEdge, max_map_width};
use raftlens_source::{Features, TargetOs};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{CallFlowOptions, HiddenEdge, Notes, OptionEmphasis, Style};

pub use super::snapshot::{Change, Snapshot, SnapshotChangeKind};
pub use document::RecipeText;
pub use markdown::{Block, blocks};
pub use names::{line_of_error, line_of_key, line_of_name, renamed};
pub use pasted::repaired;

/// Widths in pixels: from a phone to a 4K screen.
const WIDTHS: RangeInclusive<u32> = 320..=4_000;
/// Maximum length of a note or a label, in characters; longer text is not wrapped.
const MAX_NOTE_CHARS: usize = 600;
const MAX_LABEL_CHARS: usize = 80;
/// The keys that a saved recipe starts with; the others follow alphabetically.
const FIRST_KEYS: [&str; 5] = ["source", "style", "root", "to", "show"];

/// A recipe. Each key is the option of `raftlens draw` of that name; see `docs/charts.md`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Recipe {
    #[serde(deserialize_with = "one_or_more")]
    pub source: Vec<PathBuf>,
    /// The first name of the key `root`, and the others. The parser puts them all in the latter.
    #[serde(skip)]
    pub root: Option<String>,
    #[serde(rename = "root", deserialize_with = "one_or_more")]
    pub other_roots: Vec<String>,
    pub style: Option<String>,
    pub guards: Option<bool>,
    pub to: Option<String>,
    #[serde(deserialize_with = "one_or_more")]
    pub show: Vec<String>,
    #[serde(deserialize_with = "one_or_more")]
    pub hide: Vec<String>,
    #[serde(deserialize_with = "one_or_more")]
    pub expand: Vec<String>,
    #[serde(skip_serializing)]
    pub(crate) notes: BTreeMap<String, String>,
    #[serde(skip_serializing)]
    pub(crate) groups: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing)]
    pub(crate) names: BTreeMap<String, String>,
    #[serde(skip_serializing)]
    pub edges: Vec<StatedEdge>,
    #[serde(skip_serializing)]
    hide_edges: Vec<HiddenEdge>,
    #[serde(skip_serializing)]
    conditions: BTreeMap<String, String>,
    #[serde(skip_serializing, deserialize_with = "one_or_more")]
    pub(crate) highlight: Vec<String>,
    #[serde(skip_serializing)]
    pub(crate) quote: Quotes,
    #[serde(skip_serializing)]
    pub(crate) frames: BTreeMap<String, String>,
    #[serde(skip_serializing, deserialize_with = "one_or_more")]
    number: Vec<String>,
    #[serde(skip_serializing, deserialize_with = "one_or_more")]
    branches: Vec<String>,
    /// The value of `--notes`.
    pub comments: Option<String>,
    pub title: Option<String>,
    pub width: Option<u32>,
    pub times: Option<bool>,
    pub counts: Option<bool>,
    pub indented: bool,
    /// Whether a chart of source stays in columns even if they exceed its width.
    pub columns: bool,
    pub footer: Option<bool>,
    pub wait_times: bool,
    pub all_roots: bool,
    pub trace: Option<String>,
    pub source_url: Option<String>,
    pub depth: Option<usize>,
    pub max_nodes: Option<usize>,
    #[serde(deserialize_with = "one_or_more")]
    pub features: Vec<String>,
    pub all_features: bool,
    pub no_default_features: bool,
    pub target_os: Option<TargetOs>,
    pub precise: Option<PathBuf>,
    pub all_calls: bool,
    pub by: Option<String>,
    pub heat: Option<String>,
    pub direction: Option<String>,
    pub layout: Option<String>,
    pub aspect: Option<f64>,
}

/// The key `quote`: the functions whose bodies a chart of source shows, or some code for each of some spans.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Quotes {
    functions: Vec<String>,
    pub(crate) code: BTreeMap<String, String>,
}

impl<'de> Deserialize<'de> for Quotes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Quotes, D::Error> {
        #[derive(Deserialize)]
        #[serde(
            untagged,
            expecting = "expected a string, a list of strings, or a table of strings"
        )]
        enum Written {
            Functions(#[serde(deserialize_with = "one_or_more")] Vec<String>),
            Code(BTreeMap<String, String>),
        }

        Ok(match Written::deserialize(deserializer)? {
            Written::Functions(functions) => Quotes { functions, ..Quotes::default() },
            Written::Code(code) => Quotes { code, ..Quotes::default() },
        })
    }
}

/// A mistake in the text of a recipe.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct RecipeError {
    /// Its line in the recipe, from 0.
    pub line: usize,
    message: String,
}

fn one_or_more<'de, D: Deserializer<'de>, T: From<String>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a string or a list of strings")]
    enum Strings {
        One(String),
        More(Vec<String>),
    }

    Ok(match Strings::deserialize(deserializer)? {
        Strings::One(one) => vec![one.into()],
        Strings::More(all) => all.into_iter().map(T::from).collect(),
    })
}

impl Recipe {
    /// Parses and validates a recipe.
    pub fn parse(text: &str) -> Result<Recipe, RecipeError> {
        let mut recipe: Recipe = toml::from_str(text).map_err(|error| {
            let line = names::line_at(text, error.span().map_or(0, |span| span.start));
            RecipeError {
                line,
                message: explain(error.message(), text.lines().nth(line).unwrap_or("")),
            }
        })?;
        recipe.root = (!recipe.other_roots.is_empty()).then(|| recipe.other_roots.remove(0));

        match recipe.fault() {
            Some((key, reason)) => Err(RecipeError {
                line: line_of_key(text, key),
                message: format!("`{key}` {reason}"),
            }),
            None => Ok(recipe),
        }
    }

    /// Returns a key whose value is invalid or would be ignored, and why.
    fn fault(&self) -> Option<(&'static str, String)> {
        if self.source.is_empty() && self.trace.is_none() {
            return Some((
                "source",
                "is missing; name a crate, a directory of crates or a file, or give a `trace`"
                    .to_owned(),
            ));
        }
        if let Some(fault) = self.fault_of_input() {
            return Some(fault);
        }
        if self.width.is_some_and(|width| !WIDTHS.contains(&width)) {
            return Some((
                "width",
                format!("must be from {} to {} pixels", WIDTHS.start(), WIDTHS.end()),
            ));
        }
        if !matches!(self.comments.as_deref(), None | Some("off" | "short" | "full")) {
            return Some(("comments", "must be \"off\", \"short\" or \"full\"".to_owned()));
        }
        if let Some(fault) = self.fault_of_style() {
            return Some(fault);
        }
        if self.notes.values().any(|note| note.chars().count() > MAX_NOTE_CHARS) {
            return Some(("notes", format!("may have at most {MAX_NOTE_CHARS} characters each")));
        }
        if self.edges.iter().any(|edge| edge.label.chars().count() > MAX_LABEL_CHARS) {
            return Some((
                "edges",
                format!("may have labels of at most {MAX_LABEL_CHARS} characters"),
            ));
        }
        if self
            .conditions
            .values()
            .any(|label| !(1..=MAX_LABEL_CHARS).contains(&label.trim().chars().count()))
        {
            return Some((
                "conditions",
                format!("must have labels of 1 to {MAX_LABEL_CHARS} characters"),
            ));
        }
        if self.by.is_some() && self.has_start() {
            return Some(("by", "cannot be combined with `root`, `to` or `trace`".to_owned()));
        }

        let unset = [
            ("show", self.show.is_empty()),
            ("hide", self.hide.is_empty()),
            ("expand", self.expand.is_empty()),
            ("notes", self.notes.is_empty()),
            ("names", self.names.is_empty()),
            ("frames", self.frames.is_empty()),
            ("groups", self.groups.is_empty()),
            ("edges", self.edges.is_empty()),
            ("hide-edges", self.hide_edges.is_empty()),
            ("conditions", self.conditions.is_empty()),
            ("style", self.style.is_none()),
            ("guards", self.guards.is_none()),
            ("highlight", self.highlight.is_empty()),
            ("quote", self.quote.functions.is_empty()),
            ("number", self.number.is_empty()),
            ("comments", self.comments.is_none()),
            ("width", self.width.is_none()),
            ("indented", !self.indented),
            ("columns", !self.columns),
        ];
        let (key, _) = unset.into_iter().find(|(_, is_unset)| !is_unset && !self.is_call_flow())?;
        Some((key, "needs `root` or `to`, and cannot be combined with `all-calls`".to_owned()))
    }

    /// Returns a key that does not apply to what it draws, a source or spans, and why.
    fn fault_of_input(&self) -> Option<(&'static str, String)> {
        let tables = [
            ("names", &self.names, MAX_LABEL_CHARS),
            ("frames", &self.frames, MAX_LABEL_CHARS),
            ("quote", &self.quote.code, MAX_NOTE_CHARS),
        ];
        for (key, table, limit) in tables {
            if table.values().any(|text| !(1..=limit).contains(&text.trim().chars().count())) {
                return Some((key, format!("must have 1 to {limit} characters each")));
            }
        }

        if !self.is_of_spans() {
            let of_spans = [
                ("times", self.times.is_some()),
                ("counts", self.counts.is_some()),
                ("wait-times", self.wait_times),
                ("all-roots", self.all_roots),
            ];
            if let Some((key, _)) = of_spans.into_iter().find(|(_, is_set)| *is_set) {
                return Some((key, "applies only to a chart of spans".to_owned()));
            }

            if !self.quote.code.is_empty() {
                let reason = "takes a list of functions here; a table applies to a chart of spans";
                return Some(("quote", reason.to_owned()));
            }

            return None;
        }
        if !self.other_roots.is_empty() {
            return Some((
                "root",
                "takes one name in a chart of spans; `show` takes several".to_owned(),
            ));
        }
        if !self.quote.functions.is_empty() {
            let reason = "takes a table in a chart of spans, as in { step = \"code\" }";
            return Some(("quote", reason.to_owned()));
        }

        if self.trace.is_none() {
            return Some((
                "trace",
                "is missing; style = \"spans\" draws the spans of a trace".to_owned(),
            ));
        }

        let of_code = [
            ("guards", self.guards.is_none()),
            ("hide-edges", self.hide_edges.is_empty()),
            ("number", self.number.is_empty()),
            ("branches", self.branches.is_empty()),
            ("by", self.by.is_none()),
        ];
        let of_words = [
            ("quote", self.quote.code.is_empty()),
            ("conditions", self.conditions.is_empty()),
            ("comments", self.comments.is_none()),
            ("features", self.features.is_empty()),
            ("all-features", !self.all_features),
            ("no-default-features", !self.no_default_features),
            ("target-os", self.target_os.is_none()),
            ("precise", self.precise.is_none()),
        ];
        let of_words = of_words.into_iter().filter(|_| self.source.is_empty());
        let (key, _) = of_code.into_iter().chain(of_words).find(|(_, is_unset)| !is_unset)?;

        let reason = match self.source.is_empty() {
            true => "needs `source`; it does not apply to a chart of spans",
            false => "does not apply to a chart of spans, whose calls are recorded",
        };
        Some((key, reason.to_owned()))
    }

    /// Whether it draws the spans of its trace. A source then gives only words.
    pub fn is_of_spans(&self) -> bool {
        self.source.is_empty() || self.style.as_deref() == Some("spans")
    }

    /// Returns a key that does not fit the style, and why.
    fn fault_of_style(&self) -> Option<(&'static str, String)> {
        let (key, reason) = match self.style.as_deref() {
            Some("map") if self.guards.is_some() => {
                ("guards", "has no effect on a structure chart, which draws none")
            }
            Some("map") if self.indented => {
                ("indented", "has no effect on a structure chart, which is no tree")
            }
            _ if self.columns && self.indented => ("columns", "cannot be combined with `indented`"),
            Some("map") if self.columns => {
                ("columns", "has no effect on a structure chart, which is no tree")
            }
            None | Some("steps") if !self.branches.is_empty() => {
                ("branches", "needs style = \"map\"; steps are drawn in all their branches")
            }
            _ if self.all_calls && !self.other_roots.is_empty() => {
                ("root", "takes one name with `all-calls`")
            }
            None | Some("steps" | "map" | "spans") => return None,
            Some(_) => ("style", "must be \"steps\", \"map\" or \"spans\""),
        };
        Some((key, reason.to_owned()))
    }

    /// Whether it draws a part of the source that starts or ends at a function.
    pub fn has_start(&self) -> bool {
        self.root.is_some() || self.to.is_some() || self.trace.is_some()
    }

    /// Whether it draws a call flow, not the plain call graph or dependencies.
    pub fn is_call_flow(&self) -> bool {
        self.has_start() && (!self.all_calls || self.is_of_spans())
    }

    /// Returns the selected features.
    pub fn selected_features(&self) -> Features {
        let mut features = Features::default();
        features.names.clone_from(&self.features);
        features.all = self.all_features;
        features.no_default = self.no_default_features;
        features.target_os = self.target_os;
        features
    }

    /// Returns the options of its call flow.
    pub fn options(&self) -> CallFlowOptions {
        let defaults = CallFlowOptions::default();
        let Recipe { root, to, show, hide, mut expand, notes, groups, edges, title, .. } =
            self.clone();
        // A wrapper may be the function that has a span.
        expand.extend(self.trace.is_some().then(|| "wrappers".to_owned()));
        CallFlowOptions {
            title: title.unwrap_or_default(),
            max_nodes: self.max_nodes.unwrap_or(defaults.max_nodes),
            max_depth: self.depth,
            width: self.width.unwrap_or(defaults.width),
            notes: match self.comments.as_deref() {
                Some("off") => Notes::Off,
                Some("full") => Notes::Full,
                _ => Notes::Short,
            },
            style: if self.style.as_deref() == Some("map") { Style::Map } else { Style::Steps },
            guards: self.guards.unwrap_or(defaults.guards),
            indented: self.indented,
            keeps_columns: self.columns,
            has_footer: self.footer.unwrap_or(true),
            other_roots: self.other_roots.clone(),
            emphasis: OptionEmphasis {
                highlight: self.highlight.clone(),
                quote: self.quote.functions.clone(),
                number: self.number.clone(),
                branches: self.branches.clone(),
            },
            has_node_limit: self.max_nodes.is_some(),
            titles: self.names.clone(),
            frame_titles: self.frames.clone(),
            authored_notes: notes,
            conditions: self.conditions.clone(),
            root,
            to,
            show,
            hide,
            expand,
            groups,
            edges,
            hidden_edges: self.hide_edges.clone(),
        }
    }

    /// Returns the width of the widest picture whose text is legible in its column, in pixels.
    pub fn max_picture_width(&self) -> f64 {
        let options = self.options();
        if options.style == Style::Map {
            max_map_width(options.width)
        } else {
            options.width.into()
        }
    }

    /// Writes the keys that a command can set, one to a line. It fails if a path is not UTF-8.
    pub fn to_toml(&self) -> Result<String, serde_json::Error> {
        let mut values: BTreeMap<String, Value> =
            serde_json::from_value(serde_json::to_value(self)?)?;
        values.insert(
            "root".to_owned(),
            self.root.iter().chain(&self.other_roots).cloned().collect(),
        );
        let input = self.is_of_spans().then_some(&"trace");
        let keys = input.into_iter().chain(&FIRST_KEYS);
        let first: Vec<_> = keys.filter_map(|key| values.remove_entry(*key)).collect();

        let mut text = String::new();
        for (key, value) in first.into_iter().chain(values) {
            // Strings, numbers and Booleans of JSON are also TOML.
            let value = match value {
                Value::Null => continue,
                Value::Bool(false)
                    if !matches!(&*key, "guards" | "times" | "counts" | "footer") =>
                {
                    continue;
                }
                Value::Array(items) if items.is_empty() => continue,
                Value::Array(items) if items.len() == 1 && matches!(&*key, "source" | "root") => {
                    items[0].to_string()
                }
                Value::Array(items) => format!(
                    "[{}]",
                    items.iter().map(Value::to_string).collect::<Vec<_>>().join(", ")
                ),
                value => value.to_string(),
            };
            text += &format!("{key} = {value}\n");
        }
        Ok(text)
    }
}

/// Adds advice to the parser's message about `line`.
fn explain(message: &str, line: &str) -> String {
    let mut quoted = message.split('`').skip(1).step_by(2);
    if let Some(key) = quoted.next().filter(|_| message.starts_with("unknown field")) {
        return format!(
            "unknown key `{key}`; similar keys: {}",
            similar_names(key, quoted).join(", ")
        );
    }
    if line.split('"').step_by(2).any(|unquoted| unquoted.contains("::")) {
        return format!("{message}; a name with `::` needs quotes");
    }
    message.to_owned()
}
