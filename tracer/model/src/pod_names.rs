//! Finds the deployment of a Kubernetes pod, whose name survives its restarts.

/// The alphabet of Kubernetes' generated name suffixes (`apimachinery/pkg/util/rand`).
const ALPHABET: &str = "bcdfghjklmnpqrstvwxz2456789";

/// Returns `cart` for the pod `cart-579f59597d-wc2lz`, and other names unchanged.
pub fn workload(service: &str) -> &str {
    let is_generated = |text: &str| text.chars().all(|character| ALPHABET.contains(character));
    let mut parts = service.rsplitn(3, '-');
    match (parts.next(), parts.next(), parts.next()) {
        (Some(pod), Some(replica_set), Some(name))
            if !name.is_empty()
                && pod.len() == 5
                && (8..=10).contains(&replica_set.len())
                && is_generated(pod)
                && is_generated(replica_set)
                && replica_set.contains(|character: char| character.is_ascii_digit()) =>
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
