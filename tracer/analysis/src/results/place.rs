//! A place that can be at fault: a node, a link, a service or a backend.

use std::fmt;

use raftlens_model::redact::Redaction;
use serde::{Deserialize, Serialize};

/// A place at fault. It displays as in reports: `store 1`, `n1 -> n2`, `checkout`.
///
/// In JSON it has a `kind` (`node`, `link`, `service` or `backend`) and that text as its `name`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "PlaceJson", from = "PlaceJson")]
#[non_exhaustive]
pub enum Place {
    /// A Raft node, by the store ID in its spans.
    Store(i64),
    /// A node, by the name in its log or metrics.
    Node(String),
    /// The network from the first place to the second. Logs do not show the direction.
    Link(Box<[Place; 2]>),
    /// A traced service.
    Service(String),
    /// A system without spans of its own, such as a database.
    Backend {
        /// Its name, such as `redis at 10.0.0.7:6379`.
        name: String,
        /// Its `db.system` or `messaging.system`, such as `redis`.
        system: String,
    },
}

impl Place {
    pub fn link(from: Place, to: Place) -> Place {
        Place::Link(Box::new([from, to]))
    }

    /// Returns both ends of a link, or else the place itself.
    pub fn ends(&self) -> &[Place] {
        match self {
            Place::Link(ends) => &ends[..],
            place => std::slice::from_ref(place),
        }
    }

    /// Returns a link with its ends in order, or else the place itself.
    pub fn undirected(&self) -> Place {
        match self.ends() {
            [from, to] if from > to => Place::link(to.clone(), from.clone()),
            _ => self.clone(),
        }
    }

    #[doc(hidden)]
    pub fn store_id(&self) -> Option<i64> {
        match self {
            Place::Store(id) => Some(*id),
            _ => None,
        }
    }

    pub(crate) fn redact(&mut self, redaction: Redaction) {
        match self {
            Place::Store(_) => {}
            Place::Link(ends) => ends.iter_mut().for_each(|end| end.redact(redaction)),
            Place::Node(name) | Place::Service(name) | Place::Backend { name, .. } => {
                *name = redaction.text(name).into_owned();
            }
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Store(id) => write!(f, "store {id}"),
            Place::Link(ends) => write!(f, "{} -> {}", ends[0], ends[1]),
            Place::Node(name) | Place::Service(name) | Place::Backend { name, .. } => {
                f.write_str(name)
            }
        }
    }
}

/// The JSON form of a [`Place`].
#[derive(Default, Serialize, Deserialize)]
struct PlaceJson {
    kind: String,
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    store_id: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ends: Option<Box<[Place; 2]>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system: Option<String>,
}

impl From<Place> for PlaceJson {
    fn from(place: Place) -> PlaceJson {
        let named = PlaceJson { name: place.to_string(), ..PlaceJson::default() };
        match place {
            Place::Store(id) => PlaceJson { kind: "node".into(), store_id: Some(id), ..named },
            Place::Node(_) => PlaceJson { kind: "node".into(), ..named },
            Place::Link(ends) => PlaceJson { kind: "link".into(), ends: Some(ends), ..named },
            Place::Service(_) => PlaceJson { kind: "service".into(), ..named },
            Place::Backend { system, .. } => {
                PlaceJson { kind: "backend".into(), system: Some(system), ..named }
            }
        }
    }
}

impl From<PlaceJson> for Place {
    /// A kind of a later version is read as a node of that name.
    fn from(json: PlaceJson) -> Place {
        match json {
            PlaceJson { store_id: Some(id), .. } => Place::Store(id),
            PlaceJson { ends: Some(ends), .. } => Place::Link(ends),
            PlaceJson { system: Some(system), name, .. } => Place::Backend { name, system },
            PlaceJson { kind, name, .. } if kind == "service" => Place::Service(name),
            PlaceJson { name, .. } => Place::Node(name),
        }
    }
}

/// Lists stores, as in `store 1` or `stores 3, 4 and 5`.
pub fn list_stores(stores: &[i64]) -> String {
    /// Maximum number of stores that are named: the largest usual Raft group.
    const MAX_NAMED: usize = 7;

    let mut names: Vec<String> = stores.iter().take(MAX_NAMED).map(i64::to_string).collect();
    if stores.len() > MAX_NAMED {
        names.push(format!("{} more", stores.len() - MAX_NAMED));
    }

    match &names[..] {
        [] => "no store".to_owned(),
        [only] => format!("store {only}"),
        [first @ .., last] => format!("stores {} and {last}", first.join(", ")),
    }
}
