//! `new_id/1`. The node hands out the ids, a few at a time. An engine keeps none beyond its next commit, so the ids of all
//! engines of a node ascend together.

use super::Host;
use crate::engine::run::Phase;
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
    pub(super) made_up: Option<u64>,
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

    /// Makes up ids that no fact has.
    pub(super) fn make_up(&mut self) {
        self.made_up.get_or_insert(FIRST_UNSTORED_ID);
    }
}

fn refusal(place: &str) -> Ball {
    let formal = Term::structure("permission_error", ["create", "id", place].map(Term::atom));
    Term::structure("error", [formal, indicator(("new_id", 1))])
}

impl Host {
    pub(super) fn new_id(&mut self) -> Result<u64, Ball> {
        match self.run.phase {
            Phase::Loading => return Err(refusal("load")),
            Phase::Engine => return Err(refusal("engine")),
            _ => {}
        }
        let id = self.taking.tape.take_id().map_or_else(|| self.unused_id(), Ok)?;
        if self.taking.keeps() {
            self.taking.tape.keep_id(id);
        }
        Ok(id)
    }

    fn unused_id(&mut self) -> Result<u64, Ball> {
        self.taking.lack(|| "new ids".to_owned());
        if self.batch.is_fixed {
            self.ids.make_up();
        }
        if let Some(last) = &mut self.ids.made_up {
            *last += 1;
            return Ok(*last);
        }
        // Reserving ids is a write.
        if self.facts.is_past() || self.group.running.as_ref().is_some_and(|it| it.is_read_only) {
            return Err(refusal("read_only"));
        }
        if self.ids.left.is_empty() {
            self.ids.left = self.lease()?;
        }
        self.ids.used += 1;
        self.ids.left.next().ok_or_else(|| refusal("read_only"))
    }

    /// Asks the node for ids. There are none where there is no node.
    fn lease(&mut self) -> Result<Range<u64>, Ball> {
        let count = Term::integer(self.ids.used.max(self.ids.used_before).max(1));
        let ask = Ask::About { what: encoded(&Term::structure("ids", [count]))?.into() };
        let given = loop {
            match self.ask_untimed(ask.clone()) {
                // An error would cost the event, and the handler could not commit now anyway.
                Err(_) if self.run.phase == Phase::Handler => {
                    self.watchdog.without_timer(|| std::thread::sleep(RETRY_INTERVAL))
                }
                given => break given?,
            }
        };
        let [first, end] = arguments(&given) else { return Ok(Range::default()) };
        Ok(number(first)?..number(end)?)
    }
}
