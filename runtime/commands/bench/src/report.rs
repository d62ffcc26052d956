//! The output of a bench: a line for each figure as soon as it is known, and the progress meanwhile.

use super::latency::{Latencies, Load};
use super::machine;
use serde_json::json;
use std::path::Path;
use synod_cli::{Failure, Out, Progress};

/// Prints figures to stdout and progress to a terminal's stderr.
pub struct Report {
    out: Out,
    bench: String,
    progress: Progress,
}

impl Report {
    pub(crate) fn new(out: Out, bench: &str) -> Self {
        Self { out, bench: bench.to_owned(), progress: Progress::new("") }
    }

    /// Prints the machine and its load, which influences all figures.
    pub(crate) fn machine(&mut self, folder: &Path) -> Result<(), Failure> {
        self.setting("machine", &machine::describe(folder))
    }

    /// Prints a condition under which the next figures are measured.
    pub(crate) fn setting(&mut self, name: &str, text: &str) -> Result<(), Failure> {
        self.progress.clear();
        if self.out.is_json() {
            return self.out.json(&json!({ "bench": self.bench, name: text }));
        }
        self.out.line(format_args!("{name}: {text}"))
    }

    /// Prints a number and its unit.
    pub fn figure(&mut self, name: &str, value: f64, unit: &str) -> Result<(), Failure> {
        self.progress.clear();
        if self.out.is_json() {
            let figure =
                json!({ "bench": self.bench, "figure": name, "value": value, "unit": unit });
            return self.out.json(&figure);
        }
        let value = short(value);
        self.out.line(format_args!("{name:<58} {value:>10} {unit}"))
    }

    /// Prints percentiles and a histogram.
    pub fn latencies(&mut self, name: &str, of: &mut Latencies) -> Result<(), Failure> {
        self.progress.clear();
        if self.out.is_json() {
            let times = of.json();
            let figure =
                json!({ "bench": self.bench, "figure": name, "unit": "µs", "times": times });
            return self.out.json(&figure);
        }
        self.out.line(format_args!("{name}, {} times: {}", of.count(), of.line()))?;
        of.bars().iter().try_for_each(|bar| self.out.line(format_args!("    {bar}")))
    }

    /// Prints the latencies and the rate of one load.
    pub(crate) fn load(&mut self, name: &str, mut of: Load, unit: &str) -> Result<(), Failure> {
        self.latencies(name, &mut of.latencies)?;
        self.figure(name, of.rate, unit)
    }

    /// Shows the progress on a terminal.
    pub(crate) fn progress(&mut self, what: &str, done: u64, of: u64) {
        self.progress.show(|| format!("{what}: {} %", done * 100 / of.max(1)));
    }
}

/// Formats a number with about three significant digits.
fn short(value: f64) -> String {
    let places = match value.abs() {
        size if size >= 100.0 => 0,
        size if size >= 10.0 => 1,
        _ => 2,
    };
    format!("{value:.places$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short() {
        assert_eq!(short(123_456.7), "123457");
        assert_eq!(short(12.34), "12.3");
        assert_eq!(short(1.234), "1.23");
        assert_eq!(short(f64::NAN), "NaN");
    }
}
