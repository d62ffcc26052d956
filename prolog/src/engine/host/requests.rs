//! The requests of any machine by name and arguments, and what carries out each.

use super::{Host, Reply};
use crate::engine::run::Phase;
use crate::engine::test_agenda::{TestAgenda, is_of_workflow};
use crate::engine::{cbor, conversions, descriptors, exit};
use crate::frame::{Ask, Effect, Trigger};
use crate::terms::arguments::{
    arguments, arity_of, chars, encoded, index, indicator, indicators, is_true, number, predicate,
    take,
};
use crate::terms::errors::Ball;
use std::time::UNIX_EPOCH;
use synod_core::kb::End;
use synod_term::Term;

impl Host {
    /// Carries out a request to which no earlier run has left the reply.
    pub(super) fn carry_out_now(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        match (name, args) {
            // The most frequent request: an answer for another agent, which may not be the last.
            ("v", values) => self.answered_values(true, values),

            ("find", [goal]) => self.facts.find(take(goal), false).map(Reply::Facts),
            ("handles", [goal]) => self.facts.find(take(goal), true).map(Reply::Facts),
            ("range" | "take_range", request) => self.range(request),
            ("count", [goal]) => Ok(Reply::Term(Term::integer(self.facts.count(take(goal))?))),
            ("more", [of]) => self.facts.more(number(of)?).map(Reply::Facts),
            ("take", [goal]) => {
                let goal = take(goal);
                self.write_facts(|facts| facts.retract_first(goal)).map(Reply::from)
            }
            ("take_more", [of]) => self.retract_found(number(of)?).map(Reply::from),
            ("take_all", [goal, verdicts]) => self.retract_chosen(take(goal), verdicts),
            ("take_handle", [handle]) => self.retract_handle(handle),
            ("table", [request]) => self.facts.table(request).map(Reply::Term),
            ("workflow", [request]) => self.workflow(take(request)),
            ("begin", [is_fresh]) => self.begin(is_true(is_fresh)),
            ("nesting", []) => Ok(Reply::Term(Term::integer(self.run.nesting()))),
            ("commit", []) => self.commit(),
            ("has_conflicted", []) => Ok(std::mem::take(&mut self.run.has_conflicted).into()),
            ("linearizable", []) => self.linearizable(),
            ("as_of", [index]) => self.as_of(number(index)?),

            ("next", []) => self.next_events(),
            ("done", []) => self.handler_ended(None),
            ("failed", []) => self.handler_ended(Some("failed".into())),
            ("threw", [text]) => self.handler_ended(Some(chars(text))),
            ("skipped", []) => self.handler_skipped(),
            ("in_test_body", []) => Ok(self.run.is_in_test_body().into()),
            ("test_states", [request]) => self.test_states(take(request)),
            ("has_refused", []) => self.end_tested_handler(),

            ("twin", []) => self.fork(),
            ("has_permissions", []) => Ok(self.has_permissions().into()),
            ("acts", []) => Ok(self.may_act_itself().into()),
            ("locate", []) => Ok(self.locate_tested()),
            ("place", []) => Ok(self.tested_place()),
            ("explain", []) => self.explain_goal(),
            ("permit", [called]) => {
                self.permit_goal(called).inspect_err(|it| self.goals.refusal = Some(it.clone()))
            }
            ("has_writer", [called]) => Ok(self.has_writer(called)),
            ("goal_names", []) => self.goal_names(),
            ("last", [values]) => self.answered_values(false, arguments(values)),
            ("answer", [open, text, bindings, residuals]) => {
                self.answered(is_true(open), text, bindings, residuals)
            }
            ("answer_terms", [open, names]) => self.answered_terms(is_true(open), names),
            ("plain_answer", [open, names]) => self.answered_plainly(is_true(open), names),
            ("answer_term", [open, answer]) => self.answered_term(is_true(open), answer),

            ("call", [agent, goal, chunk, timeout]) => self.call_agent(agent, goal, chunk, timeout),
            ("call_more", [call]) => self.more_answers(number(call)?),
            ("call_all", [calls, wanted, timeout]) => self.call_all(calls, wanted, timeout),
            ("udp_request", [scope, term, time]) => self.udp_request(chars(scope), term, time),
            ("http", [url, options, wanted @ ..]) => {
                self.http_request(url, options, !wanted.is_empty())
            }
            ("addresses", [host]) => self.addresses(host).map(Reply::Term),
            ("outside", [key]) => self.begin_outside(key).map(Reply::Term),
            ("capability", [goal]) => self.ask_capability(goal, None),
            ("capability", [goal, file]) => self.ask_capability(goal, Some(file)),
            ("about", [it]) => self.ask(Ask::About { what: encoded(it)?.into() }).map(Reply::Term),
            ("exports_of", [of]) => self.ask(Ask::Exports { agent: chars(of) }).map(Reply::Term),
            ("remote_imports", [agent, list @ ..]) => self.remote_imports(agent, list.first()),
            ("fate", [id]) => self.ask(Ask::Fate { id: chars(id) }).map(Reply::Term),

            ("caller", []) => Ok(Reply::Term(self.caller())),
            ("caller_claim", [path]) => self.caller_claim(take(path)).map(Reply::Term),
            ("new_id", []) => Ok(Reply::Term(Term::integer(self.new_id()?))),
            ("observed", [_, value]) => Ok(Reply::Term(take(value))),
            ("seed", []) => self.take_seed().map(Reply::Term),
            ("next_seed", [is_spent]) => self.next_seed(is_true(is_spent)).map(Reply::Term),
            ("solves", [name, arity]) => Ok(self.name_goal(&chars(name), arity_of(arity)?)),
            ("self", []) => Ok(Reply::Term(Term::atom(self.agent()))),
            ("node", []) => Ok(Reply::Term(Term::atom(self.start.node.as_str()))),
            ("event_time", []) => {
                self.note_clock_read();
                self.event_seconds().map(Reply::Term)
            }
            ("test_caller", []) => {
                Ok(Reply::Term(self.goals.tested_caller.clone().unwrap_or(Term::EMPTY)))
            }
            ("test_call", []) => Ok(self.begin_tested_call()),
            ("test_violation", []) => {
                Ok(Reply::Term(self.run.test_violation.take().unwrap_or(Term::EMPTY)))
            }
            ("test_agenda", [request]) => self.run.test_agenda.answer(request).map(Reply::Term),
            ("time", []) => {
                let since = UNIX_EPOCH.elapsed().unwrap_or_default();
                Ok(Reply::Term(Term::integer(since.as_micros())))
            }
            ("decode", [bytes]) => cbor::decode(bytes).map(Reply::Term),
            ("encode", [term]) => cbor::encode(term).map(Reply::Term),
            ("lacks_files", []) => Ok(descriptors::are_used_up().into()),
            ("effects", []) => {
                Ok(Reply::Term(Term::List(self.run.recorded.clone().unwrap_or_default())))
            }
            ("evaluated", []) => {
                Ok(Reply::Term(Term::integer(self.evaluator.as_ref().map_or(0, |it| it.count()))))
            }
            ("copied", []) => Ok(Reply::Term(self.facts.copies.counters())),

            ("start", []) => self.start_program(),
            ("columns", [declaration]) => self.declare_relation(declaration).map(Reply::Term),
            ("module", [name]) => self.module(chars(name)).map(Reply::Term),
            ("triggers", []) => {
                Ok(Reply::Term(Term::List(Trigger::indicators().map(indicator).collect())))
            }
            ("checked", []) => self.checked(),
            ("prepares", []) => Ok(self.begin_preparing().into()),
            ("halt", [status]) => self.halt(status),
            ("inferences", []) => exit::fail(exit::INFERENCES, "the inference limit was exceeded"),
            (_, args) => match conversions::answer(name, args) {
                Some(answer) => answer.map(Reply::Term),
                None => self.command(name, args).map(|()| Reply::Done),
            },
        }
    }

