//! Resource fingerprints, used to recognize a process by its attributes.

use std::hash::{BuildHasher, Hash as _, Hasher};
use std::mem::discriminant;

use foldhash::quality::RandomState;

use crate::{Attribute, Resource, Value};

/// Hashes resources to 64 bits. Equal resources get the same fingerprint from one instance.
#[derive(Clone, Debug, Default)]
pub struct Fingerprinter(RandomState);

impl Fingerprinter {
    pub fn of(&self, resource: &Resource) -> u64 {
        self.of_attributes(&resource.attributes)
    }

    /// Returns the fingerprint of a resource with these attributes.
    pub fn of_attributes(&self, attributes: &[Attribute]) -> u64 {
        let mut hasher = self.0.build_hasher();
        hash_attributes(attributes, &mut hasher);
        hasher.finish()
    }
}

fn hash_attributes(attributes: &[Attribute], hasher: &mut impl Hasher) {
    hasher.write_usize(attributes.len());
    for attribute in attributes {
        attribute.key.hash(hasher);
        hash_value(&attribute.value, hasher);
    }
}

fn hash_value(value: &Value, hasher: &mut impl Hasher) {
    discriminant(value).hash(hasher);
    match value {
        Value::Str(text) => text.hash(hasher),
        Value::Bool(flag) => flag.hash(hasher),
        Value::Int(number) => number.hash(hasher),
        Value::Double(number) => number.to_bits().hash(hasher),
        Value::Bytes(bytes) => bytes.hash(hasher),
        Value::Array(values) => {
            hasher.write_usize(values.len());
            values.iter().for_each(|value| hash_value(value, hasher));
        }
        Value::Map(attributes) => hash_attributes(attributes, hasher),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_match_only_for_equal_resources() {
        let resource =
            |value: Value| Resource { attributes: vec![Attribute { key: "pod".into(), value }] };
        let fingerprints = Fingerprinter::default();
        let text = |text: &str| Value::Str(text.into());
        let of = |value: Value| fingerprints.of(&resource(value));
        assert_eq!(of(text("a")), of(text("a")));
        assert_eq!(of(Value::Double(f64::NAN)), of(Value::Double(f64::NAN)));
        let all = [
            text("a"),
            text("1"),
            Value::Int(1),
            Value::Bool(true),
            Value::Array(Box::new(vec![text("a"), text("1")])),
            Value::Array(Box::new(vec![text("a1")])),
            Value::Map(Box::default()),
        ];
        let fingerprints: std::collections::BTreeSet<u64> = all.iter().cloned().map(of).collect();
        assert_eq!(fingerprints.len(), all.len());
    }
}
