//! Counts a log record once although several files contain it: a copy, a compressed copy, rotated
//! files that overlap, or a pod log beside the journal.
//!
//! The result is the multiset union of the files of each node: a record that one file has twice and
//! another once is kept twice. Records are compared as root spans, by their times and content, so
//! line prefixes and line numbers do not matter.
//!
//! Two files belong to one node if they state the same member id, or else have the same node name,
//! or are of one program in one pod, such as a current and a previous log.
//! They belong to different nodes if they state different ids, or names or hosts of which neither
//! contains the other. Where neither is known, one shared record with a measured duration or a
//! sub-millisecond timestamp shows that they are the same node.
//!
//! A file may begin or end between the lines of one request. Requests near either end of a file are
//! therefore held back until all files are read, and the most complete version of each is kept.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasher, Hash, Hasher};
use std::mem;

use foldhash::fast::RandomState;
use raftlens_formats::internal::format::{EVENT, FILE, IN_ARCHIVE, INSTANCE, MEMBER, Overlap};
use raftlens_model::conventions::{SERVICE_NAME, is_of_log};
use raftlens_model::{ArcStr, NodeEvent, Resource, Span, TraceId, TraceSet, Value, find};

use crate::readers::messages::schema::EventKind;
use crate::readers::messages::services::KUBERNETES_CLIENT;
use crate::readers::records::details::{self, is_annotation};

/// Requests this close to the end of a file are held back: twice the time for which the reader
/// waits for more lines of a request.
const EDGE_NS: u64 = 2_000_000_000;
/// Tolerances for the start and the end of one request in two of its lines, as in `request.rs`.
const START_TOLERANCE_NS: u64 = 10_000_000;
const END_TOLERANCE_NS: u64 = 55_000_000;
/// Bounds the search for another version of a record, so that CPU time stays linear.
const MAX_CANDIDATES: usize = 256;

/// Removes the records that an earlier log of the same node had. Other spans pass unchanged.
///
/// It keeps about 150 bytes for each request and event in the logs.
///
/// # Examples
///
/// ```
/// # mod raftlens_tracer { pub use raftlens_formats::{self as format, internal}; }
/// use raftlens_tracer::format;
/// use raftlens_logs::readers;
///
/// let log = r#"{"level":"warn","ts":"2026-03-04T10:00:00.5Z","msg":"slow fdatasync","took":"1.2s"}"#;
/// let mut deduplicator = readers::Deduplicator::default();
/// for (input, name) in ["n1.log", "n1.log.1"].into_iter().enumerate() {
///     let mut traces = format::read(log.as_bytes())?.traces;
///     readers::name_file(&mut traces, name);
///     deduplicator.filter(input, &mut traces);
///     assert_eq!(traces.spans.is_empty(), input == 1);
/// }
/// assert!(deduplicator.finish().spans.is_empty());
/// assert_eq!(deduplicator.overlaps()[0].records, 1);
/// # Ok::<(), format::FormatError>(())
/// ```
#[derive(Debug, Default)]
pub struct Deduplicator {
    sources: Vec<OverlapSource>,
    source_indices: HashMap<(usize, [ArcStr; 3]), usize, RandomState>,
    /// The first source with each name or member id, among logs or among dumps.
    first_sources: HashMap<(bool, ArcStr), usize, RandomState>,
    /// The records that were kept, by class, start and end.
    kept: BTreeMap<(u64, u64, u64), Vec<Version>>,
    /// Requests near the ends of files, each with its source.
    held: Vec<(usize, Vec<Span>)>,
    held_resources: Vec<Resource>,
    /// Dropped records by pair of sources, the later one first.
    dropped: BTreeMap<(usize, usize), usize>,
    /// The ids of the dumps and annotations that were kept.
    weak_ids: HashSet<TraceId, RandomState>,
    hasher: RandomState,
}

/// The log of one node in one file.
#[derive(Debug)]
struct OverlapSource {
    file: ArcStr,
    name: ArcStr,
    /// Whether the log states the name; otherwise it comes from the file name.
    is_name_stated: bool,
    /// The pod or host in the labels of its lines, or else the name that its path gives it.
    origin: ArcStr,
    service: ArcStr,
    /// Whether it is a metrics dump, whose file name must not become that of a node.
    is_dump: bool,
    /// Empty if the log states none.
    member: ArcStr,
    /// The index of the first source of the same node.
    node: usize,
    first_end_ns: u64,
    /// Known from the last batch of the file on.
    last_end_ns: u64,
}

