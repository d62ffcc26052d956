//! Tables, ranges and counts against a list of facts.

use super::*;
use crate::kb::{ORDERED, Packing, Pattern, Range, Table};
use crate::level::Level;
use crate::readers::Readers;
use crate::transaction::Found;
use std::sync::Arc;
use synod_term::shape;

struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: i64) -> i64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as i64 % sides
    }

    fn key(&mut self, may_be_open: bool) -> Term {
        match self.roll(if may_be_open { 10 } else { 8 }) {
            8 => Term::Var(0),
            9 => Term::structure("f", [Term::Var(0)]),
            n @ (6 | 7) => Term::structure("f", [n.into()]),
            n => n.into(),
        }
    }
}

fn ordered_space() -> Space {
    let mut space = Space::new();
    space.state.membership.restore_level(Level::SECOND, 0, Corrections::default());
    space.state.facts.kb_mut().declare_key(&p2(), ORDERED + 2);
    space
}

fn written(packing: &Packing, tables: &mut Tables) -> Arc<Table> {
    let (mut bytes, number) = (Vec::new(), tables.len() as u64);
    packing.write(number, &mut bytes).unwrap();
    let table = Table::open(number, bytes.into(), Box::new(|| {})).unwrap();
    assert!(table.is_intact());
    Arc::clone(tables.entry(number).or_insert(Arc::new(table)))
}

fn pack(state: &mut State, tables: &mut Tables) {
    for packing in state.kb().packings(state.index(), 1, 0) {
        state.adopt(&packing, written(&packing, tables));
    }
}

fn from_image(state: &State, restore: Restore, tables: &Tables, is_whole: bool) -> State {
    let mut restore = restore.with_tables(tables.clone());
    state.image(is_whole).unwrap().iter().for_each(|item| restore.item(item).unwrap());
    restore.finish().unwrap()
}

fn replica(state: &State, tables: &Tables) -> Kb {
    from_image(state, Restore::replica([p2()].into()), tables, false).into_kb()
}

fn call(key: Term) -> Term {
    let value = Term::Var(u32::from(!key.is_ground()));
    Term::structure("p", [key, value])
}

fn between(low: i64, high: i64) -> Range {
    let mut range = Range::all(2);
    range.start_at(Term::Float(low as f64), true);
    range.end_at(high.into(), false);
    range
}

/// By clause order: the second argument and the fact.
type Model = BTreeMap<i64, (i64, Bytes)>;

fn write_some(dice: &mut Dice, kb: &Kb, view: &mut View, model: &mut Model, may_be_open: bool) {
    for _ in 0..dice.roll(4) {
        let (value, (below, above)) = (dice.roll(30), view.ends(kb, &p2()));
        let fact = encoded(&Term::structure("p", [dice.key(may_be_open), value.into()]));
        let (end, order) = if dice.roll(4) == 0 { (End::First, below) } else { (End::Last, above) };
        view.assert(kb, end, &fact).unwrap();
        model.insert(order, (value, fact));
        if let Some(&order) = model.keys().nth(dice.roll(150) as usize) {
            assert_eq!(view.retract(kb, &p2(), order), Ok(true));
            model.remove(&order);
        }
    }
}

