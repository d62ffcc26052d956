//! The built-in predicates of a check that have at most one solution.

use super::heap::{Cell, Heap, unbound};
use super::number::Number;
use std::cmp::Ordering;
use std::sync::Arc;
use synod_term::Term;

/// Takes the address of the first argument.
type Builtin = fn(&mut Heap, usize) -> Result<bool, Term>;

pub(super) fn builtin(name: &str, arity: usize) -> Option<Builtin> {
    // The library calls them with a `$`, since a program may have predicates of their names.
    Some(match (name.strip_prefix('$').unwrap_or(name), arity) {
        ("true", 0) => |_, _| Ok(true),
        ("fail" | "false", 0) => |_, _| Ok(false),
        ("=", 2) => |h, a| h.unify(a, a + 1),
        ("\\=", 2) => differ,
        ("dif", 2) => |h, a| match differ(h, a)? {
            false if h.compare(a, a + 1)?.is_ne() => Err(unbound()),
            result => Ok(result),
        },
        ("==", 2) => |h, a| h.compare(a, a + 1).map(Ordering::is_eq),
        ("\\==", 2) => |h, a| h.compare(a, a + 1).map(Ordering::is_ne),
        ("@<", 2) => |h, a| h.compare(a, a + 1).map(Ordering::is_lt),
        ("@>", 2) => |h, a| h.compare(a, a + 1).map(Ordering::is_gt),
        ("@=<", 2) => |h, a| h.compare(a, a + 1).map(Ordering::is_le),
        ("@>=", 2) => |h, a| h.compare(a, a + 1).map(Ordering::is_ge),
        ("=:=", 2) => |h, a| by_value(h, a).map(Ordering::is_eq),
        ("=\\=", 2) => |h, a| by_value(h, a).map(Ordering::is_ne),
        ("<", 2) => |h, a| by_value(h, a).map(Ordering::is_lt),
        (">", 2) => |h, a| by_value(h, a).map(Ordering::is_gt),
        ("=<", 2) => |h, a| by_value(h, a).map(Ordering::is_le),
        (">=", 2) => |h, a| by_value(h, a).map(Ordering::is_ge),
        ("is", 2) => |h, a| h.evaluate(a + 1, 0).and_then(|it| is(h, a, &it.term())),
        ("var", 1) => |h, a| Ok(matches!(h.get(a), Cell::Free)),
        ("nonvar", 1) => |h, a| Ok(!matches!(h.get(a), Cell::Free)),
        ("atom", 1) => |h, a| Ok(matches!(h.get(a), Cell::Named(_, _, 0))),
        ("atomic", 1) => |h, a| Ok(matches!(h.get(a), Cell::Named(_, _, 0) | Cell::Number(_))),
        ("compound", 1) => |h, a| Ok(matches!(h.get(a), Cell::Named(_, _, 1..))),
        ("callable", 1) => |h, a| Ok(matches!(h.get(a), Cell::Named(..))),
        ("number", 1) => |h, a| Ok(matches!(h.get(a), Cell::Number(_))),
        ("integer", 1) => |h, a| Ok(matches!(h.get(a), Cell::Number(n) if n.is_integer())),
        ("float", 1) => |h, a| Ok(matches!(h.get(a), Cell::Number(n) if n.is_float())),
        ("is_list", 1) => |h, a| h.walk(a).map(|(_, tail)| h.arguments(tail, "[]", 0).is_some()),
        ("ground", 1) => |h, a| {
            let mut cells = Vec::new();
            h.save(a, &mut cells).map(|_| !cells.iter().any(|it| matches!(it, Cell::Free)))
        },
        ("=..", 2) => parts,
        ("length", 2) => |h, a| h.items(a).and_then(|it| is(h, a + 1, &Term::integer(it.len()))),
        ("atom_chars", 2) => |h, a| atom(h, a).and_then(|it| is(h, a + 1, &Term::string(&*it))),
        ("sort", 2) => |h, a| sort(h, a, true),
        ("msort", 2) => |h, a| sort(h, a, false),
        ("sum_list" | "sumlist", 2) => |h, a| fold(h, a, "+", Some(Number::Small(0))),
        ("list_max" | "max_list", 2) => |h, a| fold(h, a, "max", None),
        ("list_min" | "min_list", 2) => |h, a| fold(h, a, "min", None),
        _ => return None,
    })
}

fn is(heap: &mut Heap, at: usize, value: &Term) -> Result<bool, Term> {
    let value = heap.import(value);
    heap.unify(at, value)
}

fn differ(heap: &mut Heap, a: usize) -> Result<bool, Term> {
    let mark = heap.mark();
    let unifies = heap.unify(a, a + 1)?;
    heap.undo(mark);
    Ok(!unifies)
}

fn by_value(heap: &mut Heap, a: usize) -> Result<Ordering, Term> {
    Ok(heap.evaluate(a, 0)?.compare(&heap.evaluate(a + 1, 0)?))
}

fn atom(heap: &mut Heap, at: usize) -> Result<Arc<str>, Term> {
    match heap.get(at).clone() {
        Cell::Named(name, _, 0) => heap.spend(name.len()).map(|()| name),
        _ => Err(heap.expected("atom", at)),
    }
}

fn parts(heap: &mut Heap, a: usize) -> Result<bool, Term> {
    let parts = match heap.get(a).clone() {
        Cell::Named(name, at, len) => {
            [heap.named(name, [])].into_iter().chain(at..at + len).collect()
        }
        Cell::Number(_) => vec![a],
        _ => return Err(unbound()),
    };
    let list = heap.list(&parts);
    heap.unify(a + 1, list)
}

fn fold(heap: &mut Heap, a: usize, by: &str, mut result: Option<Number>) -> Result<bool, Term> {
    for item in heap.items(a)? {
        let value = heap.evaluate(item, 0)?;
        result = Some(result.map_or(Ok(value.clone()), |it| it.binary(by, &value))?);
    }
    result.map_or(Ok(false), |it| is(heap, a + 1, &it.term()))
}

fn sort(heap: &mut Heap, a: usize, is_set: bool) -> Result<bool, Term> {
    let items = heap.items(a)?;
    let sorted = sorted(heap, &items, is_set)?;
    let list = heap.list(&sorted);
    heap.unify(a + 1, list)
}

/// A merge sort, since that of slices takes no comparison that can fail.
fn sorted(heap: &mut Heap, items: &[usize], is_set: bool) -> Result<Vec<usize>, Term> {
    if items.len() < 2 {
        return Ok(items.to_vec());
    }
    let (left, right) = items.split_at(items.len() / 2);
    let (left, right) = (sorted(heap, left, is_set)?, sorted(heap, right, is_set)?);
    let (mut all, mut i, mut j) = (Vec::new(), 0, 0);
    while let (Some(&a), Some(&b)) = (left.get(i), right.get(j)) {
        let order = heap.compare(a, b)?;
        all.push(if order.is_le() { a } else { b });
        i += usize::from(order.is_le());
        j += usize::from(order.is_gt() || is_set && order.is_eq());
    }
    Ok([&all, &left[i..], &right[j..]].concat())
}
