//! Compares a name as people write it with that of a function or an operation.
//!
//! `--show` and hand-written charts use these rules only if nothing has exactly that name.

use raftlens_model::internal::client_names::{first_table, http_method};

/// Iterates over the letters and digits of a name, in lower case.
pub fn letters(name: &str) -> impl Iterator<Item = char> {
    name.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase)
}

/// Returns the letters of a name as the key of an index.
pub fn key(name: &str) -> String {
    letters(name).collect()
}

/// Returns the key that all spellings of an HTTP route share.
pub fn route_key(name: &str) -> Option<String> {
    let (_, path) = route(name)?;
    Some(Vec::from_iter(segments(path)).join("/"))
}

/// Whether two names differ only in case and separators, as `Price cart` and `price_cart` do.
pub fn has_same_words(name: &str, other: &str) -> bool {
    letters(name).eq(letters(other)) && letters(name).next().is_some()
}

/// Whether a name is the path `Type::function`, written as the identifier `Type_function`.
pub fn is_joined_path(name: &str, path: &str) -> bool {
    let Some((owner, function)) = path.split_once("::") else { return false };
    let between = name.strip_prefix(owner).and_then(|rest| rest.strip_suffix(function));
    matches!(between, Some("_" | "__"))
}

/// Whether a name is that of a service, or of the Kubernetes Deployment whose pod a trace has in its place.
pub fn is_same_service(name: &str, service: &str) -> bool {
    has_same_words(name, service)
        || has_same_words(name, raftlens_model::internal::pod_names::workload(service))
}

/// Whether a name is the HTTP route of an operation. It may lack the method, and name its parameters otherwise.
pub fn is_same_route(name: &str, operation: &str) -> bool {
    let (Some((method, path)), Some((own_method, own_path))) = (route(name), route(operation))
    else {
        return false;
    };
    (method.is_none() || own_method.is_none() || method == own_method)
        && segments(path).eq(segments(own_path))
}

/// Splits a route into its method, if it has one, and its path.
fn route(name: &str) -> Option<(Option<&str>, &str)> {
    let (method, path) = match name.strip_prefix("HTTP ").unwrap_or(name).split_once(' ') {
        Some((method, path)) => (Some(http_method(method)?), path.trim()),
        None => (None, name),
    };
    (path.starts_with('/') && !path.contains(' ')).then_some((method, path))
}

/// Iterates over the segments of a path, with `*` for each parameter.
fn segments(path: &str) -> impl Iterator<Item = &str> {
    let path = path.split('?').next().unwrap_or(path).trim_end_matches('/');
    path.split('/').map(|segment| if segment.starts_with(['{', ':', '<']) { "*" } else { segment })
}

/// Whether a name, such as `UPDATE stock` or `INSERT INTO orders`, is the verb of an operation and its table.
pub fn is_same_statement(name: &str, operation: &str, table: &str) -> bool {
    let Some((verb, rest)) = name.split_once(' ') else { return false };
    let own_verb = operation.split(' ').next().unwrap_or(operation);

    verb.eq_ignore_ascii_case(own_verb)
        && first_table(name).unwrap_or(rest.trim()).eq_ignore_ascii_case(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_keeps_its_method_and_its_literal_segments() {
        for name in ["POST /hold/:id", "post /hold/<id>/", "/hold/{id}?fast=1"] {
            assert!(is_same_route(name, "POST /hold/{room}"), "{name}");
        }
        assert!(is_same_route("GET /rooms", "HTTP GET /rooms"));
        for name in ["GET /hold/{room}", "POST /hold", "POST /hold/room", "see /hold/{room}"] {
            assert!(!is_same_route(name, "POST /hold/{room}"), "{name}");
        }
    }

    #[test]
    fn a_service_may_be_recorded_by_its_pod() {
        assert!(is_same_service("Cart service", "cartservice-579f59597d-wc2lz"));
        assert!(!is_same_service("order", "order-history-store"));
    }

    #[test]
    fn a_statement_needs_its_verb_and_its_table() {
        for name in ["INSERT orders", "insert into Orders", "INSERT INTO orders VALUES (?)"] {
            assert!(is_same_statement(name, "INSERT shop.db", "orders"), "{name}");
        }
        for name in ["INSERT", "UPDATE orders", "INSERT shop", "Insert the orders"] {
            assert!(!is_same_statement(name, "INSERT shop.db", "orders"), "{name}");
        }
    }
}
