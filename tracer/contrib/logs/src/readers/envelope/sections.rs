//! The section headers of `kubectl cluster-info dump`, `minikube logs`, and of files that were concatenated.

use super::labels::Labels;

const START: &str = "==== START logs for container ";
const END: &str = "==== END logs for container ";

/// The characters with which scripts frame a heading.
const RULES: [char; 4] = ['=', '-', '#', '*'];

/// The part of a dump that has the log of one source.
#[derive(Clone, Debug, Default)]
pub(super) struct Section {
    /// Empty between two sections.
    pub(super) labels: Labels,
    /// Whether each line begins with `* `, as in older versions of minikube.
    pub(super) has_bullets: bool,
}

impl Section {
    /// Returns the section that begins after `line`, if that is a header or a footer.
    pub(super) fn after(line: &str) -> Option<Section> {
        let line = line.trim_ascii();
        let (line, has_bullets) =
            line.strip_prefix("* ").map_or((line, false), |rest| (rest, true));
        if !line.starts_with(RULES) {
            return None;
        }
        if line.starts_with(END) {
            return Some(Section::default());
        }

        let labels = of_container(line).or_else(|| of_title(line)).or_else(|| of_heading(line))?;
        Some(Section { labels, has_bullets })
    }
}

/// Parses `==== START logs for container etcd of pod kube-system/etcd-cp1 ====`.
fn of_container(line: &str) -> Option<Labels> {
    let names = line.strip_prefix(START)?.trim_end_matches([' ', '=']);
    let (container, pod) = names.split_once(" of pod ")?;
    let (namespace, pod) = pod.split_once('/').unwrap_or(("", pod));
    Some(Labels {
        namespace: namespace.to_owned(),
        pod: pod.to_owned(),
        container: container.to_owned(),
        ..Labels::default()
    })
}

/// Parses `==> etcd [4f2a] <==` and `==> logs/n1.log <==`.
fn of_title(line: &str) -> Option<Labels> {
    let title = line.strip_prefix("==> ")?.strip_suffix(" <==")?;
    let mut labels = Labels::default();
    match title.split_once(" [") {
        // A container that restarted has another id, and is the same source.
        Some((container, _)) => container.clone_into(&mut labels.container),
        None if title.contains(['.', '/']) => labels.add_path(title),
        None => title.clone_into(&mut labels.container),
    }
    Some(labels)
}

/// Parses the path of a log between two rules: `=== /data/tikv-20160/log/tikv.log ===`.
fn of_heading(line: &str) -> Option<Labels> {
    let path = line.trim_matches(RULES).strip_prefix(' ')?.strip_suffix(' ')?;
    let is_log = path.contains(".log") && !path.contains(' ');
    if !is_log || !line.ends_with(RULES) {
        return None;
    }

    // A directory called `log` does not tell two nodes apart, and the one above it does.
    let mut labels = Labels::default();
    labels.add_path(&path.replace("/log/", "/").replace("/logs/", "/"));
    Some(labels)
}

/// Returns the offset of a section footer that follows a log without a final line break.
pub(super) fn footer_in(line: &str) -> Option<usize> {
    line.ends_with(" ====").then(|| line.find(END)).flatten().filter(|offset| *offset > 0)
}

/// Returns whether `prefix` is the start of a `kubectl cluster-info dump`, or of one of its logs.
/// The logs follow lists of objects, which may take megabytes. `is_whole` says that nothing follows.
pub(crate) fn is_cluster_dump(prefix: &[u8], is_whole: bool) -> bool {
    /// The first list gives its kind within this many bytes.
    const KIND_BYTES: usize = 64;

    let has = |text: &[u8], part: &str| memchr::memmem::find(text, part.as_bytes());
    let is_line_start = |offset: usize| offset == 0 || prefix[offset - 1] == b'\n';
    has(prefix, START).is_some_and(is_line_start)
        || !is_whole && has(&prefix[..prefix.len().min(KIND_BYTES)], "\"NodeList\"").is_some()
}
