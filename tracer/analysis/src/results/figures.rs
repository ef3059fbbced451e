//! Formats the figures of a report: counts, percentages, durations, times and trace IDs.

use std::cmp::Reverse;

use raftlens_model::TraceId;

pub(crate) use raftlens_model::internal::duration::write_duration as duration;

const NS_PER_S: u64 = 1_000_000_000;
const S_PER_DAY: u64 = 86_400;

/// A count with its noun: `1 read`, `2 reads`, `3 retries`, `4 processes`.
pub fn count<N: TryInto<u64>>(count: N, noun: &str) -> String {
    let count = count.try_into().unwrap_or(u64::MAX);
    let is_consonant_y = |stem: &&str| !stem.ends_with(['a', 'e', 'o', 'u']);
    match noun.strip_suffix('y').filter(is_consonant_y) {
        _ if count == 1 => format!("1 {noun}"),
        Some(stem) => format!("{count} {stem}ies"),
        None if noun.ends_with(['s', 'x']) || noun.ends_with("ch") => format!("{count} {noun}es"),
        None => format!("{count} {noun}s"),
    }
}

/// A fraction as a whole percentage. Only none is `0%` and only all is `100%`.
pub fn percent(fraction: f64) -> String {
    // The sum of no floats is -0.0, and adding zero removes that sign.
    match fraction * 100.0 + 0.0 {
        percent if percent > 0.0 && percent < 0.5 => "<1%".to_owned(),
        percent if (99.5..100.0).contains(&percent) => ">99%".to_owned(),
        percent if percent.is_finite() => format!("{percent:.0}%"),
        _ => "-".to_owned(),
    }
}

/// `part` as a percentage of `whole`.
pub fn share(part: impl Into<u128>, whole: impl Into<u128>) -> String {
    percent(part.into() as f64 / whole.into().max(1) as f64)
}

/// Divides `total` in proportion to `weights` by the largest remainder method, so that the parts add up
/// to it. They are all zero if the weights are.
pub fn apportion(weights: &[u64], total: u64) -> Vec<u64> {
    let sum: u128 = weights.iter().copied().map(u128::from).sum();
    if sum == 0 {
        return vec![0; weights.len()];
    }

    let scaled = |at: usize| u128::from(weights[at]) * u128::from(total);
    let mut parts: Vec<u64> = (0..weights.len()).map(|at| (scaled(at) / sum) as u64).collect();
    let missing = total - parts.iter().sum::<u64>();

    let mut by_remainder: Vec<usize> = (0..weights.len()).collect();
    by_remainder.sort_by_key(|at| Reverse(scaled(*at) % sum));
    by_remainder.into_iter().take(missing as usize).for_each(|at| parts[at] += 1);
    parts
}

/// Returns whole percentages that add up to 100. Each is rounded by itself, so that equal parts are
/// equal, if the last part can take up the error; that is usually the rest.
pub fn percents(parts: &[u64]) -> Vec<u64> {
    let sum: f64 = parts.iter().map(|part| *part as f64).sum();
    let exact = |part: &u64| *part as f64 / sum * 100.0;
    let Some(last) = parts.iter().rposition(|part| *part > 0) else { return vec![0; parts.len()] };

    let mut rounded: Vec<u64> = parts.iter().map(|part| exact(part).round() as u64).collect();
    match 100_u64.checked_sub(rounded[..last].iter().sum()) {
        Some(rest) if (rest as f64 - exact(&parts[last])).abs() <= 1.5 => rounded[last] = rest,
        _ => return apportion(parts, 100),
    }
    rounded
}

/// A percentage from [`percents`]. `part` is what it stands for, which tells `<1%` from `0%`.
pub fn whole_percent(percent: u64, part: u64) -> String {
    if percent == 0 && part > 0 { "<1%".to_owned() } else { format!("{percent}%") }
}

/// Two durations and their relative change: `159 ms -> 247 ms (+55%)`.
pub(crate) fn change(before_ns: u64, after_ns: u64) -> String {
    let (before, after) = (duration(before_ns), duration(after_ns));
    if before_ns == 0 {
        return format!("{before} -> {after}");
    }
    let percent = (after_ns as f64 / before_ns as f64 - 1.0) * 100.0;
    format!("{before} -> {after} ({percent:+.0}%)")
}

/// The time of day of a Unix time, in UTC: `19:53:27`.
pub fn time_of_day(epoch_ns: u64) -> String {
    let second = epoch_ns / NS_PER_S % S_PER_DAY;
    format!("{:02}:{:02}:{:02}", second / 3_600, second / 60 % 60, second % 60)
}

