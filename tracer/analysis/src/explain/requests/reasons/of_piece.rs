//! Why one operation is slow in the requests that reach it.

use std::collections::BTreeMap;

use super::{Look, Ranked, Reason, ReasonKind, View, Who, likest};
use crate::explain::requests::features::{Feature, counts};
use crate::explain::requests::patterns::Pattern;
use crate::explain::requests::piece::Piece;
use crate::explain::requests::words;
use raftlens_model::sorting::Order as _;

/// What requests are marked with must tell slow ones from others so well in one place.
const LIKENESS_MIN: f64 = 0.5;
/// And account for so much of all extra time.
const ATTRIBUTE_MIN: f64 = 0.08;
/// A slow place is a reason by itself from this part of all extra time on, and of that of the requests
/// that reach it.
const SHARE_MIN: f64 = 0.2;
const WITHIN_MIN: f64 = 0.6;

/// Requests must take this part of the time longer that the operation does.
const FELT_MIN: f64 = 0.5;
/// What happens in a place says more than the place, also where other things take as long.
pub(super) const HAPPENED: [Pattern; 4] =
    [Pattern::Retries, Pattern::RepeatedCalls, Pattern::OneSlowOfMany, Pattern::Queue];

/// Sums of some requests.
#[derive(Clone, Copy, Default)]
struct Times {
    requests: f64,
    whole_ns: f64,
    piece_ns: f64,
}

impl Look<'_> {
    /// What the requests have in common in which the operation is slow; else that it is, and how.
    pub(super) fn of_piece(&self, piece: &Piece) -> Option<View> {
        let (common, _) = self.without_outliers(self.in_common());
        let is_clear = |it: &Ranked| {
            !it.is_symptom
                && it.likeness() >= LIKENESS_MIN
                && it.reason.share * piece.share >= ATTRIBUTE_MIN
        };
        if let Some(first) = likest(&common).map(|it| it.first).filter(|it| self.is_felt(*it)) {
            let mut told: Vec<Ranked> =
                self.apart(&common, first).into_iter().filter(is_clear).collect();
            if !told.is_empty() {
                told.iter_mut().for_each(|it| self.tell_place(it, piece, first));
                return Some(self.view(told, first));
            }
        }
        let first = self.first_unusual_step().filter(|it| self.is_felt(*it))?;
        let is_place = piece.share >= SHARE_MIN && piece.within >= WITHIN_MIN;
        let mut told = self.patterns(first);
        told.retain(|it| {
            is_place || HAPPENED.iter().any(|of| it.reason.kind == ReasonKind::Pattern(*of))
        });
        told.iter_mut().for_each(|it| it.reason.share *= piece.share);
        if is_place {
            told.push(self.slow_place(piece, first));
        }
        (!told.is_empty()).then(|| self.view(told, first))
    }

    /// Whether requests take longer when the operation does: of calls at the same time one is always the
    /// last, which delays nobody.
    fn is_felt(&self, first: usize) -> bool {
        let mut sums: BTreeMap<u32, [Times; 2]> = BTreeMap::new();
        for (step, sample) in self.totals.samples.iter().enumerate() {
            for kept in &sample.kept {
                let of_root = sums.entry(kept.root).or_default();
                let times = &mut of_root[usize::from(step >= first)];
                times.requests += 1.0;
                times.whole_ns += kept.whole_ns as f64;
                times.piece_ns += kept.duration_ns as f64;
            }
        }
        let (mut whole_ns, mut piece_ns) = (0.0, 0.0);
        for [others, slow] in sums.into_values() {
            if others.requests > 0.0 {
                let more = |slow_ns: f64, others_ns: f64| {
                    slow_ns - others_ns / others.requests * slow.requests
                };
                whole_ns += more(slow.whole_ns, others.whole_ns);
                piece_ns += more(slow.piece_ns, others.piece_ns);
            }
        }
        whole_ns >= piece_ns * FELT_MIN
    }

    /// Says of a property that it makes one operation slow.
    fn tell_place(&self, ranked: &mut Ranked, piece: &Piece, first: usize) {
        let reason = &mut ranked.reason;
        reason.share = (reason.share * piece.share).min(1.0);
        let place = (self.name_of)(piece.operation);
        if !matches!(reason.kind, ReasonKind::Pattern(_)) {
            reason.sentence = words::common_there(&place, &reason.what, &ranked_counts(reason));
        }
        let times = self.times(piece.operation, first);
        reason.evidence.insert(0, words::took(&place, times));
    }

    fn slow_place(&self, piece: &Piece, first: usize) -> Ranked {
        let steps = &self.totals.all;
        let counts = self.totals.estimated_counts(&counts(steps, steps, first), first);
        let what = (self.name_of)(piece.operation);
        let times = self.times(piece.operation, first);
        let sentence = words::slow_place(&what, times, &counts);
        let evidence = vec![words::of_extra_time(piece.share, piece.within)];
        let mut slowest: Vec<(u64, String)> = self.totals.samples[first..]
            .iter()
            .flat_map(|it| &it.kept)
            .map(|kept| (kept.duration_ns, kept.trace_id.to_string()))
            .collect();
        slowest.order_by(|a, b| b.cmp(a));
        let traces = slowest.into_iter().take(3).map(|(_, id)| id).collect();
        let kind = ReasonKind::SlowOperation;
        let reason = Reason::new((kind, what), piece.share, &counts, sentence, evidence, traces);
        Ranked::new(reason, false, Who::Have(Feature::Calls(piece.operation)))
    }

    /// How long the operation took on average in slow requests, and in others.
    fn times(&self, operation: u32, first: usize) -> [u64; 2] {
        let (mut slow, mut others) = ((0, 0), (0, 0));
        for ((_, of), ns) in self.totals.own_ns.iter().filter(|((_, of), _)| *of == operation) {
            debug_assert_eq!(*of, operation);
            slow.0 += ns[first..].iter().sum::<u64>();
            others.0 += ns[..first].iter().sum::<u64>();
        }
        let all = &self.totals.all;
        slow.1 += all[first..].iter().map(|it| u64::from(*it)).sum::<u64>();
        others.1 += all[..first].iter().map(|it| u64::from(*it)).sum::<u64>();
        [slow, others].map(|(ns, count)| ns / count.max(1))
    }
}

fn ranked_counts(reason: &Reason) -> crate::explain::requests::chance::Counts {
    let Reason { slow_with, slow, others_with, others, .. } = *reason;
    crate::explain::requests::chance::Counts { slow_with, slow, others_with, others }
}
