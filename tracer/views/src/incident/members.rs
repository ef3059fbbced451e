//! The lanes of a Raft cluster: its members and, for a network fault, the links between them.
//!
//! The bars of all lanes measure what the finding is about, so that healthy members are the reference.
//! Where nothing measured the cause, a lane at fault shows the waits that blame it, as inferred.

use std::collections::BTreeSet;

use raftlens_analysis::internal::attribution::{History, Judged, LONG_NS, PlaceHistory, Track};
use raftlens_analysis::internal::results::{Evidence, LinkSet, list_stores};
use raftlens_analysis::internal::stats::periods::{
    Period, hull, intersection, length, touching, widened,
};
use raftlens_analysis::internal::stats::{Peak, RequestsByOutcome, periods};
use raftlens_analysis::{Analysis, Basis, Cause, Finding, Place};
use raftlens_model::sketch::Sketch;

use super::model::{Incident, Lane, Mark, MarkKind, Requests};
use super::zoom;

/// A log has no normal requests, so at least this much of it is drawn around the slow ones, in
/// nanoseconds: five of etcd's default election timeouts.
const LOG_CONTEXT_NS: u64 = 5_000_000_000;

/// What the lanes of one timeline have in common.
struct MemberDrawing<'a> {
    history: &'a History,
    finding: Option<&'a Finding>,
    /// The places of the finding, with undirected links.
    faulty: BTreeSet<Place>,
    /// The track that is drawn as bars.
    measure: Track,
    limit_ns: u64,
    time_ns: Period,
}

pub(super) fn draw(analysis: &Analysis, finding: Option<&Finding>) -> Incident {
    let history = &analysis.history;
    let mut incident = Incident { requests: requests(analysis, finding), ..Incident::default() };
    incident.set_period(period(history, finding, incident.request_period()));

    let faulty = finding.map(|finding| places_of(history, finding)).unwrap_or_default();
    let (measure, name) = measure(finding, &faulty);
    let mut drawing = MemberDrawing {
        history,
        finding,
        faulty,
        measure,
        limit_ns: LONG_NS,
        time_ns: incident.time_ns.clone(),
    };
    drawing.limit_ns = drawing.limit_ns().unwrap_or(LONG_NS);

    incident.lanes = drawing.lanes();
    incident.notes = notes(analysis);

    // The roles and the labels of the lanes depend on the period.
    if finding.is_some_and(|finding| zoom::to_finding(&mut incident, finding)) {
        drawing.time_ns = incident.time_ns.clone();
        incident.lanes = drawing.lanes();
    }

    // Such a store records the time in which its apply thread was behind, and not each apply.
    let name = if measure == Track::Apply && history.has_only_slow_work { "backlog" } else { name };
    (incident.measure, incident.limit_ns) = (name, Some(drawing.limit_ns));
    if drawing.cited().any(|line| !line.has_line()) {
        incident.notes.push(
            "Dumps have no timestamps, and so no marks; A → B is before and between two dumps."
                .to_owned(),
        );
    }
    incident
}

fn judged(finding: &Finding) -> Judged {
    Judged::new(finding.label, finding.basis.is_logged())
}

/// Returns the requests of a finding, of the other findings, and the rest.
fn requests(analysis: &Analysis, finding: Option<&Finding>) -> Vec<Requests> {
    let is_own = |found: &Finding| finding.is_some_and(|own| std::ptr::eq(own, found));
    let [mut own, mut other, mut rest] = <[RequestsByOutcome; 3]>::default();

    for (cause, peaks) in &analysis.history.requests {
        let mut remaining = peaks.clone();

        // A read that missed a write may be fast, or slow for any cause.
        if let Some(violation) =
            finding.filter(|it| it.cause == Some(Cause::LinearizabilityViolation))
        {
            let traces = BTreeSet::from_iter(&violation.requests);
            let [missed, sound] = remaining.partition(|peak| traces.contains(&peak.trace_id));
            own.merge(&missed);
            remaining = sound;
        }

        let findings = analysis.report().findings.iter();
        let mut with_cause = Vec::from_iter(findings.filter(|it| Some(judged(it)) == *cause));
        with_cause.sort_by_key(|found| !is_own(found));

        for found in with_cause {
            let series = if is_own(found) { &mut own } else { &mut other };
            series.merge(&take_requests(found, &mut remaining));
        }
        rest.merge(&remaining);
    }
    Requests::series([own, other, rest])
}

