//! The time of what runs, and the schedules and activities that it plans.

use super::Host;
use crate::activity::{Policy, Progress, cause_of, http_in};
use crate::engine::run::Phase;
use crate::engine::test_agenda::is_of_workflow;
use crate::frame::{Ask, Effect, Position, Role, Trigger};
use crate::terms::arguments::{encoded, encoded_within, indicator, number, unknown};
use crate::terms::errors::{self, Ball};
use std::time::UNIX_EPOCH;
use synod_calendar::When;
use synod_core::agenda::{self, BY_START, Entry, ONCE, SCHEDULES};
use synod_term::Term;

/// The most events of one handler or activity that get an origin. Each takes room in its command.
const MAX_TRACED_EVENTS: u32 = 1024;
/// The most schedules that a program declares, and the most bytes of each. The agent's claim carries them.
const MAX_DECLARED_SCHEDULES: usize = 256;
const MAX_DECLARED_BYTES: usize = 1024;

impl Host {
    /// Returns the position of the running trigger. That of a goal, or of a trigger outside the log, has only a time.
    pub(super) fn cause(&mut self) -> Result<Position, Ball> {
        let time = match (self.run.phase, self.batch.handled_trigger()) {
            _ if self.run.recorded.is_some() => self.run.test_agenda.now(),
            (Phase::Loading | Phase::Engine, _) => {
                return Err(errors::permission("access", "event_time", Term::atom("load")));
            }
            (Phase::Handler, Some(trigger)) => match (trigger.position(), trigger) {
                (Some(at), _) => {
                    let time = self.past_event_time().unwrap_or(at.time);
                    let at = Position { time, taken: Vec::new(), ..*at };
                    // A rebuild has the change only from the handler's note.
                    if matches!(trigger, Trigger::Changed { .. }) {
                        self.keep_event_time(time);
                    }
                    return Ok(at);
                }
                (_, &Trigger::Recorded { time: Some(time), .. }) => {
                    *self.batch.told_time.insert(time)
                }
                _ => *self.batch.told_time.insert(self.batch.time),
            },
            _ => self.goal_time().inspect(|time| self.keep_event_time(*time))?,
        };
        let origin = self.goals.attempt.as_ref().map_or(0, |it| it.origin);
        Ok(Position { origin, ..Position::new(0, 0, time) })
    }

    pub(super) fn event_seconds(&mut self) -> Result<Term, Ball> {
        Ok(Term::Float(self.cause()?.time as f64 / 1e6))
    }

    /// Returns the note with the origin of the next event that a handler or an activity broadcasts. With it, the activities
    /// that follow from the event keep their idempotency keys if a restored space repeats the broadcast.
    pub(super) fn next_origin(&mut self) -> Option<Term> {
        let (cause, count) = match &mut self.goals.attempt {
            Some(it) => (Term::integer(it.origin), &mut it.events),
            None => {
                let at = self.batch.handled_trigger()?.position()?;
                let at = Some(at).filter(|it| it.is_traced && self.run.phase == Phase::Handler)?;
                (cause_of(at), &mut self.batch.traced)
            }
        };
        *count += 1;
        let count = Some(*count).filter(|it| *it <= MAX_TRACED_EVENTS)?.to_be_bytes();
        // Other agents handle the same trigger.
        let (agent, cause) = (self.instance(), cause.encode().ok()?);
        Some(agenda::origin(agenda::derive_origin(&[agent.as_bytes(), &cause, &count])))
    }

    fn goal_time(&mut self) -> Result<u64, Ball> {
        if let Some(time) = self.facts.time {
            return Ok(time);
        }
        let told = self.ask(Ask::About { what: encoded(&Term::atom("time"))?.into() })?;
        // Without a node there is no space, and no other clock.
        let own = |_| UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
        Ok(*self.facts.time.insert(number(&told).unwrap_or_else(own)))
    }

    /// Puts the time that handlers were told into their command, unless a replay finds it in the log anyway.
    pub(super) fn note_time(&mut self) {
        let Some(time) = self.batch.told_time.take() else { return };
        let is_watch = |it: &Effect| matches!(it, Effect::Watch { .. } | Effect::Unwatch { .. });
        let is_logged = !self.facts.is_read_only()
            || self.loading.records
            || self.run.effects.iter().any(is_watch)
            || matches!(
                self.triggers(0..1),
                [Trigger::Start | Trigger::Recorded { .. } | Trigger::Gap { .. }]
            );
        if is_logged {
            // A command that is full to the last byte matters more than its replay.
            drop(self.facts.note(&agenda::time(time)));
        }
    }

    /// Carries out `schedule_event/2`, `cancel_event/1`, `start_activity/3` or `cancel_activity/1`.
    pub(super) fn plan(&mut self, name: &str, args: &[Term]) -> Result<(), Ball> {
        let (owner, key) = match (name, args) {
            ("schedule_event" | "cancel_event", [.., event]) => (SCHEDULES.to_owned(), event),
            (_, [key, ..]) => (self.instance(), key),
            (_, []) => return Err(unknown(name)),
        };
        let refused = |who| Err(errors::permission("modify", "agenda", Term::atom(who)));
        let role = &self.start.role;
        let entry = match args {
            // The node holds back only what the handlers of a rebuild plan.
            _ if self.start.alias.is_some() && matches!(role, Role::Side { .. }) => {
                refused("rebuild")
            }
            [_, _, _] if matches!(role, Role::Side { lasting: true, .. }) => refused("toplevel"),
            _ if !key.is_data() => Err(unbound()),
            [when, _] => self.schedule(when, key).map(Some),
            [_, work, options] => self.activity(key, work, options).map(Some),
            _ => Ok(None),
        };
        let entry = entry.map_err(|ball| in_context(ball, name, args.len()))?;
        if let Some(recorded) = &mut self.run.recorded {
            if !is_of_workflow(key) {
                recorded.push(Term::Compound(name.into(), args.to_vec()));
            }
            self.run.test_agenda.set(&owner, key, entry);
            return Ok(());
        }
        let note = match (entry, args) {
            (None, _) => agenda::cancelled(&owner, key.clone()),
            (Some(entry), [when, _])
                if is_of_workflow(key) && when.predicate() == Some(("after", 1)) =>
            {
                self.deadline_note(entry)?
            }
            (Some(entry), _) => entry.note(),
        };
        self.write_facts(|facts| facts.note(&note))
    }

