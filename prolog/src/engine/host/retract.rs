//! `retract/1`, one fact after another.

use super::{Host, Reply, writes};
use crate::engine::facts::{Page, ToRetract};
use crate::terms::arguments::{arguments, is_true, items, signed, unknown};
use crate::terms::errors::Ball;
use std::collections::BTreeMap;
use synod_core::kb::Indicator;
use synod_term::Term;

impl From<Option<ToRetract>> for Reply {
    fn from(next: Option<ToRetract>) -> Self {
        let page = next.map(|it| Page { facts: vec![it.found], more: it.more, are_handles: false });
        Self::Facts(page.unwrap_or_default())
    }
}

/// Retracts the next fact of an enumeration. Each fact is written by itself, so that it alone can conflict.
pub(super) fn retract_found(host: &mut Host, mut number: u64) -> Result<Option<ToRetract>, Ball> {
    while let Some(next) = host.facts.next_to_retract(number)? {
        let (indicator, order) = (&next.indicator, next.found.order);
        let fact = Some(&*next.found.fact);
        if writes::write_facts(host, |facts| facts.retract_found(indicator, order, fact))? {
            return Ok(Some(next));
        }
        let Some(more) = next.more else { break };
        number = more;
    }
    Ok(None)
}

/// Takes `Order-IsRetracted` for each fact that may match. Replies false if there are others after a conflict.
pub(super) fn retract_chosen(host: &mut Host, goal: Term, verdicts: &Term) -> Result<Reply, Ball> {
    let verdict = |it: &Term| match arguments(it) {
        [Term::Integer(order), is_chosen] => Some((*order, is_true(is_chosen))),
        _ => None,
    };
    let verdicts: &BTreeMap<_, _> = &items(verdicts).iter().filter_map(verdict).collect();
    writes::write_facts(host, |facts| {
        facts.retract_chosen(goal, |order| verdicts.get(&order).copied())
    })
    .map(Reply::from)
}

/// Retracts the fact `h(Head, Order)`, and replies whether it was there.
pub(super) fn retract_handle(host: &mut Host, handle: &Term) -> Result<Reply, Ball> {
    let [head, order] = arguments(handle) else { return Err(unknown("take_handle")) };
    let Some((name, arity)) = head.predicate() else { return Err(unknown("take_handle")) };
    let indicator = Indicator::new(name, u32::try_from(arity).unwrap_or(0));
    let order = signed(order)?;
    writes::write_facts(host, |facts| facts.retract_found(&indicator, order, None)).map(Reply::from)
}
