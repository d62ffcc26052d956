//! `new_id/1`. The node hands out the ids, a few at a time. An engine keeps none beyond its next commit, so the ids of
//! all engines of a node ascend together. Where nothing is committed, as in a test, ids are made up. The caller calls
//! [`Ids::begin`] before each list, round and fork.

use super::{Host, asking};
use crate::engine::link::Link;
use crate::engine::run::{Phase, RunState};
use crate::engine::watchdog::Watchdog;
use crate::frame::Ask;
use crate::terms::arguments::{arguments, encoded, indicator, number};
use crate::terms::errors::Ball;
use std::ops::Range;
use std::time::Duration;
use synod_core::runs::FIRST_UNSTORED_ID;
use synod_term::Term;

/// How long a handler waits before it asks again for ids that the space could not reserve.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The ids that this engine may give out.
#[derive(Debug, Default)]
pub(super) struct Ids {
    left: Range<u64>,
    /// How many the running list or round has used, and the one before. The engine asks for as many.
    used: u64,
    used_before: u64,
    /// The last id that was made up, if the engine commits nothing.
    made_up: Option<u64>,
}

impl Ids {
    /// Precedes each list of handlers and each round of goals. Also begins a fork, whose engine keeps the ids that are left.
    pub(super) fn begin(&mut self) {
        *self = Self { used_before: self.used, ..Self::default() };
    }

    /// Makes ids up from now on, which follow this one.
    pub(super) fn make_up_after(&mut self, id: u64) {
        self.made_up = Some(id);
    }

    pub(super) fn made_up(&self) -> Option<u64> {
        self.made_up
    }

    /// Returns to an earlier state of a test.
    pub(super) fn restore_made_up(&mut self, last: Option<u64>) {
        self.made_up = last;
    }

    /// Returns an id that nobody has got. `lease` asks the node for so many.
    fn next(
        &mut self,
        is_read_only: bool,
        lease: impl FnOnce(u64) -> Result<Range<u64>, Ball>,
    ) -> Result<u64, Ball> {
        if let Some(last) = &mut self.made_up {
            *last += 1;
            return Ok(*last);
        }
        // Reserving ids is a write.
        if is_read_only {
            return Err(refusal("read_only"));
        }
        if self.left.is_empty() {
            self.left = lease(self.used.max(self.used_before).max(1))?;
        }
        self.used += 1;
        self.left.next().ok_or_else(|| refusal("read_only"))
    }

    /// Makes up ids that no fact has.
    pub(super) fn make_up(&mut self) {
        self.made_up.get_or_insert(FIRST_UNSTORED_ID);
    }
}

fn refusal(place: &str) -> Ball {
    let formal = Term::structure("permission_error", ["create", "id", place].map(Term::atom));
    Term::structure("error", [formal, indicator(("new_id", 1))])
}

pub(super) fn new_id(host: &mut Host) -> Result<u64, Ball> {
    match host.run.phase {
        Phase::Loading => return Err(refusal("load")),
        Phase::Engine => return Err(refusal("engine")),
        _ => {}
    }
    let id = host.taking.take_id().map_or_else(|| unused_id(host), Ok)?;
    host.taking.keep_id(id);
    Ok(id)
}

fn unused_id(host: &mut Host) -> Result<u64, Ball> {
    host.taking.lack(|| "new ids".to_owned());
    if host.batch.is_fixed() {
        host.ids.make_up();
    }
    let is_read_only = host.facts.is_past() || host.group.is_read_only();
    host.ids.next(is_read_only, |count| lease(&host.run, &mut host.link, &host.watchdog, count))
}

/// Asks the node for ids. There are none where there is no node.
fn lease(
    run: &RunState,
    link: &mut Link,
    watchdog: &Watchdog,
    count: u64,
) -> Result<Range<u64>, Ball> {
    let count = Term::integer(count);
    let ask = Ask::About { what: encoded(&Term::structure("ids", [count]))?.into() };
    let given = loop {
        match asking::ask_untimed(link, watchdog, ask.clone()) {
            // An error would cost the event, and the handler could not commit now anyway.
            Err(_) if run.phase == Phase::Handler => {
                watchdog.without_timer(|| std::thread::sleep(RETRY_INTERVAL))
            }
            given => break given?,
        }
    };
    let [first, end] = arguments(&given) else { return Ok(Range::default()) };
    Ok(number(first)?..number(end)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_grow_with_use_and_end_with_the_list() {
        let (mut ids, mut asked) = (Ids::default(), Vec::new());
        let mut next = |ids: &mut Ids| {
            let lease = |count| {
                asked.push(count);
                let first = 100 * asked.len() as u64;
                Ok(first..first + count)
            };
            ids.next(false, lease).unwrap()
        };
        assert_eq!([(); 3].map(|()| next(&mut ids)), [100, 200, 300]);
        ids.begin();
        assert_eq!(next(&mut ids), 400, "301 is dropped");
        assert_eq!(asked, [1, 1, 2, 3]);
    }

    #[test]
    fn a_reader_gets_only_ids_that_are_made_up() {
        let (mut ids, lease) = (Ids::default(), |_| panic!("the node is not asked"));
        assert_eq!(ids.next(true, lease), Err(refusal("read_only")));
        ids.make_up_after(7);
        assert_eq!(ids.next(true, lease), Ok(8));
    }
}
