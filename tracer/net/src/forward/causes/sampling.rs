//! Lets the usual requests go, all spans of a request alike, and counts them.

use std::fmt;
use std::mem;
use std::str::FromStr;
use std::sync::Arc;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::Span;

use super::judge::{ByTrace, Found, Verdict};
use crate::forward::counts::LetGoCounts;
use raftlens_model::TraceId;

/// Decisions that are remembered, twice.
const MAX_DECIDED: usize = 200_000;
/// Sampling by the trace's id, as OpenTelemetry has it, looks at so many bits of it.
const RANDOM_BITS: u32 = 56;

/// Which requests are forwarded.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Keep {
    /// Slow ones, all of them.
    pub slow: bool,
    /// Failed ones, all of them.
    pub failed: bool,
    /// The part of all others, from 0 to 1.
    pub others: f64,
}

/// A text that does not say which requests to keep.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} says no requests: expected slow, failed and a part such as 5%, with commas between")]
pub struct KeepError(pub String);

impl FromStr for Keep {
    type Err = KeepError;

    /// Reads `slow,failed,5%`.
    fn from_str(text: &str) -> Result<Self, KeepError> {
        let mut keep = Keep { slow: false, failed: false, others: 0.0 };
        let fault = || KeepError(text.to_owned());
        for word in text.split(',').map(str::trim) {
            match word {
                "slow" => keep.slow = true,
                "failed" => keep.failed = true,
                _ => {
                    let part = word.strip_suffix('%').and_then(|it| it.trim().parse::<f64>().ok());
                    let part = part.filter(|it| (0.0..=100.0).contains(it));
                    keep.others = part.ok_or_else(fault)? / 100.0;
                }
            }
        }
        Ok(keep)
    }
}

impl fmt::Display for Keep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = [(self.slow, "slow"), (self.failed, "failed")];
        for (_, word) in words.iter().filter(|it| it.0) {
            write!(f, "{word},")?;
        }
        write!(f, "{}%", self.others * 100.0)
    }
}

/// Decides on each request once.
#[derive(Debug)]
pub(in crate::forward) struct Sampler {
    keep: Keep,
    /// From which number in its id on a usual trace is kept.
    threshold: u64,
    /// What was decided last, and before.
    decided: [ByTrace<bool>; 2],
    counts: Arc<LetGoCounts>,
}

impl Sampler {
    pub(in crate::forward) fn new(keep: Keep, counts: Arc<LetGoCounts>) -> Sampler {
        let all = (1_u64 << RANDOM_BITS) as f64;
        let threshold = ((1.0 - keep.others) * all) as u64;
        Sampler { keep, threshold, decided: <[ByTrace<bool>; 2]>::default(), counts }
    }

    /// Takes the spans out whose requests are let go.
    pub(super) fn thin_out(&mut self, request: &mut ExportTraceServiceRequest, found: &Found) {
        for resource in &mut request.resource_spans {
            for scope in &mut resource.scope_spans {
                scope.spans.retain_mut(|span| {
                    let id = span.trace_id.as_slice().try_into().map(u128::from_be_bytes);
                    let id = TraceId(id.unwrap_or_default());
                    let stays = self.stays(id, found);
                    if stays && self.is_of_part(id, found) {
                        self.mark(span);
                    }
                    stays
                });
            }
            resource.scope_spans.retain(|it| !it.spans.is_empty());
        }
        request.resource_spans.retain(|it| !it.scope_spans.is_empty());
    }

    fn stays(&mut self, id: TraceId, found: &Found) -> bool {
        if let Some(decided) = self.decided.iter().find_map(|it| it.get(&id)) {
            return *decided;
        }
        let stays = match found.requests.get(&id) {
            // It runs for longer than others, or began where nobody records.
            None => true,
            Some(request) => {
                let stays = match request.verdict {
                    Verdict::Slow => self.keep.slow,
                    Verdict::Failed => self.keep.failed,
                    Verdict::Usual => false,
                };
                let stays = stays || random_part(id) >= self.threshold;
                if !stays {
                    self.counts.count(&request.operation);
                }
                stays
            }
        };
        if self.decided[0].len() >= MAX_DECIDED {
            self.decided[1] = mem::take(&mut self.decided[0]);
        }
        self.decided[0].insert(id, stays);
        stays
    }

