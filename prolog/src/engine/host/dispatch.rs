//! What carries out each request.

use super::test_states::{self, Tested};
use super::{
    Host, Reply, agenda, answers, asking, batch, calls, cause, clock, examining, explaining,
    forked, goals, http, ids, imports, invariants, loading, member, once_outside, ranges, retract,
    role, transact, workflows, writes,
};
use crate::engine::request::Request as R;
use crate::engine::run::Phase;
use crate::engine::test_agenda::{TestAgenda, is_of_workflow};
use crate::engine::{cbor, conversions, descriptors, exit};
use crate::frame::{
    Ask, Effect, FromEngine, Level, MAX_PUBLISHED_BYTES, MAX_SENT_BYTES, Run, Trigger,
};
use crate::terms::arguments::{
    arguments, arity_of, chars, encoded, encoded_within, index, indicator, indicators, is_true,
    number, predicate, signed, take, unknown,
};
use crate::terms::errors::{self, Ball};
use synod_core::kb::End;
use synod_term::Term;

/// Carries out a request that the rules of its class allow, and to which no earlier run has left the reply. An arm that does not
/// return has no result.
pub(super) fn carry_out(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    let reply = |term| Ok(Reply::Term(term));
    let bytes = |term: &Term| encoded(term).map(Vec::from);
    match request {
        R::Find(goal) => return host.facts.find(take(goal), false).map(Reply::Facts),
        R::Handles(goal) => return host.facts.find(take(goal), true).map(Reply::Facts),
        R::Range(goal, argument, direction, bounds, limit) => {
            return ranges::find(&mut host.facts, take(goal), [argument, direction, bounds], limit);
        }
        R::Count(goal) => return reply(Term::integer(host.facts.count(take(goal))?)),
        R::More(of) => return host.facts.more(number(of)?).map(Reply::Facts),
        R::Add(end, fact) => {
            let end = if end.predicate() == Some(("a", 0)) { End::First } else { End::Last };
            let fact = encoded(fact)?;
            writes::write_facts(host, |facts| facts.add(end, &fact))?;
        }
        R::Take(goal) => {
            let goal = take(goal);
            return writes::write_facts(host, |facts| facts.retract_first(goal)).map(Reply::from);
        }
        R::TakeMore(of) => return retract::retract_found(host, number(of)?).map(Reply::from),
        R::TakeAll(goal) => {
            let goal = take(goal);
            writes::write_facts(host, |facts| facts.retract_all(goal))?;
        }
        R::TakeChosen(goal, verdicts) => {
            return retract::retract_chosen(host, take(goal), verdicts);
        }
        R::TakeHandle(handle) => return retract::retract_handle(host, handle),
        R::TakeRange(goal, argument, verb, bounds, limit) => {
            ranges::retract(host, take(goal), [argument, verb, bounds], limit)?
        }
        R::Table(request) => return host.facts.table(request).map(Reply::Term),
        R::Workflow(request) => return workflows::request(host, request),

        R::Nesting => return reply(Term::integer(host.run.nesting())),
        R::Begin(is_fresh) => {
            let is_fresh = is_true(is_fresh);
            return transact::begin(&mut host.facts, &mut host.run, &mut host.link, is_fresh);
        }
        R::Keep(level) if host.run.refusal.is_none() => {
            invariants::keep_nested(host, index(level)?)?
        }
        R::Rollback(Term::Integer(0)) if host.run.phase == Phase::Transaction => {
            transact::end_transaction(&mut host.facts, &mut host.run)
        }
        R::Rollback(Term::Integer(0)) => {}
        R::Keep(level) | R::Rollback(level) => {
            host.run.roll_back_nested(&mut host.facts, index(level)?)
        }
        R::Commit => return transact::commit(host),
        R::HasConflicted => return Ok(std::mem::take(&mut host.run.has_conflicted).into()),
        R::Linearizable => return transact::linearizable(host),
        R::AsOf(index) => return transact::as_of(host, number(index)?),
        R::AsOfEnd => host.facts.leave_past(),

        R::Emit(event) => emit(host, event)?,
        R::ScheduleEvent(..)
        | R::CancelEvent(_)
        | R::CancelEventOf(..)
        | R::StartActivity(..)
        | R::CancelActivity(_) => agenda::plan(host, &request)?,
        R::Attempted(answer) if host.goals.attempt.is_atomic() => {
            writes::end_attempt(host, take(answer))?
        }
        R::Reply(term) => host.run.reply(&mut host.facts, &host.batch, take(term))?,
        R::Refuse(why) => host.run.refuse(take(why))?,

        R::DatagramSend(to, data) => {
            let effect = Effect::datagram(to, data, handled_trigger(host))?;
            writes::add_effect(host, effect)?
        }
        R::UdpSend(to, term) => {
            let effect = Effect::udp(to, term, handled_trigger(host))?;
            writes::add_effect(host, effect)?
        }
        R::Publish(topic, term) => {
            let term = encoded_within(term, MAX_PUBLISHED_BYTES, "published_term_bytes")?;
            writes::add_effect(host, Effect::Publish { topic: chars(topic), term })?
        }
        R::Send(agent, term) => {
            let term = encoded_within(term, MAX_SENT_BYTES, "sent_term_bytes")?;
            writes::add_effect(host, Effect::Send { agent: chars(agent), term })?
        }
        R::Subscribe(topic, from_anyone) => {
            let (topic, from_anyone) = (chars(topic), is_true(from_anyone));
            writes::add_effect(host, Effect::Subscribe { topic, from_anyone })?
        }
        R::Unsubscribe(topic) => {
            writes::add_effect(host, Effect::Unsubscribe { topic: chars(topic) })?
        }
        R::After(micros, term) => {
            writes::add_effect(host, Effect::After { micros: number(micros)?, term: bytes(term)? })?
        }
        R::Every(micros, term) => {
            writes::add_effect(host, Effect::Every { micros: number(micros)?, term: bytes(term)? })?
        }
        R::Cancel(term) => writes::add_effect(host, Effect::Cancel { term: bytes(term)? })?,
        R::Watch(name, arity, others) => {
            let (name, arity, others) = (chars(name), arity_of(arity)?, is_true(others));
            writes::add_effect(host, Effect::Watch { name, arity, others })?
        }
        R::Unwatch(name, arity) => {
            let (name, arity) = (chars(name), arity_of(arity)?);
            writes::add_effect(host, Effect::Unwatch { name, arity })?
        }
        R::WatchGoal(goal) => writes::add_effect(host, Effect::WatchGoal { goal: bytes(goal)? })?,
        R::UnwatchGoal(goal) => {
            writes::add_effect(host, Effect::UnwatchGoal { goal: bytes(goal)? })?
        }
        R::CapabilityLater(goal) => {
            writes::add_effect(host, Effect::Capability { goal: bytes(goal)? })?
        }
        R::Log(level, line) => {
            writes::add_effect(host, Effect::Log { level: log_level(level), text: chars(line) })?
        }

        R::JsonText(json, text) => return reply(conversions::json_text(json, text)?),
        R::JsonGet(json, path) => return reply(conversions::json_get(json, path)?),
        R::DateParse(text, format, zone) => {
            return reply(conversions::date_parse(text, format, zone)?);
        }
        R::DateFormat(time, format, zone) => {
            return reply(conversions::date_format(time, format, zone)?);
        }
        R::DateAdd(time, amount, zone) => return reply(conversions::date_add(time, amount, zone)?),
        R::DateParts(time, zone, parts) => {
            return reply(conversions::date_parts(time, zone, parts)?);
        }
        R::DecodeCbor(bytes) => return reply(cbor::decode(bytes)?),
        R::EncodeCbor(term) => return reply(cbor::encode(term)?),

        R::Agent => return reply(Term::atom(role::agent(&host.start))),
        R::Node => return reply(Term::atom(host.start.node.as_str())),
        R::Caller => {
            return reply(host.goals.asker.found_caller(
                &host.run,
                &host.batch,
                host.has_spellings,
            ));
        }
        R::CallerClaim(path) => {
            return reply(host.goals.asker.caller_claim(&host.run, host.has_spellings, path)?);
        }
        R::EventTime => {
            host.note_clock_read();
            return reply(cause::event_seconds(host)?);
        }
        R::Time => return reply(Term::integer(clock::now().as_micros())),
        R::Observed(_, value) => return reply(take(value)),
        R::NewId => return reply(Term::integer(ids::new_id(host)?)),
        R::Seed => {
            let (keeping, follows_record) = (host.keeping(), host.are_seeds_recorded());
            return reply(host.seeds.take(
                &host.start,
                &mut host.taking,
                keeping,
                follows_record,
            )?);
        }
        R::NextSeed(is_spent) => {
            let (follows_record, is_spent) = (host.are_seeds_recorded(), is_true(is_spent));
            return reply(host.seeds.next(&host.start, &host.taking, follows_record, is_spent)?);
        }
        R::OwnSeed => host.taking.note_own_seed(),
        R::Unrecorded(what) => host.taking.lack(|| chars(what)),
        R::Fate(id) => return reply(asking::ask(&mut host.link, Ask::Fate { id: chars(id) })?),
        R::About(what) | R::OldFacts(what) | R::NewFacts(what) => {
            return reply(asking::ask_about(&mut host.link, &mut host.group, what)?);
        }
        R::GroupMembers(goal) => {
            host.group.note_question();
            return asking::ask_capability(&mut host.link, &host.watchdog, goal, None);
        }

        R::Call(agent, goal, chunk, timeout) => {
            return calls::call_agent(host, agent, goal, chunk, timeout);
        }
        R::CallMore(call) => return calls::more_answers(host, number(call)?),
        R::CallClose(call) => {
            calls::close_call(&mut host.link, &mut host.taking, &mut host.open_calls, number(call)?)
        }
        R::CallAll(all, wanted, timeout) => return calls::call_all(host, all, wanted, timeout),
        R::CallUdp(scope, term, timeout) => {
            return calls::udp_request(host, chars(scope), term, timeout);
        }
        R::Http(url, options, wants_url) => {
            return http::http_request(host, url, options, !wants_url.is_empty());
        }
        R::Addresses(name) => {
            let Host { start, link, group, taking, .. } = host;
            return reply(asking::addresses(start, link, group, taking, name)?);
        }
        R::Capability(goal) => {
            return asking::ask_capability(&mut host.link, &host.watchdog, goal, None);
        }
        R::CapabilityOfFile(goal, file) => {
            return asking::ask_capability(&mut host.link, &host.watchdog, goal, Some(file));
        }
        R::OutsideGoal(goal) => host.taking.announce_outside(goal),
        R::BeginOutside(key) => return reply(once_outside::begin(host, key)?),
        R::EndOutside(key, goal) => once_outside::end(host, key, goal)?,
        R::OtherOutside => {
            host.taking.lack_outside();
            asking::ask(&mut host.link, Ask::OtherOutside)?;
        }
        R::FailedOutside(ending) => once_outside::fail(host, ending.first())?,
        R::ExportsOf(agent) => {
            return reply(asking::ask(&mut host.link, Ask::Exports { agent: chars(agent) })?);
        }

        R::Next => return batch::next_events(host),
        R::Done => return batch::handler_ended(host, None),
        R::Failed => {
            host.handler.note_failure();
            return batch::handler_ended(host, Some("failed".into()));
        }
        R::ClauseFailed => {
            return Ok(batch::clause_failed(&mut host.run, &mut host.facts, &host.handler));
        }
        R::Threw(text) => return batch::handler_ended(host, Some(chars(text))),
        R::Skipped => return batch::handler_skipped(host),
        R::LacksFiles => return Ok(descriptors::are_used_up().into()),
        R::Halt(status) => return halt(host, signed(status)?),
        R::Inferences => exit::fail(exit::INFERENCES, "the inference limit was exceeded"),

        R::Values(values) => return answers::answered_values(host, true, values),
        R::Last(values) => return answers::answered_values(host, false, arguments(values)),
        R::Answer(open, text, bindings, residuals) => {
            return answers::answered(host, is_true(open), text, bindings, residuals);
        }
        R::AnswerTerms(open, names) => return answers::answered_terms(host, is_true(open), names),
        R::PlainAnswer(open, names) => {
            return answers::answered_plainly(host, is_true(open), names);
        }
        R::AnswerTerm(open, answer) => return answers::answered_term(host, is_true(open), answer),
        R::GoalNames => return host.goals.form.goal_names(),
        R::Named(names) => host.goals.form.named_goal(names),
        R::GoalEnd if host.goals.stream.is_running() => answers::end_goal(host),
        // Its last answer has ended it.
        R::GoalEnd => {}
        R::SolvesPredicate(name, arity) => {
            return Ok(host.goals.note.name_goal(
                &host.access,
                &host.program,
                &mut host.taking,
                host.group.is_transactional(),
                &chars(name),
                arity_of(arity)?,
            ));
        }
        R::SolvesGoal(goal) => host.take_goal(goal),
        R::Permit(called) => {
            let permitted = host.goals.permit_goal(&host.access, &host.watchdog, called);
            return permitted.inspect_err(|it| host.goals.note_refusal(it));
        }
        R::HasWriter(called) => return Ok(goals::has_writer(&host.access, called)),
        R::Transact => {
            let Host { facts, run, link, group, .. } = host;
            member::begin_member_transaction(facts, run, link, group)?
        }
        R::Twin => return forked::fork(host),
        R::Slow => drop(host.group.check_alone()),
        R::Acts => return Ok(member::may_act_itself(&host.start, &mut host.group).into()),
        R::HasPermissions => return Ok(role::has_permissions(&host.start).into()),

        R::Start => return loading::start_program(host),
        R::Module(name) => {
            return reply(host.files.module(&mut host.link, &host.run, chars(name))?);
        }
        R::RemoteImports(agent, list) => {
            return imports::remote_imports(&mut host.link, agent, list.first());
        }
        R::Triggers => return reply(Term::List(Trigger::indicators().map(indicator).collect())),
        R::Checked => return loading::checked(host),
        R::Initializes => loading::initializes(host),
        R::Prepares => {
            let Host { loading, start, problems, run, output, .. } = host;
            return Ok(loading.begin_preparing(start, problems, run, output).into());
        }
        R::Prepared => loading::end_preparing(&mut host.run, &mut host.output),
        R::NotLoaded => loading::report_not_loaded(host),
        R::PrintLoaded(_) => host.loading.print_loaded(),

        R::Declare(name, arity, keys) => {
            let of = predicate(name, arity)?;
            loading::declare(&host.start, &mut host.facts, &mut host.link, of, keys)?
        }
        R::Wants(name, arity) => {
            _ = host.facts.replica.declare(predicate(name, arity)?, Vec::new())
        }
        R::Columns(declaration) => {
            return reply(host.facts.invariants.declare_relation(&mut host.reading, declaration)?);
        }
        R::ReadAs(pattern) => loading::declare_rule(&mut host.reading, pattern)?,
        R::Subjects(kind, name, arity, positions) => {
            host.program.declare_subjects(&host.facts, kind, predicate(name, arity)?, positions)?
        }
        R::Export(name, arity, to, limits, head) => {
            let (name, arity) = (chars(name), arity_of(arity)?);
            host.exports.declare(&mut host.access, name, arity, to, limits, head)?
        }
        R::Engine(name) => check_engine(host, &chars(name))?,
        R::Partitions(count) => host.partitions.declare(take(count)),
        R::OwnRules(list) => host.access.own.rules.extend(indicators(list)),
        R::OwnFacts(list) => host.access.own.facts.extend(indicators(list)),
        R::Migration(_)
        | R::DeclareSchedule(..)
        | R::Handler(_)
        | R::Mode(_)
        | R::Needs
        | R::Need(..)
        | R::Records(_)
        | R::Letters(_)
        | R::Batch(_)
        | R::Datagrams(_)
        | R::DatagramForms(_)
        | R::Events(_)
        | R::Written(_)
        | R::Called(_) => host.program.declare(request)?,

        R::Test => begin_test(host),
        R::InTestBody => return Ok(host.run.is_in_test_body().into()),
        R::HasRefused => return host.run.end_tested_handler(),
        R::Effects => return reply(Term::List(host.run.recorded.clone().unwrap_or_default())),
        R::Explore(request) => {
            let Host { start, facts, run, ids, output, watchdog, search, .. } = host;
            let test = &mut Tested { start, facts, run, ids, output, watchdog };
            return test_states::request(search, test, request);
        }
        R::TestAgenda(request) => return reply(host.run.test_agenda.answer(request)?),
        R::Examine(request) => return examining::request(host, request),
        R::TestCaller => return reply(host.goals.asker.tested()),
        R::SetTestCaller(who) => host.goals.asker.set_tested_caller(who),
        R::BeginTestCall => return Ok(host.goals.asker.begin_tested_call(&host.access)),
        R::TestCall(goal) => super::secret_inputs::take_inputs(host, goal),
        // The end of a client's transaction, or of a handler.
        R::TestReturn(who) => {
            host.goals.secrets = host.goals.secrets.next(&[]);
            host.goals.asker.set_tested_caller(who);
        }
        R::TestKeyed(term) => host.partitions.set_tested(term),
        R::TestViolation => return reply(host.run.test_violation.take().unwrap_or(Term::EMPTY)),
        R::TestCheck => invariants::check_test_writes(host)?,
        R::TestUnrefused => host.run.check_unrefused()?,
        R::TestGiven => host.run.accept_test_writes(&host.facts),
        R::Evaluated => {
            return reply(Term::integer(host.evaluator.as_ref().map_or(0, |it| it.count())));
        }
        R::Copied => return reply(host.facts.copies.counters()),

        R::Explain => return explaining::explain_goal(host),
        R::Locate => return Ok(explaining::locate_tested(host)),
        R::LocateStep(key, ending) => return workflows::faults::locate(host, key, ending),
        R::Place => return Ok(host.locating.tested_place()),

        // Only an activity's transaction makes the first, and only the copy for an explanation the others.
        R::Attempted(_)
        | R::Task
        | R::Trigger
        | R::NeedsClauses
        | R::Step(..)
        | R::First(_)
        | R::Ended(..)
        | R::Opens(_)
        | R::Unsure
        | R::Undefined
        | R::GiveUp => return Err(unknown(request.name())),
    }
    Ok(Reply::Done)
}

