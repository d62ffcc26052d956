//! `once_outside/2`. The node stores an answer at once, as a fact, since the run may never commit. That of a
//! [private](super::private) run is sealed, and has a digest for its key. The tape has how the goal has ended for this run,
//! which a repeated run needs if the goal has failed, or if the program has retracted the fact.

use super::private::{self, Seal, Sealed};
use super::secret_inputs::SECRETS_IN;
use super::taking::outside_key;
use super::tape::Value;
use super::{Host, asking, calls};
use crate::engine::test_actors::Thing;
use crate::frame::{Ask, Called, Wanted};
use crate::terms::arguments::{encoded, items};
use crate::terms::errors::{self, Ball};
use synod_core::kb::Pattern;
use synod_core::subject::{OWN_KEY, private_keys};
use synod_term::Term;
use synod_term::spelling::normal;

/// How long an agent may take to say whether a call has secret inputs.
const QUESTION_MS: u64 = 2000;
/// What the fourth feature level has in an answer in place of a value with a secret input.
const HASHED: (&str, usize) = ("$secret", 2);

/// Begins a goal. Returns how it has ended before (`done(Goal)`, `failed` or `threw(Ball)`), or `none`.
pub(super) fn begin(host: &mut Host, key: &Term) -> Result<Term, Ball> {
    let (goal, on_tape) = (host.taking.take_outside_goal(), outside_key(key)?);
    let plain = normal(&encoded(key)?).to_vec();
    if host.run.recorded.is_some() {
        let known = host.run.test_answers.get(&plain).cloned();
        host.run.test_agenda.uses.change(Thing::Named(plain));
        return Ok(known.map_or(Term::atom("none"), |it| Term::structure("done", [it])));
    }
    host.handler.check_call(&host.start, &host.program, &host.run, &host.batch, true)?;
    let mut seal = None;
    let known = match host.taking.earlier_outside(&on_tape) {
        Some(known) => known,
        None => {
            // Now, and not when the goal has ended: a subject that is forgotten meanwhile would have a new key by then.
            seal = Seal::of_run(host, key, Sealed::Answer)?;
            asking::ask(&mut host.link, Ask::Outside { key: plain, is_private: seal.is_some() })
                .inspect_err(|_| host.taking.lack_outside())
        }
    };
    if known == Ok(Term::atom("none")) {
        if let Some(seal) = seal.as_ref().filter(|_| private::may_name_subjects(host)) {
            host.stored.add_answer(key, seal.ids.clone(), Some(host.facts.named.count()));
        }
        host.handler.callers.enter_outside();
        host.taking.enter_outside(
            on_tape,
            host.facts.savepoint(),
            seal.map(|it| (it.ring, it.ids)),
        );
        return known;
    }
    host.taking.keep(host.keeping(), on_tape, false, || Value::Reply(known.clone()));
    opened(host, known?, key, goal)
}

/// Opens how a goal has ended before. A private answer is only for an equal goal, since the error for another would show it.
fn opened(host: &mut Host, mut known: Term, key: &Term, goal: Option<Term>) -> Result<Term, Ball> {
    let is_done = known.functor() == Some(("done", 1));
    let Some(answer) = known.parts_mut().next().filter(|_| is_done) else { return Ok(known) };
    if private_keys(answer).is_none() {
        free_hashed(answer);
        return Ok(known);
    }
    let ids = private::open(&mut host.link, answer).ok_or_else(|| {
        errors::error(Term::structure("existence_error", [Term::atom("answer"), key.clone()]))
    })?;
    let stored = normal(&encoded(answer)?).to_vec();
    if goal.is_some_and(|it| !Pattern::exact(it.normalized()).matches(&stored)) {
        asking::ask(&mut host.link, Ask::OtherOutside)?;
        return Err(errors::permission("access", "answer_of_other_goal", key.clone()));
    }
    if private::may_name_subjects(host) && host.start.alias.is_none() {
        host.stored.add_answer(key, ids, None);
    }
    Ok(known)
}

