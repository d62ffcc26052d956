//! The lines of an agent's log that are in memory, and their readers. A script prints all of its lines at once, and before anybody
//! reads them, so young lines are kept beyond the usual number.

use std::collections::VecDeque;
use synod_api::LogLine;
use synod_api::clock::unix_micros;
use tokio::sync::watch;

/// Lines that are kept however old they are.
pub(super) const KEPT_LINES: usize = 4096;
/// How long further ones are kept, in microseconds.
const YOUNG_MICROS: u64 = 30_000_000;
/// The most bytes of all lines, if there are further ones.
const MAX_BYTES: usize = 32 << 20;

/// The last lines. Each has a number, which counts from the start of the agent.
pub(super) struct Lines {
    lines: VecDeque<LogLine>,
    bytes: usize,
    /// The number of the first one.
    first: usize,
    /// The lines before this number have gone by age. Who asks for later ones that are gone is told so.
    first_young: usize,
    is_closed: bool,
}

impl Lines {
    pub(super) fn of(lines: Vec<LogLine>) -> Self {
        let bytes = lines.iter().map(size).sum();
        Self { lines: lines.into(), bytes, first: 0, first_young: 0, is_closed: false }
    }

    pub(super) fn add(&mut self, line: LogLine) {
        let young = line.time.saturating_sub(YOUNG_MICROS);
        self.bytes += size(&line);
        self.lines.push_back(line);
        while self.lines.len() > KEPT_LINES
            && let Some(oldest) =
                self.lines.pop_front_if(|it| it.time < young || self.bytes > MAX_BYTES)
        {
            self.bytes -= size(&oldest);
            self.first += 1;
            if oldest.time < young {
                self.first_young = self.first;
            }
        }
    }

    pub(super) fn close(&mut self) {
        self.is_closed = true;
    }

    fn end(&self) -> usize {
        self.first + self.lines.len()
    }
}

fn size(line: &LogLine) -> usize {
    // The allocator takes about as much again for the two texts.
    2 * size_of::<LogLine>() + line.text.len()
}

/// Reads lines in their order.
pub struct Reader {
    lines: watch::Receiver<Lines>,
    next: usize,
    /// Where it ends, unless it follows the log.
    end: Option<usize>,
}

impl Reader {
    pub(super) fn new(lines: watch::Receiver<Lines>, max: usize, follows: bool) -> Self {
        let (first, end) = {
            let lines = lines.borrow();
            (lines.first_young, lines.end())
        };
        Self { lines, next: end.saturating_sub(max).max(first), end: (!follows).then_some(end) }
    }

    /// Returns the next line, or a warning in place of those that are gone. Cancel safe.
    pub async fn next(&mut self) -> Option<LogLine> {
        if self.end.is_some_and(|end| self.next >= end) {
            return None;
        }
        let next = self.next;
        let lines =
            self.lines.wait_for(|lines| next < lines.end() || lines.is_closed).await.ok()?;
        if next < lines.first {
            self.next = lines.first;
            let text = format!(
                "{} lines were skipped, because the agent logged faster than they were read",
                lines.first - next
            );
            return Some(LogLine {
                report: None,
                time: unix_micros(),
                level: "warning".to_owned(),
                text,
            });
        }
        let line = lines.lines.get(next - lines.first)?.clone();
        self.next += 1;
        Some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn lines_that_find_no_room_are_told_of_and_old_ones_go_without_a_word() {
        let line =
            |time| LogLine { report: None, time, level: String::new(), text: "x".repeat(4000) };
        let lines = watch::Sender::new(Lines::of(vec![line(0); 9000]));
        let first =
            async || Reader::new(lines.subscribe(), usize::MAX, false).next().await.unwrap();
        lines.send_modify(|lines| lines.add(line(1)));
        assert!(lines.borrow().bytes <= MAX_BYTES);
        assert!(
            first().await.text.ends_with(
                "lines were skipped, because the agent logged faster than they were read"
            )
        );
        lines.send_modify(|lines| lines.add(line(2 * YOUNG_MICROS)));
        assert_eq!((lines.borrow().lines.len(), first().await.text.len()), (KEPT_LINES, 4000));
    }
}