    /// Carries out a request without a result.
    fn command(&mut self, name: &str, args: &mut [Term]) -> Result<(), Ball> {
        match (name, args) {
            ("add", [end, fact]) => {
                let end = if chars(end) == "a" { End::First } else { End::Last };
                let fact = encoded(fact)?;
                self.write_facts(|facts| facts.add(end, &fact))?;
            }
            ("take_all", [goal]) => {
                let goal = take(goal);
                self.write_facts(|facts| facts.retract_all(goal))?;
            }
            ("emit", [event]) => {
                if let Some(recorded) = &mut self.run.recorded {
                    self.run.test_agenda.broadcast(event);
                    if !is_of_workflow(event) {
                        recorded.push(Term::structure("broadcast", [event.clone()]));
                    }
                }
                let (event, origin) = (encoded(event)?, self.next_origin());
                self.write_facts(|facts| {
                    facts.emit(&event)?;
                    // A command that is full to the last byte matters more.
                    origin.iter().for_each(|note| drop(facts.note(note)));
                    Ok(())
                })?;
            }
            ("attempted", [answer]) if self.is_atomic_attempt() => {
                self.end_attempt(take(answer))?
            }
            ("schedule_event" | "cancel_event" | "start_activity" | "cancel_activity", args) => {
                self.plan(name, args)?
            }
            ("reply", [term]) => self.reply(take(term))?,
            ("refuse", [why]) => self.refuse(take(why))?,
            ("keep", [nested]) if self.run.refusal.is_none() => self.keep_nested(index(nested)?)?,
            ("rollback", [Term::Integer(0)]) if self.run.phase == Phase::Transaction => {
                self.end_transaction()
            }
            ("rollback", [Term::Integer(0)]) => {}
            ("keep" | "rollback", [nested]) => {
                self.run.roll_back_nested(&mut self.facts, index(nested)?)
            }
            ("as_of_end", []) => self.facts.leave_past(),

            ("named", [names]) => self.named_goal(names),
            ("transact", []) => self.begin_member_transaction()?,
            ("slow", []) => drop(self.group.check_alone()),
            ("goal_end", []) if self.goals.is_running => self.end_goal(),
            // Its last answer has ended it.
            ("goal_end", []) => {}
            ("call_close", [call]) => self.close_call(number(call)?),
            ("outside_goal", [goal]) => self.announce_outside(goal),
            ("outside", [key, goal]) => self.end_outside(key, goal)?,
            ("other_outside", []) => {
                self.lack_outside();
                self.ask(Ask::OtherOutside)?;
            }
            ("failed_outside", ending) => self.fail_outside(ending.first())?,
            ("solves", [goal]) => self.take_goal(goal),
            ("own_seed", []) => self.note_own_seed(),
            ("unrecorded", [what]) => self.taking.lack(|| chars(what)),
            ("test", []) => {
                self.run.recorded = Some(Vec::new());
                self.run.test_answers.clear();
                self.ids.make_up_after(0);
                (self.goals.tested_caller, self.search) = (None, None);
                self.run.test_agenda = TestAgenda::with_declared(&self.loading.schedules);
                self.accept_test_writes();
            }
            ("test_check", []) => self.check_test_writes()?,
            ("test_unrefused", []) => self.check_unrefused()?,
            ("test_given", []) => self.accept_test_writes(),

            ("declare", [name, arity, keys]) => self.declare(predicate(name, arity)?, keys)?,
            ("migration", [it]) => self.declare_migration(it)?,
            ("declare_schedule", [when, event]) => self.declare_schedule(when, event)?,
            ("handler", [head]) => self.loading.handlers.push(take(head)),
            ("read_as", [pattern]) => self.declare_rule(pattern)?,
            ("wants", [name, arity]) => {
                self.facts.replica.declare(predicate(name, arity)?, Vec::new());
            }
            ("subjects", [kind, name, arity, arguments]) => {
                self.declare_subjects(kind, predicate(name, arity)?, arguments)?;
            }
            ("export", [name, arity, to, limits, head]) => {
                self.export(chars(name), arity_of(arity)?, to, limits, head)?
            }
            ("test_caller", [who]) => self.set_tested_caller(who),
            ("test_call", [goal]) => self.take_secrets(goal),
            ("test_return", [who]) => self.end_tested_run(who),
            ("mode", [mode]) => self.loading.is_each = chars(mode) == "each",
            ("engine", [name]) if (chars(name) == "swi") != self.start.swi.is_some() => {
                let why = "another engine runs the program: the first agent(engine(Name)) of its main file decides";
                let formal = ["change", "engine", &chars(name)].map(Term::atom);
                let formal = Term::structure("permission_error", formal);
                return Err(Term::structure("error", [formal, Term::atom(why)]));
            }
            ("engine", [_]) => {}
            ("needs", []) => _ = self.loading.needs.get_or_insert_default(),
            ("needs", [kind, argument]) => {
                let need = format!("{}:{}", chars(kind), chars(argument));
                self.loading.needs.get_or_insert_default().push(need);
            }
            ("records", [what]) if chars(what) == "all" => self.loading.records_all = true,
            ("records", [is_on]) => self.loading.records = is_true(is_on),
            ("letters", [of]) => self.loading.letters |= chars(of) == "errors",
            ("batch", [max]) => self.loading.max_batch = Some(index(max)?),
            ("partitions", [count]) => self.loading.partitions = Some(take(count)),
            ("datagrams", [_]) => self.loading.datagrams = true,
            ("datagram_forms", [list]) => self.loading.datagram_forms = indicator_texts(list),
            ("events", [list]) => self.loading.events = Some(indicator_texts(list)),
            ("written", [list]) => self.loading.written = indicator_texts(list),
            ("called", [list]) => self.loading.outward = outward_among(list),
            ("own_rules", [list]) => self.loading.access.own.rules.extend(indicators(list)),
            ("own_facts", [list]) => self.loading.access.own.facts.extend(indicators(list)),
            ("initializes", []) => self.initializes(),
            ("prepared", []) => self.end_preparing(),
            ("not_loaded", []) => self.report_not_loaded(),
            ("print_loaded", [_]) => self.print_loaded(),
            ("datagram_send" | "udp_send", [to, data]) => {
                let trigger =
                    self.batch.handled_trigger().filter(|_| self.run.phase == Phase::Handler);
                let effect = if name == "udp_send" { Effect::udp } else { Effect::datagram };
                self.add_effect(effect(to, data, trigger)?)?;
            }
            (_, args) => self.add_effect(Effect::requested(name, args)?)?,
        }
        Ok(())
    }
}

fn indicator_texts(list: &Term) -> Vec<String> {
    indicators(list).into_iter().map(|(name, arity)| format!("{name}/{arity}")).collect()
}

/// Returns those of a program's calls that act outside of its space, or make handlers of changes run.
fn outward_among(called: &Term) -> Vec<String> {
    const NAMES: &str = "start_activity await_activity http_request once_outside send publish udp_send udp_request \
        datagram_send http_open http_get http_post socket_client_open tcp_connect shell process_create watch \
        :: remote_all first_answer remote_maplist";
    let mut called = indicator_texts(called);
    called.retain(|it| NAMES.split(' ').any(|name| it.split('/').next() == Some(name)));
    called
}
