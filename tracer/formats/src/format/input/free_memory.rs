//! Estimates the memory available to this process, from the files in which Linux reports it.
//!
//! An allocation beyond that kills the process without a message and, on a machine with swap, takes
//! everything else down with it.

/// Returns the available memory in megabytes, if it is known and too low to continue with `spans`
/// buffered spans.
pub(crate) fn low_memory_mb(spans: usize) -> Option<u64> {
    is_insufficient(spans, free_bytes(&|path| std::fs::read_to_string(path).ok()))
}

fn is_insufficient(spans: usize, free_bytes: Option<u64>) -> Option<u64> {
    /// Extra bytes that a span needs while it is built, moved or compared.
    const BYTES_OF_SPAN: u64 = 500;
    free_bytes.filter(|free| spans as u64 * BYTES_OF_SPAN > *free).map(|free| free >> 20)
}

/// Returns the bytes available to this process, or `None` if unknown. `read` returns a file's
/// content.
fn free_bytes(read: &dyn Fn(&str) -> Option<String>) -> Option<u64> {
    [free_system_bytes(read), free_address_space_bytes(read), free_cgroup_bytes(read)]
        .into_iter()
        .flatten()
        .min()
}

fn free_system_bytes(read: &dyn Fn(&str) -> Option<String>) -> Option<u64> {
    let text = read("/proc/meminfo")?;
    let kilobytes = |name| field(&text, name);
    Some((kilobytes("MemAvailable:")? + kilobytes("SwapFree:").unwrap_or(0)) << 10)
}

/// Returns the address space left under `ulimit -v`.
fn free_address_space_bytes(read: &dyn Fn(&str) -> Option<String>) -> Option<u64> {
    let limit = field(&read("/proc/self/limits")?, "Max address space")?;
    let used = field(&read("/proc/self/status")?, "VmSize:")? << 10;
    Some(limit.saturating_sub(used))
}

/// Returns the memory left under the container's limit, for either cgroup version.
fn free_cgroup_bytes(read: &dyn Fn(&str) -> Option<String>) -> Option<u64> {
    /// For each cgroup version: the mount point, and the names of the limit, the usage and the
    /// reclaimable page cache counters.
    const VERSIONS: [[&str; 5]; 2] = [
        ["/sys/fs/cgroup", "memory.max", "memory.current", "inactive_file ", "active_file "],
        [
            "/sys/fs/cgroup/memory",
            "memory.limit_in_bytes",
            "memory.usage_in_bytes",
            "total_inactive_file ",
            "total_active_file ",
        ],
    ];
    let groups = read("/proc/self/cgroup")?;
    let left = groups.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':');
        let (number, controllers, path) = (parts.next()?, parts.next()?, parts.next()?);
        let version = match controllers.split(',').any(|controller| controller == "memory") {
            true => 1,
            false if number == "0" => 0,
            false => return None,
        };
        let [root, limit, used, files @ ..] = VERSIONS[version];
        // Inside a container, its own cgroup is the root.
        [path.trim_end_matches('/'), ""].into_iter().find_map(|path| {
            let number = |name| read(&format!("{root}{path}/{name}"))?.trim().parse::<u64>().ok();
            let stat = read(&format!("{root}{path}/memory.stat")).unwrap_or_default();
            let of_files = files.iter().filter_map(|name| field(&stat, name)).sum();
            let used = number(used)?.saturating_sub(of_files);
            Some(number(limit)?.saturating_sub(used))
        })
    });
    left.min()
}

/// Returns the number on the line that starts with `name`.
fn field(text: &str, name: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn free(files: &[(&str, &str)]) -> Option<u64> {
        free_bytes(&|path| {
            files.iter().find(|(name, _)| *name == path).map(|(_, text)| (*text).to_owned())
        })
    }

    #[test]
    fn low_memory_is_reported_early() {
        assert_eq!(is_insufficient(1_000_000, None), None, "nobody knows");
        assert_eq!(is_insufficient(1_000_000, Some(1 << 30)), None);
        assert_eq!(is_insufficient(1_000_000, Some(100 << 20)), Some(100));
    }

    #[test]
    fn the_lowest_limit_applies() {
        const MACHINE: (&str, &str) =
            ("/proc/meminfo", "MemTotal: 64 kB\nMemAvailable:   32 kB\nSwapFree:  8 kB\n");
        const UNLIMITED: (&str, &str) = (
            "/proc/self/limits",
            "Limit Soft\nMax address space         unlimited            unlimited bytes\n",
        );
        const STATUS: (&str, &str) = ("/proc/self/status", "Name: a\nVmSize:\t  4 kB\n");
        assert_eq!(free(&[]), None);
        assert_eq!(free(&[MACHINE, UNLIMITED, STATUS]), Some(40 << 10));
        let limited = ("/proc/self/limits", "Max address space         10240     10240 bytes\n");
        assert_eq!(free(&[MACHINE, limited, STATUS]), Some(6 << 10));
        let version_2 = [
            ("/proc/self/cgroup", "0::/app\n"),
            ("/sys/fs/cgroup/app/memory.max", "9000\n"),
            ("/sys/fs/cgroup/app/memory.current", "5000\n"),
            ("/sys/fs/cgroup/app/memory.stat", "anon 4000\ninactive_file 400\nactive_file 600\n"),
        ];
        assert_eq!(free(&[&[MACHINE][..], &version_2].concat()), Some(5_000));
        let version_1 = [
            ("/proc/self/cgroup", "4:cpu,memory:/docker/a1\n0::/\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9000\n"),
            ("/sys/fs/cgroup/memory/memory.usage_in_bytes", "5000\n"),
        ];
        assert_eq!(free(&[&[MACHINE][..], &version_1].concat()), Some(4_000));
    }
}
