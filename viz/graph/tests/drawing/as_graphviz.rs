//! Differential tests against an installed Graphviz: both must find the same nodes, edges and
//! clusters, and reject the same inputs.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use raftlens_graph::{DotOptions, DrawOptions, FlowGraph, Format, draw};
use raftlens_render::internal::AuthoredGraph;
use serde_json::Value;

/// The structure that both parsers must agree on.
#[derive(Debug, PartialEq, Default)]
struct Structure {
    /// Nodes with the clusters around each.
    nodes: BTreeMap<String, BTreeSet<String>>,
    /// Edges by endpoint names, with their multiplicity.
    edges: BTreeMap<(String, String), usize>,
}

fn files() -> Vec<PathBuf> {
    let dir = Path::new(".").join("tests/dot");
    let files = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = files.filter(|path| path.extension().unwrap() == "dot").collect();
    files.sort();
    assert!(files.len() >= 6, "{files:?}");
    files
}

/// Runs a Graphviz program.
fn graphviz(program: &str, args: &[&str], input: &[u8]) -> Output {
    let child = Command::new(program)
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let mut child =
        child.unwrap_or_else(|error| panic!("cannot run Graphviz's {program}: {error}"));
    let mut pipe = child.stdin.take().unwrap();
    let bytes = input.to_vec();
    // A program that refuses its input closes the pipe early.
    let writer = std::thread::spawn(move || drop(pipe.write_all(&bytes)));
    let output = child.wait_with_output().unwrap();
    writer.join().unwrap();
    output
}

fn ours(bytes: &[u8]) -> Structure {
    let graph = FlowGraph::from_dot(bytes, &DotOptions::default()).unwrap();
    let mut seen = Structure::default();
    for (_, node) in graph.nodes() {
        seen.nodes.insert(node.identity.clone(), node.owner.iter().cloned().collect());
    }
    for (_, from, to, _) in graph.edges() {
        let name = |id| graph.node(id).identity.clone();
        *seen.edges.entry((name(from), name(to))).or_default() += 1;
    }
    seen
}

fn theirs(json: &[u8]) -> Structure {
    let answer: Value = serde_json::from_str(&String::from_utf8_lossy(json)).unwrap();
    let list = |element: &Value, key: &str| element[key].as_array().cloned().unwrap_or_default();
    let names: BTreeMap<u64, String> = list(&answer, "objects")
        .iter()
        .map(|object| {
            (object["_gvid"].as_u64().unwrap(), object["name"].as_str().unwrap().to_owned())
        })
        .collect();
    let subgraphs = answer["_subgraph_cnt"].as_u64().unwrap();
    let mut seen = Structure::default();
    for (id, name) in names.iter().filter(|(id, _)| **id >= subgraphs) {
        seen.nodes.insert(name.clone(), BTreeSet::new());
        assert!(*id >= subgraphs);
    }
    for object in list(&answer, "objects") {
        let name = object["name"].as_str().unwrap().to_owned();
        if object["_gvid"].as_u64().unwrap() < subgraphs && name.starts_with("cluster") {
            for node in list(&object, "nodes") {
                let inside = &names[&node.as_u64().unwrap()];
                seen.nodes.get_mut(inside).unwrap().insert(name.clone());
            }
        }
    }
    for edge in list(&answer, "edges") {
        let name = |key: &str| names[&edge[key].as_u64().unwrap()].clone();
        *seen.edges.entry((name("tail"), name("head"))).or_default() += 1;
    }
    seen
}

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn nodes_edges_and_clusters_match_graphviz() {
    for path in files() {
        let bytes = std::fs::read(&path).unwrap();
        let output = graphviz("dot", &["-Tjson"], &bytes);
        let theirs = theirs(&output.stdout);
        assert!(!theirs.nodes.is_empty(), "{}", path.display());
        assert_eq!(ours(&bytes), theirs, "{}", path.display());
    }
}