/// Takes the requests of a finding out of those with its cause, which other faults and noise may have too.
fn take_requests(finding: &Finding, with_cause: &mut RequestsByOutcome) -> RequestsByOutcome {
    if finding.basis.is_logged() || finding.impact.affected == with_cause.count() {
        return std::mem::take(with_cause);
    }

    // An analysis that retains no requests knows only their periods.
    let traces = BTreeSet::from_iter(&finding.requests);
    let is_listed = finding.requests.len() as u64 == finding.impact.affected;
    let [taken, remaining] = with_cause.partition(|peak| {
        if is_listed {
            return traces.contains(&peak.trace_id);
        }
        !touching(&finding.windows_ns, &peak.period()).is_empty()
    });
    *with_cause = remaining;
    taken
}

/// Returns the period of the requests and of the finding, with some of the logs around it.
fn period(
    history: &History,
    finding: Option<&Finding>,
    requests: Option<Period>,
) -> Option<Period> {
    let nodes = history.places.values().filter(|member| !member.product.is_empty());
    let logs = nodes.flat_map(|member| member.observed.iter().flatten().cloned()).reduce(hull);
    let episodes = finding.iter().flat_map(|finding| finding.windows_ns.iter().cloned());
    let Some(period) = episodes.chain(requests).reduce(hull) else { return logs };

    let around = widened(&period, LOG_CONTEXT_NS.max(length(&period) / 4));
    let context =
        logs.map(|logs| intersection(&around, &logs)).filter(|context| !context.is_empty());
    context.into_iter().chain([period]).reduce(hull)
}

/// Returns the places at fault or, without any, those where the requests of a finding waited.
fn places_of(history: &History, finding: &Finding) -> BTreeSet<Place> {
    if !finding.at_fault.is_empty() {
        return finding.at_fault.iter().map(Place::undirected).collect();
    }

    let track = Track::Blamed(judged(finding));
    let waiting = history.places.iter().filter(|(_, member)| member.tracks.contains_key(&track));
    waiting.map(|(place, _)| place.clone()).collect()
}

/// Returns the headline of a finding on several stores with only one of them.
fn headline_of_store(finding: &Finding, store: &Place) -> Option<String> {
    let stores = BTreeSet::from_iter(finding.at_fault.iter().filter_map(Place::store_id));
    let (before, after) = finding.headline.split_once(&list_stores(&Vec::from_iter(stores)))?;
    Some(format!("{before}{store}{after}"))
}

/// Returns the track that measures a cause, if any does.
fn track_of(finding: &Finding) -> Option<Track> {
    if is_write_stall(finding) {
        return Some(Track::Fsync);
    }

    match finding.cause? {
        Cause::DiskSync => Some(Track::Fsync),
        Cause::ApplyLagLeader | Cause::ApplyLagReplica => Some(Track::Apply),
        Cause::RuntimeStall => Some(Track::Stall),
        Cause::QuorumNetwork | Cause::ReadIndexLate => Some(Track::RoundTrip),
        _ => None,
    }
}

fn is_write_stall(finding: &Finding) -> bool {
    finding.cause_id() == Some(Cause::WriteStall) && !finding.basis.is_logged()
}

/// Returns the track to draw as bars, and its name.
fn measure(finding: Option<&Finding>, faulty: &BTreeSet<Place>) -> (Track, &'static str) {
    let has_link = faulty.iter().any(|place| matches!(place, Place::Link(_)));
    match if has_link { Some(Track::RoundTrip) } else { finding.and_then(track_of) } {
        Some(Track::RoundTrip) => (Track::RoundTrip, "round trip"),
        Some(Track::Apply) => (Track::Apply, "apply"),
        Some(Track::Stall) => (Track::Stall, "stall"),
        _ if finding.is_some_and(is_write_stall) => (Track::Fsync, "log write"),
        _ => (Track::Fsync, "fsync"),
    }
}

