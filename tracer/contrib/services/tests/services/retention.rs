//! What an analysis retains of the requests of services.

use raftlens_analysis::{Class, Population, Retain};

use crate::retained::{TRACES, analysis};

#[test]
fn requests_are_retained_without_their_spans_and_add_up_to_the_budgets() {
    let streamed = analysis(Retain::Requests, 100_000);
    assert!(streamed.traces().is_none());

    for population in [Population::Reads, Population::Requests] {
        let budget = streamed.report().budget(population).unwrap();
        let requests =
            streamed.requests().iter().filter(|request| request.population == population);
        assert_eq!((budget.requests, budget.slow), (TRACES, TRACES / 20));
        assert_eq!(requests.clone().count() as u64, budget.requests);
        assert_eq!(
            requests.clone().filter(|request| request.is_slow()).count() as u64,
            budget.slow
        );

        for request in requests {
            assert_eq!(request.p50_ns, budget.p50_ns);
            assert_eq!(
                request.explanation().is_some(),
                population == Population::Reads && request.class == Class::Slow
            );
        }
    }
}
