//! Builds the trace of a statement: a root span, one child per phase, and below those the work of
//! the stores, each store as its own service.

use raftlens_formats::internal::format::node_spans::number;
use raftlens_formats::internal::format::{id_of, resource, shared, text};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::store_step::StoreStep;
use raftlens_model::internal::text::byte_prefix;
use raftlens_model::{ArcStr, Attribute, Span, SpanId, SpanKind, Status, TraceSet};

use super::fields::Field;
use super::plan::Plan;
use super::record::Record;
use super::request_times::sum;
use super::statement::{Evidence, Phase, phases};
use crate::readers::STORE_REQUEST;
use crate::readers::records::identity::Identity;
use crate::readers::records::request::shortened;
use crate::readers::records::spans::root;

/// Service name of the stores that a statement refers to.
const STORE: &str = "TiKV";
/// Number of bytes of a statement that are searched for its table name.
const INSPECTED_BYTES: usize = 2_000;

/// A plan is decoded if it could divide 1/N of its statement or more.
const UNDIVIDED_DIVISOR: u64 = 20;
/// A phase has a quotation from 1/N of its statement on. The largest of ten rows has at least that much.
const QUOTED_DIVISOR: u64 = 10;

/// The stores seen so far, with their resource indices in the current batch.
#[derive(Debug, Default)]
pub(super) struct Stores(Vec<(String, u32)>);

impl Stores {
    fn resource(&mut self, address: &str, traces: &mut TraceSet) -> u32 {
        if let Some((_, place)) = self.0.iter().find(|(known, _)| known == address) {
            return *place;
        }
        let place = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
        traces.resources.push(resource(STORE, Some(address), None, None));
        self.0.push((address.to_owned(), place));
        place
    }

    /// Resets the resource indices for the next batch.
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }
}

/// The longest duration so far for each dominant step. Decoding the plans of all statements would
/// take longer than reading the log.
#[derive(Debug, Default)]
pub(super) struct Slowest(Vec<(StoreStep, u64)>);

impl Slowest {
    /// Returns whether a statement is the slowest so far with this dominant step.
    fn is_new_maximum(&mut self, step: StoreStep, took_ns: u64) -> bool {
        match self.0.iter_mut().find(|(known, _)| *known == step) {
            Some((_, longest_ns)) if *longest_ns >= took_ns => return false,
            Some((_, longest_ns)) => *longest_ns = took_ns,
            None => self.0.push((step, took_ns)),
        }
        true
    }
}

/// The latency breakdown of a statement.
struct Breakdown<'a> {
    phases: Vec<Phase<'a>>,
    /// Its plan, if that was decoded.
    plan: Option<&'a Plan>,
    /// Additional evidence from the plan.
    words: Option<String>,
}

