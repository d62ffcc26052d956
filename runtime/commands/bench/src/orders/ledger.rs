//! What the payment provider has done, by the numbers of orders.

use hyper::StatusCode;
use std::collections::{BTreeMap, HashMap};

/// The card of one in so many orders is declined.
pub(super) const DECLINED: u64 = 100;

#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// The cents that were taken.
    pub(super) charged: BTreeMap<u64, u64>,
    /// When it was first asked to void the payment.
    pub(super) voided: BTreeMap<u64, f64>,
    pub(super) requests: BTreeMap<u64, u64>,
    /// The answers to charges, by `Idempotency-Key`.
    answers: HashMap<String, StatusCode>,
}

pub(super) fn is_declined(order: u64) -> bool {
    order % DECLINED == DECLINED - 1
}

impl Ledger {
    /// Only the key tells a repeated charge from a new one, so a key that changes takes the money twice.
    pub(super) fn charge(&mut self, key: String, order: u64, cents: u64) -> StatusCode {
        *self.answers.entry(key).or_insert_with(|| {
            if is_declined(order) || self.voided.contains_key(&order) {
                return StatusCode::PAYMENT_REQUIRED;
            }
            *self.charged.entry(order).or_default() += cents;
            StatusCode::OK
        })
    }

    /// Declines all later charges of an order, and says whether one came first.
    pub(super) fn void(&mut self, order: u64, now: f64) -> StatusCode {
        self.voided.entry(order).or_insert(now);
        if self.charged.contains_key(&order) { StatusCode::CONFLICT } else { StatusCode::OK }
    }
}