fn emit(host: &mut Host, event: &Term) -> Result<(), Ball> {
    // A handler would match a variable with anything. The goal of a workflow has some for its results.
    if !is_of_workflow(event) && !event.is_data() {
        let unbound = errors::error(Term::atom("instantiation_error"));
        return Err(super::program::in_context(unbound, "broadcast", 1));
    }
    if let Some(recorded) = &mut host.run.recorded {
        host.run.test_agenda.broadcast(event);
        if !is_of_workflow(event) {
            recorded.push(Term::structure("broadcast", [event.clone()]));
        }
    }
    let (event, origin) = (encoded(event)?, cause::next_origin(host));
    writes::write_facts(host, |facts| {
        facts.emit(&event)?;
        // A command that is full to the last byte matters more.
        origin.iter().for_each(|note| drop(facts.note(note)));
        Ok(())
    })
}

/// Returns the trigger of the running handler, if one runs.
fn handled_trigger(host: &Host) -> Option<&Trigger> {
    host.batch.handled_trigger().filter(|_| host.run.phase == Phase::Handler)
}

fn log_level(level: &Term) -> Level {
    match &*chars(level) {
        "debug" => Level::Debug,
        "info" => Level::Info,
        "warning" => Level::Warning,
        _ => Level::Error,
    }
}

