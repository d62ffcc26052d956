//! Tables with aligned columns.

use crate::global::Verdict;
use crate::{Failure, Out};
use serde::Serialize;

/// The width up to which all columns are printed.
const WIDTH: usize = 80;

/// Rows of text. Each column is as wide as its widest cell. If a line would be longer than 80 characters, columns that
/// hold nothing but 0 and `-` are left out.
#[derive(Debug)]
pub struct Table {
    rows: Vec<Vec<String>>,
    /// Whether each row is highlighted.
    highlighted: Vec<bool>,
}

impl Table {
    /// Returns a table without rows.
    pub fn new<const N: usize>(header: [&str; N]) -> Self {
        Self { rows: vec![header.map(str::to_owned).to_vec()], highlighted: vec![false] }
    }

    /// Adds a row.
    pub fn row<const N: usize>(&mut self, row: [String; N]) {
        self.highlighted_row(false, row);
    }

    /// Adds a row that is highlighted on a terminal if the flag is set.
    pub fn highlighted_row<const N: usize>(&mut self, is_highlighted: bool, row: [String; N]) {
        self.rows.push(row.to_vec());
        self.highlighted.push(is_highlighted);
    }

    /// Whether it has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.len() == 1
    }

    /// Prints the table, without rows nothing.
    pub fn print(&self, out: &mut Out) -> Result<(), Failure> {
        if !self.is_empty() {
            for (n, line) in self.lines().into_iter().enumerate() {
                let line = match (n, self.highlighted[n]) {
                    (0, _) => out.bold(&line),
                    (_, true) => out.highlighted(&line),
                    _ => line,
                };
                out.line(line)?;
            }
        }
        Ok(())
    }

    /// Ends a verb with its answer: what the table is made of with `--json`, and otherwise the table.
    pub fn answer(&self, values: &[impl Serialize], out: &mut Out) -> Result<Verdict, Failure> {
        match out.is_json() {
            true => values.iter().try_for_each(|value| out.json(value))?,
            false => self.print(out)?,
        }
        Ok(Verdict::Yes)
    }

    fn lines(&self) -> Vec<String> {
        let lines = Self::lines_of(&self.rows);
        if lines.iter().all(|line| line.chars().count() <= WIDTH) {
            return lines;
        }
        let is_said = |n: usize| {
            let cells = self.rows.iter().skip(1).filter_map(|row| row.get(n));
            n == 0 || cells.into_iter().any(|cell| !matches!(&**cell, "" | "-" | "0"))
        };
        let said = |row: &Vec<String>| {
            row.iter()
                .enumerate()
                .filter(|(n, _)| is_said(*n))
                .map(|(_, cell)| cell.clone())
                .collect()
        };
        Self::lines_of(&self.rows.iter().map(said).collect::<Vec<_>>())
    }

    fn lines_of(rows: &[Vec<String>]) -> Vec<String> {
        let width = |n: usize| {
            rows.iter().filter_map(|row| row.get(n)).map(|cell| cell.chars().count()).max()
        };
        let line = |row: &Vec<String>| {
            let cells = row
                .iter()
                .enumerate()
                .map(|(n, cell)| format!("{cell:width$}", width = width(n).unwrap_or_default()));
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        rows.iter().map(line).collect()
    }
}

/// Formats a number of bytes: `512 B`, `3.4 MiB`.
pub fn bytes(n: u64) -> String {
    let mut scaled = n as f64;
    for unit in ["B", "KiB", "MiB", "GiB"] {
        if scaled < 1024.0 {
            let places = usize::from(unit != "B" && scaled < 100.0);
            return format!("{scaled:.places$} {unit}");
        }
        scaled /= 1024.0;
    }
    format!("{scaled:.1} TiB")
}

/// Formats seconds in the two largest units: `45s`, `2h 5m`.
pub fn seconds(n: u64) -> String {
    match (n / 86_400, n / 3_600 % 24, n / 60 % 60, n % 60) {
        (0, 0, 0, seconds) => format!("{seconds}s"),
        (0, 0, minutes, seconds) => format!("{minutes}m {seconds}s"),
        (0, hours, minutes, _) => format!("{hours}h {minutes}m"),
        (days, hours, _, _) => format!("{days}d {hours}h"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new(["NAME", "N"]);
        table.row(["é".to_owned(), "10".to_owned()]);
        table.row(["longer".to_owned(), String::new()]);
        assert_eq!(table.lines(), ["NAME    N", "é       10", "longer"]);
    }

    #[test]
    fn a_wide_table_leaves_out_what_is_nothing() {
        let mut table = Table::new(["NAME", "FAILED", "LEADER", "N", "WHY"]);
        table.row(["a", "0", "-", "0", ""].map(str::to_owned));
        table.row(["b", "0", "-", "7", ""].map(str::to_owned));
        assert_eq!(table.lines()[0], "NAME  FAILED  LEADER  N  WHY");
        table.row(["c", "0", "-", "0", &"x".repeat(WIDTH)].map(str::to_owned));
        assert_eq!(table.lines()[..2], ["NAME  N  WHY", "a     0"]);
    }

    #[test]
    fn quantities_are_short() {
        assert_eq!(bytes(512), "512 B");
        assert_eq!(bytes(3 << 20 | 1 << 19), "3.5 MiB");
        assert_eq!(bytes(500 << 30), "500 GiB");
        assert_eq!(bytes(2 << 40), "2.0 TiB");
        assert_eq!(seconds(45), "45s");
        assert_eq!(seconds(7_500), "2h 5m");
        assert_eq!(seconds(90_000), "1d 1h");
    }
}
