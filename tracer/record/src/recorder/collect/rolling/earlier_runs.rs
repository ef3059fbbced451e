//! Decides which earlier runs of a process keep their recordings, so that a crash loop spares its cause.
//!
//! A process cannot tell whether its predecessor crashed: a panic exits as a success does, and SIGTERM
//! kills as a crash does. So it goes by time. Runs that end within [`LOOP_INTERVAL`] of each other form a
//! series. A run displaces the oldest one from before its series. If there is none, it displaces its own
//! predecessor, and so the first two runs of the series stay. The first crash is in the second of them if
//! the first was stopped for an upgrade.
//!
//! The times of the kept runs do not show where the series began, because runs between them are gone. So a
//! file has the number of kept runs that are older than the series.

use std::path::Path;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use raftlens_formats::internal::export::ignore_missing;

/// The number of earlier runs that are kept: the first two of a crash loop, and its latest.
const EARLIER_RUNS: usize = 3;
/// The longest cycle of a crash loop in Kubernetes: it waits up to 5 minutes before a restart, and
/// takes a run of 10 minutes for a recovery.
const LOOP_INTERVAL: Duration = Duration::from_secs(15 * 60);

/// The recordings of a process by their age: 0 is the latest run, and 1 the one before it.
pub trait Runs {
    /// Returns the time of the last write of a run; `None` if there is no such run.
    fn last_write(&self, age: usize) -> Option<SystemTime>;

    /// Deletes the files of a run.
    fn remove(&self, age: usize) -> io::Result<()>;

    /// Gives a run the next higher age, which no run has.
    fn shift(&self, age: usize) -> io::Result<()>;

    /// Frees the age 0 for a new run. `counter` is the file that marks where the series began.
    fn rotate(&self, counter: &Path) -> io::Result<()> {
        // A run that wrote no file displaces none.
        let Some(latest) = self.last_write(0) else { return Ok(()) };

        // Stopping at a gap makes it safe to repeat a rotation that failed halfway.
        let free = (1..=EARLIER_RUNS).find(|age| self.last_write(*age).is_none());
        let kept = (1..=EARLIER_RUNS).filter(|age| self.last_write(*age).is_some()).count();

        let interval = self.last_write(1).and_then(|before| latest.duration_since(before).ok());
        let begins_series = interval.is_some_and(|interval| interval > LOOP_INTERVAL);
        let older = if begins_series { kept } else { read_count(counter).min(kept) };

        let (vacated, older) = match free {
            Some(age) => (age, older),
            None if older > 0 => (EARLIER_RUNS, older - 1),
            None => (1, 0),
        };

        // The count goes first, so that an interruption leaves it too low, which deletes no early run.
        write_count(counter, older)?;
        if free.is_none() {
            self.remove(vacated)?;
        }
        (0..vacated).rev().try_for_each(|age| self.shift(age))
    }
}

fn read_count(counter: &Path) -> usize {
    fs::read_to_string(counter).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Stores a count. No file means 0, which a full disk can store too.
fn write_count(counter: &Path, count: usize) -> io::Result<()> {
    if count > 0 && fs::write(counter, count.to_string()).is_ok() {
        return Ok(());
    }
    ignore_missing(fs::remove_file(counter))
}

#[cfg(all(test, not(miri)))]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// The minute in which each run ended.
    #[derive(Default)]
    struct Minutes(RefCell<[Option<u64>; EARLIER_RUNS + 1]>);

    impl Runs for Minutes {
        fn last_write(&self, age: usize) -> Option<SystemTime> {
            Some(SystemTime::UNIX_EPOCH + Duration::from_secs(60 * self.0.borrow()[age]?))
        }

        fn remove(&self, age: usize) -> io::Result<()> {
            self.0.borrow_mut()[age] = None;
            Ok(())
        }

        fn shift(&self, age: usize) -> io::Result<()> {
            assert_eq!(self.0.borrow()[age + 1], None);
            self.0.borrow_mut().swap(age, age + 1);
            Ok(())
        }
    }

    #[test]
    fn a_crash_loop_keeps_its_first_two_runs_and_its_latest() {
        for (ends, expected) in [
            (&[0, 100, 200, 300, 400][..], [400, 300, 200]),
            (&[0, 1, 2, 3, 4], [4, 1, 0]),
            // The loop outlasts the interval, and follows long runs.
            (&[0, 100, 200, 300, 305, 310, 315, 320, 325, 330, 335], [335, 305, 300]),
            // It follows another loop.
            (&[0, 1, 2, 3, 500, 501, 502, 503, 504], [504, 501, 500]),
        ] {
            let (directory, runs) = (tempfile::tempdir().unwrap(), Minutes::default());
            for end in ends {
                runs.0.borrow_mut()[0] = Some(*end);
                runs.rotate(&directory.path().join("counter")).unwrap();
            }
            assert_eq!(runs.0.borrow()[1..], expected.map(Some), "{ends:?}");
        }
    }
}
