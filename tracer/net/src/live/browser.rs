//! Translates the address of a page of the Jaeger UI into a base URL and query parameters.

use raftlens_http::Url;

/// Parameters that only change how a search is displayed, besides those that start with `ui`. Its
/// `limit` is the length of a list for browsing, 20 by default.
const DISPLAY_PARAMETERS: [&str; 6] = ["cohort", "limit", "sort", "sortBy", "span", "view"];

/// Reduces `url` to the base of Jaeger's APIs, and returns the parameters that it stood for.
pub(super) fn take_parameters(url: &mut Url) -> Vec<(String, String)> {
    let mut pairs: Vec<(String, String)> = url.query_pairs().into_owned().collect();
    let path = url.path().trim_end_matches('/').to_owned();
    url.set_query(None);
    url.set_fragment(None);

    if let Some(base) = path.strip_suffix("/search") {
        url.set_path(base);
        let has_start = pairs.iter().any(|(name, value)| name == "start" && !value.is_empty());
        pairs.retain(|(name, value)| {
            is_criterion(name, value) && !(has_start && name == "lookback")
        });
    } else if let Some((base, ids)) = trace_page(&path) {
        url.set_path(base);
        pairs.retain(|(name, _)| name == "api" || name == "timeout");
        pairs.extend(ids.into_iter().map(|id| ("traceID".to_owned(), id.to_owned())));
    }
    pairs
}

/// Whether a parameter of the search form restricts the search. The form also sends its empty fields.
fn is_criterion(name: &str, value: &str) -> bool {
    let is_display = name.starts_with("ui") || DISPLAY_PARAMETERS.contains(&name);
    !is_display && !value.is_empty() && (name, value) != ("operation", "all")
}

/// Splits `BASE/trace/ID`, or the comparison `BASE/trace/ID...ID`, into the base path and the IDs.
fn trace_page(path: &str) -> Option<(&str, Vec<&str>)> {
    let (base, page) = path.rsplit_once("/trace/")?;
    let ids: Vec<&str> = page.split("...").filter(|id| !id.is_empty()).collect();

    // Anything else is a base path that happens to contain `/trace/`.
    let are_ids = ids.iter().all(|id| id.bytes().all(|byte| byte.is_ascii_hexdigit()));
    are_ids.then_some((base, ids))
}