    /// Whether a request that stays stands for others that do not.
    fn is_of_part(&self, id: TraceId, found: &Found) -> bool {
        self.threshold > 0
            && found.requests.get(&id).is_some_and(|it| match it.verdict {
                Verdict::Slow => !self.keep.slow,
                Verdict::Failed => !self.keep.failed,
                Verdict::Usual => true,
            })
    }

    /// Says in the span how many it stands for, in the way that OpenTelemetry has for it.
    fn mark(&self, span: &mut Span) {
        let is_marked = span.trace_state.split(',').any(|it| it.trim().starts_with("ot="));
        if is_marked {
            return;
        }
        let digits = format!("{:014x}", self.threshold);
        let entry = format!("ot=th:{}", digits.trim_end_matches('0'));
        span.trace_state = match span.trace_state.as_str() {
            "" => entry,
            others => format!("{entry},{others}"),
        };
    }
}

/// The bits of an id that are random.
fn random_part(id: TraceId) -> u64 {
    (id.0 as u64) & ((1 << RANDOM_BITS) - 1)
}

#[cfg(test)]
mod tests {
    use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans};

    use super::super::judge::Judged;
    use super::*;

    #[test]
    fn what_is_kept_is_read_and_written() {
        for (text, slow, failed, others) in [
            ("slow,failed,5%", true, true, 0.05),
            ("failed", false, true, 0.0),
            ("100%", false, false, 1.0),
        ] {
            let keep: Keep = text.parse().unwrap();
            assert_eq!(keep, Keep { slow, failed, others });
            assert_eq!(keep.to_string().parse::<Keep>().unwrap(), keep);
        }
        for text in ["", "fast", "5", "101%", "slow;5%"] {
            assert!(text.parse::<Keep>().is_err(), "{text}");
        }
    }

    #[test]
    fn all_parts_of_a_request_share_its_fate() {
        let verdicts = [Verdict::Slow, Verdict::Failed, Verdict::Usual];
        // Of 1,000 usual requests, whose ids are spread evenly.
        let id = |at: u64| TraceId(u128::from(at * ((1 << RANDOM_BITS) / 1_000)) | 1 << 100);
        let mut found = Found::default();
        for at in 0..1_000 {
            let verdict = if at < 3 { verdicts[at as usize] } else { Verdict::Usual };
            found.requests.insert(id(at), Judged { verdict, operation: "shop GET /".into() });
        }
        let part = |name: &str| {
            let spans = (0..1_001).map(|at| Span {
                trace_id: id(at).0.to_be_bytes().to_vec(),
                name: name.to_owned(),
                ..Span::default()
            });
            let scope_spans = vec![ScopeSpans { spans: spans.collect(), ..ScopeSpans::default() }];
            let resource_spans = vec![ResourceSpans { scope_spans, ..ResourceSpans::default() }];
            ExportTraceServiceRequest { resource_spans }
        };
        let counts = Arc::new(LetGoCounts::default());
        let mut sampler = Sampler::new("slow,failed,5%".parse().unwrap(), Arc::clone(&counts));
        let (mut first, mut second) = (part("a"), part("b"));
        sampler.thin_out(&mut first, &found);
        // More is known later, which does not tear apart what was decided.
        sampler.thin_out(&mut second, &Found::default());
        let spans =
            |it: &ExportTraceServiceRequest| it.resource_spans[0].scope_spans[0].spans.clone();
        let (first, second) = (spans(&first), spans(&second));
        let ids = |spans: &[Span]| spans.iter().map(|it| it.trace_id.clone()).collect::<Vec<_>>();
        assert_eq!(ids(&first), ids(&second));
        // The slow one, the failed one, 49 of the usual ones, and one whose beginning nobody knows.
        assert_eq!(first.len(), 52);
        assert_eq!(first[0].trace_state, "");
        assert_eq!(first[10].trace_state, "ot=th:f333333333333");
        assert_eq!(counts.all()[0].requests, 949);
    }
}