impl OverlapSource {
    /// Returns whether both are logs of one node, or `None` if their names and ids leave it open.
    fn is_same_node(&self, other: &OverlapSource) -> Option<bool> {
        let is_client = |source: &OverlapSource| *source.service == *KUBERNETES_CLIENT;
        if self.is_dump != other.is_dump || is_client(self) != is_client(other) {
            return Some(false);
        }
        if !self.member.is_empty() && !other.member.is_empty() {
            return Some(self.member == other.member);
        }
        if self.name == other.name {
            return Some(true);
        }
        // Only the log with the start of the process has the name that the member gives itself.
        let has_own_name = |source: &OverlapSource| source.name != source.origin;
        let is_same_origin = self.origin == other.origin && self.service == other.service;
        if is_same_origin && self.file != other.file && !(has_own_name(self) && has_own_name(other))
        {
            return Some(true);
        }
        // Kubernetes names the pod `etcd-HOST`.
        let is_related = contains_word(&self.name, &other.name);
        let is_related = is_related || contains_word(&other.name, &self.name);
        (self.is_name_stated && other.is_name_stated && !is_related).then_some(false)
    }
}

fn contains_word(name: &str, word: &str) -> bool {
    name.strip_suffix(word).is_some_and(|rest| rest.ends_with(['-', '_', '.', '/']))
        || name.strip_prefix(word).is_some_and(|rest| rest.starts_with('.'))
}

/// Equal records that were kept.
#[derive(Debug)]
struct Version {
    content: u64,
    shape: u64,
    /// Whether it stands for a run of equal events.
    is_run: bool,
    /// Occurrences per source. The first source is the one whose record was kept first.
    counts: Vec<(usize, u32)>,
}

impl Version {
    fn count(&mut self, source: usize) -> &mut u32 {
        let index = self.counts.iter().position(|(known, _)| *known == source);
        let index = index.unwrap_or_else(|| {
            self.counts.push((source, 0));
            self.counts.len() - 1
        });
        &mut self.counts[index].1
    }

    /// Returns a source that `accept`s and that has the record more often than `source` so far.
    fn surplus(&self, source: usize, accept: impl Fn(usize) -> bool) -> Option<usize> {
        let own = self.counts.iter().find(|(known, _)| *known == source).map_or(0, |own| own.1);
        let mut others = self.counts.iter();
        others.find(|(other, count)| *count > own && accept(*other)).map(|(other, _)| *other)
    }
}

/// The comparison key of a root span.
struct OverlapRecord {
    /// Hash of the kind of request, or of the event with its subject.
    class: u64,
    start_ns: u64,
    end_ns: u64,
    /// Hash of the name and the text of a request.
    content: u64,
    /// Hash of what is known of a request, which depends on which of its lines the file has.
    shape: u64,
    is_request: bool,
    has_steps: bool,
    is_run: bool,
    /// Whether it describes a file rather than one of its records.
    is_range: bool,
}

impl OverlapRecord {
    fn new(root: &Span, has_steps: bool, hasher: &RandomState) -> OverlapRecord {
        let text = |key| root.attribute(key).and_then(Value::as_str);
        let region = root.attribute("raft.region_id").and_then(|value| match value {
            Value::Int(region) => Some(*region),
            _ => None,
        });
        let request = text("log.request");
        let subject =
            [EVENT, "log.peer", "log.term", "log.metrics", raftlens_metrics::readers::SERIES]
                .map(text);
        let is_warning = text(EVENT) == Some(EventKind::WARNING.as_str());
        let subject = (subject, text(details::MESSAGE).filter(|_| is_warning));
        let mut shape = hasher.build_hasher();
        (&root.name, has_steps).hash(&mut shape);
        root.attributes.iter().for_each(|attribute| attribute.key.hash(&mut shape));
        OverlapRecord {
            class: hasher.hash_one((request, subject, region.filter(|_| request.is_none()))),
            start_ns: root.start_ns,
            end_ns: root.end_ns,
            content: hasher.hash_one((&root.name, text("request"))),
            shape: shape.finish(),
            is_request: request.is_some(),
            has_steps,
            is_run: root.attribute("log.count").is_some(),
            is_range: is_log_range(root) || is_annotation(root),
        }
    }