#[test]
fn rewritten_dot_is_the_same_graph() {
    let options = DrawOptions { format: Format::Dot, ..DrawOptions::default() };
    for path in files() {
        let first = FlowGraph::from_dot(&std::fs::read(&path).unwrap(), &DotOptions::default());
        let first = first.unwrap();
        let written = draw(&first, &options).unwrap();
        let again = FlowGraph::from_dot(written.as_bytes(), &DotOptions::default()).unwrap();
        let name = path.display();
        let nodes =
            |graph: &FlowGraph| graph.nodes().map(|(_, item)| item.clone()).collect::<Vec<_>>();
        for (first, again) in nodes(&first).iter().zip(&nodes(&again)) {
            assert_eq!(first, again, "{name}");
        }
        assert_eq!(first.node_count(), again.node_count(), "{name}");
        let edges = |graph: &FlowGraph| {
            graph.edges().map(|(_, from, to, item)| (from, to, item.clone())).collect::<Vec<_>>()
        };
        assert_eq!(edges(&first), edges(&again), "{name}");
        let (was, is) = (first.authored.as_ref().unwrap(), again.authored.as_ref().unwrap());
        assert_eq!(was.clusters, is.clusters, "{name}");
        // Nested clusters come after their parents.
        let ranks = |element: &AuthoredGraph| -> BTreeSet<String> {
            element.ranks.iter().map(|rank| format!("{rank:?}")).collect()
        };
        assert_eq!(ranks(was), ranks(is), "{name}");
        let rest = |element: &AuthoredGraph| AuthoredGraph { ranks: Vec::new(), ..element.clone() };
        assert_eq!(rest(was), rest(is), "{name}");
        assert_eq!(first.title, again.title);
    }
}

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn graphviz_reads_rewritten_dot_as_we_do() {
    let options = DrawOptions { format: Format::Dot, ..DrawOptions::default() };
    for path in files() {
        let graph = FlowGraph::from_dot(&std::fs::read(&path).unwrap(), &DotOptions::default());
        let written = draw(&graph.unwrap(), &options).unwrap();
        let output = graphviz("dot", &["-Tjson"], written.as_bytes());
        assert_eq!(ours(written.as_bytes()), theirs(&output.stdout), "{}", path.display());
    }
}

