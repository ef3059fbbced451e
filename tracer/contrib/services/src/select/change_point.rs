//! Finds the interval of time in which a series is highest.
//!
//! This is the scan statistic for an epidemic change (Levin and Kline, *The cusum test of
//! homogeneity with an application in spontaneous abortion epidemiology*, 1985): the interval with
//! the largest standardised difference between the mean score inside and outside. A coarse grid is
//! searched first, and then each end exactly.

use raftlens_analysis::internal::results::Window;
use raftlens_analysis::internal::tuning::TUNING;

use crate::extract::dataset::Dataset;
use crate::extract::series::Observation;
use crate::normal_distribution::ln_normal_tail;
use crate::tuning::SERVICE_TUNING;

/// Number of cells of the coarse grid.
const GRID: usize = 128;

/// Returns the interval in which the mean score is significantly higher, by at least
/// `least_difference`. A burst at the very start of the input is warm-up, not a change.
pub(crate) fn find_window(
    data: &Dataset,
    observations: &[Observation],
    least_difference: f64,
) -> Option<Window> {
    // One point per request: its start, and the cumulative weight and weighted score.
    let (mut starts_ns, mut sums, mut squares) = (Vec::new(), vec![(0.0, 0.0)], 0.0);
    for of_row in observations.chunk_by(|a, b| a.row == b.row) {
        let score =
            of_row.iter().map(|observation| observation.score).sum::<f64>() / of_row.len() as f64;
        let (weight, (weights, scores)) = (of_row[0].weight, *sums.last()?);
        starts_ns.push(data.row(of_row[0].row).start_ns);
        sums.push((weights + weight, scores + weight * score));
        squares += weight * score * score;
    }
    let (count, least) = (starts_ns.len(), SERVICE_TUNING.min_window_requests);
    let (weight, score) = sums[count];
    // Returns the between-group sum of squares, and the difference of the means.
    let contrast = |(from, to): (usize, usize)| {
        let (inside, inside_score) = (sums[to].0 - sums[from].0, sums[to].1 - sums[from].1);
        let difference = inside_score / inside - (score - inside_score) / (weight - inside);
        (difference.max(0.0).powi(2) * inside * (weight - inside) / weight, difference)
    };
    let best = |intervals: &mut dyn Iterator<Item = (usize, usize)>| {
        let valid =
            intervals.filter(|(from, to)| (from + least..=from + count - least).contains(to));
        valid.max_by(|a, b| contrast(*a).0.total_cmp(&contrast(*b).0))
    };
    if count < 2 * least {
        return None;
    }
    let grid = || (0..=GRID).map(|cell| cell * count / GRID);
    let (mut from, mut to) = best(&mut grid().flat_map(|from| grid().map(move |to| (from, to))))?;
    for _ in 0..2 {
        from = best(&mut (0..to).map(|from| (from, to)))?.0;
        to = best(&mut (from..=count).map(|to| (from, to)))?.1;
    }
    let (between, difference) = contrast((from, to));
    // Scores that are all equal differ by rounding alone.
    let within = (squares - score * score / weight - between).max(weight * 1e-9);
    let z_score = (between / within * count as f64).sqrt();
    let ln_p_value = ln_normal_tail(z_score) + ((GRID * GRID / 2) as f64).ln();
    let until_ns = (to + least <= count).then(|| starts_ns[to - 1]);
    let window = Window { since_ns: starts_ns[from], until_ns };
    let is_warm_up = from < TUNING.min_requests && (window.is_burst() || until_ns.is_none());
    (difference >= least_difference && ln_p_value < SERVICE_TUNING.strict_alpha.ln() && !is_warm_up)
        .then_some(window)
}
