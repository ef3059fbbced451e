//! Reads the name of a node or a container from the path of a log file.

use super::Labels;

/// Endings of a file name: extensions, and the marks of the log of a container's earlier run.
const ENDINGS: [&str; 9] =
    [".gz", ".zst", ".log", ".txt", ".json", ".previous", "-previous", "_previous", "-exited"];
/// File names that say nothing, so that the directory alone names the node.
pub(crate) const ANONYMOUS: [&str; 3] = ["logs", "current", "previous"];

/// Splits a path into the stem of its file name and its directories, the innermost first.
pub(crate) fn split(path: &str) -> (&str, Vec<&str>) {
    let mut parts = path.rsplit('/');
    let stem = stem_of(parts.next().unwrap_or(path));
    (stem, parts.filter(|part| !matches!(*part, "" | "." | "..")).collect())
}

/// Returns the pod in a path, or else the directories at `levels` and the stem.
pub(crate) fn node_at(path: &str, levels: &[usize]) -> String {
    if let Some(labels) = Labels::of_pod_path(path) {
        return labels.pod;
    }

    let (stem, directories) = split(path);
    let mut parts: Vec<&str> =
        levels.iter().rev().filter_map(|level| directories.get(*level).copied()).collect();
    if parts.is_empty() || !ANONYMOUS.contains(&stem) {
        parts.push(stem);
    }
    parts.join("/")
}

/// Returns the container that a path names, or the API server after which a file is called.
pub(crate) fn container_of(path: &str) -> String {
    let word = split(path).0.split('_').next().filter(|word| word.ends_with("apiserver"));
    let of_pod = Labels::of_pod_path(path).map(|labels| labels.container);
    of_pod.unwrap_or_else(|| word.unwrap_or_default().to_owned())
}

/// Derives the node name from a file path alone.
pub(crate) fn node_of(path: &str) -> String {
    node_at(path, &[0])
}

/// Strips the extensions and the rotation number or timestamp from a file name.
fn stem_of(file: &str) -> &str {
    let mut stem = file;
    loop {
        let shorter =
            ENDINGS.into_iter().find_map(|ending| stem.strip_suffix(ending)).or_else(|| {
                let (before, ending) = stem.rsplit_once('.')?;
                let is_number = ending.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
                (is_number && before.contains(".log")).then_some(before)
            });
        match shorter.filter(|stem| !stem.is_empty()) {
            Some(shorter) => stem = shorter,
            None => return without_rotation_time(stem),
        }
    }
}

/// Strips the time that lumberjack, the log rotation of etcd, TiDB and PD, puts before the extension.
fn without_rotation_time(stem: &str) -> &str {
    const PATTERN: &[u8] = b"-0000-00-00T00-00-00.000";
    let fits = |(byte, expected): (u8, &u8)| {
        byte == *expected || *expected == b'0' && byte.is_ascii_digit()
    };
    match stem.split_at_checked(stem.len().saturating_sub(PATTERN.len())) {
        Some((name, time)) if !name.is_empty() && time.bytes().zip(PATTERN).all(fits) => name,
        _ => stem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_called_after_its_node() {
        for (path, node) in [
            ("n1.log", "n1"),
            ("./n1.log.2.gz", "n1"),
            ("tidb-slow-2026-03-14T07-20-00.125.log.gz", "tidb-slow"),
            ("n1/etcd.log", "n1/etcd"),
            ("n1/etcd.log.20260314-072000.gz", "n1/etcd"),
            ("mg/namespaces/openshift-etcd/pods/etcd-kiwi/etcd/etcd/logs/current.log", "etcd-kiwi"),
            ("/var/log/pods/kube-system_etcd-kiwi_7f/etcd/0.log", "etcd-kiwi"),
        ] {
            assert_eq!(node_of(path), node, "{path}");
        }
    }
}