/// Graphs with syntax that is easy to misparse.
const GRAPHS: &[&str] = &[
    // Anonymous subgraphs as endpoints: every node on one side connects to every node on the other.
    "digraph{a->{b c}->{d;e}}",
    "digraph{{a b}->{c->d}->{e{f g}}}",
    "graph{{a--b}--{a--c}}",
    "digraph{subgraph cluster_x{a}->subgraph cluster_y{b->{c d}}}",
    "digraph{a->{}->b}",
    "digraph{{{{a}}}->b}",
    "digraph{a->subgraph s{b c} d->subgraph s{e}}",
    // Nodes of several clusters, and clusters that are opened again.
    "digraph{subgraph cluster_x{a b}subgraph cluster_y{c}subgraph cluster_x{d}}",
    "digraph{subgraph cluster_x{a subgraph cluster_z{b}}a->c}",
    "digraph{subgraph clusterless{a}subgraph Cluster{b}subgraph cluster{c}}",
    "digraph{a->b subgraph cluster_x{c->d}subgraph x{e}}",
    // Ports and compass points.
    "digraph{a:p:nw->b:_ b:\"x y\":s->c:<d>:c}",
    "digraph{a:n:s->b; n->s; a:b->c:d:e->f}",
    "digraph{s[shape=record label=\"<f0>l|{<f1>m|r}\"]s:f0->s:f1:se->t}",
    // HTML labels, balanced and with comments and quotes in them.
    "digraph{a[label=<<TABLE><TR><TD PORT=\"p\">x</TD></TR></TABLE>>]a:p->b}",
    "digraph{a[label=<<b>x</b> &lt; \"y\">]b[label=<>]a->b}",
    "digraph{<a<i>b</i>>-><c>}",
    // Defaults apply to later statements, and are scoped to subgraphs.
    "digraph{a node[shape=box]b{node[color=red]c}d edge[style=dotted]a->b}",
    "digraph{node[label=\"\"]a;b[label=x]a->b;node[label=y]a;c}",
    "digraph{edge[arrowhead=none];{edge[dir=back]a->b}a->c[dir=both]}",
    // Strict graphs, and edges with a key.
    "strict digraph{a->b a->b b->a a->a a->a}",
    "strict graph{a--b b--a[color=red]a--{b c}}",
    "digraph{a->b[key=1]a->b[key=1]a->b[key=2]a->b}",
    "graph{a--b[key=x]b--a[key=x]}",
    // Comments and preprocessor line markers.
    "/* a -> x */digraph// {\n{#y\na->/* \" */b // c\n#line 7 \"z\"\n->d}",
    "# 1 \"f.dot\"\ndigraph{a\n# 2 \"f.dot\"\n->b}",
    "digraph{\"//a\"->\"/*b*/\"->\"#c\"}",
    // Concatenated and multi-line strings.
    "digraph{\"a\"+\"b\"->\"c\" /* x */ + // y\n \"d\"}",
    "digraph{\"a\\\nb\"->\"c\nd\"->\"e\\nf\"}",
    "digraph{\"a\\\"b\"->\"c\\\\\"->\"\\d\"->\"\"}",
    // All forms of identifiers; keywords in any case, and quoted.
    "digraph{1->-2->.3->-.4->5.->6.7 _a->a1->ä->漢字}",
    "digraph{\"node\"->\"graph\" Digraph1->subgraphs \"1\"->1 \"a\"->a}",
    "DIGRAPH G{NODE[a=b]Edge[c=d]SubGraph s{a}a->b}",
    "digraph{a->b;c a b;}",
    "digraph{a[b=c,d=e;f=g h=i][j=k]}",
    "digraph{1a->2.5b}",
    "digraph{a->b}digraph{c->d}",
];

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn unusual_syntax_matches_graphviz() {
    for text in GRAPHS {
        let output = graphviz("dot", &["-Tjson"], text.as_bytes());
        let json = String::from_utf8_lossy(&output.stdout);
        let mut answers = serde_json::Deserializer::from_str(&json).into_iter::<Value>();
        let first = answers.next().unwrap_or_else(|| panic!("{text}")).unwrap();
        assert_eq!(ours(text.as_bytes()), theirs(first.to_string().as_bytes()), "{text}");
    }
}

/// Invalid DOT, with the line and column of the error.
const REJECTED: &[(&str, usize, usize)] = &[
    ("digraph{\n  a -> b\n  c -> ;\n}", 3, 8),
    ("digraph{\n a [b=];\n}", 2, 7),
    ("digraph{\n\n  \"a\n}", 3, 3),
    ("digraph{ /* a\n}", 1, 10),
    ("digraph{\n a -- b }", 2, 4),
    ("graph{ é -> b }", 1, 10),
    ("digraph{ a\n", 2, 1),
    ("digraph{ a } }", 1, 14),
    ("digraph{\r\n\t漢 $ }", 2, 4),
    ("digraph{ \"a\" + b }", 1, 16),
    ("digraph{ a [label=<b<c>] }", 1, 19),
    ("", 1, 1),
];

#[test]
fn invalid_dot_is_rejected_with_line_and_column() {
    for (text, line, column) in REJECTED {
        let error = FlowGraph::from_dot(text.as_bytes(), &DotOptions::default()).unwrap_err();
        assert_eq!((error.line, error.column), (*line, *column), "{text:?}: {error}");
    }
}

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn graphviz_rejects_the_same_dot() {
    // Graphviz silently accepts an empty file as zero graphs.
    for (text, ..) in REJECTED.iter().filter(|(text, ..)| !text.is_empty()) {
        assert!(!graphviz("nop", &[], text.as_bytes()).status.success(), "{text:?}");
    }
}

