//! `once_outside/2`. The node stores an answer at once, as a fact, since the run may never commit. The fact has a hash
//! in place of each secret input. The tape has how the goal has ended for this run, which a repeated run needs if the
//! goal has failed, or if the program has retracted the fact.

use super::secret_inputs::SECRETS_IN;
use super::taking::{Taking, outside_key};
use super::tape::Value;
use super::{Host, asking, calls};
use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::secrets::{Secrets, is_concealed};
use crate::engine::test_actors::Thing;
use crate::frame::{Ask, Called, Wanted};
use crate::terms::arguments::encoded;
use crate::terms::errors::{self, Ball};
use synod_term::Term;
use synod_term::spelling::normal;

/// How long an agent may take to name the secret inputs of a call.
const QUESTION_MS: u64 = 2000;

/// Begins a goal. Returns how it has ended before (`done(Goal)`, `failed` or `threw(Ball)`), or `none`.
pub(super) fn begin(host: &mut Host, key: &Term) -> Result<Term, Ball> {
    let (goal, on_tape) = (host.taking.take_outside_goal(), outside_key(key)?);
    if host.run.recorded.is_some() {
        let key = normal(&encoded(key)?).to_vec();
        let known = host.run.test_answers.get(&key).cloned();
        host.run.test_agenda.uses.change(Thing::Named(key));
        return Ok(known.map_or(Term::atom("none"), |it| Term::structure("done", [it])));
    }
    host.handler.check_call(&host.start, &host.program, &host.run, &host.batch, true)?;
    let known = match host.taking.earlier_outside(&on_tape) {
        Some(known) => known,
        None => ask_outside(&mut host.link, &host.goals.secrets, key)
            .inspect_err(|_| host.taking.lack_outside()),
    };
    if known == Ok(Term::atom("none")) {
        host.handler.callers.enter_outside();
        host.taking.enter_outside(on_tape, host.facts.savepoint(), goal);
        return known;
    }
    host.taking.keep(host.keeping(), on_tape, false, || Value::Reply(known.clone()));
    let known = known?;
    if !is_concealed(&known) {
        return Ok(known);
    }
    let given = goal.as_ref().map(Secrets::candidates_in).unwrap_or_default();
    let of_other = || errors::permission("access", "answer_with_other_secret", key.clone());
    let salt = normal(&stored_key(&host.goals.secrets, key)?).to_vec();
    given.and(&host.goals.secrets).revealed(known, &salt).ok_or_else(of_other)
}

/// Keeps the answer of the goal.
pub(super) fn end(host: &mut Host, key: &Term, goal: &Term) -> Result<(), Ball> {
    if host.run.recorded.is_some() {
        host.run.test_answers.insert(normal(&encoded(key)?).to_vec(), goal.clone());
        return Ok(());
    }
    let (key, secrets) = (
        stored_key(&host.goals.secrets, key)?,
        secrets_outside(&host.facts, &mut host.link, &mut host.taking, &host.goals.secrets),
    );
    let concealed = secrets.occur_in(goal).then(|| secrets.concealed(goal.clone(), &normal(&key)));
    let goal = concealed.as_ref().unwrap_or(goal);
    let stored = encoded(goal)
        .inspect_err(|_| drop(asking::ask(&mut host.link, Ask::FailedOutside)))
        .and_then(|goal| {
            asking::ask(&mut host.link, Ask::DoneOutside { key, goal: goal.to_vec() })
        });
    host.handler.callers.leave_outside();
    host.taking.leave_outside(
        &host.facts,
        host.keeping(),
        Some(&match &stored {
            Ok(_) => Term::structure("done", [goal.clone()]),
            Err(ball) => Term::structure("threw", [ball.clone()]),
        }),
    );
    stored.map(drop)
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

/// Returns the secrets of the goal that has just succeeded: those of this run, and those that its callees have taken.
fn secrets_outside(
    facts: &Facts,
    link: &mut Link,
    taking: &mut Taking,
    secrets: &Secrets,
) -> Secrets {
    let own = secrets.clone();
    let Some((goal, mut calls)) = taking.take_calls_outside() else { return own };
    let given = Secrets::candidates_in(goal);
    calls.retain(|it| !given.passed_in(&it.goal).is_empty());
    if calls.is_empty() {
        own
    } else {
        own.and(&secrets_of_callees(facts, link, taking, secrets, calls, &given))
    }
}

/// Asks the agents of these calls which of the values they have taken as secret inputs. Nodes up to version 0.4.0 name
/// none. If an agent does not answer, all values that were passed to that agent count as secret.
fn secrets_of_callees(
    facts: &Facts,
    link: &mut Link,
    taking: &mut Taking,
    secrets: &Secrets,
    calls: Vec<Called>,
    values: &Secrets,
) -> Secrets {
    let question = |it: &Called| {
        let goal = Term::structure(SECRETS_IN, [Term::decode_spelled(&it.goal).ok()?]);
        Term::structure("$exports", [goal]).encode().ok()
    };
    let asked =
        |it: &Called| Called { agent: it.agent.clone(), goal: question(it).unwrap_or_default() };
    let results = calls::ask_agents(
        facts,
        link,
        taking,
        secrets,
        calls.iter().map(asked).collect(),
        Wanted::One,
        QUESTION_MS,
    );
    calls.iter().zip(results).fold(Secrets::default(), |all, (call, result)| {
        // answer('$exports'(Secrets), [])
        let answer = result.answers.first().and_then(|it| Term::decode(it).ok());
        all.and(&match answer.as_ref().and_then(|it| it.parts().next()?.parts().next()) {
            Some(list) => Secrets::of(list).among(values),
            None => Secrets::of_caller(&values.passed_in(&call.goal)),
        })
    })
}

fn ask_outside(link: &mut Link, secrets: &Secrets, key: &Term) -> Result<Term, Ball> {
    let stored = normal(&stored_key(secrets, key)?).to_vec();
    // Up to version 0.4.0, keys were stored with their secrets.
    if secrets.occur_in(key) {
        let earlier = asking::ask(link, Ask::Outside { key: normal(&encoded(key)?).to_vec() })?;
        if earlier != Term::atom("none") {
            return Ok(earlier);
        }
        asking::ask(link, Ask::FailedOutside)?;
    }
    asking::ask(link, Ask::Outside { key: stored })
}

/// Returns a key as the space stores it.
fn stored_key(secrets: &Secrets, key: &Term) -> Result<Vec<u8>, Ball> {
    Ok(match secrets.occur_in(key) {
        true => encoded(&secrets.concealed(key.clone().normalized(), &[]))?.to_vec(),
        false => encoded(key)?.to_vec(),
    })
}
