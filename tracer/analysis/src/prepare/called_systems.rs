//! Identifies uninstrumented backends, such as databases, by the attributes of their client spans.

use super::attributes::{AttributeIds, AttributeValue};

/// The keys of a backend's kind, address and port in the semantic conventions.
const KINDS: [&str; 3] = ["db.system.name", "db.system", "messaging.system"];
const ADDRESSES: [&str; 6] = [
    "server.address",
    "net.peer.name",
    "net.peer.ip",
    "peer.hostname",
    "peer.address",
    "network.peer.address",
];
const PORTS: [&str; 4] = ["server.port", "net.peer.port", "peer.port", "network.peer.port"];

/// The part of a backend that an attribute names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SystemPart {
    Kind,
    Address,
    Port,
}

/// Returns the part of a backend that an attribute names.
pub(super) fn system_part(key: &str, what: &AttributeValue) -> Option<SystemPart> {
    match what {
        AttributeValue::Text(_) if KINDS.contains(&key) => Some(SystemPart::Kind),
        AttributeValue::Text(_) if ADDRESSES.contains(&key) => Some(SystemPart::Address),
        AttributeValue::Number(_) if PORTS.contains(&key) => Some(SystemPart::Port),
        _ => None,
    }
}

/// Returns the kind of backend that a client span with these attributes calls, such as `redis`.
pub fn backend_of(ids: &[u32], all: &AttributeIds) -> Option<String> {
    let kind = CalledSystem::new(ids, all).and_then(|system| system.kind);
    kind.or_else(|| all.find(ids, |key| matches!(key, "service.peer.name" | "peer.service")))
        .map(|id| all.text(id))
}

/// A backend, as the attribute ids of its parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct CalledSystem {
    kind: Option<u32>,
    address: Option<u32>,
    port: Option<u32>,
}

impl CalledSystem {
    /// Returns the backend of a client span with these attributes.
    pub fn new(ids: &[u32], all: &AttributeIds) -> Option<CalledSystem> {
        let mut found = CalledSystem::default();
        for id in ids {
            let place = match all.system_part(*id) {
                Some(SystemPart::Kind) => &mut found.kind,
                Some(SystemPart::Address) => &mut found.address,
                Some(SystemPart::Port) => &mut found.port,
                None => continue,
            };
            place.get_or_insert(*id);
        }
        // An address without a kind may be that of an instrumented service.
        found.kind.is_some().then_some(found)
    }

    /// Returns its kind, such as `postgresql`.
    pub fn kind(self, all: &AttributeIds) -> Option<String> {
        self.kind.map(|id| all.text(id))
    }

    /// Returns a name such as `postgresql at 10.0.0.7:5432`.
    pub fn name(self, all: &AttributeIds) -> String {
        let text = |id: Option<u32>| id.map(|id| all.text(id)).unwrap_or_default();
        let [kind, address, port] = [self.kind, self.address, self.port].map(text);
        match (address.is_empty(), port.is_empty()) {
            (true, _) => kind,
            (false, true) => format!("{kind} at {address}"),
            (false, false) => format!("{kind} at {address}:{port}"),
        }
    }
}
