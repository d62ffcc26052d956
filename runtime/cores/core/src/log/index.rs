//! The index of a log in memory: which entries are in which segment.
//!
//! The entries of a segment form *runs* of consecutive indices. An entry replaces any earlier one with its index and
//! all entries after that, in any segment, so the runs are truncated from the end of the log and contain exactly the
//! valid entries. Within a run there is a mark every [`MARK_BYTES`], from which reading can begin.

use super::Position;
use std::path::PathBuf;
use std::sync::Arc;

/// The distance between the marks of a run, in bytes of the file. Whoever reads a single entry also reads what is between
/// it and the mark before it. A mark takes 16 bytes of memory.
const MARK_BYTES: u64 = 64 << 10;

const SUFFIX: &str = ".log";
/// Enough for the largest number, so that the files sort by number.
const DIGITS: usize = 20;

/// A file of a log.
#[derive(Clone, Debug)]
pub(super) struct Segment {
    pub(super) number: u64,
    /// The length of the valid part of the file, in bytes, without pending records.
    pub(super) bytes: u64,
    /// Ascending and without gaps.
    pub(super) runs: Vec<Run>,
}

/// Consecutive entries of a segment.
#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) first: u64,
    pub(super) last: u64,
    /// Indices and offsets of some entries, ascending; the first entry is always included.
    marks: Vec<(u64, u64)>,
}

/// The segments of a log, and the range of their valid entries.
#[derive(Clone, Debug)]
pub(super) struct Index {
    /// Ascending, and numbered without gaps. Readers share them, and keep those that they have been given.
    pub(super) segments: Vec<Arc<Segment>>,
    /// The entry before the first valid one. Its term is 0 if it is unknown, because the entry was compacted away and
    /// its successors were replaced.
    before: Position,
    /// The first of the valid entries of each term, ascending.
    terms: Vec<Position>,
    /// The last valid entry, or the position after which the log was begun or restarted.
    pub(super) last: Position,
}

impl Segment {
    /// The file name of segment `number`.
    pub(super) fn file_name(number: u64) -> String {
        format!("{number:0DIGITS$}{SUFFIX}")
    }

    /// The number of the segment with this file name, if it is one.
    pub(super) fn number_of(file_name: &str) -> Option<u64> {
        let number = file_name.strip_suffix(SUFFIX)?.parse().ok()?;
        (number > 0 && Self::file_name(number) == file_name).then_some(number)
    }
}

impl Run {
    /// The offset from which to read entry `index`, which must be in the run.
    pub(super) fn seek(&self, index: u64) -> u64 {
        let mark = self.marks.partition_point(|&(at, _)| at <= index);
        self.marks[mark.saturating_sub(1)].1
    }
}

impl Index {
    pub(super) fn new(after: Position) -> Self {
        Self { segments: Vec::new(), before: after, terms: Vec::new(), last: after }
    }

    /// The index of the first valid entry, or that of the next one if there is none.
    pub(super) fn first(&self) -> u64 {
        self.before.next()
    }

    /// The entry before the first valid one; if its term is unknown, the first valid entry.
    pub(super) fn before(&self) -> Position {
        match self.terms.first() {
            Some(first) if self.before.term == 0 && self.before.index > 0 => *first,
            _ => self.before,
        }
    }

    /// The first of the entries of each term after `index`.
    pub(super) fn terms(&self, index: u64) -> Vec<Position> {
        let next = index.saturating_add(1);
        let begun = self.terms.partition_point(|run| run.index <= next);
        let mut terms = self.terms[begun.saturating_sub(1)..].to_vec();
        if let Some(first) = terms.first_mut() {
            first.index = first.index.max(next);
        }
        terms.retain(|run| run.index <= self.last.index);
        terms
    }

    pub(super) fn push(&mut self, number: u64, header: u64) {
        self.segments.push(Arc::new(Segment { number, bytes: header, runs: Vec::new() }));
    }

    /// Adds the entry `at`, which begins at `offset` of the last segment. Its index is at most one above the last.
    #[inline]
    pub(super) fn entry(&mut self, at: Position, offset: u64) {
        let supersedes = at.index <= self.last.index;
        if supersedes {
            self.cut(at.index);
        }
        self.last = at;
        if self.terms.last().is_none_or(|run| run.term != at.term) {
            self.terms.push(at);
        }
        let Some(segment) = self.segments.last_mut() else { return };
        let segment = Arc::make_mut(segment);
        match segment.runs.last_mut() {
            // A truncated run cannot be extended: the entries that it has lost are between it and this one.
            Some(run) if !supersedes && run.last + 1 == at.index => {
                run.last = at.index;
                if run.marks.last().is_some_and(|mark| offset - mark.1 >= MARK_BYTES) {
                    run.marks.push((at.index, offset));
                }
            }
            _ => {
                let run = Run { first: at.index, last: at.index, marks: vec![(at.index, offset)] };
                segment.runs.push(run);
            }
        }
    }

