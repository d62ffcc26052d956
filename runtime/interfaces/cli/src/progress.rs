//! The progress of long work, shown on stderr if that is a terminal.

use std::io::{IsTerminal, Write, stderr};
use std::time::{Duration, Instant};

const SHOW_INTERVAL: Duration = Duration::from_millis(200);

/// Returns a bar with the share of work that is done, and the time to go.
pub fn bar(done: f64, seconds_left: Option<u64>) -> String {
    const WIDTH: usize = 10;
    let full = ((done * WIDTH as f64) as usize).min(WIDTH);
    let left = seconds_left.map_or_else(String::new, |left| match left {
        0..=119 => format!(", {left} s to go"),
        _ => format!(", {} min to go", left.div_ceil(60)),
    });
    let (hashes, dashes) = ("#".repeat(full), "-".repeat(WIDTH - full));
    format!("[{hashes}{dashes}] {:.0} %{left}", done * 100.0)
}

/// A line on the terminal that is overwritten, and cleared at the end.
#[derive(Debug)]
pub struct Progress {
    label: &'static str,
    is_terminal: bool,
    /// When it was last updated.
    shown: Instant,
    is_shown: bool,
}

impl Progress {
    /// Returns a line that appears if the work takes longer than the interval.
    pub fn new(label: &'static str) -> Self {
        let (is_terminal, shown) = (stderr().is_terminal(), Instant::now());
        Self { label, is_terminal, shown, is_shown: false }
    }

    /// Shows the index that the work has reached.
    pub fn at(&mut self, index: u64) {
        let label = self.label;
        self.show(|| format!("{label}: index {index}"));
    }

    /// Shows how much of the work is done, from 0 to 1, and for how many seconds it still takes.
    pub fn share(&mut self, done: f64, seconds_left: Option<u64>) {
        let label = self.label;
        self.show(|| format!("{label} {}", bar(done, seconds_left)));
    }

    /// Shows any line, if one is due.
    pub fn show(&mut self, line: impl FnOnce() -> String) {
        if self.is_terminal && self.shown.elapsed() >= SHOW_INTERVAL {
            drop(write!(stderr(), "\r\x1b[K{}", line()));
            (self.shown, self.is_shown) = (Instant::now(), true);
        }
    }

    /// Clears the line, before something else is printed.
    pub fn clear(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            drop(write!(stderr(), "\r\x1b[K"));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_tells_the_share_and_the_time() {
        assert_eq!(bar(0.0, None), "[----------] 0 %");
        assert_eq!(bar(0.549, Some(90)), "[#####-----] 55 %, 90 s to go");
        assert_eq!(bar(1.0, Some(121)), "[##########] 100 %, 3 min to go");
    }
}
