//! The labels that say which process wrote a record, found by their common names.

/// The source of a record. A label that is unknown is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Labels {
    pub(crate) namespace: String,
    pub(crate) pod: String,
    /// The container, or the program on a host.
    pub(crate) container: String,
    pub(crate) host: String,
    /// A log stream or an instance.
    pub(crate) stream: String,
    /// The number of the large JSON object around the record, whose labels may still follow; or 0.
    pub(crate) group: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Label {
    Namespace,
    Pod,
    Container,
    Host,
    Stream,
}

/// The endings of field names, in lower case and without punctuation. They come from Fluent Bit,
/// Vector, Filebeat, Promtail, journald, CloudWatch, Splunk and OpenTelemetry.
const NAMES: [(&str, Label); 21] = [
    ("podname", Label::Pod),
    ("pod", Label::Pod),
    ("namespacename", Label::Namespace),
    ("namespace", Label::Namespace),
    ("containername", Label::Container),
    ("container", Label::Container),
    ("syslogidentifier", Label::Container),
    ("unit", Label::Container),
    ("hostname", Label::Host),
    ("host", Label::Host),
    ("nodename", Label::Host),
    ("node", Label::Host),
    ("computer", Label::Host),
    ("streamname", Label::Stream),
    ("stream", Label::Stream),
    ("instanceid", Label::Stream),
    ("instance", Label::Stream),
    ("source", Label::Stream),
    ("filename", Label::Stream),
    ("filepath", Label::Stream),
    ("file", Label::Stream),
];

/// Values that name a channel or a kind of file, and no process.
const CHANNELS: [&str; 6] = ["stdout", "stderr", "journal", "journald", "null", "-"];

/// Maximum length of a label or a column name in bytes: that of a DNS name, twice.
pub(super) const MAX_BYTES: usize = 512;

/// The end of a field name, in lower case and without punctuation.
pub(super) struct Name {
    bytes: [u8; Name::BYTES],
    start: usize,
}

impl Name {
    /// More than the longest name that is looked for.
    const BYTES: usize = 24;

    /// Normalizes the key of a field after that of the object around it: `host` and `name`.
    pub(super) fn new(parent: &str, key: &str) -> Name {
        let mut name = Name { bytes: [0; Name::BYTES], start: Name::BYTES };
        let letters = key.bytes().rev().chain(parent.bytes().rev());
        for letter in letters.filter(u8::is_ascii_alphanumeric).take(Name::BYTES) {
            name.start -= 1;
            name.bytes[name.start] = letter.to_ascii_lowercase();
        }
        name
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
}

impl Labels {
    /// Returns the name of the pod, host or stream, or else of the container; empty if it has none.
    pub(crate) fn name(&self) -> &str {
        let names = [&self.pod, &self.host, &self.stream, &self.container];
        names.into_iter().find(|name| !name.is_empty()).map_or("", |name| name)
    }

    /// Returns all labels that identify the source, such as `kube-system/etcd-cp1/etcd`.
    pub(crate) fn path(&self) -> String {
        let parts = [&self.namespace, &self.pod, &self.host, &self.stream, &self.container];
        let mut parts: Vec<&str> =
            parts.into_iter().filter(|part| !part.is_empty()).map(|part| &**part).collect();
        parts.dedup();
        parts.join("/")
    }

    /// Removes the labels that may differ between the records of one process.
    pub(super) fn reduce(&mut self) {
        // A pod that restarts gets a new stream, and may get another host.
        if !self.pod.is_empty() {
            self.host.clear();
            self.stream.clear();
        }
        if !self.name().is_empty() {
            self.group = 0;
        }
    }

    /// Takes the labels of an envelope that is closer to the record.
    pub(super) fn override_with(&mut self, inner: Labels) {
        let Labels { namespace, pod, container, host, stream, group: _ } = inner;
        for (own, inner) in [
            (&mut self.namespace, namespace),
            (&mut self.pod, pod),
            (&mut self.container, container),
            (&mut self.host, host),
            (&mut self.stream, stream),
        ] {
            if (1..=MAX_BYTES).contains(&inner.len()) {
                *own = inner;
            }
        }
    }