#[test]
fn calls_ranges_and_counts_find_the_same_wherever_the_facts_are() {
    let (mut most_tables, mut counted) = (0, 0);
    for seed in 0..12 {
        let (mut dice, mut space, mut tables) = (Dice(seed), ordered_space(), Tables::new());
        let (mut plain, mut begun) = (space.state.clone(), Vec::new());
        for _ in 0..60 {
            let value = |fact: &[u8]| {
                Term::decode(shape::argument(fact, 2).unwrap())
                    .unwrap()
                    .to_string()
                    .parse()
                    .unwrap()
            };
            let all = plain.facts.kb_mut().define(&p2()).facts_after(None);
            let mut model: Model =
                all.map(|(order, it)| (order, (value(&it.bytes), it.bytes))).collect();
            let (mut kb, mut view) = (replica(&space.state, &tables), View::new(plain.index()));
            for _ in 0..4 {
                let goal = call(dice.key(true));
                let (bytes, pattern) = (encoded(&goal), Pattern::exact(goal));
                let mut wanted: Vec<_> = model
                    .iter()
                    .filter(|it| pattern.matches(&it.1.1))
                    .map(|(order, it)| (it.0, Found { order: *order, fact: it.1.clone() }))
                    .collect();
                if let Some(count) = view.count(&mut kb, &bytes) {
                    assert_eq!(count, wanted.len(), "seed {seed}");
                    counted += 1;
                }
                let (low, high, descends) =
                    (dice.roll(2) * dice.roll(30), dice.roll(40), dice.roll(2) == 0);
                let mut cursor = view.open(&mut kb, &bytes).unwrap();
                let mut ranged =
                    view.open_range(&mut kb, &bytes, between(low, high), descends).unwrap();
                let mut found = view.next_in_range(&kb, &mut ranged, &pattern, 1).facts;
                // Neither cursor sees these.
                let (before, kept) = (view.savepoint(), model.clone());
                write_some(&mut dice, &kb, &mut view, &mut model, seed % 3 == 0);
                found.extend(view.next_in_range(&kb, &mut ranged, &pattern, 2).facts);
                view.count(&mut kb, &bytes);
                if dice.roll(5) == 0 {
                    view.rollback(before);
                    model = kept;
                }
                let first = view.next(&kb, &mut cursor, 1, usize::MAX).facts.into_iter();
                let called = first.chain(view.next(&kb, &mut cursor, 999, usize::MAX).facts);
                assert!(
                    called
                        .filter(|it| pattern.matches(&it.fact))
                        .eq(wanted.iter().map(|it| it.1.clone())),
                    "seed {seed}"
                );
                found.extend(view.next_in_range(&kb, &mut ranged, &pattern, 999).facts);
                wanted.retain(|it| (low..high).contains(&it.0));
                wanted.sort_by_key(|it| {
                    if descends { (-it.0, -it.1.order) } else { (it.0, it.1.order) }
                });
                assert_eq!(
                    found,
                    wanted.into_iter().map(|it| it.1).collect::<Vec<_>>(),
                    "seed {seed}"
                );
            }
            assert!(matches!(space.propose(view.finish()), Outcome::Committed(_)));
            plain.apply(0, &space.last);
            // A table is adopted some transactions after it was begun.
            if dice.roll(2) == 0 {
                begun.iter().for_each(|it| space.state.adopt(it, written(it, &mut tables)));
                begun = space.state.kb().packings(plain.index(), 1, 0);
            }
            most_tables = most_tables.max(space.state.kb().tables().count());
        }
        assert_eq!(space.restored().state.digest(), plain.digest());
        space.state = from_image(&space.state, Restore::whole(), &tables, true);
        assert_eq!(space.restored().state.digest(), plain.digest());
    }
    assert!((4..12).contains(&most_tables) && counted > 1500, "{most_tables} {counted}");
}

#[test]
fn a_quick_read_does_not_use_an_index_that_a_table_lacks() {
    let (mut space, mut tables) = (ordered_space(), Tables::new());
    let fact = |n: i64| encoded(&Term::structure("p", [n.into(), n.into()]));
    space.write((0..200).map(|n| Op::Assert { end: End::Last, fact: fact(n) }).collect());
    pack(&mut space.state, &mut tables);
    let state = &mut space.state;
    let by = |first, second| Goal::new(Term::structure("p", [first, second])).unwrap();
    let (by_first, by_second) = (by(7.into(), Term::Var(0)), by(Term::Var(0), 7.into()));
    state.read(&by_first, 9, usize::MAX).unwrap();
    assert_eq!(state.read_quickly(&by_first, 9, usize::MAX).unwrap().facts, [fact(7)]);
    state.facts.kb_mut().declare_key(&p2(), 2);
    assert_eq!(state.read_quickly(&by_second, 9, usize::MAX), None);
    state.read(&by_second, 9, usize::MAX).unwrap();
    assert_eq!(state.read_quickly(&by_second, 9, usize::MAX).unwrap().facts, [fact(7)]);
}

