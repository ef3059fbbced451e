//! Systems that requests call and that record no spans themselves, such as databases: which one it was
//! stands among the attributes of the call.

use super::attributes::{AttributeIds, What};

/// Where calls name the kind of system, its address and its port.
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

/// What an attribute says of a system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SystemPart {
    Kind,
    Address,
    Port,
}

/// What an attribute says of the system that was called, if anything.
pub(super) fn system_part(key: &str, what: &What) -> Option<SystemPart> {
    match what {
        What::Text(_) if KINDS.contains(&key) => Some(SystemPart::Kind),
        What::Text(_) if ADDRESSES.contains(&key) => Some(SystemPart::Address),
        What::Number(_) if PORTS.contains(&key) => Some(SystemPart::Port),
        _ => None,
    }
}

/// A system as its callers name it: the attributes that say so, if there are any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CalledSystem {
    kind: Option<u32>,
    address: Option<u32>,
    port: Option<u32>,
}

impl CalledSystem {
    /// The system that a call with these attributes went to.
    pub(crate) fn of(ids: &[u32], all: &AttributeIds) -> Option<CalledSystem> {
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
        // An address without a kind may be that of a service, which answers for itself.
        found.kind.is_some().then_some(found)
    }

    /// `postgresql at 10.0.0.7:5432`.
    pub(crate) fn name(self, all: &AttributeIds) -> String {
        let text = |id: Option<u32>| match id.and_then(|id| all.get(id)) {
            Some((_, What::Text(text))) => text.to_string(),
            Some((_, What::Number(number))) => number.to_string(),
            _ => String::new(),
        };
        let [kind, address, port] = [self.kind, self.address, self.port].map(text);
        match (address.is_empty(), port.is_empty()) {
            (true, _) => kind,
            (false, true) => format!("{kind} at {address}"),
            (false, false) => format!("{kind} at {address}:{port}"),
        }
    }
}