    /// Carries out `:- schedule(When, Event).` A loader may meet the same directive twice.
    pub(super) fn declare_schedule(&mut self, rule: &Term, event: &Term) -> Result<(), Ball> {
        let explained = |mut ball: Ball, why: &str| {
            let context = Term::structure("context", [indicator(("schedule", 2)), Term::atom(why)]);
            ball.parts_mut().skip(1).for_each(|it| *it = context.clone());
            ball
        };
        let of_directive = |ball| in_context(ball, "schedule", 2);
        if !rule.is_ground() || !event.is_data() {
            return Err(of_directive(unbound()));
        }
        let rule = rule.clone().normalized();
        let when = When::read(&rule).map_err(|formal| of_directive(errors::error(formal)))?;
        if !when.repeats() {
            let why = "declare every(Seconds) or cron(Pattern): for a single event, call schedule_event/2 in a handler";
            return Err(explained(errors::domain("recurring_time", rule), why));
        }
        let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
        if when.first(now).is_none_or(|due| i64::try_from(due).is_err()) {
            return Err(of_directive(errors::domain("time_that_comes", rule)));
        }
        let new = [rule, event.clone()];
        let whole = Term::structure("schedule", new.clone());
        encoded_within(&whole, MAX_DECLARED_BYTES, "declared_schedule_bytes")
            .map_err(of_directive)?;
        let (all, normal) = (&mut self.loading.schedules, |it: &Term| it.clone().normalized());
        match all.iter().find(|[_, known]| normal(known) == normal(event)) {
            Some([known, _]) if When::read(known).is_ok_and(|it| it == when) => {}
            Some(_) => {
                let why = "a space has one schedule for each term: give the two schedules different events";
                return Err(explained(
                    errors::permission("redefine", "schedule", event.clone()),
                    why,
                ));
            }
            None if all.len() >= MAX_DECLARED_SCHEDULES => {
                return Err(of_directive(errors::resource("declared_schedules")));
            }
            None => all.push(new),
        }
        Ok(())
    }

    fn schedule(&mut self, rule: &Term, event: &Term) -> Result<Entry, Ball> {
        let (when, cause) = (When::read(rule).map_err(errors::error)?, self.cause()?);
        let due = when.first(cause.time).filter(|due| i64::try_from(*due).is_ok());
        let due = due.ok_or_else(|| errors::domain("time_that_comes", rule.clone()))?;
        self.warn_of_pattern(rule);
        if rule.predicate() != Some(("after", 1)) {
            self.note_clock_read();
        }
        let rule = if when.repeats() { rule.clone() } else { Term::atom(ONCE) };
        // The instances of one agent share their schedules.
        let author = self.agent().split('@').next().unwrap_or_default();
        // A deployment compares these schedules with those that the new on(start) would set.
        let is_of_start = when.repeats()
            && self.run.phase == Phase::Handler
            && self.batch.handled_trigger().is_some_and(Trigger::is_start);
        let cause = if is_of_start { Term::atom(BY_START) } else { cause_of(&cause) };
        let progress = agenda::schedule_progress(author, cause);
        Ok(Entry { progress, ..Entry::schedule(event.clone(), due, rule) })
    }

    fn activity(&mut self, key: &Term, work: &Term, options: &Term) -> Result<Entry, Ball> {
        let policy = match (http_in(work), work) {
            _ if !options.is_ground() => return Err(unbound()),
            (Some((url, of)), _) => {
                let request = synod_http::Request::read(url, of).map_err(errors::error)?;
                Policy::of_request(options, request.timeout())?
            }
            (_, Term::Atom(_) | Term::Compound(..)) => Policy::of_goal(options)?,
            (_, Term::Var(_)) => return Err(unbound()),
            _ => return Err(errors::domain("http_request_or_goal", work.clone())),
        };
        let (rule, cause) = (policy.term(), self.cause_of_activity(key)?);
        let progress = Progress { cause, failed: 0, error: String::new() }.term();
        // The first attempt waits for no clock.
        Ok(Entry {
            owner: self.instance(),
            key: key.clone(),
            due: 0,
            rule,
            work: work.clone(),
            progress,
        })
    }

    /// Returns the agent's name in the space.
    fn instance(&self) -> String {
        match &self.start.role {
            Role::Side { agent, .. } | Role::Agent { name: agent, .. }
                if self.loading.is_each && !agent.contains('@') =>
            {
                format!("{agent}@{}", self.start.node)
            }
            _ => self.agent().to_owned(),
        }
    }
}

fn unbound() -> Ball {
    errors::error(Term::atom("instantiation_error"))
}

/// Has an error name the predicate that was called.
fn in_context(mut ball: Ball, name: &str, arity: usize) -> Ball {
    if let Term::Compound(_, args) = &mut ball
        && let [_, context] = &mut args[..]
    {
        *context = indicator((name, arity as u32));
    }
    ball
}