    /// Continues the log after `at`, and drops all entries.
    pub(super) fn restart(&mut self, at: Position) {
        self.cut(0);
        (self.before, self.last) = (at, at);
    }

    /// Removes the oldest segment with its entries. There must be several.
    pub(super) fn remove_oldest(&mut self) {
        let oldest = self.segments.remove(0);
        let Some(run) = oldest.runs.last() else { return };
        let of = self.terms.partition_point(|term| term.index <= run.last).saturating_sub(1);
        let term = self.terms.get(of).map_or(0, |term| term.term);
        self.terms = self.terms(run.last);
        self.before = Position { term, index: run.last };
    }

    /// Sets the length of the last segment.
    pub(super) fn set_length(&mut self, bytes: u64) {
        if let Some(segment) = self.segments.last_mut() {
            Arc::make_mut(segment).bytes = bytes;
        }
    }

    /// Removes all entries from `index` on.
    fn cut(&mut self, index: u64) {
        self.terms.retain(|run| run.index < index);
        if index <= self.before.index {
            self.before = Position { term: 0, index: index.saturating_sub(1) };
        }
        for segment in self.segments.iter_mut().rev() {
            let Some(run) = segment.runs.last() else { continue };
            if run.last < index {
                break;
            }
            let segment = Arc::make_mut(segment);
            segment.runs.retain(|run| run.first < index);
            if let Some(run) = segment.runs.last_mut() {
                run.last = run.last.min(index.saturating_sub(1));
                run.marks.retain(|mark| mark.0 < index);
            }
        }
    }
}

/// A file of a log, as information for retention.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentInfo {
    /// The name of the file in the log's folder.
    pub file: PathBuf,
    /// The first and the last valid entry; `None` if all entries have been replaced.
    pub entries: Option<(u64, u64)>,
    /// The length in bytes.
    pub bytes: u64,
}

impl From<&Segment> for SegmentInfo {
    fn from(segment: &Segment) -> Self {
        let first = segment.runs.first().map(|run| run.first);
        let last = segment.runs.last().map(|run| run.last);
        Self {
            file: Segment::file_name(segment.number).into(),
            entries: first.zip(last),
            bytes: segment.bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(index: &mut Index, range: std::ops::RangeInclusive<u64>, offset: &mut u64) {
        for n in range {
            index.entry(Position { term: 1, index: n }, *offset);
            *offset += MARK_BYTES / 2;
        }
    }

    fn runs(index: &Index) -> Vec<Vec<(u64, u64)>> {
        let run = |run: &Run| (run.first, run.last);
        index.segments.iter().map(|s| s.runs.iter().map(run).collect()).collect()
    }

    #[test]
    fn a_superseding_entry_cuts_runs_across_segments() {
        let mut index = Index::new(Position::default());
        let mut offset = 0;
        index.push(1, 0);
        entries(&mut index, 1..=10, &mut offset);
        entries(&mut index, 8..=12, &mut offset);
        assert_eq!(runs(&index), [[(1, 7), (8, 12)]]);
        index.push(2, 0);
        entries(&mut index, 13..=20, &mut offset);
        index.push(3, 0);
        entries(&mut index, 4..=5, &mut offset);
        assert_eq!(runs(&index), [vec![(1, 3)], vec![], vec![(4, 5)]]);
        assert_eq!((index.first(), index.last.index), (1, 5));
        index.restart(Position { term: 7, index: 99 });
        assert_eq!(runs(&index), [vec![], vec![], vec![]]);
        assert_eq!((index.first(), index.last.index), (100, 99));
    }

    #[test]
    fn seeking_never_passes_the_entry() {
        let mut index = Index::new(Position::default());
        index.push(1, 0);
        let mut offset = 0;
        entries(&mut index, 1..=9, &mut offset);
        let run = &index.segments[0].runs[0];
        for n in 1..=9 {
            let stands = (n - 1) * MARK_BYTES / 2;
            assert!(run.seek(n) <= stands && stands - run.seek(n) < MARK_BYTES, "{n}");
        }
    }

    #[test]
    fn only_names_that_we_write_are_segments() {
        assert_eq!(Segment::number_of(&Segment::file_name(u64::MAX)), Some(u64::MAX));
        assert_eq!(Segment::number_of("00000000000000000017.log"), Some(17));
        for other in ["17.log", "00000000000000000000.log", "+0000000000000000017.log", "x", ".log"]
        {
            assert_eq!(Segment::number_of(other), None, "{other}");
        }
    }
}
