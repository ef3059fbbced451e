//! Names a node after its file, where neither its lines nor their envelopes name it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use raftlens_formats::internal::format::{FILE, IN_ARCHIVE, INSTANCE, text};
use raftlens_model::conventions::is_of_log;
use raftlens_model::{Attribute, Resource, TraceSet, Value, find};

use crate::readers::envelope::Labels;
use crate::readers::envelope::paths::{ANONYMOUS, node_at, node_of, split};
use crate::readers::messages::services::KUBERNETES_CLIENT;
use crate::readers::records::details::{FILE_NODE, LABEL};

/// Records the log file that `traces` were read from, so that evidence can cite it. A node that
/// does not log its name is named after the file and, since many files are called `etcd.log`, after
/// its directory. Traces that are not from a log are unchanged.
pub fn name_file(traces: &mut TraceSet, name: &str) {
    NodeNames::default().name_file(traces, name);
}

/// The node names of files that are read together. A name has only those directories that tell
/// files of the same name apart, and so does not depend on how the path was written.
#[derive(Clone, Debug, Default)]
pub struct NodeNames(BTreeMap<String, String>);

impl NodeNames {
    /// Names files on disk.
    pub fn of_files(paths: impl IntoIterator<Item = String>) -> NodeNames {
        let with_full_path = |path: String| {
            let file = Path::new(&path);
            let directory = Path::new(".").join(file.parent().unwrap_or(file)).canonicalize().ok();
            let full =
                directory.zip(file.file_name()).map(|(directory, name)| directory.join(name));
            let full = full.map_or(path.clone(), |full| full.to_string_lossy().replace('\\', "/"));
            (path, full)
        };
        NodeNames::new(paths.into_iter().map(with_full_path).collect())
    }

    /// Names the members of an archive, whose files are called [`IN_ARCHIVE`] and their path.
    pub(crate) fn of_members<'a>(paths: impl Iterator<Item = &'a str>) -> NodeNames {
        let files = paths.map(|path| (format!("{IN_ARCHIVE}{path}"), path.to_owned()));
        let mut names = NodeNames::new(files.collect());
        for (_, name) in names.0.iter_mut().filter(|(path, _)| Labels::of_pod_path(path).is_none())
        {
            name.insert_str(0, IN_ARCHIVE);
        }
        names
    }

    /// Names files, each given as it is called and with its full path.
    fn new(files: Vec<(String, String)>) -> NodeNames {
        let mut by_stem: BTreeMap<&str, BTreeSet<Vec<&str>>> = BTreeMap::new();
        for (stem, directories) in files.iter().map(|(_, full)| split(full)) {
            by_stem.entry(stem).or_default().insert(directories);
        }

        // If any file needs its directory, all get theirs, which pairs a log with the metrics beside it.
        let has_directories = by_stem.values().any(|directories| directories.len() > 1);
        let levels_of = |(stem, directories): (&&str, &BTreeSet<Vec<&str>>)| match directories.len()
        {
            1 if has_directories || ANONYMOUS.contains(stem) => vec![0],
            _ => telling_levels(directories),
        };
        let levels: BTreeMap<&str, Vec<usize>> =
            by_stem.iter().map(|entry| (*entry.0, levels_of(entry))).collect();

        let name = |full: &str| node_at(full, levels.get(split(full).0).map_or(&[], Vec::as_slice));
        NodeNames(files.iter().map(|(path, full)| (path.clone(), name(full))).collect())
    }

    /// Like [`name_file`], with the node name of one of these files.
    pub fn name_file(&self, traces: &mut TraceSet, file: &str) {
        for resource in traces.resources.iter_mut().filter(|resource| is_of_log(resource)) {
            if find(&resource.attributes, FILE).is_some() {
                self.name_archive(resource, file);
                continue;
            }

            let pod = Labels::of_pod_path(file);
            let node = match &pod {
                // A sidecar is not the server after which its pod is named.
                Some(Labels { pod, container, .. })
                    if resource.service_name() == Some(KUBERNETES_CLIENT)
                        && !pod.contains(&**container) =>
                {
                    format!("{pod}/{container}")
                }
                _ => self.0.get(file).cloned().unwrap_or_else(|| node_of(file)),
            };
            if find(&resource.attributes, INSTANCE).is_none() {
                resource.attributes.push(text(INSTANCE, &*node));
            }
            if find(&resource.attributes, LABEL).is_none() && pod.is_some() {
                resource.attributes.push(text(LABEL, &*node));
            }
            resource.attributes.extend([text(FILE, file), text(FILE_NODE, node)]);
        }
    }

    /// Puts the name of the archive into the file name of one of its members and, unless the archive
    /// is the only input, into the node name.
    fn name_archive(&self, resource: &mut Resource, path: &str) {
        let is_only_input = self.0.len() == 1;
        for Attribute { key, value } in &mut resource.attributes {
            let Some(member) = value.as_str().and_then(|text| text.strip_prefix(IN_ARCHIVE)) else {
                continue;
            };
            let name = match &**key {
                FILE => format!("{path}/{member}"),
                _ if is_only_input => member.to_owned(),
                _ => format!("{}/{member}", path.rsplit('/').next().unwrap_or(path)),
            };
            *value = Value::Str(name.into());
        }
    }
}

/// Returns the innermost levels at which some directories differ, until they tell all of them apart.
fn telling_levels(directories: &BTreeSet<Vec<&str>>) -> Vec<usize> {
    let depth = directories.iter().map(Vec::len).max().unwrap_or(0);
    let distinct = |levels: usize| {
        let starts = directories.iter().map(|parts| &parts[..parts.len().min(levels)]);
        starts.collect::<BTreeSet<_>>().len()
    };
    (0..depth).filter(|level| distinct(level + 1) > distinct(*level)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_only_the_directories_that_tell_files_apart() {
        let names = |paths: &[&str]| {
            let files = paths.iter().map(|path| (path.to_string(), path.to_string()));
            NodeNames::new(files.collect()).0.into_values().collect::<Vec<_>>()
        };

        assert_eq!(names(&["/x/n1.log", "/x/n1.log.1", "/y/n2.log"]), ["n1", "n1", "n2"]);
        assert_eq!(names(&["/x/a/var/etcd.log", "/x/b/var/etcd.log"]), ["a/etcd", "b/etcd"]);
        assert_eq!(names(&["/x/etcd-a/logs.txt", "/x/etcd-b/logs.txt"]), ["etcd-a", "etcd-b"]);
    }
}
