//! Compares the writes of a traced run with the log. A command has only the result of all its runs, so the others run, too.

use super::{Purpose, Trial};
use crate::engine::explain::text::shortened;
use crate::engine::facts::Facts;
use crate::engine::host::taking::Taking;
use crate::frame::{Finding, What};
use std::collections::BTreeMap;
use synod_core::command::Op;
use synod_core::kb::Indicator;
use synod_term::Term;
use synod_term::spelling::normal;

/// The most writes that are shown of each side.
const MAX_SHOWN: usize = 3;

/// How often each fact is added (`true`) and retracted.
pub(super) type Writes = BTreeMap<(bool, Vec<u8>), i64>;

impl Trial {
    /// Follows the traced run: tells what it has taken anew, and has the rest of its commit run.
    pub(super) fn end_traced(&mut self, facts: &Facts, taking: &mut Taking) {
        let lacks = Vec::from_iter(taking.take_lacks()).join(", ");
        if !lacks.is_empty() {
            let text = format!("taken anew, and not from a record: {lacks}");
            self.tell(&Finding::Difference { text });
        }
        let before = std::mem::replace(&mut self.writes, writes_so_far(facts));
        self.writes.retain(|write, count| before.get(write) < Some(&*count));
        if let Purpose::Trace { later, logged: Some(_), .. } = &self.purpose {
            self.triggers.extend(later.iter().cloned());
        }
    }

    /// Follows the last run of the commit.
    pub(super) fn compare_with_log(&mut self, facts: &Facts) {
        let Purpose::Trace { triggers, later, logged: Some(logged), .. } = &self.purpose else {
            return;
        };
        let mut excess = writes_so_far(facts);
        // Synod adds facts of its own to a command, such as those about subjects.
        let is_own = |fact| Indicator::of(fact).is_some_and(|of| !of.name.starts_with('$'));
        for write in logged.iter().filter(|it| is_own(&it.fact)) {
            let write = (write.what != What::Retract, normal(&write.fact).to_vec());
            *excess.entry(write).or_default() -= 1;
        }
        let is_alone = triggers.len() + later.len() == 1;
        let is_unlogged = |write: &_, count: i64| count > 0 && self.writes.contains_key(write);
        let has_unlogged = excess.iter().any(|(write, count)| is_unlogged(write, *count));
        if has_unlogged && !is_alone {
            excess.retain(|write, count| is_unlogged(write, *count));
        }
        let sides = [("lacks", 1), ("has", -1)];
        let sides: Vec<_> =
            sides.iter().filter_map(|(verb, sign)| side(&excess, verb, *sign)).collect();
        if !sides.is_empty() {
            let whose =
                if is_alone || has_unlogged { "its writes" } else { "the writes of its batch" };
            let text = format!("{whose} differ from the log, which {}", sides.join(", and "));
            self.tell(&Finding::Difference { text });
        }
    }
}

/// Returns what the runs so far would commit.
pub(super) fn writes_so_far(facts: &Facts) -> Writes {
    let kb = &facts.replica.kb;
    let write = |op| match op {
        Op::Assert { fact, .. } => Some((true, fact)),
        Op::Retract { predicate, order } => {
            Some((false, kb.predicate(&predicate)?.fact(order)?.bytes))
        }
        Op::Emit { .. } | Op::Note { .. } => None,
    };
    let mut writes = Writes::new();
    for (is_added, fact) in facts.view().finish().ops.into_iter().filter_map(write) {
        *writes.entry((is_added, normal(&fact).to_vec())).or_default() += 1;
    }
    writes
}

/// Lists the writes whose counts have this sign.
fn side(excess: &Writes, verb: &str, sign: i64) -> Option<String> {
    let mut all = excess.iter().filter(|(_, count)| count.signum() == sign).map(|(write, _)| write);
    let text = |(is_added, fact): &(bool, Vec<u8>)| {
        let fact = shortened(Term::decode(fact).ok()?.to_string());
        Some(format!("{}{fact}", if *is_added { '+' } else { '-' }))
    };
    let mut shown: Vec<_> = all.by_ref().take(MAX_SHOWN).filter_map(text).collect();
    shown.extend(Some(all.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
    (!shown.is_empty()).then(|| format!("{verb} {}", shown.join(" ")))
}
