//! The orders that are placed, what a shop says has become of them, and the comparison with the provider's ledger.

use super::ledger::{Ledger, is_declined};
use std::fmt;

/// The number of items. Enough that a database seldom waits for the lock of a row.
pub(super) const ITEMS: u64 = 100;
/// The stock of each item at first, which no run sells out.
pub(super) const STOCK: u64 = 1_000_000_000;

pub(super) fn price(item: u64) -> u64 {
    250 + item
}

/// Returns the item of an order, and how many of it are ordered.
pub(super) fn wanted(order: u64) -> (u64, u64) {
    (order % ITEMS, 1 + order % 3)
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    pub(super) orders: u64,
    pub(super) in_flight: u64,
    /// In seconds.
    pub(super) deadline: f64,
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { orders, in_flight, deadline } = self;
        write!(f, "{orders} orders, {in_flight} open at a time, deadline {deadline} s")
    }
}

/// A shop after a run. Times are seconds since 1970.
#[derive(Clone, Debug, Default)]
pub(super) struct Books {
    /// When each order was placed, by its number.
    pub(super) placed: Vec<f64>,
    /// When orders were seen to have ended, ascending.
    pub(super) ended: Vec<f64>,
    /// The number and state of each order, ascending.
    pub(super) orders: Vec<(u64, String)>,
    /// Each item and what is left of it, ascending.
    pub(super) stock: Vec<(u64, u64)>,
    /// The cents of all paid orders.
    pub(super) takings: u64,
}

impl Books {
    /// Returns the orders a second from the first one until a part of all had ended.
    pub(super) fn rate(&self, part: f64) -> f64 {
        let count = (self.ended.len() as f64 * part).ceil();
        let start = self.placed.iter().copied().fold(f64::INFINITY, f64::min);
        let end = self.ended.iter().take(count as usize).next_back();
        end.map_or(0.0, |end| count / (end - start))
    }

    /// Returns all that is wrong.
    pub(super) fn audit(&self, load: Load, ledger: &Ledger) -> Vec<String> {
        if !self.orders.iter().map(|(id, _)| *id).eq(0..load.orders) {
            return vec![format!(
                "its {} orders are not those that were placed",
                self.orders.len()
            )];
        }
        let mut wrong = Vec::new();
        let mut stock: Vec<_> = (0..ITEMS).map(|item| (item, STOCK)).collect();
        for ((id, state), placed) in self.orders.iter().zip(&self.placed) {
            let (item, count) = wanted(*id);
            let (charged, voided) = (*ledger.charged.get(id).unwrap_or(&0), ledger.voided.get(id));
            match state.as_str() {
                "paid" if charged == count * price(item) => stock[item as usize].1 -= count,
                "cancelled" if charged == 0 => {
                    if voided.is_none() && !is_declined(*id) {
                        wrong.push(format!("order {id} is cancelled, and can still be charged"));
                    }
                }
                _ => wrong.push(format!("order {id} is {state}, and was charged {charged} cents")),
            }
            if voided.is_some_and(|at| *at < placed + load.deadline) {
                wrong.push(format!("order {id} was voided before its deadline"));
            }
        }
        if self.stock != stock {
            wrong.push("the stock is not what the paid orders leave".to_owned());
        }
        let charged: u64 = ledger.charged.values().sum();
        if self.takings != charged {
            wrong.push(format!("it has counted {} cents, the provider {charged}", self.takings));
        }
        wrong
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_discrepancy_is_found() {
        let load = Load { orders: 2, in_flight: 2, deadline: 5.0 };
        let mut ledger = Ledger::default();
        ledger.charge("a".into(), 0, 250);
        ledger.charge("a".into(), 0, 250);
        ledger.void(1, 15.0);
        ledger.charge("late".into(), 1, 502);
        let books = Books {
            placed: vec![10.0, 10.0],
            ended: vec![11.0, 18.0],
            orders: vec![(0, "paid".into()), (1, "cancelled".into())],
            stock: (0..ITEMS).map(|item| (item, STOCK - u64::from(item == 0))).collect(),
            takings: 250,
        };
        assert_eq!(books.audit(load, &ledger), [""; 0]);
        assert_eq!((books.rate(0.5), books.rate(1.0)), (1.0, 0.25));
        let faults: [fn(&mut Books, &mut Ledger); 9] = [
            |books, _| books.orders.truncate(1),
            |books, _| books.orders[0].1 = "cancelled".into(),
            |books, _| books.orders[1].1 = "paid".into(),
            |books, _| books.orders[1].1 = "open".into(),
            |books, _| books.stock[1].1 -= 2,
            |books, _| books.takings += 1,
            |books, _| books.placed[1] = 10.1,
            |_, ledger| ledger.voided.clear(),
            |_, ledger| _ = ledger.charge("b".into(), 0, 250),
        ];
        for (n, fault) in faults.iter().enumerate() {
            let (mut books, mut ledger) = (books.clone(), ledger.clone());
            fault(&mut books, &mut ledger);
            assert!(!books.audit(load, &ledger).is_empty(), "fault {n}");
        }
    }
}
