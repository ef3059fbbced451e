//! A call that may run a function of the source is never counted as external, and a call on a type that
//! is known to be external always is.

use raftlens_source::internal::outline::StepKind;

use crate::{Outcome, outcome, read_crate};

/// Each method has two definitions, so that no name alone resolves a call.
const ITEMS: &str = "
    struct Index { cache: Other }
    impl Index { fn merge(&self) {} fn len(&self) {} }
    struct Other;
    impl Other { fn merge(&self) {} fn len(&self) {} fn evict(&self) {} }
    struct Third;
    impl Third { fn evict(&self) {} }";

/// Asserts the outcome of the call of `callee` in each function. `items` are added to [`ITEMS`].
fn assert_outcome(expected: Outcome, items: &str, callee: &str, callers: &[&str]) {
    for caller in callers {
        assert_eq!(outcome(&format!("{ITEMS} {items} {caller}"), callee), expected, "{caller}");
    }
}

#[test]
fn a_call_on_a_guessed_type_is_unresolved() {
    let callers = [
        "fn caller(text: &str) { let index = json::from_str(text).unwrap(); index.merge() }",
        "fn caller(text: &str) { let index = text.parse().unwrap(); index.merge() }",
        "fn caller(id: u64) { let index = id.into(); index.merge() }",
        "fn caller() { let index = Default::default(); index.merge() }",
        "fn caller() { let (_, receiver) = channel(); receiver.recv()?.merge() }",
        "fn caller() { let slab = Slab::new(); slab[0].merge() }",
        "fn caller() { let slab = Slab::new(); for index in slab.iter() { index.merge() } }",
        "fn caller() { other_crate::attempt!(load()).merge() }",
        "fn caller() { DECLARED_BY_A_MACRO.merge() }",
        "fn caller(pool: Pool) { pool.install(|| Other).merge() }",
        "fn caller(cell: Shared<Third>) { cell.project().merge() }",
        "fn caller(pair: Either<Index, Other>) { pair.merge() }",
        "fn caller(index: Index) { (2 * index).merge() }",
        "fn caller(ok: bool) { if ok { Slot::Empty } else { Slot::Full(Other) }.take().merge() }",
    ];
    assert_outcome(Outcome::Unresolved, "", "merge", &callers);

    let std_name = "fn caller() { let index = Default::default(); index.len(); }";
    assert_outcome(Outcome::Unresolved, "", "len", &[std_name]);
}

#[test]
fn a_call_that_the_inferred_type_cannot_have_is_unresolved() {
    let callers = [
        "#[derive(Deref)] struct Outer(Index); fn caller(outer: Outer) { outer.merge() }",
        "fn caller(third: Third) { third.as_ref().merge() }",
        "async fn caller(index: Option<Index>) { index.into_inner().merge() }",
        "type Loaded<E = Index> = Result<u8, E>; fn caller(it: Loaded) { it.unwrap_err().merge() }",
    ];
    assert_outcome(Outcome::Unresolved, "", "merge", &callers);
}

#[test]
fn a_field_of_an_external_type_has_only_the_methods_of_its_type_arguments() {
    let held = "fn caller(node: Node<Index>) { node.log.store().merge() }";
    assert_outcome(Outcome::Unresolved, "", "merge", &[held]);

    let reachable = [
        "fn caller(node: Node<Index>) { node.log.store.cache.evict() }",
        "fn caller<S>(node: Node<S>) { node.log.evict() }",
        "impl ext::Store for Index { type Cache = Other; }
         fn caller(node: Node<Index>) { node.log.evict() }",
    ];
    assert_outcome(Outcome::Unresolved, "", "evict", &reachable);

    let unrelated = "fn caller(node: Node<Index>) { node.log.evict() }";
    assert_outcome(Outcome::External, "", "evict", &[unrelated]);
}