/// Puts a variable in place of each value that is only stored as a hash. The goal has that value itself.
fn free_hashed(answer: &mut Term) {
    let (mut open, mut variables) = (vec![answer], (u32::MAX / 2)..);
    while let Some(term) = open.pop() {
        match term.functor() == Some(HASHED) {
            true => *term = Term::Var(variables.next().unwrap_or_default()),
            false => open.extend(term.parts_mut()),
        }
    }
}

/// Keeps the answer of the goal.
pub(super) fn end(host: &mut Host, key: &Term, goal: &Term) -> Result<(), Ball> {
    if host.run.recorded.is_some() {
        host.run.test_answers.insert(normal(&encoded(key)?).to_vec(), goal.clone());
        return Ok(());
    }
    let stored = to_store(host, key, goal)
        .inspect_err(|_| drop(asking::ask(&mut host.link, Ask::FailedOutside)))
        .and_then(|(done, goal)| asking::ask(&mut host.link, done).map(|_| goal));
    host.handler.callers.leave_outside();
    host.taking.leave_outside(
        &host.facts,
        host.keeping(),
        Some(&match &stored {
            Ok(goal) => Term::structure("done", [goal.clone()]),
            Err(ball) => Term::structure("threw", [ball.clone()]),
        }),
    );
    stored.map(drop)
}

/// Returns the request that stores an answer, and the goal as it is stored.
fn to_store(host: &mut Host, key: &Term, goal: &Term) -> Result<(Ask, Term), Ball> {
    let (mut key, mut goal) = (encoded(key)?, goal.clone());
    let (seal, calls) = host.taking.take_of_outside();
    let mut seal = seal.map(|(ring, ids)| Seal { ring, ids });
    if let Some(Seal { ring, .. }) = &seal {
        key = encoded(&ring.blinded(&key).ok_or_else(private::forgotten)?)?;
    } else if !calls.is_empty() && has_secret_inputs(host, &calls) {
        seal = Some(Seal::new(&mut host.link, Vec::new(), None, [OWN_KEY].into())?);
    }
    if let Some(Seal { ring, ids }) = seal {
        goal = ring.seal_private(&encoded(&goal)?, &ids).ok_or_else(private::forgotten)?;
    }
    Ok((Ask::DoneOutside { key: key.to_vec(), goal: encoded(&goal)?.to_vec() }, goal))
}

/// Ends a goal without an answer. It has no ending if what it has thrown is no term for the host.
pub(super) fn fail(host: &mut Host, end: Option<&Term>) -> Result<(), Ball> {
    host.handler.callers.leave_outside();
    host.taking.leave_outside(&host.facts, host.keeping(), end);
    if host.run.recorded.is_none() {
        asking::ask(&mut host.link, Ask::FailedOutside)?;
    }
    Ok(())
}

/// Asks the agents of these calls whether they have taken a secret input. One that does not answer may have.
fn has_secret_inputs(host: &mut Host, calls: &[Called]) -> bool {
    let question = |it: &Called| {
        let goal = Term::structure(SECRETS_IN, [Term::decode_spelled(&it.goal).ok()?]);
        Term::structure("$exports", [goal]).encode().ok()
    };
    let asked =
        |it: &Called| Called { agent: it.agent.clone(), goal: question(it).unwrap_or_default() };
    let results = calls::ask_agents(
        &host.facts,
        &mut host.link,
        &mut host.taking,
        &host.goals.secrets,
        calls.iter().map(asked).collect(),
        Wanted::One,
        QUESTION_MS,
    );
    results.iter().any(|result| {
        // answer('$exports'(Secrets), [])
        let answer = result.answers.first().and_then(|it| Term::decode(it).ok());
        let secrets = answer.as_ref().and_then(|it| it.parts().next()?.parts().next());
        match secrets {
            Some(list) => !items(list).is_empty(),
            // Where nothing can be sealed yet, a slow agent must not cost the answer.
            None => host.facts.level >= synod_core::level::Level::FIFTH.0,
        }
    })
}
