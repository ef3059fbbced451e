//! The labels of a series, and the target that they identify.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The labels of a series, by name.
pub type Labels = BTreeMap<String, String>;

// The names that the Prometheus Operator, the Helm charts and TiUP give these labels.
const POD: [&str; 3] = ["pod", "pod_name", "kubernetes_pod_name"];
const CONTAINER: [&str; 2] = ["container", "container_name"];
const NAMESPACE: [&str; 2] = ["namespace", "kubernetes_namespace"];
const NODE: [&str; 6] =
    ["node", "nodename", "kubernetes_node", "kubernetes_io_hostname", "hostname", "host"];
const CLUSTER: [&str; 3] = ["cluster", "k8s_cluster", "tidb_cluster"];

/// Returns the names of all labels that identify a [`Target`].
pub fn identifying_labels() -> impl Iterator<Item = &'static str> {
    let groups: [&[&str]; 6] =
        [&["job", "instance"], &POD, &CONTAINER, &NAMESPACE, &NODE, &CLUSTER];
    groups.into_iter().flatten().copied()
}

/// The process, container or host that a series describes. A label that it lacks is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Target {
    /// The scrape job.
    pub job: String,
    /// The scraped address, or the name that relabelling has put in its place.
    pub instance: String,
    /// The Kubernetes pod.
    pub pod: String,
    /// The container in that pod.
    pub container: String,
    /// The Kubernetes namespace.
    pub namespace: String,
    /// The name of the machine.
    pub node: String,
    /// The values of all labels that name a cluster.
    pub cluster: String,
}

impl Target {
    /// Reads the labels that identify a target.
    pub fn from_labels(labels: &Labels) -> Target {
        let values = |names: &'static [&str]| names.iter().filter_map(|name| labels.get(*name));
        let first = |names| values(names).next().cloned().unwrap_or_default();

        Target {
            job: first(&["job"]),
            instance: first(&["instance"]),
            pod: first(&POD),
            container: first(&CONTAINER),
            namespace: first(&NAMESPACE),
            node: first(&NODE),
            cluster: values(&CLUSTER).map(String::as_str).collect::<Vec<_>>().join("/"),
        }
    }

    /// Returns the names of its machine: the node, and the instance without its port.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        let has_port = |(_, port): &(&str, &str)| port.parse::<u16>().is_ok();
        let address = self.instance.rsplit_once(':').filter(has_port);
        let host = address.map_or(&*self.instance, |(host, _)| host);
        [&*self.node, host].into_iter().filter(|name| !name.is_empty())
    }
}

/// Parses `name="value",…}`, and returns the labels and the text after the closing brace.
pub(super) fn parse(mut text: &str) -> Option<(Labels, &str)> {
    let mut labels = Labels::new();
    loop {
        text = text.trim_start_matches([' ', ',']);
        if let Some(rest) = text.strip_prefix('}') {
            return Some((labels, rest));
        }

        let (name, rest) = text.split_once('=')?;
        let (value, rest) = parse_value(rest.trim_start())?;
        labels.insert(name.trim().to_owned(), value);
        text = rest;
    }
}

/// Parses a label's value, and returns the text after it. A pasted value may have lost its quotes.
fn parse_value(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (value, rest) = text.split_at(text.find([',', '}'])?);
        return Some((value.trim().to_owned(), rest));
    };

    let (mut value, mut characters) = (String::new(), quoted.chars());
    loop {
        match characters.next()? {
            '"' => return Some((value, characters.as_str())),
            '\\' => value.push(match characters.next()? {
                'n' => '\n',
                escaped => escaped,
            }),
            character => value.push(character),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_keeps_its_escapes() {
        assert_eq!(parse_value(r#""a\n\"\\n"}"#), Some(("a\n\"\\n".to_owned(), "}")));
    }
}