/// Breaks a statement's latency down by its fields, and its reads by its plan if that knows more of them.
fn break_down<'a>(
    record: &Record<'a>,
    took_ns: u64,
    plan: &'a mut Option<Plan>,
    slowest: &mut Slowest,
) -> Breakdown<'a> {
    let mut phases = phases(record, took_ns, None);
    let open_ns = took_ns.saturating_sub(total_ns(&phases, |step| step != StoreStep::Unlogged));
    let longest = longest(&phases).filter(|phase| phase.ns > open_ns);
    let is_mostly_open = longest.is_none();
    let step = longest.map_or(StoreStep::Operator, |phase| phase.step);

    let undivided = leaves(&phases).filter(|phase| is_divided_by_plan(phase));
    let undivided_ns = sum(undivided.map(|phase| phase.ns).chain([open_ns]));
    let is_divisible = undivided_ns >= took_ns / UNDIVIDED_DIVISOR;
    if !slowest.is_new_maximum(step, took_ns) && !is_divisible {
        return Breakdown { phases, plan: None, words: None };
    }

    // The second field is equivalent, and is present when the first was too long.
    let found = [Field::Plan, Field::BinaryPlan]
        .into_iter()
        .find_map(|field| Some((field, Plan::from_field(record.text(field))?)));
    let Some((field, found)) = found else { return Breakdown { phases, plan: None, words: None } };
    let plan = &*plan.insert(found);

    // A plan lacks what ran during planning, the throttling, and in old versions some of the stores' timers.
    let read = [StoreStep::Coprocessor, StoreStep::Requests, StoreStep::Backoff];
    let has_all_reads = plan.took_ns() > total_ns(&phases, |step| read.contains(&step)) / 2;
    let reported_ns = sum([
        record.read_backoff_ns(),
        record.concurrent_throttling_ns(),
        record.ns(Field::Wait),
        record.ns(Field::Process),
    ]);
    let has_timers =
        plan.reported_ns() >= reported_ns / 2 || reported_ns < took_ns / UNDIVIDED_DIVISOR;
    let explains_rest = is_mostly_open && (plan.took_ns() > open_ns / 2 || plan.is_untimed_get());

    // Older versions have the details of a lock request only in the plan.
    let mut record = record.clone();
    if record.text(Field::LockRpc).is_empty() {
        record.set(
            Field::LockRpc,
            plan.slowest_lock_request(),
            record.line(field) - record.first_line,
        );
    }
    let uses_plan = is_divisible && (has_all_reads && has_timers || explains_rest);
    phases =
        super::statement::phases(&record, took_ns, uses_plan.then_some((plan, record.line(field))));

    let waited = record.ns(Field::WaitMax) > record.ns(Field::ProcessMax);
    let store = if waited { Field::WaitAddress } else { Field::ProcessAddress };
    let operators = if is_mostly_open && !explains_rest && plan.took_ns() > 0 {
        Some(format!("its operators took only {}", write_duration(plan.took_ns())))
    } else {
        // The phases of a plan already name their operators.
        plan.longest(record.text(store)).filter(|_| !uses_plan)
    };
    let words: Vec<String> =
        [operators, plan.spill(), plan.misestimate()].into_iter().flatten().collect();
    Breakdown {
        phases,
        plan: Some(plan),
        words: Some(words.join("; ")).filter(|text| !text.is_empty()),
    }
}

/// Returns whether a phase is a remainder or a total, of which a plan may have the parts.
fn is_divided_by_plan(phase: &Phase<'_>) -> bool {
    use StoreStep::{Backoff, LockKeys, OutsideTimers, Process, Requests, StoreWait};

    matches!(phase.step, LockKeys | OutsideTimers | Process | Requests | StoreWait)
        || phase.step == Backoff && phase.reason.is_empty()
}

/// Returns the time of the top-level phases of some steps, in nanoseconds.
fn total_ns(phases: &[Phase<'_>], is_counted: impl Fn(StoreStep) -> bool) -> u64 {
    sum(phases
        .iter()
        .filter(|phase| !phase.is_subphase && is_counted(phase.step))
        .map(|phase| phase.ns))
}

/// Returns the phases that have no sub-phases.
fn leaves<'a, 'b>(phases: &'b [Phase<'a>]) -> impl Iterator<Item = &'b Phase<'a>> {
    let is_parent = |at: usize| phases.get(at + 1).is_some_and(|next| next.is_subphase);
    let all = phases.iter().enumerate();
    all.filter(move |(at, phase)| phase.is_subphase || !is_parent(*at)).map(|(_, phase)| phase)
}

/// Returns the longest leaf phase.
fn longest<'a, 'b>(phases: &'b [Phase<'a>]) -> Option<&'b Phase<'a>> {
    leaves(phases).max_by_key(|phase| phase.ns)
}

/// State carried over from earlier statements.
pub(super) struct ReaderState<'a> {
    pub(super) identity: &'a mut Identity,
    pub(super) stores: &'a mut Stores,
    pub(super) slowest: &'a mut Slowest,
}

