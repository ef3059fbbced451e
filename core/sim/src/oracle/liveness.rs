//! Without faults, a read and a write succeed on every region in bounded time.
//!
//! openraft's simulator checks the same after its safety phase. Without it, a store that never
//! responds would pass every other oracle.

/// Checks the probes, each given as region, operation and failure if any.
pub(crate) fn liveness<'a>(
    probes: impl IntoIterator<Item = (u64, &'a str, Option<String>)>,
    limit_ms: u64,
) -> Result<(), String> {
    let failed: Vec<_> = probes
        .into_iter()
        .filter_map(|(region, what, failure)| {
            Some(format!("the {what} of region {region}: {}", failure?))
        })
        .collect();
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!("no success within {limit_ms} ms after all faults ended: {}", failed.join("; ")))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn one_failed_probe_is_enough() {
        let good = [(1, "read", None), (1, "write", None)];
        assert_eq!(liveness(good, 5), Ok(()));
        let bad = [(1, "read", None), (2, "write", Some("no leader".to_owned()))];
        expect!["no success within 5 ms after all faults ended: the write of region 2: no leader"]
            .assert_eq(&liveness(bad, 5).unwrap_err());
    }
}
