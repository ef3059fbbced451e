//! The public API of `raftlens-viz` at commit e835da15, generated from its rustdoc JSON.
//!
//! If this file stops compiling, so does a released program: fix the crate, not this file.

use std::collections::{ HashMap, HashSet };
use std::fmt::{ Debug, Display };
use std::hash::Hash;
use std::iter::Sum;
use std::ops::{ Add, Range };
use std::path::{ Path, PathBuf };
use std::sync::Arc;
use raftlens_tracer::explain::Explained;
use raftlens_tracer::model::{ TraceId, TraceSet };
use raftlens_viz::{
    Align, Arrow, ArrowHead, ArrowHints, ArrowId, ArrowKind, AuthoredArrow, AuthoredBox, AuthoredCluster, AuthoredGraph,
    AuthoredRank, BoxId, BoxKind, Cell, Chart, ChartArrow, ChartBox, ChartError, Cluster, Direction, DotAttribute,
    DotError, DotFault, DotOptions, DrawError, DrawOptions, Embedded, Engine, FlowBox, FlowGraph, Fold, FoldOptions,
    Format, FromTraceError, Graphviz, GridCell, Heat, Hints, Lanes, Latency, Layout, LayoutError, LeftOut, Look, Member,
    NothingToOpen, Options, Outline, Picture, PictureError, PictureFonts, PictureOptions, Placed, PlacedArrow, Point,
    Previous, PreviousError, Provenance, Quality, RankKind, Reading, Rect, Rgba, RootOperation, Seen, Shape, Side, Size,
    SizedArrow, SizedBox, SizedCluster, SizedGraph, SizedPort, Splines, TextLine, Tone
};
use raftlens_viz::check::{ CheckOptions, Checked, Fault, Mended };
use raftlens_viz::diff::{ Change, Difference, How, Shift };
use raftlens_viz::from_source::{
    Call, CallKind, Circle, External, FlowOptions, Function, Mention, Name, NameKind, Part, PartKind, Parts, Place,
    Precise, ScipError, ScipIndex, SourceError, SourceGraph, SourceLeftOut, Unresolved, Use, WhyUnresolved
};
use raftlens_viz::merge::Views;
use raftlens_viz::page::{ CountedRequests, FileError, Live, Page };

// Re-exports, and other paths to the same items.