#[test]
fn a_range_conflicts_with_writes_into_what_was_read_and_with_no_others() {
    let gone = |order| Op::Retract { predicate: p2(), order };
    // Whether the call is of key 1, how many facts it takes downwards from 15..45, a write, and whether it counts.
    let rows = [
        (true, 9, vec![assert(p(1, 15))], true),
        (true, 9, vec![assert(p(1, 44))], true),
        (true, 9, vec![assert(p(1, 14)), assert(p(1, 45)), assert(p(2, 30)), gone(1)], false),
        (true, 9, vec![gone(2)], true),
        (true, 9, vec![gone(2), assert(p(1, 21))], true),
        (true, 9, vec![assert(encoded(&Term::structure("p", [Term::Var(0), 30.into()])))], true),
        (false, 9, vec![assert(p(2, 30))], true),
        (false, 2, vec![assert(p(2, 29)), gone(2)], false),
        (false, 2, vec![assert(p(2, 30))], true),
    ];
    for (is_packed, (is_keyed, taken, ops, counts)) in
        [false, true].into_iter().flat_map(|it| rows.clone().map(|row| (it, row)))
    {
        let (mut space, mut tables, row) = (ordered_space(), Tables::new(), format!("{ops:?}"));
        space.write((0..6).map(|n| assert(p(1, 10 * n))).collect());
        let (mut kb, mut view) = (replica(&space.state, &tables), View::new(space.state.index()));
        let goal = call(if is_keyed { 1.into() } else { Term::Var(0) });
        let mut cursor = view.open_range(&mut kb, &encoded(&goal), between(15, 45), true).unwrap();
        view.next_in_range(&kb, &mut cursor, &Pattern::new(goal), taken);
        let (mut readers, mut is_concerned, mut before) =
            (Readers::default(), false, space.state.clone());
        readers.set((), view.readings());
        space.write(ops);
        readers.find(&before.apply(0, &space.last).change.unwrap(), |(), _| is_concerned = true);
        assert_eq!(is_concerned, counts, "{row}");
        if is_packed {
            pack(&mut space.state, &mut tables);
        }
        let is_conflict = |it| matches!(it, Outcome::Refused(_, Refusal::Conflict(_)));
        assert_eq!(is_conflict(space.propose(view.finish())), counts, "{row}");
        // A late copy fares the same, even if the phantom has gone.
        space.write(vec![gone(6)]);
        assert_eq!(is_conflict(space.restored().propose(view.finish())), counts, "{row}");
    }
}

#[test]
fn a_transaction_retracts_more_facts_than_it_could_name_singly() {
    let (mut space, mut tables, count) = (ordered_space(), Tables::new(), 300_000);
    let fact = |n| (n, Fact { id: position(1, 0), bytes: p(n, 0) });
    space.state.facts.kb_mut().insert_all(&p2(), (0..count).map(fact).collect());
    pack(&mut space.state, &mut tables);
    let (mut kb, mut view) = (replica(&space.state, &tables), View::new(1));
    (1..count).for_each(|order| assert_eq!(view.retract(&kb, &p2(), order), Ok(true)));
    let command = by_session(space.session, 1, 0, view.finish()).encode();
    assert!(command.len() < 301_000);
    let mut w = synod_term::cbor::Writer::new();
    space.state.apply(0, &command).change.unwrap().write_for(&mut w, |_| true);
    assert!(w.len() < 301_000);
    Change::read(&mut synod_term::cbor::Reader::new(w.as_slice())).unwrap().apply_to(&mut kb);
    assert_eq!((kb.len(), space.state.kb().len()), (1, 1));
}

#[test]
fn retention_removes_retracted_facts_from_tables_and_a_late_table_is_not_adopted() {
    let (mut space, mut tables) = (ordered_space(), Tables::new());
    space.write((0..9).map(|n| assert(p(n, n))).collect());
    pack(&mut space.state, &mut tables);
    assert!(space.state.kb().packings(2, 1, 9).is_empty());
    space.write(vec![Op::Retract { predicate: p2(), order: 3 }]);
    assert!(space.state.kb().packings(3, 1, 3).is_empty());
    let packing = space.state.kb().packings(3, 1, 4).pop().unwrap();
    space.state.facts.kb_mut().exchange(&p2(), &Indicator::new("q", 2));
    space.state.adopt(&packing, written(&packing, &mut tables));
    assert!(space.state.facts.kb_mut().define(&p2()).is_empty());
}

#[test]
fn a_reader_of_the_log_packs_its_facts_if_its_store_has_room() {
    #[derive(Debug)]
    struct Store(bool);
    impl TableStore for Store {
        fn write(&self, packing: &Packing) -> Option<Arc<Table>> {
            self.0.then(|| written(packing, &mut Tables::new()))
        }
    }
    let text = Term::string("x".repeat(1 << 19));
    let [with_room, without] = [true, false].map(|has_room| {
        let mut space = ordered_space();
        space.state.pack_into(Arc::new(Store(has_room)));
        for n in 0..70 {
            space.write(vec![assert(encoded(&Term::structure("p", [text.clone(), n.into()])))]);
        }
        space.write(vec![Op::Retract { predicate: p2(), order: 3 }]);
        (space.state.facts.kb_mut().define(&p2()).loose.len(), space.restored().state.digest())
    });
    assert_eq!((with_room, without.0), ((6, without.1), 69));
}