fn check_engine(host: &Host, name: &str) -> Result<(), Ball> {
    if (name == "swi") == host.start.swi.is_some() {
        return Ok(());
    }
    let why =
        "another engine runs the program: the first agent(engine(Name)) of its main file decides";
    let formal = Term::structure("permission_error", ["change", "engine", name].map(Term::atom));
    Err(Term::structure("error", [formal, Term::atom(why)]))
}

fn begin_test(host: &mut Host) {
    host.run.recorded = Some(Vec::new());
    host.run.test_answers.clear();
    host.ids.make_up_after(0);
    host.goals.asker.set_tested_caller(&Term::EMPTY);
    host.search = None;
    host.run.test_agenda = TestAgenda::with_declared(host.program.schedules());
    host.run.accept_test_writes(&host.facts);
}

fn halt(host: &mut Host, status: i64) -> Result<Reply, Ball> {
    if role::is_preparing(&host.start, &host.run) {
        // The agent passes such a handler over, and goes on.
        return Err(errors::permission("halt", "engine", Term::atom("goal")));
    }
    if status == 0 {
        host.handler.check_halt(&host.run, &host.batch)?;
    }
    let output = host.output.drain();
    if !host.goals.stream.halted(&mut host.link, status, &output) {
        let is_shown = host.run.phase == Phase::Loading || status == 0 && !host.batch.is_fixed();
        if is_shown && !output.is_empty() {
            let effects = vec![Effect::Output { bytes: host.notation.program_output(&output) }];
            host.link.send(&FromEngine::Effects { run: Run::Transaction, effects });
        }
        host.link.send(&FromEngine::Halted { status, warnings: host.problems.take_warnings() });
    }
    exit::success()
}