    /// Returns whether two nodes are very unlikely to log this by coincidence.
    fn is_distinctive(&self) -> bool {
        !self.is_range && (self.end_ns > self.start_ns || !self.end_ns.is_multiple_of(1_000_000))
    }
}

impl Deduplicator {
    /// Removes from `batch` the records that other logs had, and holds back those that another log
    /// may have in a more complete version. `input` is any number that identifies the batch's
    /// input. Call [`name_file`](crate::readers::name_file) first, and [`finish`](Self::finish) at the end.
    pub fn filter(&mut self, input: usize, batch: &mut TraceSet) {
        if !batch.resources.iter().any(is_of_log) {
            return;
        }
        let (roots, with_steps) = self.roots(input, batch);
        let mut removed: HashMap<TraceId, Option<usize>, RandomState> = HashMap::default();
        for (index, source) in roots.iter().copied() {
            let root = &batch.spans[index];
            let mut record =
                OverlapRecord::new(root, with_steps.contains(&root.trace_id), &self.hasher);
            let OverlapSource { first_end_ns, last_end_ns, is_dump, node, .. } =
                self.sources[source];
            // Dumps without a time all look alike, so each is compared with those of its node only.
            if is_dump && !record.is_distinctive() {
                record.class = self.hasher.hash_one((record.class, node));
            }

            let is_near_edge = root.start_ns <= first_end_ns.saturating_add(EDGE_NS)
                || root.end_ns.saturating_add(EDGE_NS) >= last_end_ns;
            if record.is_request && is_near_edge {
                removed.insert(root.trace_id, Some(self.held.len()));
                self.held.push((source, Vec::new()));
            } else if !self.keep(source, &record, false) {
                removed.insert(root.trace_id, None);
            } else if (record.is_range || self.sources[source].is_dump)
                && !self.weak_ids.insert(root.trace_id)
            {
                // Members that start together or are idle may have equal times or values, and so ids.
                batch.spans[index].trace_id.0 ^= source as u128;
            }
        }
        let mut held_indices: HashMap<u32, u32, RandomState> = HashMap::default();
        for mut span in batch.spans.extract_if(.., |span| removed.contains_key(&span.trace_id)) {
            let Some(Some(index)) = removed.get(&span.trace_id) else { continue };
            span.resource = *held_indices.entry(span.resource).or_insert_with(|| {
                let resource = batch.resources.get(span.resource as usize);
                self.held_resources.push(resource.cloned().unwrap_or_default());
                self.held_resources.len() as u32 - 1
            });
            self.held[*index].1.push(span);
        }
        for resource in &mut batch.resources {
            if let Some(source) = self.source_indices.get(&(input, identity(resource))) {
                self.rename(*source, resource);
            }
        }
    }

    /// Returns the requests that were held back, without duplicates.
    pub fn finish(&mut self) -> TraceSet {
        let mut held = mem::take(&mut self.held);
        let detail = |spans: &[Span]| spans.iter().map(|span| 1 + span.attributes.len()).sum();
        held.sort_by_key(|(_, spans)| Reverse::<usize>(detail(spans)));
        held.retain(|(source, spans)| {
            let Some(root) = spans.iter().find(|span| is_record(span)) else { return true };
            let record = OverlapRecord::new(root, spans.len() > 1, &self.hasher);
            self.keep(*source, &record, true)
        });
        held.sort_by_key(|(_, spans)| spans.first().map(|span| span.start_ns));
        let mut rest =
            TraceSet { resources: mem::take(&mut self.held_resources), spans: Vec::new() };
        for (source, mut spans) in held {
            let root = spans.iter().find(|span| is_record(span));
            if let Some(resource) =
                root.and_then(|root| rest.resources.get_mut(root.resource as usize))
            {
                self.rename(source, resource);
            }
            rest.spans.append(&mut spans);
        }
        rest
    }