/// The time of day with milliseconds: `02:15:45.974`.
pub fn time_of_day_ms(epoch_ns: u64) -> String {
    format!("{}.{:03}", time_of_day(epoch_ns), epoch_ns % NS_PER_S / 1_000_000)
}

/// The date of a Unix time, in UTC: `2026-08-09`.
pub fn date(epoch_ns: u64) -> String {
    // Every `u64` of nanoseconds is in jiff's range.
    let timestamp = jiff::Timestamp::from_nanosecond(epoch_ns.into()).unwrap_or_default();
    jiff::tz::Offset::UTC.to_datetime(timestamp).date().to_string()
}

/// A time range: `19:52:59-19:53:39 UTC`. It has dates only if it crosses midnight.
pub fn time_range(from_ns: u64, to_ns: u64) -> String {
    let (from, to) = (time_of_day(from_ns), time_of_day(to_ns));
    match (date(from_ns), date(to_ns)) {
        (first, last) if first != last => format!("{first} {from} to {last} {to} UTC"),
        _ if from == to => format!("{from} UTC"),
        _ => format!("{from}-{to} UTC"),
    }
}

/// The same with milliseconds, if whole seconds would be off by a tenth: `19:52:59.700-19:52:59.904 UTC`.
pub(crate) fn precise_time_range(from_ns: u64, to_ns: u64) -> String {
    if to_ns.saturating_sub(from_ns) >= 10 * NS_PER_S || date(from_ns) != date(to_ns) {
        return time_range(from_ns, to_ns);
    }

    match (time_of_day_ms(from_ns), time_of_day_ms(to_ns)) {
        (from, to) if from == to => format!("{from} UTC"),
        (from, to) => format!("{from}-{to} UTC"),
    }
}

/// A time range that always has its date: `2026-08-09 02:14:00-02:15:46 UTC`.
pub fn dated_time_range(from_ns: u64, to_ns: u64) -> String {
    match date(from_ns) {
        day if day == date(to_ns) => format!("{day} {}", time_range(from_ns, to_ns)),
        _ => time_range(from_ns, to_ns),
    }
}

/// A trace ID without the leading zeros of a 64-bit ID or a counter. It is not shortened further,
/// because a prefix can be a timestamp or a constant, and the input may be too large to check.
pub fn short_id(id: TraceId) -> String {
    match id.0 {
        counter if counter >> 32 == 0 => format!("{counter:08x}"),
        half if half >> 64 == 0 => format!("{half:016x}"),
        _ => id.to_string(),
    }
}

/// Writes a figure of the baseline and of the input, as in `5.48 ms -> 112 ms`.
pub fn compared(before: Option<String>, now: String) -> String {
    format!("{} -> {now}", before.as_deref().unwrap_or("none"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plurals() {
        let written = [(1, "read"), (0, "read"), (2, "retry"), (2, "delay"), (2, "process")];
        let expected = ["1 read", "0 reads", "2 retries", "2 delays", "2 processes"];
        assert_eq!(written.map(|(n, noun): (u64, _)| count(n, noun)), expected);
    }

    #[test]
    fn percentages_do_not_round_to_none_or_all() {
        assert_eq!(
            [0.0, 0.001, 0.344, 0.999, 1.0].map(percent),
            ["0%", "<1%", "34%", ">99%", "100%"]
        );
        assert_eq!(change(159_000_000, 247_000_000), "159 ms -> 247 ms (+55%)");
    }

    #[test]
    fn time_ranges() {
        let leap_day = 1_709_251_190 * NS_PER_S;
        let range = |seconds: u64| dated_time_range(leap_day, leap_day + seconds * NS_PER_S);
        assert_eq!(range(0), "2024-02-29 23:59:50 UTC");
        assert_eq!(range(9), "2024-02-29 23:59:50-23:59:59 UTC");
        assert_eq!(range(10), "2024-02-29 23:59:50 to 2024-03-01 00:00:00 UTC");
    }

    #[test]
    fn only_leading_zeros_of_an_id_are_omitted() {
        assert_eq!(
            short_id(TraceId(0x4bf9_2f35_77b3_4da6_a3ce_929d_0e0e_4736)),
            "4bf92f3577b34da6a3ce929d0e0e4736"
        );
        assert_eq!(short_id(TraceId(0x0a1b_2c3d_4e5f_6071)), "0a1b2c3d4e5f6071");
        assert_eq!(short_id(TraceId(0xde87)), "0000de87");
        assert_eq!(short_id(TraceId(0xabcd_0000_0000_0007)), "abcd000000000007");
    }
}