/// Adds the trace of the statement in `record`, whose text is `sql`.
pub(super) fn statement(
    record: &Record<'_>,
    sql: &str,
    (start_ns, end_ns): (u64, u64),
    ReaderState { identity, stores, slowest }: ReaderState<'_>,
    traces: &mut TraceSet,
) {
    let mut span = root(identity, (start_ns, end_ns), (record.first_line, ""), traces);
    let is_part = !record.text(Field::Store).is_empty();
    span.name = if is_part { shared(STORE_REQUEST) } else { name(sql).into() };
    span.kind = SpanKind::Server;
    if record.text(Field::Succeeded).eq_ignore_ascii_case("false")
        || record.text(Field::Succeeded) == "0"
    {
        let words = "the statement failed; TiDB's own log says why";
        span.attributes.push(text("error", words));
        span.status = Status::Error(words.into());
    }
    let mut plan = None;
    let Breakdown { phases, plan, words } =
        break_down(record, end_ns - start_ns, &mut plan, slowest);
    span.attributes.extend(attributes(record, sql, plan));
    span.attributes.extend(words.map(|words| text("log.plan", words)));
    let longest_ns = longest(&phases).map_or(0, |phase| phase.ns);
    let quoted_ns = longest_ns.min((end_ns - start_ns) / QUOTED_DIVISOR);
    let (trace_id, root_id, home) = (span.trace_id, span.span_id, span.resource);
    let scope_name = span.scope_name.clone();
    traces.spans.push(span);
    let (mut now, mut phase_id, mut inside_now) = (start_ns, root_id, start_ns);
    for (at, phase) in phases.iter().enumerate() {
        let id = id_of(&[&trace_id.0.to_le_bytes(), &at.to_le_bytes()]);
        let span_id = SpanId((id as u64).max(1));
        let from_ns = if phase.is_subphase { inside_now } else { now };
        let to_ns = from_ns.saturating_add(phase.ns).min(end_ns);
        let parent = if phase.is_subphase { phase_id } else { root_id };
        if phase.is_subphase {
            inside_now = to_ns;
        } else {
            (phase_id, now, inside_now) = (span_id, to_ns, from_ns);
        }
        let is_on_store = !phase.store.is_empty();
        let place = if is_on_store { stores.resource(phase.store, traces) } else { home };
        let mut attributes = Vec::with_capacity(4);
        attributes.push(text("wait.state", shared(phase.step.state().as_str())));
        attributes.push(number("log.line", phase.line));
        if phase.region > 0 {
            attributes.push(number("raft.region_id", phase.region));
        }
        if phase.ns >= quoted_ns {
            attributes.push(text("log.says", logged_text(record, phase)));
        }
        traces.spans.push(Span {
            trace_id,
            span_id,
            parent_span_id: Some(parent),
            name: span_name(phase),
            kind: if is_on_store { SpanKind::Server } else { SpanKind::Internal },
            start_ns: from_ns,
            end_ns: to_ns,
            resource: place,
            scope_name: scope_name.clone(),
            attributes,
            ..Span::default()
        });
    }
}

fn span_name(phase: &Phase<'_>) -> ArcStr {
    let (step, scaled) = (phase.step.as_str(), StoreStep::SCALED);
    match (phase.reason.as_str(), phase.is_scaled) {
        ("", false) => shared(step),
        ("", true) => format!("{step}: {scaled}").into(),
        (reason, false) => format!("{step}: {reason}").into(),
        (reason, true) => format!("{step}: {reason}, {scaled}").into(),
    }
}

fn attributes(record: &Record<'_>, sql: &str, plan: Option<&Plan>) -> Vec<Attribute> {
    // A write statement reads first, and users look for it among the slow queries.
    let mut attributes = Vec::with_capacity(16);
    let is_part = !record.text(Field::Store).is_empty();
    let kind = if is_part { STORE_REQUEST } else { "statement" };
    attributes.push(text("log.request", shared(kind)));
    attributes.push(number("log.line", record.first_line));
    attributes.push(text("request", shortened(sql)));
    let took = || format!("Query_time: {}", record.text(Field::Took));
    attributes.push(text("log.says", record.footer.map_or_else(took, str::to_owned)));
    for (key, field) in [("db.namespace", Field::Database), ("tidb.digest", Field::Digest)] {
        if !record.text(field).is_empty() {
            attributes.push(text(key, record.text(field)));
        }
    }
    for (key, field) in [
        ("engine.keys", Field::ProcessedKeys),
        ("engine.versions", Field::TotalKeys),
        ("engine.tombstones", Field::DeletedKeys),
        ("engine.block_reads", Field::BlocksRead),
        ("write.keys", Field::WriteKeys),
        ("txn.start_ts", Field::StartTs),
    ] {
        let of_plan = || plan.map_or(0, |plan| plan.count(field));
        let value = Some(record.number(field)).filter(|number| *number > 0).unwrap_or_else(of_plan);
        let value = if value == 0 && field == Field::DeletedKeys {
            prewrite_tombstones(record)
        } else {
            value
        };
        if value > 0 {
            attributes.push(number(key, value));
        }
    }
    attributes
}