    /// Returns the pairs of files that had records in common.
    pub fn overlaps(&self) -> Vec<Overlap> {
        let mut by_files: BTreeMap<[&str; 2], usize> = BTreeMap::new();
        for ((source, other), records) in &self.dropped {
            let files = [source, other].map(|index| &*self.sources[*index].file);
            let files = files.map(|file| file.strip_prefix(IN_ARCHIVE).unwrap_or(file));
            *by_files.entry(files).or_default() += records;
        }
        let overlap = |([file, other_file], records): ([&str; 2], usize)| Overlap {
            file: file.to_owned(),
            other_file: other_file.to_owned(),
            records,
        };
        by_files.into_iter().map(overlap).collect()
    }

    /// Returns the index and the source of each record in `batch`, and the traces with child spans.
    fn roots(
        &mut self,
        input: usize,
        batch: &TraceSet,
    ) -> (Vec<(usize, usize)>, HashSet<TraceId, RandomState>) {
        let (mut roots, mut with_steps) = (Vec::new(), HashSet::default());
        let mut sources = vec![None; batch.resources.len()];
        for (index, span) in batch.spans.iter().enumerate() {
            if span.parent_span_id.is_some() {
                with_steps.insert(span.trace_id);
            }
            let resource = batch.resources.get(span.resource as usize);
            let Some(resource) = resource.filter(|resource| is_record(span) && is_of_log(resource))
            else {
                continue;
            };
            let source = *sources[span.resource as usize].get_or_insert_with(|| {
                self.source(input, resource, span.attribute("log.metrics").is_some())
            });
            let known = &mut self.sources[source];
            known.first_end_ns = known.first_end_ns.min(span.end_ns);
            if is_log_range(span) {
                known.last_end_ns = span.end_ns;
            }
            roots.push((index, source));
        }
        (roots, with_steps)
    }

    fn source(&mut self, input: usize, resource: &Resource, is_dump: bool) -> usize {
        let [file, name, member] = identity(resource);
        let next = self.sources.len();
        let key = (input, [file.clone(), name.clone(), member.clone()]);
        let index = *self.source_indices.entry(key).or_insert(next);
        if index == next {
            let [label, file_node, service] = [details::LABEL, details::FILE_NODE, SERVICE_NAME]
                .map(|key| text_of(resource, key));
            let mut source = OverlapSource {
                is_name_stated: !name.is_empty() && (name != file_node || !label.is_empty()),
                origin: if label.is_empty() { file_node } else { label },
                service,
                is_dump,
                file,
                name,
                member,
                node: index,
                first_end_ns: u64::MAX,
                last_end_ns: u64::MAX,
            };
            let first = [&source.name, &source.origin]
                .into_iter()
                .chain(Some(&source.member).filter(|id| !id.is_empty()))
                .map(|text| *self.first_sources.entry((is_dump, text.clone())).or_insert(index))
                .fold(index, usize::min);
            let same = self.sources[first..]
                .iter()
                .find(|known| known.is_same_node(&source) == Some(true));
            if let Some(node) = same.map(|known| known.node)
                && self.sources[node].is_same_node(&source) != Some(false)
            {
                source.node = node;
            }
            self.sources.push(source);
        }
        index
    }

    /// Returns whether a record is new, and remembers it.
    fn keep(&mut self, source: usize, record: &OverlapRecord, is_held: bool) -> bool {
        let Some(other) = self
            .claim_equal(source, record)
            .or_else(|| self.claim_other_version(source, record, is_held))
            .or_else(|| self.find_run(source, record))
        else {
            let key = (record.class, record.start_ns, record.end_ns);
            let versions = self.kept.entry(key).or_insert_with(|| Vec::with_capacity(1));
            let mut recent = versions.iter_mut().rev().take(MAX_CANDIDATES);
            match recent.find(|version| version.content == record.content) {
                Some(version) => *version.count(source) += 1,
                None => versions.push(Version {
                    content: record.content,
                    shape: record.shape,
                    is_run: record.is_run,
                    counts: vec![(source, 1)],
                }),
            }
            return true;
        };
        let nodes = [source, other].map(|index| self.sources[index].node);
        if nodes[0] != nodes[1] {
            let (first, second) = (nodes[0].min(nodes[1]), nodes[0].max(nodes[1]));
            let merged = self.sources.iter_mut().filter(|known| known.node == second);
            merged.for_each(|known| known.node = first);
        }
        if !record.is_range {
            *self.dropped.entry((source.max(other), source.min(other))).or_default() += 1;
        }
        false
    }

