//! The format of tables, and what becomes of their damage.

use crate::kb::sorting::Span;
use crate::kb::{DamagedTable, End, Fact, Indicator, Kb, ORDERED, Packing, Position, Range};
use crate::kb::{Sorting, Table, TableError, catch_damage};
use data_encoding::HEXLOWER;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use synod_term::Term;

const FILE: u64 = 0x0123_4567_89ab_cdef;

fn p2() -> Indicator {
    Indicator::new("p", 2)
}

fn term(key: Term, value: Term) -> Vec<u8> {
    Term::structure("p", [key, value]).encode().unwrap()
}

/// Facts of several lengths with gaps in their clause order, so that no column is empty; and the file of their table.
fn packed(count: i64) -> (Kb, Packing, Vec<u8>) {
    let mut kb = Kb::new();
    kb.declare_key(&p2(), ORDERED + 2);
    for n in 0..count {
        let bytes = term((n % 30).into(), (n * n).into()).into();
        kb.assert(&p2(), End::Last, Fact { id: Position { index: n as u64, n: n as u32 }, bytes });
    }
    kb.retract(&p2(), 2);
    let (packing, mut file) = (kb.packings(99, 1, 0).pop().unwrap(), Vec::new());
    packing.write(FILE, &mut file).unwrap();
    (kb, packing, file)
}

fn open(file: u64, bytes: &[u8]) -> Result<Table, TableError> {
    Table::open(file, bytes.to_vec().into(), Box::new(|| {}))
}

/// Each kind of read by itself, since one that fails would hide another that goes wrong.
fn reads(kb: &Kb) -> Vec<Result<String, DamagedTable>> {
    let facts = kb.predicate(&p2()).unwrap();
    let by_key = |key: i64| {
        let plan = facts.plan(&term(key.into(), Term::Var(0)));
        format!("{:?}", facts.find(&plan, None, 9))
    };
    let from = |low: i64| {
        let mut range = Range::all(2);
        range.start_at((low * low).into(), true);
        range
    };
    let first_from = |low| format!("{:?}", facts.within(&Span::new(&from(low), false), 1));
    let retracted = |order| {
        let mut kb = kb.clone();
        let fact = kb.retract(&p2(), order);
        format!("{fact:?} {:?} {:?}", kb.digest(), kb.define(&p2()).count_within(&from(order)))
    };
    let mut all = vec![
        catch_damage(|| format!("{:?}", facts.facts_after(None).collect::<Vec<_>>())),
        catch_damage(|| {
            let mut facts = facts.clone();
            facts.prepare_order(Sorting::Ordered(1));
            format!("{:?}", facts.within(&Span::new(&Range::all(1), true), 99))
        }),
    ];
    for n in 0..41 {
        all.push(catch_damage(|| by_key(n)));
        all.push(catch_damage(|| first_from(n)));
        all.push(catch_damage(|| facts.count_within(&from(n)).to_string()));
        all.extend((n % 8 == 0).then(|| catch_damage(|| retracted(n))));
    }
    all
}

#[test]
fn with_any_byte_damaged_a_read_is_right_or_does_not_return_and_nothing_is_merged() {
    let (mut loose, packing, file) = packed(40);
    loose.define(&p2()).prepare_order(Sorting::Ordered(2));
    let right = reads(&loose);
    for at in 0..file.len() {
        let (mut damaged, mut kb) = (file.clone(), loose.clone());
        damaged[at] ^= 1 << (at % 8);
        let has_rung = Arc::new(AtomicBool::new(false));
        let bell = Arc::clone(&has_rung);
        let alarm = Box::new(move || bell.store(true, Ordering::Relaxed));
        let table = match Table::open(FILE, damaged.into(), alarm) {
            Ok(table) => table,
            Err(e) => {
                assert_eq!(e, TableError::Damaged, "byte {at}");
                continue;
            }
        };
        assert!(!table.is_intact(), "byte {at}");
        if catch_damage(|| kb.adopt(&packing, table.into())).is_ok() {
            for (found, right) in reads(&kb).iter().zip(&right) {
                assert!(found.is_err() || found == right, "byte {at}: {found:?} for {right:?}");
            }
            kb.declare_key(&p2(), 2);
            let merge = kb.packings(99, 1, 0).pop().unwrap();
            assert!(catch_damage(|| merge.write(1, &mut Vec::new())).is_err(), "byte {at}");
        }
        assert!(has_rung.load(Ordering::Relaxed), "byte {at}");
    }
    loose.adopt(&packing, open(FILE, &file).unwrap().into());
    assert_eq!(reads(&loose), right);
}

#[test]
fn a_file_that_is_cut_or_of_another_table_or_version_is_not_opened() {
    let (.., file) = packed(40);
    for len in 0..file.len() {
        let cut = open(FILE, &file[..len]).err();
        // A part of the first line may be that of any version.
        assert!(cut == Some(TableError::Damaged) || cut.is_some() && len < 14, "{len} bytes");
    }
    assert_eq!(open(FILE + 1, &file).err(), Some(TableError::Damaged));
    assert_eq!(open(FILE, &vec![0; file.len()]).err(), Some(TableError::Damaged));
    for len in [68, 69] {
        let mut first = b"synod-table 1\n".to_vec();
        first.resize(len, 0);
        assert_eq!(open(FILE, &first).err(), Some(TableError::OtherVersion));
    }
}

#[test]
fn the_format_is_that_of_the_golden_file() {
    let golden: String = include_str!("../../../tests/golden/table-v2.txt").lines().collect();
    assert_eq!(HEXLOWER.encode(&packed(5).2), golden);
}