/// Says what the input or the history lacks.
fn notes(analysis: &Analysis) -> Vec<String> {
    let (report, history) = (analysis.report(), &analysis.history);
    let mut notes: Vec<String> =
        report.gaps.iter().map(|gap| format!("Not observed: {}.", gap.description)).collect();

    if !history.requests.is_empty()
        && history.requests.keys().all(|cause| cause.is_some_and(|cause| cause.is_logged))
    {
        notes.push("Logs have only the slow requests.".to_owned());
    }

    if history.has_only_slow_work {
        notes.push("The stores record only work of 10 ms or more.".to_owned());
    }
    if history.is_truncated {
        notes.push("The input has more members than a timeline keeps.".to_owned());
    }
    notes
}

impl MemberDrawing<'_> {
    /// Returns a round length in nanoseconds that is up to half of what the finding's requests
    /// waited. A disk is slow from the limit that the report uses.
    fn limit_ns(&self) -> Option<u64> {
        let blamed = Track::Blamed(judged(self.finding?));
        let waits = self
            .faulty
            .iter()
            .filter_map(|place| self.history.places.get(place)?.tracks.get(&blamed));
        let half_ns = waits.filter_map(|waits| waits.lengths.quantile_ns(0.5)).min()? / 2;

        // A recorded fault is longer than that, although it may reject most requests at once.
        if half_ns < LONG_NS && !self.finding?.store().chain.is_empty() {
            return None;
        }

        let decade_ns = 10_u64.pow(half_ns.checked_ilog10()?);
        let round_ns =
            [5, 2, 1].map(|factor| factor * decade_ns).into_iter().find(|ns| *ns <= half_ns)?;
        Some(if matches!(self.measure, Track::Fsync | Track::Apply) {
            round_ns.min(LONG_NS)
        } else {
            round_ns
        })
    }

    fn cited(&self) -> impl Iterator<Item = &Evidence> {
        self.finding.iter().flat_map(|finding| &finding.store().cited)
    }

    /// Returns the places that the finding names, and the other members of their products.
    fn places(&self) -> BTreeSet<Place> {
        let mut places = self.faulty.clone();
        places.extend(self.faulty.iter().flat_map(Place::ends).cloned());
        places.extend(self.cited().map(|line| Place::Node(line.node.name.to_string())));

        let known = places
            .iter()
            .filter_map(|place| self.history.places.get(place).filter(|_| place.ends().len() == 1));
        let products: BTreeSet<_> = known.map(|member| &member.product).collect();
        for (place, member) in &self.history.places {
            let is_member = place.ends().len() == 1 || member.tracks.contains_key(&self.measure);
            if is_member && (products.is_empty() || products.contains(&member.product)) {
                places.insert(place.clone());
            }
        }
        places
    }

    fn lanes(&self) -> Vec<Lane> {
        let mut lanes: Vec<Lane> =
            self.places().into_iter().map(|place| self.lane(place)).collect();
        lanes.sort_by_key(|lane| !matches!(lane.place, Some(Place::Link(_))));

        if self.finding.is_some() && self.faulty.is_empty() {
            let (name, role) = ("cluster".to_owned(), "member unknown".to_owned());
            lanes.push(Lane { name, role, fault: self.fault(None), ..Lane::default() });
        }
        lanes
    }

    fn lane(&self, place: Place) -> Lane {
        let mut lane = Lane { name: place.to_string(), ..Lane::default() };
        if let [from, to] = place.ends() {
            (lane.name, lane.role) = (format!("{from} <-> {to}"), "link".to_owned());
        }
        if self.faulty.contains(&place) {
            lane.fault = self.fault(Some(&place));
        }

        match self.history.places.get(&place) {
            Some(member) => self.add_history(&mut lane, &place, member),
            None if place.ends().len() == 1 => lane.unobserved.push(self.time_ns.clone()),
            None => {}
        }
        self.add_cited_lines(&mut lane);

        lane.marks.retain(|mark| {
            mark.time_ns.start <= self.time_ns.end && self.time_ns.start <= mark.time_ns.end
        });
        Lane { place: Some(place), ..lane }
    }

    /// Says what is wrong with one of the places of the finding.
    fn fault(&self, place: Option<&Place>) -> String {
        let Some(finding) = self.finding else { return String::new() };

        // The lane of one of several links between stores has its own directions.
        let has_several = self.faulty.len() > 1 && !LinkSet::new(&finding.at_fault).is_empty();
        if let Some(link @ Place::Link(_)) = place.filter(|_| has_several) {
            let mut directions = finding.at_fault.clone();
            directions.retain(|it| it.undirected() == *link);

            let links = format!(" {}", LinkSet::new(&finding.at_fault).describe());
            let name = match finding.headline.split_once(&links) {
                Some((name, _)) => name,
                None => finding.cause_id().map_or("", Cause::traced_name),
            };
            return format!("{name} {}", LinkSet::new(&directions).describe());
        }

        let verdict =
            finding.store().verdicts.iter().find(|(known, _)| Some(&known.undirected()) == place);
        match (verdict, finding.cause_id()) {
            (Some((_, verdict)), _) => verdict.clone(),
            // Only the headline has the reason of a stall.
            (None, Some(Cause::RuntimeStall)) => finding.headline.clone(),
            (None, Some(cause)) if self.faulty.len() > 1 => {
                let own = place.and_then(|place| headline_of_store(finding, place));
                own.unwrap_or_else(|| cause.traced_name().to_owned())
            }
            _ => finding.headline.clone(),
        }
    }

    fn add_history(&self, lane: &mut Lane, place: &Place, member: &PlaceHistory) {
        for (track, peaks) in &member.tracks {
            let marks: Vec<Mark> =
                peaks.iter().filter_map(|peak| self.mark(*track, peak, place)).collect();
            let first = marks
                .iter()
                .position(|mark| mark.time_ns.end >= self.time_ns.start)
                .map(|at| lane.marks.len() + at);
            lane.marks.extend(marks);

            match (track, first) {
                _ if *track == self.measure => lane.lengths = peaks.lengths.clone(),
                (Track::Event(name), Some(first)) => lane.marks[first].label = (*name).to_owned(),
                (Track::Silence, Some(first)) => lane.marks[first].label = "no response".to_owned(),
                (Track::Elected, Some(first)) => lane.marks[first].label = "new leader".to_owned(),
                _ => {}
            }
        }

        if lane.lengths.count() > 0 {
            lane.marks.retain(|mark| mark.kind != MarkKind::Fsync);
        }

        // The waits add nothing where the cause itself was recorded.
        if lane.marks.iter().any(|mark| mark.is_cause && mark.kind == MarkKind::Bar) {
            lane.marks.retain(|mark| mark.kind != MarkKind::Wait);
        }

        // The round trips that did complete say nothing about a link that lost its messages.
        let has_slow_bar =
            lane.marks.iter().any(|mark| mark.is_cause && mark.kind == MarkKind::Bar);
        if lane.is_at_fault() && place.ends().len() == 2 && !has_slow_bar {
            lane.lengths = Sketch::default();
        }

        // A silence adds nothing where its reason is drawn.
        if lane.marks.iter().any(|mark| mark.is_cause && mark.kind != MarkKind::Silence) {
            lane.marks.retain(|mark| mark.kind != MarkKind::Silence);
        }

        // A silence says more of a store than its lack of spans.
        let is_silent = lane.marks.iter().any(|mark| mark.kind == MarkKind::Silence);
        if let Some(observed) = member.observed.as_ref().filter(|_| !is_silent) {
            let mut observed: Vec<Period> =
                observed.iter().chain(&member.served).cloned().collect();
            periods::merge(&mut observed);
            lane.unobserved = periods::complement(&observed, &self.time_ns);
            lane.unobserved.retain(|hole| length(hole) > length(&self.time_ns) / 50);
        }
        if place.ends().len() == 1 {
            lane.role = self.role(member);
        }

        // The metrics of healthy members matter only beside those that a finding cites.
        if self.finding.is_none() || self.cited().any(|line| !line.has_line()) {
            lane.details.clone_from(&member.metrics);
        }
    }

    fn mark(&self, track: Track, peak: &Peak, place: &Place) -> Option<Mark> {
        let period = peak.period();
        let finding = self.finding.filter(|_| self.faulty.contains(place));

        if track == self.measure {
            let is_cause = finding.is_some_and(|finding| {
                track_of(finding) == Some(track)
                    && peak.length_ns >= self.limit_ns
                    && !touching(&finding.windows_ns, &widened(&period, length(&self.time_ns) / 20))
                        .is_empty()
            });
            return Some(Mark { is_cause, ..Mark::new(period, MarkKind::Bar) });
        }

        match track {
            Track::Fsync => Some(Mark::new(period, MarkKind::Fsync)),
            Track::Stall if peak.length_ns >= LONG_NS => Some(Mark::new(period, MarkKind::Stall)),
            Track::Silence => {
                let is_down = |it: &Finding| {
                    it.cause_id().map(Cause::fault_kind) == Some(Cause::StoreUnreachable)
                };
                Some(Mark {
                    is_cause: finding.is_some_and(is_down),
                    ..Mark::new(period, MarkKind::Silence)
                })
            }
            Track::Event(_) => Some(Mark::new(period.end..period.end, MarkKind::Event)),
            // The spans of requests show who leads, but not since when.
            Track::Elected => Some(Mark {
                is_inferred: place.store_id().is_some()
                    && self.history.places.get(place).is_none_or(|it| !it.has_elections),
                ..Mark::new(period, MarkKind::Election)
            }),
            Track::Blamed(cause) if Some(cause) == finding.map(judged) => Some(Mark {
                is_cause: true,
                is_inferred: true,
                ..Mark::new(period, MarkKind::Wait)
            }),
            _ => None,
        }
    }

    /// Returns the role of a member in its Raft groups during the drawn period, if that is known.
    fn role(&self, member: &PlaceHistory) -> String {
        let Period { start, end } = self.time_ns;
        let peers = self.history.places.values().filter(|peer| peer.product == member.product);
        let terms = peers.flat_map(|peer| &peer.terms);
        let Some(first_ns) = terms.clone().map(|term| term.start).min() else {
            return String::new();
        };

        let regions = terms.filter(|term| term.contains(&end)).count();
        let led_at = |ns: u64| member.terms.iter().filter(|term| term.contains(&ns)).count();
        match (led_at(start.max(first_ns)), led_at(end)) {
            (0, 0) if member.is_learner => "learner".to_owned(),
            (0, 0) => "follower".to_owned(),
            (_, 0) => "old leader".to_owned(),
            (0, _) => "new leader".to_owned(),
            (_, led) if led < regions && member.product.is_empty() => {
                format!("leads {led} of {regions} regions")
            }
            _ => "leader".to_owned(),
        }
    }

    /// Labels the lines of a node that the finding cites, and shows only its cited metrics.
    fn add_cited_lines(&self, lane: &mut Lane) {
        let (logged, measured): (Vec<_>, Vec<_>) = self
            .cited()
            .filter(|line| *line.node.name == *lane.name)
            .partition(|line| line.has_line());
        if !measured.is_empty() {
            lane.details = measured.iter().map(|line| line.text.clone()).collect();
        }

        for line in logged {
            if !self.time_ns.contains(&line.time_ns) {
                lane.details.push(line.text.clone());
                continue;
            }

            // A finding on requests first cites the slowest of them, which is a symptom.
            let is_request = self.finding.is_some_and(|finding| {
                finding.basis == Basis::LoggedRequests
                    && finding.store().cited.first() == Some(line)
            });
            let is_cause = lane.is_at_fault() && !is_request;
            let label =
                format!("{}{}", if is_request { "slowest request: " } else { "" }, line.text);
            match lane
                .marks
                .iter_mut()
                .find(|mark| !mark.is_inferred && mark.time_ns.end == line.time_ns)
            {
                Some(mark) => (mark.is_cause, mark.label) = (is_cause, label),
                None => lane.marks.push(Mark {
                    is_cause,
                    label,
                    ..Mark::new(line.time_ns..line.time_ns, MarkKind::Event)
                }),
            }
        }
    }
}
