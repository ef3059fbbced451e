//! The style sheet: defines every colour as a CSS variable, for light and dark mode.
//!
//! It is wrapped in `@supports`, so viewers without CSS variables skip it entirely and use the
//! elements' presentation attributes.

use super::frames;
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeKind, Flowchart};
use crate::graph::heat::{self, STEPS};
use crate::graph::provenance::Provenance;
use crate::graph::style::{
    self, BACKGROUND, CLUSTER_FILLS, CLUSTER_LINE, Color, NODE_STYLES, SECONDARY_TEXT, TEXT,
};

/// The rules of the finding, the main path and the plot. They come last, to override the others.
const EMPHASIS_RULES: [&str; 9] = [
    ".arrow.call.main .line{stroke:var(--main)}",
    ".arrow.call.main .head{fill:var(--main)}",
    ".box.finding .shape,.accent .shape{fill:var(--finding-fill);stroke:var(--finding)}",
    ".arrow.finding .line{stroke:var(--finding)}",
    ".arrow.finding .head,.box.finding .title,.label.finding text{fill:var(--finding)}",
    ".subheading,.plot text{fill:var(--quiet)}",
    ".plot .grid{stroke:var(--cluster-line)}",
    ".plot .others{fill:var(--call)}",
    ".plot .affected{fill:var(--finding)}",
];

/// The rules of the text in nodes that may be shaded.
const SHADE_RULES: &str = ".box .note{fill:var(--note)}\n.box .note.failed{fill:var(--alert)}\n";

/// The rules that only a map has. They come last, to override the others.
const MAP_RULES: &str = "\
.arrow.way .line{stroke:var(--way)}
.arrow.way.shortcut .line{stroke:var(--shortcut)}
.arrow.way .head{fill:var(--way)}
.arrow.way.shortcut .head{fill:var(--shortcut)}
.arrow.way.wrong .line{stroke:var(--wrong-line)}
.arrow.way:hover .line{stroke:var(--main)}
.box.wait:not(.finding) .shape{fill:var(--wait-fill)}
.guide{stroke:var(--cluster-line)}
.figure{fill:var(--ink)}
.figure.accent,.note.accent{fill:var(--finding)}
.bar{fill:var(--bar)}
.bar.affected{fill:var(--finding-bar)}
.bar.accent{fill:var(--finding)}
";

/// The colours that only a map has, by the names of their CSS variables.
const MAP_COLORS: [(&str, Color); 5] = [
    ("way", style::WAY),
    ("shortcut", style::SHORTCUT),
    ("wait-fill", style::WAIT_FILL),
    ("bar", style::BAR),
    ("finding-bar", style::AFFECTED_BAR),
];

fn is_emphasized(graph: &Flowchart) -> bool {
    graph.is_report() || graph.emphasis.has_main_path()
}

/// Returns the `<style>` element, with error colours only if the chart needs them.
pub(super) fn css(graph: &Flowchart) -> String {
    let provenances = provenances(graph);
    // Missing elements use the error colours.
    let is_error = |provenance: &Provenance| {
        style::provenance_style(*provenance).is_some_and(|style| style.class == style::ERROR.class)
    };
    let has_errors = graph.has_errors() || graph.has_failures() || provenances.iter().any(is_error);
    let variables = variables(graph, has_errors, &provenances);
    let list = |dark: bool| {
        let pick = |color: &Color| if dark { color.dark } else { color.light };
        let entries: Vec<String> =
            variables.iter().map(|(name, color)| format!("--{name}:{}", pick(color))).collect();
        entries.join(";")
    };
    let mut out = String::from(" <style>\n@supports (fill:var(--ink)) {\n");
    out.push_str(&format!(".raftlens-chart{{{}}}\n", list(false)));
    out.push_str(&format!(
        "@media (prefers-color-scheme:dark){{.raftlens-chart{{{}}}}}\n",
        list(true)
    ));
    let marks = Mark::ALL.into_iter().filter(|mark| graph.annotations.has(*mark)).map(|mark| {
        let (class, name) = (style::mark_style(mark).class, style::mark_variable(mark));
        format!(".{class} .shape{{fill:var(--{name}-fill);stroke:var(--{name}-line)}}")
    });
    let emphasis =
        EMPHASIS_RULES.iter().filter(|_| is_emphasized(graph)).map(|rule| (*rule).to_owned());
    let overrides = override_rules(&provenances).into_iter().chain(emphasis);
    let of_columns = frames::RULES.iter().filter(|_| graph.annotations.has_columns());
    let of_columns = of_columns.map(|rule| (*rule).to_owned());
    for rule in rules(has_errors).into_iter().chain(of_columns).chain(marks).chain(overrides) {
        out.push_str(&rule);
        out.push('\n');
    }
    if graph.is_from_spans() {
        out.push_str(SHADE_RULES);
    }
    if graph.route_map().is_some() {
        out.push_str(MAP_RULES);
    }
    out.push_str("}\n </style>\n");
    out
}