/// Editors write a BOM, and only some versions of Graphviz skip it.
#[test]
fn byte_order_mark_is_skipped() {
    let plain = ours(b"digraph{a->b}");
    assert_eq!(ours("\u{feff}digraph{a->b}".as_bytes()), plain);
    assert_eq!(ours("\u{feff}#define TO ->\ndigraph{a TO b}".as_bytes()), plain);
}

const LATIN_1: [&str; 3] = ["charset=latin1;", "graph[ charset = \"ISO-8859-1\" ]", "CHARSET=l1"];

/// Returns a graph in Latin-1 that begins with the statement `charset`.
fn latin_1_file(charset: &str) -> Vec<u8> {
    [format!("digraph{{{charset} \"caf").as_bytes(), b"\xe9\" -> b}"].concat()
}

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn graphviz_accepts_declared_latin_1() {
    for charset in LATIN_1 {
        assert!(graphviz("nop", &[], &latin_1_file(charset)).status.success(), "{charset}");
    }
}

#[test]
fn declared_latin_1_is_decoded() {
    for charset in LATIN_1 {
        let seen = ours(&latin_1_file(charset));
        assert!(seen.edges.contains_key(&("café".to_owned(), "b".to_owned())), "{charset}");
    }
    for charset in ["", "charset=utf8", "charset=latin15", "charset latin1"] {
        let error =
            FlowGraph::from_dot(&latin_1_file(charset), &DotOptions::default()).unwrap_err();
        let column = "digraph{".len() + charset.len() + " \"caf".len() + 1;
        assert_eq!((error.line, error.column), (1, column), "{charset}");
        assert!(error.to_string().contains("charset=latin1"), "{error}");
    }
}

/// Every colour of every scheme, painted by both.
#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn colour_schemes_match_graphviz() {
    let schemes: Vec<Vec<&str>> = include_str!("../../../import/src/from_dot/brewer.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .map(|line| line.split(' ').collect())
        .collect();
    let mut text = "graph{node[style=filled shape=box label=\"\"]".to_owned();
    for scheme in &schemes {
        text.push_str(&format!("{{node[colorscheme={}]", scheme[0]));
        for number in 1..scheme.len() {
            text.push_str(&format!("\"{} {number}\"[fillcolor={number}]", scheme[0]));
        }
        text.push('}');
    }
    text.push('}');
    let graph = FlowGraph::from_dot(text.as_bytes(), &DotOptions::default()).unwrap();
    let ours: BTreeMap<&str, String> = graph
        .nodes()
        .map(|(_, drawn)| {
            let [r, g, b] = drawn.authored.as_ref().unwrap().look.fill.unwrap().rgb;
            (drawn.identity.as_str(), format!("#{r:02x}{g:02x}{b:02x}"))
        })
        .collect();
    assert_eq!(ours.len(), schemes.iter().map(|scheme| scheme.len() - 1).sum::<usize>());
    assert!(ours.len() > 1_500, "{}", ours.len());
    assert_eq!(graph.left_out.colors, 0);
    let output = graphviz("dot", &["-Tsvg"], text.as_bytes());
    let svg = String::from_utf8_lossy(&output.stdout);
    let mut seen = 0;
    for part in svg.split("<title>").skip(1) {
        let name = part.split("</title>").next().unwrap();
        let Some(ours) = ours.get(name) else { continue };
        let fill = part.split("fill=\"").nth(1).unwrap().split('"').next().unwrap();
        // The one colour that Graphviz writes by name.
        let theirs = if fill == "white" { "#ffffff" } else { fill };
        assert_eq!(ours, theirs, "{name}");
        seen += 1;
    }
    assert_eq!(seen, ours.len());
}

