//! Which pods are one service: a pod's name ends with what Kubernetes made up for it, and the next
//! deploy gives it another one.

/// What Kubernetes makes names of: no vowels, and nothing that looks like one.
const LETTERS: &str = "bcdfghjklmnpqrstvwxz2456789";

/// `cart` for the pod `cart-579f59597d-wc2lz`; other names as they are.
pub(crate) fn workload(service: &str) -> &str {
    let is_made_up = |text: &str| text.chars().all(|it| LETTERS.contains(it));
    let mut parts = service.rsplitn(3, '-');
    match (parts.next(), parts.next(), parts.next()) {
        (Some(pod), Some(set), Some(name))
            if !name.is_empty()
                && pod.len() == 5
                && (8..=10).contains(&set.len())
                && is_made_up(pod)
                && is_made_up(set)
                && set.contains(|it: char| it.is_ascii_digit()) =>
        {
            name
        }
        _ => service,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_of_a_deployment_are_one_workload() {
        for (service, expected) in [
            ("cart-579f59597d-wc2lz", "cart"),
            ("price-list-6f6cfc45b-d9pnv", "price-list"),
            ("cart", "cart"),
            ("cart-service", "cart-service"),
            ("my-cart-service", "my-cart-service"),
            ("web-front-office", "web-front-office"),
            ("-579f59597d-wc2lz", "-579f59597d-wc2lz"),
            ("", ""),
        ] {
            assert_eq!(workload(service), expected, "{service}");
        }
    }
}