implements!(Align: Copy + Debug + Default + Eq + Hash + Send + Sync);
variants!(Align { Center, Left, Right });
implements!(Arrow: Clone + Debug + PartialEq + Send + Sync);
fields!(Arrow {
    kind: ArrowKind, tone: Tone, provenance: Provenance, seen: Option<Seen>, words: Vec<String>, via: Option<String>,
    from_port: Option<String>, to_port: Option<String>, count: u64, latency: Latency,
    authored: Option<Box<AuthoredArrow>>
});
functions!(Arrow { new(a: ArrowKind) -> Arrow; record(a: &mut Arrow, b: u64); });
implements!(ArrowHead: Copy + Debug + Default + Eq + Hash + Send + Sync);
fields!(ArrowHead { shape: _, is_open: bool });
implements!(ArrowHints: Copy + Debug + Default + PartialEq + Send + Sync);
fields!(ArrowHints {
    weight: f64, min_len: u32, constraint: bool, from_cluster: Option<usize>, to_cluster: Option<usize>
});
implements!(ArrowKind: Copy + Debug + Hash + Ord + Send + Sync);
variants!(ArrowKind { Call, Data });
implements!(AuthoredArrow: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(AuthoredArrow {
    attributes: Vec<DotAttribute>, look: Look, from_side: Option<Side>, to_side: Option<Side>,
    from_port: Option<String>, to_port: Option<String>, has_tail_head: bool, is_headless: bool, tail: ArrowHead,
    head: ArrowHead, url: Option<String>, hints: ArrowHints, from_cluster: Option<Vec<String>>,
    to_cluster: Option<Vec<String>>
});
implements!(AuthoredBox: Clone + Debug + Default + Eq + Send + Sync);
fields!(AuthoredBox {
    attributes: Vec<DotAttribute>, shape: Shape, look: Look, least: (u32, u32), outlines: u8, font_tenths: Option<u16>,
    cell: Cell, tooltip: Option<String>
});
implements!(AuthoredCluster: Clone + Debug + Default + Eq + Send + Sync);
fields!(AuthoredCluster { attributes: Vec<DotAttribute>, title: Vec<TextLine>, look: Look });
implements!(AuthoredGraph: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(AuthoredGraph {
    name: String, attributes: Vec<DotAttribute>, is_undirected: bool, is_strict: bool, direction: Direction,
    splines: Splines, box_gap: Option<f64>, rank_gap: Option<f64>, ranks: Vec<AuthoredRank>,
    clusters: HashMap<Vec<String>, AuthoredCluster>
});
implements!(AuthoredRank: Clone + Debug + Eq + Send + Sync);
fields!(AuthoredRank { kind: RankKind, word: String, owner: Vec<String>, boxes: Vec<BoxId> });
const _: usize = raftlens_viz::BOXES_MAX;
implements!(BoxKind: Clone + Debug + Default + Eq + Send + Sync);
variants!(BoxKind { Function, Variable, Struct { fields: Vec<String> }, Case });
implements!(Cell: Clone + Debug + Default + Eq + Send + Sync);
fields!(Cell { port: Option<String>, lines: Vec<TextLine>, grid: Vec<GridCell>, fill: Option<Rgba>, has_border: bool });
implements!(Chart: Clone + Debug + Default + Eq + Send + Sync);
fields!(Chart { name: String, title: String, boxes: Vec<ChartBox>, arrows: Vec<ChartArrow> });
functions!(Chart {
    parse(a: &str) -> Result<Chart, ChartError>; from_dot(a: &[u8], b: &DotOptions) -> Result<Chart, ChartError>;
});
implements!(ChartArrow: Clone + Debug + Eq + Send + Sync);
fields!(ChartArrow { from: usize, to: usize, kind: ArrowKind, from_port: Option<String>, to_port: Option<String> });
implements!(ChartBox: Clone + Debug + Default + Eq + Send + Sync);
fields!(ChartBox {
    name: String, id: String, code: Option<String>, title: String, owner: Vec<String>, kind: BoxKind,
    url: Option<String>, classes: Vec<String>
});
functions!(ChartBox { is_external(a: &ChartBox) -> bool; });
implements!(ChartError: Eq + From<DotError> + Send + Sync + std::error::Error);
variants!(ChartError { Dot(DotError), Undirected, NoSuchField { name: String, port: String } });
implements!(Cluster: Clone + Debug + Eq + Send + Sync);
fields!(Cluster { path: Vec<String>, parent: Option<usize> });
implements!(Direction: Copy + Debug + Default + Eq + Hash + Send + Sync);
variants!(Direction { LeftRight, TopDown, RightLeft, BottomUp });
implements!(DotAttribute: Clone + Debug + Default + Eq + Send + Sync);
fields!(DotAttribute { name: String, value: String, is_html: bool });
implements!(DotError: Clone + Eq + Send + Sync + std::error::Error);
fields!(DotError { file: Option<String>, line: usize, column: usize, fault: DotFault });
implements!(DotFault: Clone + Eq + Send + Sync + std::error::Error);
variants!(DotFault {
    Unexpected { found: String, expected: &'static str }, Unterminated { what: &'static str, close: &'static str },
    Character { character: char }, WrongArrow { found: &'static str, expected: &'static str }, NoGraph,
    NotUtf8 { byte: u8 }, TooDeep, TooManyArrows { most: usize }, TooMany { what: &'static str, most: usize },
    TooManyDefaults { most: usize }, Directive { what: String }
} ..);
implements!(DotOptions: Clone + Debug + Default + Send + Sync);
fields!(DotOptions { file: Option<PathBuf>, include: Vec<PathBuf> });
implements!(DrawError: From<LayoutError> + Send + Sync + std::error::Error);
variants!(DrawError { Layout(LayoutError) });
implements!(DrawOptions: Clone + Debug + Default + Send + Sync);
fields!(DrawOptions {
    format: Format, engine: Engine, source_url: Option<String>, heat: Heat, previous: Option<Previous>,
    aspect: Option<f64>
});
implements!(Embedded: Copy + Debug + Default + Layout + Send + Sync);
const _: Embedded = Embedded;
implements!(Engine: Copy + Debug + Default + Eq + Send + Sync);
variants!(Engine { Embedded, Dot });
implements!(FlowBox: Clone + Debug + Default + Eq + Send + Sync + for<'x> From<&'x ChartBox>);
fields!(FlowBox {
    identity: String, title: String, kind: BoxKind, tone: Tone, provenance: Provenance, seen: Option<Seen>,
    note: Option<String>, owner: Vec<String>, file: Option<String>, line: Option<u32>, calls: u64, latency: Latency,
    authored: Option<Box<AuthoredBox>>
});
implements!(FlowGraph: Clone + Debug + Default + Send + Sync + for<'x> From<&'x Chart>);
fields!(FlowGraph {
    title: String, reading: Reading, first_owners: Vec<String>, left_out: LeftOut, authored: Option<Box<AuthoredGraph>>
} ..);
functions!(FlowGraph {
    folded(a: &FlowGraph, b: &FoldOptions) -> Result<FlowGraph, NothingToOpen>; new(a: impl Into<String>) -> FlowGraph;
    turn(a: &mut FlowGraph, b: Direction); add_box(a: &mut FlowGraph, b: FlowBox) -> BoxId;
    add_arrow(a: &mut FlowGraph, b: BoxId, c: BoxId, d: Arrow) -> ArrowId;
    add_parallel(a: &mut FlowGraph, b: BoxId, c: BoxId, d: Arrow) -> ArrowId;
    find(a: &FlowGraph, b: &[String], c: &str) -> Option<BoxId>; find_identity(a: &FlowGraph, b: &str) -> Option<BoxId>;
    boxes(a: &FlowGraph) -> impl ExactSizeIterator<Item = (BoxId, &FlowBox)>;
    arrows(a: &FlowGraph) -> impl ExactSizeIterator<Item = (ArrowId, BoxId, BoxId, &Arrow)>;
    flow_box(a: &FlowGraph, b: BoxId) -> &FlowBox; failures(a: &FlowGraph, b: BoxId) -> u64;
    arrow_failures(a: &FlowGraph, b: ArrowId) -> u64; has_failures(a: &FlowGraph) -> bool;
    count_failures(a: &mut FlowGraph, b: BoxId, c: u64); count_arrow_failures(a: &mut FlowGraph, b: ArrowId, c: u64);
    folds(a: &FlowGraph) -> &[Fold]; fold(a: &FlowGraph, b: BoxId) -> Option<&Fold>;
    arrow(a: &FlowGraph, b: ArrowId) -> &Arrow;
    arrows_between(a: &FlowGraph, b: BoxId, c: BoxId) -> impl Iterator<Item = ArrowId>;
    box_count(a: &FlowGraph) -> usize; arrow_count(a: &FlowGraph) -> usize; is_merged(a: &FlowGraph) -> bool;
    has_wrong(a: &FlowGraph) -> bool; select(a: &FlowGraph, b: impl FnMut(&FlowBox) -> bool) -> FlowGraph;
    clusters(a: &FlowGraph) -> (Vec<Cluster>, Vec<Option<usize>>);
    from_dot(a: &[u8], b: &DotOptions) -> Result<FlowGraph, DotError>;
    from_trace(a: &TraceSet, b: &Options) -> Result<FlowGraph, FromTraceError>;
    from_operation(a: &TraceSet, b: &RootOperation, c: &Options) -> Result<FlowGraph, FromTraceError>;
    from_two_runs(a: [&TraceSet; 2], b: &Options) -> [Result<FlowGraph, FromTraceError>; 2];
    folded_to_read(a: &FlowGraph, b: &FoldOptions) -> Result<FlowGraph, NothingToOpen>;
});
implements!(Fold: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Fold { at: BoxId, name: String, members: Vec<Member>, calls: u64, failures: u64, total_ns: u64 } ..);
implements!(FoldOptions: Clone + Debug + Default + Send + Sync);
fields!(FoldOptions { boxes_max: usize, depth_max: Option<usize>, open: Vec<String> } ..);
implements!(Format: Copy + Debug + Default + Eq + Send + Sync);
variants!(Format { Svg, Dot, Mermaid, LayoutJson });
implements!(FromTraceError: Eq + Send + Sync + std::error::Error);
variants!(FromTraceError {
    Empty, TraceNotFound { trace_id: String, traces: usize, known: Vec<String> },
    RootNotFound { root: String, near: Vec<String> }, NoBoxSelected { asked: usize, near: Vec<String> }
});
implements!(Graphviz: Clone + Debug + Default + Layout + Send + Sync);
functions!(Graphviz { with_program(a: impl Into<String>) -> Graphviz; });
implements!(GridCell: Clone + Debug + Default + Eq + Send + Sync);
fields!(GridCell { at: (usize, usize), span: (usize, usize), cell: Cell });
implements!(Heat: Copy + Debug + Default + Eq + Send + Sync);
variants!(Heat { None, Count, P50, P99, Share });
implements!(Hints: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(Hints {
    direction: Direction, splines: Splines, box_gap: Option<f64>, rank_gap: Option<f64>,
    ranks: Vec<(RankKind, Vec<usize>)>, aspect: Option<f64>, previous: Vec<Option<Point>>
});
implements!(Lanes: Copy + Debug + Default + Layout + Send + Sync);
const _: Lanes = Lanes;
implements!(Latency: Clone + Debug + Default + Eq + Send + Sync);
functions!(Latency {
    new() -> Latency; record(a: &mut Latency, b: u64); merge(a: &mut Latency, b: &Latency); count(a: &Latency) -> u64;
    sum_ns(a: &Latency) -> u128; quantile_ns(a: &Latency, b: f64) -> Option<u64>; p50_ns(a: &Latency) -> Option<u64>;
    p99_ns(a: &Latency) -> Option<u64>;
});
functions!(Layout {
    name[This: Layout](a: &This) -> &'static str;
    place[This: Layout](a: &This, b: &SizedGraph) -> Result<Placed, LayoutError>;
});
const _: () = { #[derive(Clone, Copy, Debug)] struct Own; impl Layout for Own {
    fn name(&self) -> &'static str { unreachable!() }
    fn place(&self, _: &SizedGraph) -> Result<Placed, LayoutError> { unreachable!() }
} };
implements!(LayoutError: Send + Sync + std::error::Error);
variants!(LayoutError {
    BadSize { what: &'static str, index: usize, width: f64, height: f64 }, TooLarge { boxes: usize, arrows: usize },
    BadReference { what: &'static str, index: usize, refers_to: String }, DotNotInstalled, DotFailed { reason: String },
    NestedLanes { cluster: usize }, EmbeddedFailed { boxes: usize, arrows: usize, reason: String }
});
implements!(LeftOut: Copy + Debug + Default + Eq + Send + Sync);
fields!(LeftOut {
    unknown_parents: u64, unknown_links: u64, unknown_from: u64, more_graphs: u64, colors: u64, heads: u64,
    functions: u64
});
implements!(Look: Copy + Debug + Default + Eq + Send + Sync);
fields!(Look {
    fill: Option<Rgba>, line: Option<Rgba>, ink: Option<Rgba>, is_dashed: bool, is_dotted: bool, is_bold: bool,
    is_rounded: bool, is_invisible: bool, pen_tenths: Option<u16>
});
implements!(Member: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Member { owner: Vec<String>, identity: String, calls: u64, total_ns: u64 } ..);
implements!(NothingToOpen: Eq + Send + Sync + std::error::Error);
fields!(NothingToOpen { name: String, near: Vec<String> });
implements!(Options: Clone + Debug + Default + Send + Sync);
fields!(Options { title: String, trace_id: Option<TraceId>, root: Option<String>, boxes: Option<Vec<String>> });
implements!(Outline: Copy + Debug + Default + Eq + Hash + Send + Sync);
variants!(Outline { Rect, Ellipse, Diamond });
implements!(Picture: Clone + Debug + Eq + Send + Sync);
fields!(Picture { bytes: Vec<u8>, notes: Vec<String> });
implements!(PictureError: Send + Sync + std::error::Error);
variants!(PictureError {
    BadScale(f64), TooLarge { format: &'static str, width: f64, height: f64 }, BadSvg(String),
    NotWritten { format: &'static str, reason: String }
});
implements!(PictureFonts: Clone + Debug + Default + Eq + Send + Sync);
fields!(PictureFonts { system: bool, folders: Vec<PathBuf>, family: Option<String> });
implements!(PictureOptions: Clone + Debug + Default + Send + Sync);
fields!(PictureOptions { scale: Option<f64>, fonts: PictureFonts });
implements!(Placed: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(Placed { size: Size, boxes: Vec<Rect>, clusters: Vec<Rect>, arrows: Vec<PlacedArrow> });
implements!(PlacedArrow: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(PlacedArrow { points: Vec<Point>, label: Option<Rect> });
functions!(PlacedArrow { flattened(a: &PlacedArrow) -> Vec<Point>; });
implements!(Point: Copy + Debug + Default + PartialEq + Send + Sync);
fields!(Point { x: f64, y: f64 });
implements!(Previous: Clone + Debug + PartialEq + Send + Sync);
functions!(Previous {
    parse(a: &str) -> Result<Previous, PreviousError>; len(a: &Previous) -> usize; is_empty(a: &Previous) -> bool;
    known(a: &Previous, b: &FlowGraph) -> usize;
});
implements!(PreviousError: Eq + Send + Sync + std::error::Error);
variants!(PreviousError {
    NotJson { line: usize, column: usize, reason: String }, NoLayout { missing: &'static str },
    BadBox { index: usize, missing: &'static str }
});
implements!(Provenance: Copy + Debug + Default + Eq + Send + Sync);
variants!(Provenance { Unsaid, NeverTaken, Gone, Undocumented, CodeOnly, Added, Removed, Slower, Faster, Silent });
implements!(Quality: Add + Copy + Debug + Default + PartialEq + Send + Sum + Sync);
fields!(Quality {
    boxes: usize, arrows: usize, clusters: usize, crossings: usize, independent_crossings: usize, through_boxes: usize,
    through_clusters: usize, box_overlaps: usize, cluster_overlaps: usize, containment: usize, against: usize,
    length: f64, bend: f64, area: f64, lost: usize
});
implements!(RankKind: Copy + Debug + Eq + Hash + Send + Sync);
variants!(RankKind { Same, First, Last });
implements!(Reading: Copy + Debug + Default + Eq + Send + Sync);
variants!(Reading { Flow, Time });
implements!(Rect: Copy + Debug + Default + PartialEq + Send + Sync);
fields!(Rect { x: f64, y: f64, width: f64, height: f64 });
functions!(Rect {
    right(a: &Rect) -> f64; bottom(a: &Rect) -> f64; center(a: &Rect) -> Point;
    overlaps(a: &Rect, b: &Rect, c: f64) -> bool; contains(a: &Rect, b: &Rect, c: f64) -> bool;
    moved(a: &Rect, b: f64, c: f64) -> Rect;
});
implements!(Rgba: Copy + Debug + Eq + Hash + Send + Sync);
fields!(Rgba { rgb: [u8; 3], alpha: u8 });
implements!(RootOperation: Clone + Debug + Send + Sync);
fields!(RootOperation { service: String, name: String, traces: HashSet<TraceId>, total_ns: u128, spans: usize } ..);
functions!(RootOperation {
    is_alone(a: &RootOperation) -> bool; with_workers(a: &RootOperation, b: &TraceSet) -> Option<(TraceSet, usize)>;
});
implements!(Seen: Copy + Debug + Default + Eq + Send + Sync);
fields!(Seen { documented: Option<bool>, coded: Option<bool>, measured: Option<bool> });
functions!(Seen { provenance(a: Seen) -> Provenance; });
implements!(Shape: Copy + Debug + Default + Eq + Hash + Send + Sync);
variants!(Shape {
    Ellipse, Box, Diamond, Record, RoundRecord, Plain, Note, Cylinder, Hexagon, Parallelogram, Point, Underline
});
implements!(Side: Copy + Debug + Eq + Hash + Send + Sync);
variants!(Side { West, East, North, South });
implements!(Size: Copy + Debug + Default + PartialEq + Send + Sync);
fields!(Size { width: f64, height: f64 });
implements!(SizedArrow: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(SizedArrow {
    from: usize, to: usize, from_port: Option<usize>, to_port: Option<usize>, label: Option<Size>, hints: ArrowHints
});
implements!(SizedBox: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(SizedBox { size: Size, cluster: Option<usize>, ports: Vec<SizedPort>, anchor: Option<f64>, outline: Outline });
implements!(SizedCluster: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(SizedCluster { parent: Option<usize>, title: Size });
implements!(SizedGraph: Clone + Debug + Default + PartialEq + Send + Sync);
fields!(SizedGraph { boxes: Vec<SizedBox>, clusters: Vec<SizedCluster>, arrows: Vec<SizedArrow>, hints: Hints });
functions!(SizedGraph { clusters_of(a: &SizedGraph, b: usize) -> Vec<usize>; });
implements!(SizedPort: Copy + Debug + Default + PartialEq + Send + Sync);
fields!(SizedPort { area: Rect, side: Option<Side> });
implements!(Splines: Copy + Debug + Default + Eq + Hash + Send + Sync);
variants!(Splines { Curved, Polyline, Orthogonal, Straight });
implements!(TextLine: Clone + Debug + Default + Eq + Send + Sync);
fields!(TextLine { text: String, align: Align });
implements!(Tone: Copy + Debug + Default + Eq + Send + Sync);
variants!(Tone { Plain, Wrong });
implements!(CheckOptions: Copy + Debug + Default + Eq + Send + Sync);
fields!(CheckOptions { through: usize, complete: bool });
implements!(Checked: Clone + Debug + Default + Eq + Send + Sync);
fields!(Checked { faults: Vec<Fault>, boxes: usize, arrows: usize, not_checked: usize });
implements!(Fault: Clone + Debug + Display + Eq + Send + Sync);
variants!(Fault {
    NoCode { of: usize, name: String, now: Option<(String, String)> },
    Moved { of: usize, name: String, from: String, to: String }, NoCall { of: usize, from: String, to: String },
    NotDrawn { of: (usize, usize), from: String, to: String, place: String },
    Taken { of: (usize, usize), from: String, to: String, count: u64 }
});
functions!(Fault { kind(a: &Fault) -> &'static str; });
implements!(Mended: Clone + Debug + Eq + Send + Sync);
fields!(Mended { text: String, left: Vec<Fault> });
implements!(Change: Clone + Debug + PartialEq + Send + Sync);
fields!(Change {
    how: How, from: String, to: Option<String>, kind: Option<ArrowKind>, counts: [u64; 2], shift: Option<Shift>
});
implements!(Difference: Clone + Debug + Send + Sync);
fields!(Difference { graph: FlowGraph, changes: Vec<Change>, same: usize });
implements!(How: Copy + Debug + Eq + Send + Sync);
variants!(How { Added, Removed, Slower, Faster });
functions!(How { word(a: How) -> &'static str; });
implements!(Shift: Copy + Debug + PartialEq + Send + Sync);
fields!(Shift { p50_ns: [u64; 2], p99_ns: [u64; 2], ratio: f64, longer: f64, chance: f64 });
implements!(Call: Clone + Debug + Eq + Send + Sync);
fields!(Call {
    from: usize, to: usize, kind: CallKind, declared: Option<usize>, is_by_name: bool, file: Arc<str>, line: u32
});
implements!(CallKind: Copy + Debug + Hash + Ord + Send + Sync);
variants!(CallKind { Direct, Method, Trait, Closure, Callback, Value, Macro });
implements!(Circle: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Circle { parts: Vec<usize>, weakest: usize } ..);
implements!(External: Clone + Debug + Eq + Send + Sync);
fields!(External { from: usize, name: String, line: u32 });
implements!(FlowOptions: Clone + Debug + Default + Send + Sync);
fields!(FlowOptions { title: String, root: Option<String>, depth: usize, most: usize });
implements!(Function: Clone + Debug + Eq + Send + Sync);
fields!(Function {
    name: String, owner: Vec<String>, module: String, of_trait: Option<String>, has_body: bool, file: Arc<str>,
    line: u32
});
implements!(Mention: Clone + Debug + Eq + Send + Sync);
fields!(Mention { from: usize, to: usize, line: u32 });
implements!(Name: Clone + Debug + Eq + Send + Sync);
fields!(Name { name: String, kind: NameKind, file: Arc<str>, line: u32 });
implements!(NameKind: Copy + Debug + Eq + Hash + Send + Sync);
variants!(NameKind { Type, Variant, Field, Constant });
implements!(Part: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Part { name: String, functions: usize, files: Vec<String> } ..);
implements!(PartKind: Copy + Debug + Eq + Send + Sync);
variants!(PartKind { Crate, Module { levels: usize }, File } ..);
implements!(Parts: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Parts { parts: Vec<Part>, uses: Vec<Use>, circles: Vec<Circle> } ..);
functions!(Parts {
    describe(a: &Parts, b: &Circle) -> String; without_shortcuts(a: &Parts) -> Parts;
    flow_graph(a: &Parts, b: impl Into<String>) -> FlowGraph;
});
implements!(Place: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Place { from: String, to: String, file: String, line: u32 } ..);
implements!(Precise: Copy + Debug + Default + Eq + Send + Sync);
fields!(Precise {
    functions: usize, known: usize, confirmed: usize, resolved: usize, resolved_outside: usize, added: usize,
    taken_back: usize
});
implements!(ScipError: Send + Sync + std::error::Error);
variants!(ScipError { Io { path: PathBuf, error: std::io::Error }, Damaged { byte: usize, why: &'static str }, Empty });
implements!(ScipIndex: Clone + Debug + Default + Send + Sync);
functions!(ScipIndex {
    read(a: &Path) -> Result<ScipIndex, ScipError>; parse(a: &[u8], b: &Path) -> Result<ScipIndex, ScipError>;
});
implements!(SourceError: Send + Sync + std::error::Error);
variants!(SourceError {
    Io { path: PathBuf, error: std::io::Error }, NoSource { path: PathBuf },
    RootNotFound { root: String, near: Vec<String> }
});
implements!(SourceGraph: Clone + Debug + Default + Eq + Send + Sync);
fields!(SourceGraph {
    functions: Vec<Function>, names: Vec<Name>, calls: Vec<Call>, mentions: Vec<Mention>, external: Vec<External>,
    unresolved: Vec<Unresolved>, left_out: Vec<SourceLeftOut>, lines: usize
});
functions!(SourceGraph {
    parts(a: &SourceGraph, b: PartKind) -> Parts; correct(a: &mut SourceGraph, b: &ScipIndex) -> Precise;
    read(a: &[PathBuf]) -> Result<SourceGraph, SourceError>;
});
implements!(SourceLeftOut: Clone + Debug + Display + Eq + Send + Sync);
fields!(SourceLeftOut { file: Arc<str>, line: u32, column: u32, why: String });
implements!(Unresolved: Clone + Debug + Eq + Send + Sync);
fields!(Unresolved { from: usize, text: String, file: Arc<str>, line: u32, why: WhyUnresolved });
implements!(Use: Clone + Debug + Eq + Send + Sync + serde::Serialize);
fields!(Use { from: usize, to: usize, calls: usize, first: Place } ..);
implements!(WhyUnresolved: Clone + Debug + Display + Hash + Ord + Send + Sync);
variants!(WhyUnresolved { Receiver { candidates: usize }, StdName, Value, Path, Macro });
implements!(Views<'a> ['a]: Copy + Debug + Send + Sync);
fields!(Views for Views<'a> ['a] {
    documented: &'a [Chart], source: Option<&'a SourceGraph>, run: Option<&'a FlowGraph>
});
implements!(CountedRequests: Copy + Debug + Eq + Send + Sync);
fields!(CountedRequests { start_ns: u64, took_ns: u64, requests: u64 });
implements!(FileError: From<serde_json::Error> + From<std::io::Error> + Send + Sync + std::error::Error);
variants!(FileError { Pack(std::io::Error), Write(serde_json::Error) });
implements!(Live: Clone + Debug + Default + Send + Sync + serde::Serialize);
fields!(Live {
    received: u64, dropped: u64, requests: u64, slow: u64, failed: u64, let_go: u64, addresses: Vec<String>
});
implements!(Page: Debug + Default + Send + Sync);
functions!(Page {
    add_counted(a: &mut Page, b: Explained, c: Vec<CountedRequests>); new(a: impl Into<String>) -> Page;
    live(a: impl Into<String>) -> Page; note(a: &mut Page, b: impl Into<String>);
    set_log_url(a: &mut Page, b: impl Into<String>); explain_only(a: &mut Page, b: Range<u64>);
    set_live(a: &mut Page, b: Live); show_so_far(a: &mut Page, b: TraceSet); add(a: &mut Page, b: TraceSet);
    replace(a: &mut Page, b: &TraceSet, c: TraceSet); version(a: &Page) -> u64; request_count(a: &Page) -> usize;
    overview(a: &Page) -> String; work(a: &Page) -> String; values(a: &Page) -> String;
    chart(a: &Page, b: &str) -> Option<String>; timeline(a: &Page, b: &str) -> Option<String>;
    file(a: &Page, b: usize) -> Result<String, FileError>;
});
const _: &str = raftlens_viz::page::SHELL;
functions!(raftlens_viz::check {
    check(a: &Chart, b: &SourceGraph, c: Option<&FlowGraph>, d: CheckOptions) -> Checked;
    mend(a: &str, b: &Chart, c: &[Fault]) -> Mended;
});
functions!(raftlens_viz::diff {
    diff(a: &str, b: &FlowGraph, c: &FlowGraph) -> Difference; shift(a: &Latency, b: &Latency) -> Option<Shift>;
});
functions!(raftlens_viz {
    draw(a: &FlowGraph, b: &DrawOptions) -> Result<String, DrawError>;
    draw_with(a: &FlowGraph, b: &DrawOptions, c: &dyn Layout) -> Result<String, DrawError>; duration(a: u64) -> String;
    faults(a: &SizedGraph, b: &Placed) -> Vec<String>; interactive(a: &str) -> String;
    layout_json(a: &SizedGraph, b: &Placed, c: &[String]) -> String;
    name_points(a: &FlowGraph) -> Result<f64, LayoutError>;
    pdf(a: &str, b: &PictureOptions) -> Result<Picture, PictureError>;
    png(a: &str, b: &PictureOptions) -> Result<Picture, PictureError>; quality(a: &SizedGraph, b: &Placed) -> Quality;
    root_operations(a: &TraceSet) -> Vec<RootOperation>; sized(a: &FlowGraph) -> SizedGraph;
});
functions!(raftlens_viz::from_source {
    callers_graph(a: &SourceGraph, b: &str, c: &FlowOptions) -> Result<FlowGraph, SourceError>;
    flow_graph(a: &SourceGraph, b: &FlowOptions) -> Result<FlowGraph, SourceError>;
});
functions!(raftlens_viz::merge {
    merge(a: &str, b: &Views<'_>) -> FlowGraph; merge_log(a: &str, b: &[Chart], c: &FlowGraph) -> FlowGraph;
});
