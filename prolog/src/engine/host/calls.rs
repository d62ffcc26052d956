//! Goals that a program has other agents solve.

use super::lists::Batch;
use super::open_calls::{OpenCalls, Question, SomeAnswers, answers_of, print};
use super::taking::{AnswerSource, Taking};
use super::{Host, Reply};
use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::run::unexpected;
use crate::engine::secrets::Secrets;
use crate::engine::values::Shape;
use crate::frame::{CallResult, Called, FromEngine, MAX_UDP_BYTES, ToEngine, Wanted};
use crate::terms::arguments::{arguments, chars, decoded, encoded, encoded_within, items, number};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// Opens a call, and replies with its first answers.
pub(super) fn call_agent(
    host: &mut Host,
    agent: &Term,
    goal: &Term,
    chunk: &Term,
    timeout: &Term,
) -> Result<Reply, Ball> {
    host.handler.check_call(&host.start, &host.program, &host.run, &host.batch, true)?;
    let chunk = u32::try_from(number(chunk)?).unwrap_or(1);
    let shape = Shape::of(goal);
    let spelled = host.has_spellings.then(|| goal.clone());
    let (agent, goal) = (chars(agent), encoded(goal)?.to_vec());
    let timeout_ms = number(timeout)?;
    let found = ask_agent(host, Question::Call { agent, goal, chunk, timeout_ms });
    host.open_calls.open(found.call, shape, spelled);
    host.open_calls.reply_answers(&mut host.handler, found)
}

/// Replies with further answers of a call.
pub(super) fn more_answers(host: &mut Host, call: u64) -> Result<Reply, Ball> {
    let found = ask_agent(host, Question::More(call));
    host.open_calls.reply_answers(&mut host.handler, found)
}

/// Has the node ask another agent. [`ask_agent`] first looks at what an earlier run has got.
fn ask_agent_now(host: &mut Host, question: Question) -> SomeAnswers {
    let call = match question {
        Question::Udp { scope, term, timeout_ms } => {
            let call = host.open_calls.new_number();
            host.link.send(&FromEngine::UdpRequest { call, scope, term, timeout_ms });
            call
        }
        Question::Call { agent, goal, chunk, timeout_ms } => {
            let call = host.open_calls.new_number();
            host.goals.stream.note_action(&host.link);
            host.proof_parts.open(call, &agent, &goal);
            host.taking.note_call_outside(&agent, &goal);
            let (as_of, secrets) = (host.facts.past_index(), host.goals.secrets.passed_in(&goal));
            let frame = FromEngine::Call { call, agent, goal, chunk, timeout_ms, as_of, secrets };
            host.link.send(&frame);
            call
        }
        Question::More(call) => {
            host.goals.stream.note_action(&host.link);
            host.link.send(&FromEngine::CallMore { call });
            call
        }
    };
    let found = receive_answers(&mut host.link, &mut host.batch, call);
    host.proof_parts.add_answers(call, &found.answers);
    found
}

/// Ends a call whose other answers nobody wants.
pub(super) fn close_call(
    link: &mut Link,
    taking: &mut Taking,
    open_calls: &mut OpenCalls,
    call: u64,
) {
    open_calls.close(call);
    let call = taking.forget_call(call);
    link.send(&FromEngine::CallClose { call });
}

/// Sends a request into a tunnel, and replies with its answers.
pub(super) fn udp_request(
    host: &mut Host,
    scope: String,
    term: &Term,
    timeout: &Term,
) -> Result<Reply, Ball> {
    let term = encoded_within(term, MAX_UDP_BYTES, "sent_term_bytes")?;
    host.handler.check_call(&host.start, &host.program, &host.run, &host.batch, true)?;
    let found = ask_agent(host, Question::Udp { scope, term, timeout_ms: number(timeout)? });
    host.open_calls.reply_answers(&mut host.handler, found)
}

fn receive_answers(link: &mut Link, batch: &mut Batch, call: u64) -> SomeAnswers {
    batch.note_call();
    match link.receive() {
        ToEngine::CallAnswers { call: of, answers, more, error, output } if of == call => {
            SomeAnswers { call, answers, more, error, output }
        }
        other => unexpected("answers of a call", &other),
    }
}

