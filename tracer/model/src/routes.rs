//! Finds the route of paths whose parameter is a word, such as `GET /kv/apple` and `GET /kv/pear`.
//!
//! No single name shows that, as it does for a number. Many rare paths that differ in one segment do.
//! Sentry's transaction clusterer also infers a parameter from the number of a segment's siblings.

use std::collections::BTreeMap;

use crate::operation_names::{ID, MAX_LENGTH};

/// Fewest rare paths that make a segment a parameter: more than the rare endpoints of one resource.
const MIN_SIBLINGS: usize = 20;
/// Fewest requests of a path that is not rare: enough for a median of its own.
const MIN_REQUESTS: u64 = 8;

/// An operation with which requests begin.
#[derive(Clone, Copy, Debug)]
pub struct RequestCount<'a> {
    /// Its service.
    pub service: &'a str,
    /// Its name.
    pub name: &'a str,
    /// The number of those requests.
    pub requests: u64,
}

/// Returns each route that several rare operations share, with their indices in ascending order.
pub fn shared_routes(operations: &[RequestCount<'_>]) -> Vec<(String, Vec<usize>)> {
    let is_rare = |at: &usize| (1..MIN_REQUESTS).contains(&operations[*at].requests);
    let rare = || (0..operations.len()).filter(is_rare);
    let keys = |at: usize| {
        let RequestCount { service, name, .. } = operations[at];
        routes(name).into_iter().map(move |route| (service, route))
    };

    let mut siblings: BTreeMap<(&str, String), usize> = BTreeMap::new();
    for key in rare().flat_map(keys) {
        *siblings.entry(key).or_default() += 1;
    }

    let mut shared: BTreeMap<(&str, String), Vec<usize>> = BTreeMap::new();
    for at in rare() {
        if let Some(key) = keys(at).find(|key| siblings[key] >= MIN_SIBLINGS) {
            shared.entry(key).or_default().push(at);
        }
    }
    shared.into_iter().map(|((_, route), members)| (route, members)).collect()
}

/// Whether [`shared_routes`] may give an operation this route.
pub fn is_route_of(route: &str, name: &str) -> bool {
    route.contains(ID) && routes(name).iter().any(|own| own == route)
}

/// Returns the routes that a name may have, the most specific first: with one segment as a parameter, and
/// then with all from some segment on. The first segment names the resource, and is never one.
pub fn routes(name: &str) -> Vec<String> {
    // The part before the first slash is the method.
    const FIRST_PARAMETER: usize = 2;

    // Each route is a copy of the name, so a long name would take quadratic time.
    if name.len() > MAX_LENGTH {
        return Vec::new();
    }

    let segments: Vec<&str> = name.split('/').collect();
    let mut routes = Vec::new();
    for at in (FIRST_PARAMETER..segments.len()).rev() {
        let mut route = segments.clone();
        route[at] = ID;
        routes.push(route.join("/"));
    }
    for at in (FIRST_PARAMETER..segments.len().saturating_sub(1)).rev() {
        routes.push(format!("{}/{ID}{ID}", segments[..at].join("/")));
    }

    // Where an ID is already replaced, the name is its own route.
    routes.retain(|route| route != name);
    routes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn routes_of(names: &[String]) -> Vec<(String, usize)> {
        let rare = names.iter().map(|name| RequestCount { service: "farm", name, requests: 1 });
        let shared = shared_routes(&rare.collect::<Vec<_>>());
        shared.into_iter().map(|(route, ids)| (route, ids.len())).collect()
    }

    fn names(count: u8, name: fn(char) -> String) -> Vec<String> {
        (b'a'..b'a' + count).map(char::from).map(name).collect()
    }

    #[test]
    fn many_rare_siblings_are_one_route() {
        let mut all = names(25, |word| format!("GET /hives/{word}/honey"));
        all.extend(names(22, |word| format!("PUT /files/{word}/{word}.txt")));
        all.push("POST /hives/import".to_owned());

        let expected = [("GET /hives/*/honey".to_owned(), 25), ("PUT /files/**".to_owned(), 22)];
        assert_eq!(routes_of(&all), expected);
    }

    #[test]
    fn a_few_endpoints_and_first_segments_stay_apart() {
        assert_eq!(routes_of(&names(10, |word| format!("GET /admin/{word}"))), []);
        assert_eq!(routes_of(&names(25, |word| format!("GET /{word}"))), []);
    }
}