/// Every colour under the name that a page can override.
fn variables(
    graph: &Flowchart,
    has_errors: bool,
    provenances: &[Provenance],
) -> Vec<(String, Color)> {
    let mut all: Vec<(String, Color)> = [
        ("ground", BACKGROUND),
        ("ink", TEXT),
        ("quiet", SECONDARY_TEXT),
        ("cluster-line", CLUSTER_LINE),
        ("call", style::edge_color(EdgeKind::Call)),
        ("data", style::edge_color(EdgeKind::Data)),
    ]
    .map(|(name, color)| (name.to_owned(), color))
    .to_vec();
    for (depth, color) in CLUSTER_FILLS.into_iter().enumerate() {
        all.push((format!("cluster{depth}"), color));
    }
    for style in NODE_STYLES.into_iter().chain(has_errors.then_some(style::ERROR)) {
        all.push((format!("{}-fill", style.class), style.fill));
        all.push((format!("{}-line", style.class), style.stroke));
    }
    for style in style::PROVENANCE_STYLES {
        let is_used = |provenance: &Provenance| {
            style::provenance_style(*provenance).is_some_and(|used| used.class == style.class)
        };
        if style.class == style::UNDOCUMENTED.class || provenances.iter().any(is_used) {
            all.push((format!("{}-fill", style.class), style.fill));
            all.push((format!("{}-line", style.class), style.stroke));
        }
    }
    if graph.is_from_spans() {
        all.push(("note".to_owned(), style::NOTE_ON_SHADE));
        all.push(("alert".to_owned(), style::FAILURE_ON_SHADE));
    }
    if is_emphasized(graph) {
        let accent = style::FINDING;
        let colors =
            [("finding", accent.stroke), ("finding-fill", accent.fill), ("main", style::MAIN_PATH)];
        all.extend(colors.map(|(name, color)| (name.to_owned(), color)));
    }
    if graph.route_map().is_some() {
        all.extend(MAP_COLORS.map(|(name, color)| (name.to_owned(), color)));
    }
    for (step, (fill, line)) in heat::scale(graph).iter().copied().enumerate() {
        all.push((format!("heat{step}-fill"), fill));
        all.push((format!("heat{step}-line"), line));
    }
    all
}

/// Returns the distinct provenances in the graph.
fn provenances(graph: &Flowchart) -> Vec<Provenance> {
    let nodes = graph.nodes().map(|(_, item)| item.provenance);
    let mut found: Vec<_> = nodes.chain(graph.edges().map(|(.., item)| item.provenance)).collect();
    found.dedup();
    found.retain(|provenance| !graph.mutes(*provenance));
    found
}

/// Returns the heat and provenance rules, which override the colours of kinds.
fn override_rules(provenances: &[Provenance]) -> Vec<String> {
    let mut names: Vec<(String, String)> =
        (0..STEPS).map(|step| (format!("heat{step}"), format!("heat{step}"))).collect();
    names.push(("undocumented".to_owned(), "undocumented".to_owned()));
    for provenance in Provenance::all_set() {
        let style = style::provenance_style(provenance);
        if let Some(style) = style
            .filter(|_| provenance != Provenance::Undocumented && provenances.contains(&provenance))
        {
            names.push((provenance.class().to_owned(), style.class.to_owned()));
        }
    }
    let rule = |(class, name): (String, String)| {
        format!(
            ".{class} .shape{{fill:var(--{name}-fill);stroke:var(--{name}-line)}}\n\
             .arrow.{class} .line{{stroke:var(--{name}-line)}}\n\
             .arrow.{class} .head{{fill:var(--{name}-line)}}"
        )
    };
    names.into_iter().map(rule).collect()
}

/// Returns the rules that map elements to variables. Labels take the colour of the cluster beneath
/// them.
fn rules(has_errors: bool) -> Vec<String> {
    let mut rules: Vec<String> = [
        ".ground{fill:var(--ground)}",
        ".heading,.box .title{fill:var(--ink)}",
        ".note,.field,.label text,.cluster .title,.legend text{fill:var(--quiet)}",
        ".cluster .ground{stroke:var(--cluster-line)}",
        ".arrow.call .line{stroke:var(--call)}",
        ".arrow.call .head{fill:var(--call)}",
        ".arrow.data .line{stroke:var(--data)}",
        ".arrow.data .head{fill:var(--data)}",
        ".label .behind{fill:var(--ground)}",
        ".arrow:hover .line{stroke-width:3.4px}",
        "a:hover .shape,a:focus .shape,.box:focus .shape{stroke-width:2.2px}",
    ]
    .map(str::to_owned)
    .to_vec();
    for depth in 0..CLUSTER_FILLS.len() {
        rules.push(format!(
            ".depth{depth} .ground,.label.on{depth} .behind{{fill:var(--cluster{depth})}}"
        ));
    }
    for style in NODE_STYLES {
        let class = style.class;
        rules.push(format!(
            ".{class} .shape{{fill:var(--{class}-fill);stroke:var(--{class}-line)}}"
        ));
        rules.push(format!(".{class} .rule{{stroke:var(--{class}-line)}}"));
    }
    if has_errors {
        // These come last, so that they override the others.
        rules.extend(
            [
                ".wrong .shape{fill:var(--wrong-fill);stroke:var(--wrong-line)}",
                ".arrow.wrong .line{stroke:var(--wrong-line)}",
                ".arrow.wrong .head,.label.wrong text{fill:var(--wrong-line)}",
                ".box .failed,.label .failed{fill:var(--wrong-line)}",
            ]
            .map(str::to_owned),
        );
    }
    rules
}