/// Returns the tombstones that the slowest prewrite request skipped.
fn prewrite_tombstones(record: &Record<'_>) -> u64 {
    let rest = record.text(Field::PrewriteRpc).split_once("delete_skipped_count: ");
    rest.and_then(|(_, rest)| rest.split([',', '}']).next()?.parse().ok()).unwrap_or(0)
}

/// Returns the log's own text for a phase.
fn logged_text(record: &Record<'_>, phase: &Phase<'_>) -> String {
    match &phase.evidence {
        // The line of a store request has names of its own.
        Evidence::Fields(fields) if !record.names.is_empty() => {
            let logged = fields.iter().filter_map(|(_, field)| {
                let (_, name) = record.names.iter().find(|(known, _)| known == field)?;
                Some(format!("{name}:{}", record.text(*field)))
            });
            logged.collect::<Vec<_>>().join(" ")
        }
        Evidence::Fields(fields) => {
            let mut logged_text = String::with_capacity(120);
            for (name, field) in *fields {
                let value = record.text(*field);
                if !value.is_empty() {
                    let between = if logged_text.is_empty() { "" } else { ", " };
                    for part in [between, name, ": ", value] {
                        logged_text.push_str(part);
                    }
                }
            }
            logged_text
        }
        Evidence::Detail(field, key, value) => format!("{key}: {value} in {field}"),
        Evidence::Operator(operator) => operator.evidence(),
        Evidence::Timers(reader) => reader.evidence(phase.step),
    }
}

/// Returns a statement without the comments that drivers and ORMs put before it.
fn after_comments(sql: &str) -> &str {
    let mut rest = sql.trim_start();
    loop {
        // MySQL executes the text of `/*! ... */`.
        let terminator = match rest.as_bytes() {
            [b'/', b'*', b'!', ..] => return rest,
            [b'/', b'*', ..] => "*/",
            [b'-', b'-', b' ', ..] => "\n",
            _ => return rest,
        };
        let Some((_, after)) = rest.split_once(terminator) else { return rest };
        rest = after.trim_start();
    }
}

/// Returns a statement's span name: its verb and its first table.
fn name(sql: &str) -> String {
    let sql = byte_prefix(after_comments(sql), INSPECTED_BYTES);
    let is_between =
        |character: char| character.is_whitespace() || matches!(character, '(' | ')' | ',' | ';');
    let mut words = sql.split(is_between).filter(|word| !word.is_empty());
    let Some(verb) = words.next() else { return "statement".to_owned() };
    let verb: String = verb.chars().take(20).collect::<String>().to_uppercase();
    let leads_to_table = |word: &str| {
        ["from", "into", "update", "table"]
            .iter()
            .any(|candidate| word.eq_ignore_ascii_case(candidate))
    };
    let mut words = std::iter::once(verb.as_str()).chain(words);
    let is_table = |word: &&str| {
        !word.eq_ignore_ascii_case("ignore") && !word.eq_ignore_ascii_case("low_priority")
    };
    match words.find(|word| leads_to_table(word)).and_then(|_| words.find(is_table)) {
        Some(table) => {
            let table: String =
                table.chars().filter(|character| *character != '`').take(80).collect();
            format!("{verb} {table}")
        }
        None => verb,
    }
}