/// Inputs that either parser might reject.
const TEXTS: &[&str] = &[
    "digraph{}",
    "graph x{a--b}",
    "digraph{a--b}",
    "graph{a->b}",
    "digraph{a->}",
    "digraph{->a}",
    "digraph{a,b}",
    "digraph{a,b->c,d}",
    "digraph{a;;b}",
    "digraph{;}",
    "digraph{a b c}",
    "digraph{a=}",
    "digraph{a=b=c}",
    "digraph{a[b]}",
    "digraph{a[b=]}",
    "digraph{a[b=c,,d=e]}",
    "digraph{a[b=c;d=e f=g]}",
    "digraph{a[b=c][d=e]}",
    "digraph{a[,]}",
    "digraph{a[]}",
    "digraph{node}",
    "digraph{node[]}",
    "digraph{node[a=b][c=d]}",
    "digraph{node a}",
    "digraph{subgraph}",
    "digraph{subgraph x}",
    "digraph{subgraph x{}}",
    "digraph{subgraph{a}->b}",
    "digraph{{a}->{b}[c=d]}",
    "digraph{{a}[b=c]}",
    "digraph{a:b:c:d}",
    "digraph{a:b:c->d:e}",
    "digraph{a:b}",
    "digraph{a:}",
    "digraph{a->b->}",
    "digraph{\"a\"+\"b\"}",
    "digraph{a+b}",
    "digraph{\"a\"+b}",
    "digraph{<a>+<b>}",
    "digraph{<a<b>>}",
    "digraph{<a<b>}",
    "digraph{\"a}",
    "digraph{/* a}",
    "digraph{// a\n}",
    "digraph{# a\n}",
    "# a\ndigraph{}",
    "digraph{\n# a\n}",
    "strict digraph{}",
    "strict{}",
    "digraph digraph{}",
    "digraph \"digraph\"{}",
    "digraph graph{}",
    "digraph{edge->a}",
    "digraph{strict}",
    "digraph{1a}",
    "digraph{-a}",
    "digraph{-1}",
    "digraph{1.2.3}",
    "digraph{.}",
    "digraph{a.b}",
    "digraph{a-b}",
    "digraph{a$}",
    "digraph{é}",
    "digraph{a[b=<c>]}",
    "digraph{a[<b>=c]}",
    "digraph{a}}",
    "digraph{a",
    "digraph a b{}",
    "{}",
    "x",
    "digraph{} digraph{}",
    "digraph{} x",
    "digraph{a=\"b\"+\"c\"}",
    "digraph{graph[a=b]}",
    "digraph{graph a=b}",
    "digraph{a[label=\"b\" \"c\"]}",
    "digraph{a->{b->c}->d}",
    "digraph{a->b,{c}}",
    "digraph{a->{b},c}",
    "digraph{\"a\\\"}",
    "digraph{\"a\\\\\"}",
    "digraph<x>{}",
    "digraph{a[b=1.5c]}",
    "digraph{a->b[c=d]->e}",
    "digraph{<!-- a -->}",
    "digraph{a[b=<<!-- > -->>]}",
    "digraph{a @b}",
    "digraph{a[@b]}",
];

#[test]
#[ignore = "needs Graphviz; `make test-graphviz` runs it"]
fn accepts_the_same_inputs_as_graphviz() {
    let mut other = Vec::new();
    for text in TEXTS {
        let output = graphviz("nop", &[], text.as_bytes());
        let ours = FlowGraph::from_dot(text.as_bytes(), &DotOptions::default());
        if ours.is_ok() != output.status.success() {
            let theirs = String::from_utf8_lossy(&output.stderr).into_owned();
            other.push(format!("{text}\n  ours: {:?}\n  theirs: {theirs}", ours.err()));
        }
    }
    assert!(other.is_empty(), "{}", other.join("\n"));
}