    /// Pairs a record with an equal one of another source, which it returns.
    fn claim_equal(&mut self, source: usize, record: &OverlapRecord) -> Option<usize> {
        let versions = self.kept.get_mut(&(record.class, record.start_ns, record.end_ns))?;
        let version = versions.iter_mut().find(|version| version.content == record.content)?;
        let own = &self.sources[source];
        let other = version.surplus(source, |other| {
            let other = &self.sources[other];
            let node = &self.sources[other.node];
            own.node == other.node
                || self.sources[own.node].is_same_node(node) != Some(false)
                    && own.is_same_node(other).unwrap_or(record.is_distinctive())
        })?;
        *version.count(source) += 1;
        Some(other)
    }

    /// Pairs a request with one that another file of its node built from other lines. The line with
    /// the steps has exact times; without it, the times only agree within a tolerance.
    fn claim_other_version(
        &mut self,
        source: usize,
        record: &OverlapRecord,
        is_held: bool,
    ) -> Option<usize> {
        if !is_held {
            return None;
        }
        let (start_ns, end_ns) = match record.has_steps {
            true => (0, 0),
            false => (START_TOLERANCE_NS, END_TOLERANCE_NS),
        };
        let from = (record.class, record.start_ns.saturating_sub(start_ns), 0);
        let to = (record.class, record.start_ns.saturating_add(start_ns), u64::MAX);
        let near = self.kept.range_mut(from..=to).take(MAX_CANDIDATES);
        let near = near.filter(|(key, _)| key.2.abs_diff(record.end_ns) <= end_ns);
        let is_same_node = |other: usize| self.sources[other].node == self.sources[source].node;
        // Concurrent requests may all be within the tolerances, so the nearest one is tried first.
        let mut near: Vec<_> = near.collect();
        near.sort_by_key(|(key, _)| {
            key.1.abs_diff(record.start_ns) + key.2.abs_diff(record.end_ns)
        });
        let versions = near.into_iter().flat_map(|(_, versions)| versions).take(MAX_CANDIDATES);
        versions.filter(|version| version.shape != record.shape).find_map(|version| {
            let other = version.surplus(source, is_same_node)?;
            *version.count(source) += 1;
            Some(other)
        })
    }

    /// Returns the source of a run of equal events that contains this event.
    fn find_run(&self, source: usize, record: &OverlapRecord) -> Option<usize> {
        if record.is_request {
            return None;
        }
        let earlier = (record.class, 0, 0)..=(record.class, record.start_ns, u64::MAX);
        // Runs of one file do not overlap, so each file has at most one candidate.
        let candidates =
            self.kept.range(earlier).rev().take(self.sources.len().min(MAX_CANDIDATES));
        let around = candidates.filter(|(key, _)| key.2 >= record.end_ns);
        let runs = around.flat_map(|(_, versions)| versions).filter(|version| version.is_run);
        let mut others = runs.flat_map(|run| &run.counts).map(|(other, _)| *other);
        others.find(|other| {
            *other != source && self.sources[*other].node == self.sources[source].node
        })
    }

    /// Gives all logs of a node the name that the first one has.
    fn rename(&self, source: usize, resource: &mut Resource) {
        let name = &self.sources[self.sources[source].node].name;
        let instance = resource.attributes.iter_mut().find(|attribute| &*attribute.key == INSTANCE);
        if let Some(instance) = instance.filter(|_| !name.is_empty()) {
            instance.value = Value::Str(name.clone());
        }
    }
}

/// Returns the file, the node name and the member id of a resource.
fn identity(resource: &Resource) -> [ArcStr; 3] {
    [FILE, INSTANCE, MEMBER].map(|key| text_of(resource, key))
}

fn text_of(resource: &Resource, key: &str) -> ArcStr {
    match find(&resource.attributes, key) {
        Some(Value::Str(text)) => text.clone(),
        _ => ArcStr::default(),
    }
}

fn is_record(span: &Span) -> bool {
    span.parent_span_id.is_none()
        && span.attribute("log.request").or(span.attribute(EVENT)).is_some()
}

fn is_log_range(span: &Span) -> bool {
    span.attribute(EVENT).and_then(Value::as_str) == Some(NodeEvent::Log.as_str())
}
