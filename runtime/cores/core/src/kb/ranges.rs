//! The facts of a predicate in the order of an argument.

use super::Predicate;
use super::sorting::{OrderedIndex, Place, Range, Sorter, Sorting, Span};
use bytes::Bytes;

impl Predicate {
    /// Builds what is missing of an ordered index. The other functions here rely on it.
    pub(crate) fn prepare_order(&mut self, sorting: Sorting) {
        self.layers.iter_mut().for_each(|layer| layer.prepare(&self.indicator, sorting));
        if self.ordered.iter().all(|index| index.sorter.sorting != sorting) {
            let facts = self.loose.iter().map(|(order, fact)| (*order, &*fact.bytes));
            self.ordered.push(OrderedIndex::new(Sorter::new(&self.indicator, sorting), facts));
        }
    }

    fn loose_within<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Place> {
        self.ordered.iter().flat_map(|index| index.within(span))
    }

    /// The first `max` facts of a span.
    pub(crate) fn within(&self, span: &Span, max: usize) -> Vec<(Place, Bytes)> {
        let loose = self.loose_within(span).take(max);
        let mut found: Vec<_> = loose.map(|place| (place.clone(), None)).collect();
        for layer in &self.layers {
            let last = found.get(max - 1).map(|(place, _)| place.clone());
            let is_early =
                |place: &Place| last.as_ref().is_none_or(|last| (place < last) != span.descends);
            let places = layer.within(span).take(max).take_while(|(place, _)| is_early(place));
            found.extend(places.map(|(place, slot)| (place, Some((layer, slot)))));
            span.keep_first(&mut found, max);
        }
        let facts = found.into_iter().filter_map(|(place, stored)| {
            let term =
                stored.map(|(layer, slot)| layer.term(slot)).or_else(|| self.term(place.1))?;
            Some((place, term))
        });
        facts.collect()
    }

    pub(crate) fn count_within(&self, range: &Range) -> usize {
        let span = Span::new(range, false);
        let stored: usize = self.layers.iter().map(|layer| layer.count_within(&span)).sum();
        stored + self.loose_within(&span).count()
    }

    /// Whether a range has other facts than at an index, when it had `count`.
    pub(crate) fn has_changed(&self, range: &Range, index: u64, count: usize) -> bool {
        let span = Span::new(range, false);
        let is_newer =
            |(_, order): &Place| self.loose.get(order).is_some_and(|it| it.id.index > index);
        self.count_within(range) != count
            || self.loose_within(&span).any(is_newer)
            || self.layers.iter().any(|layer| layer.has_newer(&span, index))
    }
}