#[test]
fn a_generic_call_of_an_external_trait_is_unresolved_if_the_source_implements_it() {
    let writers = [
        "fn caller<W: Write>(writer: W) { writer.flush(); }",
        "fn caller(writer: Box<dyn Write>) { writer.flush(); }",
        "fn caller<E: Engine>(writer: E::Writer) { writer.flush(); }",
        "fn caller<W: Write>(writer: W) { Write::flush(writer); }",
        "fn caller<W: Write>(all: Vec<W>) { all.iter().for_each(W::flush); }",
        "fn caller<W: Write>(all: Vec<W>) { all.iter().for_each(Write::flush); }",
    ];
    let write = "impl Write for Index { fn flush(&mut self) {} }";
    assert_outcome(Outcome::Unresolved, write, "flush", &writers);
    assert_outcome(Outcome::External, "", "flush", &writers[..4]);
    assert_outcome(Outcome::External, write, "flush", &["fn caller(it: File) { it.flush(); }"]);

    let default = "impl Default for Index { fn default() -> Self {} }";
    let constructors =
        ["fn caller<T: Default>() { T::default(); }", "fn caller() { Default::default(); }"];
    assert_outcome(Outcome::Unresolved, default, "default", &constructors);

    let iterator = "impl Iterator for Index { type Item = Other; fn next(&mut self) {} }";
    let same_item = "fn caller(all: impl Iterator<Item = Other>) { all.next(); }";
    let other_item = "fn caller(all: Vec<u8>) { all.iter().next(); }";
    assert_outcome(Outcome::Unresolved, iterator, "next", &[same_item]);
    assert_outcome(Outcome::External, iterator, "next", &[other_item]);
}

#[test]
fn an_impl_that_lookup_passes_over_makes_the_call_unresolved() {
    let sink = "trait Sink { fn lock(&self); } impl Sink for Vec<u8> { fn lock(&self) {} }";
    assert_outcome(Outcome::Unresolved, sink, "lock", &["fn caller(it: Vec<u8>) { it.lock() }"]);

    let flags = "impl Flags { fn encode(&self) {} }";
    assert_outcome(Outcome::Unresolved, flags, "encode", &["fn caller() { Flags::SYNC.encode() }"]);
}

#[test]
fn a_call_on_a_known_external_type_stays_external() {
    let callers = [
        "fn caller(all: Vec<Index>) { all.len(); }",
        "fn caller(all: Arc<Mutex<HashMap<u8, Index>>>) { all.lock().unwrap().len(); }",
        "fn caller(all: Rc<RefCell<Vec<Index>>>) { all.borrow().len(); }",
        "fn caller() { Vec::new().len(); }",
        "fn caller(text: String) { text.trim().len(); }",
        "fn caller() { String::new().trim().len(); }",
        "fn caller() { format!(\"{}\", 1).len(); }",
        "fn caller() { fs::read(\"file\")?.len(); }",
        "fn caller() { Slab::new().len(); }",
        "fn caller(request: Request) { request.header().key.len(); }",
        "fn caller(queue: Sender<_>) { queue.len(); }",
    ];
    assert_outcome(Outcome::External, "", "len", &callers);
}

#[test]
fn a_call_that_fits_no_method_of_the_source_stays_external() {
    assert_outcome(Outcome::External, "", "split", &["fn caller() { load().split() }"]);
    assert_outcome(Outcome::External, "", "merge", &["fn caller() { load().merge(1, 2) }"]);
}

#[test]
fn a_conversion_is_listed_as_unresolved_but_is_no_gap_in_the_outline() {
    let source = read_crate(
        "struct Index;
         impl Default for Index { fn default() -> Self {} }
         impl Decode for Index { fn decode() -> Self {} }
         fn caller() { Default::default(); Decode::decode(); }",
    );
    let listed: Vec<&str> = source.unresolved.iter().map(|call| call.text.as_str()).collect();
    assert_eq!(listed, ["Default::default", "Decode::decode"]);

    let mut gaps = Vec::new();
    for step in source.outlines.functions.iter().flat_map(|outline| &outline.steps) {
        if let StepKind::Boundary(call) = &step.kind
            && call.is_unresolved
        {
            gaps.push(call.name.as_str());
        }
    }
    assert_eq!(gaps, ["decode"]);
}

#[test]
fn an_external_method_is_named_only_after_a_type_or_trait_that_must_have_it() {
    let source = read_crate(
        "fn caller<R: Read + Send, F: Read + Seek, K: Hash>(one: R, two: F, key: MaybeUninit<K>) {
             one.read_exact(); two.rewind(); key.assume_init();
         }",
    );

    let mut owners = Vec::new();
    for step in source.outlines.functions.iter().flat_map(|outline| &outline.steps) {
        if let StepKind::Boundary(call) = &step.kind {
            owners.push(call.owner.as_deref());
        }
    }
    assert_eq!(owners, [Some("Read"), None, Some("MaybeUninit")]);
}