    /// Takes a field if it is a label that is still unknown.
    pub(super) fn add(&mut self, parent: &str, key: &str, value: &str) {
        // The parent only completes a key that means nothing alone.
        let name = Name::new(if matches!(key, "name" | "path") { parent } else { "" }, key);
        let is_named = |(ending, _): &&(&str, Label)| name.as_bytes().ends_with(ending.as_bytes());
        let Some((_, label)) = NAMES.iter().find(is_named) else { return };
        if !is_name(value) || CHANNELS.contains(&value) {
            return;
        }

        let place = match label {
            Label::Stream if value.starts_with('/') || value.ends_with(".log") => {
                return self.add_path(value);
            }
            Label::Namespace => &mut self.namespace,
            Label::Pod => &mut self.pod,
            Label::Container => &mut self.container,
            Label::Host => &mut self.host,
            Label::Stream => &mut self.stream,
        };
        if place.is_empty() {
            // Docker puts a slash before the name of a container.
            place.push_str(value.trim_start_matches('/'));
        }
    }

    /// Takes the labels in a text such as `{pod="a", container="b"}`, `{"pod":"a"}` or `pod_name:a`.
    pub(super) fn add_pairs(&mut self, text: &str) {
        let is_punctuation = |character| matches!(character, '"' | '\'' | '\\' | ' ' | '}' | ']');
        for (key, value) in text.split([',', '{']).filter_map(|pair| pair.split_once(['=', ':'])) {
            self.add("", key, value.trim_matches(is_punctuation));
        }
    }

    /// Takes the labels in the path of a log file.
    pub(super) fn add_path(&mut self, path: &str) {
        let own = std::mem::take(self);
        *self = Labels::of_pod_path(path)
            .unwrap_or_else(|| Labels { stream: super::paths::node_of(path), ..Labels::default() });
        self.group = own.group;
        self.override_with(own);
    }

    /// Returns the pod and the container in a path of the kubelet or of a must-gather.
    pub(crate) fn of_pod_path(path: &str) -> Option<Labels> {
        let labels = |namespace: &str, pod: &str, container: &str| Labels {
            namespace: namespace.to_owned(),
            pod: pod.to_owned(),
            container: container.to_owned(),
            ..Labels::default()
        };
        let parts: Vec<&str> = path.split('/').collect();
        let (file, directories) = parts.split_last()?;

        // `POD_NAMESPACE_CONTAINER-ID.log`, whose id has 64 digits.
        if let [pod, namespace, rest] = file.split('_').collect::<Vec<_>>()[..]
            && let Some((container, id)) = rest.rsplit_once('-')
            && id.bytes().take_while(u8::is_ascii_hexdigit).count() == 64
        {
            // Fluent Bit's tag has the directories too, joined with dots.
            let pod = pod.rsplit_once("containers.").map_or(pod, |(_, pod)| pod);
            return Some(labels(namespace, pod, container));
        }

        // A must-gather has the earlier logs of a static pod, which is named after its host.
        if let [.., "static-pods", container] = directories
            && let Some((host, _)) = file.split_once("-termination.log")
        {
            return Some(labels("", &format!("{container}-{host}"), container));
        }

        let pods = directories.iter().rposition(|directory| *directory == "pods")?;
        let pod = directories.get(pods + 1)?;
        let container = directories.get(pods + 2).copied().unwrap_or_default();
        match pod.split('_').collect::<Vec<_>>()[..] {
            // `pods/NAMESPACE_POD_UID/CONTAINER/0.log`
            [namespace, pod, _, ..] => Some(labels(namespace, pod, container)),
            // `namespaces/NAMESPACE/pods/POD/CONTAINER/CONTAINER/logs/current.log`
            _ => Some(labels("", pod, container)),
        }
    }
}

/// Returns whether a value can be the name of a pod, a host or a stream.
fn is_name(value: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/@$[]".contains(&byte);
    (1..=MAX_BYTES).contains(&value.len()) && value.bytes().all(is_letter)
}