/// Has the node make several calls at once.
pub(super) fn ask_agents(
    facts: &Facts,
    link: &mut Link,
    taking: &mut Taking,
    secrets: &Secrets,
    calls: Vec<Called>,
    wanted: Wanted,
    timeout_ms: u64,
) -> Vec<CallResult> {
    calls.iter().for_each(|it| taking.note_call_outside(&it.agent, &it.goal));
    let as_of = facts.past_index();
    let secrets = calls.iter().map(|it| secrets.passed_in(&it.goal)).collect();
    link.send(&FromEngine::CallAll { calls, wanted, timeout_ms, as_of, secrets });
    match link.receive() {
        ToEngine::AllAnswers { results } => results,
        other => unexpected("answers of calls", &other),
    }
}

/// Calls several agents at once: `calls` is a list of `c(Agent, Goal)`. Replies a list of `r(Answers, End)`, where End
/// is `end`, `threw(Ball)` or `lost(Error)`.
pub(super) fn call_all(
    host: &mut Host,
    calls: &Term,
    wanted: &Term,
    timeout: &Term,
) -> Result<Reply, Ball> {
    host.handler.check_call(&host.start, &host.program, &host.run, &host.batch, true)?;
    let called = |call: &Term| match arguments(call) {
        [agent, goal] => Ok(Called { agent: chars(agent), goal: encoded(goal)?.to_vec() }),
        _ => Err(errors::system("a call is no call")),
    };
    let mut goals = items(calls).iter().map(|call| arguments(call).get(1));
    let calls = items(calls).iter().map(called).collect::<Result<Vec<_>, Ball>>()?;
    let wanted = match &*chars(wanted) {
        "all" => Wanted::All,
        "one" => Wanted::One,
        _ => Wanted::First,
    };
    let timeout_ms = number(timeout)?;
    host.batch.note_call();
    host.goals.stream.note_action(&host.link);
    let noted = host.proof_parts.is_calling().then(|| calls.clone());
    let results = ask_agents(
        &host.facts,
        &mut host.link,
        &mut host.taking,
        &host.goals.secrets,
        calls,
        wanted,
        timeout_ms,
    );
    host.proof_parts.add_results(noted.unwrap_or_default(), &results);
    let mut variables = 0;
    let mut terms = Vec::with_capacity(results.len());
    for CallResult { answers, thrown, lost, output } in results {
        print(&output);
        let end = match (thrown, lost) {
            (Some(ball), _) => Term::structure("threw", [decoded(&ball)?]),
            (None, Some(error)) => Term::structure("lost", [decoded(&error)?]),
            (None, None) => Term::atom("end"),
        };
        let goal = goals.next().flatten();
        let is_missing = |ball| {
            let goal = goal.and_then(|it| it.encode().ok()).unwrap_or_default();
            errors::is_of_missing_export(ball, &goal)
        };
        host.handler.note_lost_call(
            arguments(&end).first().is_some_and(|it| errors::is_of_lost_call(it) || is_missing(it)),
        );
        let goal = goal.filter(|_| host.has_spellings);
        let answers = Term::list(answers_of(&answers, goal, &mut variables)?);
        terms.push(Term::structure("r", [answers, end]));
    }
    Ok(Reply::Term(Term::list(terms)))
}

/// Asks another agent, unless an earlier run has asked the same.
pub(super) fn ask_agent(host: &mut Host, question: Question) -> SomeAnswers {
    let Some(open) = host.taking.call_of(&question) else { return ask_agent_now(host, question) };
    let found = match host.taking.source_of(&open, question) {
        AnswerSource::Tape(found) => found,
        AnswerSource::Node(question) => ask_agent_now(host, question),
        AnswerSource::Again(first, seen) => reopen(host, first, seen),
    };
    if let Some(goal) = open.goal() {
        let error = found.error.as_ref().and_then(|it| Term::decode(it).ok());
        host.handler
            .note_lost_call(error.is_some_and(|it| errors::is_of_missing_export(&it, goal)));
    }
    let keeping = host.keeping();
    host.taking.keep_answers(keeping, open, found, || host.open_calls.new_number())
}

/// Gets the answers of a call that an earlier run has not wanted. Only the calls of a repeated run are sure to write nothing.
fn reopen(host: &mut Host, first: Question, mut seen: usize) -> SomeAnswers {
    if !host.taking.is_repeated() {
        let error = errors::system("after a conflict, the goal needs more answers of a call");
        return SomeAnswers { error: error.encode().ok(), ..SomeAnswers::default() };
    }
    let mut found = ask_agent_now(host, first);
    while found.more && found.answers.len() <= seen {
        seen -= found.answers.len();
        found = ask_agent_now(host, Question::More(found.call));
    }
    found.answers.drain(..seen.min(found.answers.len()));
    found
}
