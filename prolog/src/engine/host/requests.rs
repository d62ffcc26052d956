//! The requests of any machine by name and arguments, and what carries out each.

use super::taking::{TAKES, described, key_of};
use super::tape::Value;
use super::test_states::{self, Tested};
use super::{
    Host, Reply, agenda, answers, asking, batch, calls, cause, clock, explaining, forked, goals,
    http, ids, imports, invariants, loading, member, once_outside, ranges, retract, role, transact,
    trial, workflows, writes,
};
use crate::engine::run::Phase;
use crate::engine::secrets::Secrets;
use crate::engine::test_agenda::{TestAgenda, is_of_workflow};
use crate::engine::{cbor, conversions, descriptors, exit};
use crate::frame::{Ask, Effect, FromEngine, Run, Trigger};
use crate::terms::arguments::{
    arguments, arity_of, chars, encoded, index, indicator, indicators, is_true, items, number,
    predicate, signed, take,
};
use crate::terms::errors::{self, Ball};
use synod_core::kb::End;
use synod_term::Term;

impl Host {
    /// Carries out a request, whose arguments it may take.
    pub(crate) fn request(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        self.facts.tables.requested(name);
        if self.has_spellings {
            conversions::adapt_swi(name, args);
        }
        if self.trial.is_some() {
            return trial::request_in_trial(self, name, args);
        }
        if self.group.is_shared() {
            return self.request_in_group(name, args);
        }
        self.carry_out(name, args)
    }

    /// Carries out a request of one of several members, or stops the member before the request leaves the engine.
    fn request_in_group(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        let has_to_stop = match name {
            "call" | "call_more" | "call_all" | "udp_request" | "http" | "addresses"
            | "outside" | "other_outside" | "failed_outside" | "capability" | "exports_of"
            | "remote_imports" | "module" | "test" | "commit" => true,
            // Inside a transaction these are a savepoint, or an error.
            "begin" | "linearizable" | "as_of" => self.run.phase == Phase::Goal,
            // Not `more`, which the machine also requests in the middle of making a copy.
            "find" | "handles" | "range" | "count" | "take" | "add" => self.group.has_to_stop(),
            "halt" | "inferences" => member::abandon_group(self),
            _ => false,
        };
        if has_to_stop {
            return Err(self.group.give_up_member());
        }
        // Earlier members may have taken the room.
        let reply = self.carry_out(name, args);
        if reply.as_ref().is_err_and(errors::is_limit) {
            self.group.give_up_member();
        }
        reply
    }

    /// Does the work of [`Host::request`].
    pub(super) fn carry_out(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        self.goals.secrets.check_unstored(&self.start, &self.run, name, args)?;
        if self.workflows.steps.is_searching()
            && (TAKES.contains(&name) || key_of(name, args).is_some())
        {
            return Err(errors::permission("call", "outside", Term::atom("search")));
        }
        // A handler never has claims.
        let is_known =
            name == "caller_claim" && !self.goals.asker.has_claims(&self.run, &self.batch);
        let Some(key) = key_of(name, args).filter(|_| !is_known) else {
            return self.carry_out_now(name, args);
        };
        let is_constant = matches!(name, "node" | "caller_claim");
        if is_constant && let Some(Value::Reply(reply)) = self.taking.tape().first_taken(&key) {
            return reply.clone().map(Reply::Term);
        }
        let reply = match self.taking.take_reply(&key) {
            Some(reply) => reply,
            None => {
                self.taking.lack(|| described(name, args));
                match self.carry_out_now(name, args) {
                    Ok(Reply::Term(term)) => Ok(term),
                    Ok(other) => return Ok(other),
                    Err(ball) => Err(ball),
                }
            }
        };
        let is_call = matches!(name, "http" | "call_all");
        if let ("call_all", [calls, ..]) = (name, &*args) {
            self.taking.note_asked(|| {
                items(calls).iter().filter_map(|it| it.parts().nth(1).cloned()).collect()
            });
        }
        self.taking.keep(self.keeping(), key, is_call, || Value::Reply(reply.clone()));
        reply.map(Reply::Term)
    }

    /// Carries out a request to which no earlier run has left the reply.
    fn carry_out_now(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        match (name, args) {
            // The most frequent request: an answer for another agent, which may not be the last.
            ("v", values) => answers::answered_values(self, true, values),

            ("find", [goal]) => self.facts.find(take(goal), false).map(Reply::Facts),
            ("handles", [goal]) => self.facts.find(take(goal), true).map(Reply::Facts),
            ("range" | "take_range", request) => ranges::range(self, request),
            ("count", [goal]) => Ok(Reply::Term(Term::integer(self.facts.count(take(goal))?))),
            ("more", [of]) => self.facts.more(number(of)?).map(Reply::Facts),
            ("take", [goal]) => {
                let goal = take(goal);
                writes::write_facts(self, |facts| facts.retract_first(goal)).map(Reply::from)
            }
            ("take_more", [of]) => retract::retract_found(self, number(of)?).map(Reply::from),
            ("take_all", [goal, verdicts]) => retract::retract_chosen(self, take(goal), verdicts),
            ("take_handle", [handle]) => retract::retract_handle(self, handle),
            ("table", [request]) => self.facts.table(request).map(Reply::Term),
            ("workflow", [request]) => workflows::request(self, take(request)),
            ("begin", [is_fresh]) => {
                transact::begin(&mut self.facts, &mut self.run, &mut self.link, is_true(is_fresh))
            }
            ("nesting", []) => Ok(Reply::Term(Term::integer(self.run.nesting()))),
            ("commit", []) => transact::commit(self),
            ("has_conflicted", []) => Ok(std::mem::take(&mut self.run.has_conflicted).into()),
            ("linearizable", []) => transact::linearizable(self),
            ("as_of", [index]) => transact::as_of(self, number(index)?),

            ("next", []) => batch::next_events(self),
            ("done", []) => batch::handler_ended(self, None),
            ("failed", []) => batch::handler_ended(self, Some("failed".into())),
            ("threw", [text]) => batch::handler_ended(self, Some(chars(text))),
            ("skipped", []) => batch::handler_skipped(self),
            ("in_test_body", []) => Ok(self.run.is_in_test_body().into()),
            ("test_states", [request]) => {
                let Self { start, facts, run, ids, output, watchdog, search, .. } = self;
                let test = &mut Tested { start, facts, run, ids, output, watchdog };
                test_states::request(search, test, take(request))
            }
            ("has_refused", []) => self.run.end_tested_handler(),

            ("twin", []) => forked::fork(self),
            ("has_permissions", []) => Ok(role::has_permissions(&self.start).into()),
            ("acts", []) => Ok(member::may_act_itself(&self.start, &mut self.group).into()),
            ("locate", []) => Ok(explaining::locate_tested(self)),
            ("examine", [request]) => super::examining::request(self, request),
            ("locate_step", [key, ending]) => workflows::faults::locate(self, key, ending),
            ("place", []) => Ok(self.locating.tested_place()),
            ("explain", []) => explaining::explain_goal(self),
            ("permit", [called]) => self
                .goals
                .permit_goal(&self.access, &self.watchdog, called)
                .inspect_err(|it| self.goals.note_refusal(it)),
            ("has_writer", [called]) => Ok(goals::has_writer(&self.access, called)),
            ("goal_names", []) => self.goals.form.goal_names(),
            ("last", [values]) => answers::answered_values(self, false, arguments(values)),
            ("answer", [open, text, bindings, residuals]) => {
                answers::answered(self, is_true(open), text, bindings, residuals)
            }
            ("answer_terms", [open, names]) => answers::answered_terms(self, is_true(open), names),
            ("plain_answer", [open, names]) => {
                answers::answered_plainly(self, is_true(open), names)
            }
            ("answer_term", [open, answer]) => answers::answered_term(self, is_true(open), answer),

            ("call", [agent, goal, chunk, timeout]) => {
                calls::call_agent(self, agent, goal, chunk, timeout)
            }
            ("call_more", [call]) => calls::more_answers(self, number(call)?),
            ("call_all", [calls, wanted, timeout]) => calls::call_all(self, calls, wanted, timeout),
            ("udp_request", [scope, term, time]) => {
                calls::udp_request(self, chars(scope), term, time)
            }
            ("http", [url, options, wanted @ ..]) => {
                http::http_request(self, url, options, !wanted.is_empty())
            }
            ("addresses", [host]) => asking::addresses(
                &self.start,
                &mut self.link,
                &mut self.group,
                &mut self.taking,
                host,
            )
            .map(Reply::Term),
            ("outside", [key]) => once_outside::begin(self, key).map(Reply::Term),
            ("capability", [goal]) => {
                asking::ask_capability(&mut self.link, &self.watchdog, goal, None)
            }
            ("capability", [goal, file]) => {
                asking::ask_capability(&mut self.link, &self.watchdog, goal, Some(file))
            }
            ("about", [it]) => {
                asking::ask_about(&mut self.link, &mut self.group, it).map(Reply::Term)
            }
            ("exports_of", [of]) => {
                asking::ask(&mut self.link, Ask::Exports { agent: chars(of) }).map(Reply::Term)
            }
            ("remote_imports", [agent, list @ ..]) => {
                imports::remote_imports(&mut self.link, agent, list.first())
            }
            ("fate", [id]) => {
                asking::ask(&mut self.link, Ask::Fate { id: chars(id) }).map(Reply::Term)
            }

            ("caller", []) => Ok(Reply::Term(self.goals.asker.found_caller(
                &self.run,
                &self.batch,
                self.has_spellings,
            ))),
            ("caller_claim", [path]) => self
                .goals
                .asker
                .caller_claim(&self.run, self.has_spellings, take(path))
                .map(Reply::Term),
            ("new_id", []) => Ok(Reply::Term(Term::integer(ids::new_id(self)?))),
            ("observed", [_, value]) => Ok(Reply::Term(take(value))),
            ("seed", []) => {
                let (keeping, follows_record) = (self.keeping(), self.are_seeds_recorded());
                self.seeds
                    .take(&self.start, &mut self.taking, keeping, follows_record)
                    .map(Reply::Term)
            }
            ("next_seed", [is_spent]) => self
                .seeds
                .next(&self.start, &self.taking, self.are_seeds_recorded(), is_true(is_spent))
                .map(Reply::Term),
            ("solves", [name, arity]) => Ok(self.goals.note.name_goal(
                &self.access,
                &self.program,
                &mut self.taking,
                self.group.is_transactional(),
                &chars(name),
                arity_of(arity)?,
            )),
            ("self", []) => Ok(Reply::Term(Term::atom(role::agent(&self.start)))),
            ("node", []) => Ok(Reply::Term(Term::atom(self.start.node.as_str()))),
            ("event_time", []) => {
                self.note_clock_read();
                cause::event_seconds(self).map(Reply::Term)
            }
            ("test_caller", []) => Ok(Reply::Term(self.goals.asker.tested())),
            ("test_call", []) => Ok(self.goals.asker.begin_tested_call(&self.access)),
            ("test_violation", []) => {
                Ok(Reply::Term(self.run.test_violation.take().unwrap_or(Term::EMPTY)))
            }
            ("test_agenda", [request]) => self.run.test_agenda.answer(request).map(Reply::Term),
            ("time", []) => Ok(Reply::Term(Term::integer(clock::now().as_micros()))),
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

            ("start", []) => loading::start_program(self),
            ("columns", [declaration]) => self
                .facts
                .invariants
                .declare_relation(&mut self.reading, declaration)
                .map(Reply::Term),
            ("module", [name]) => {
                self.files.module(&mut self.link, &self.run, chars(name)).map(Reply::Term)
            }
            ("triggers", []) => {
                Ok(Reply::Term(Term::List(Trigger::indicators().map(indicator).collect())))
            }
            ("checked", []) => loading::checked(self),
            ("prepares", []) => Ok(self
                .loading
                .begin_preparing(&self.start, &self.problems, &mut self.run, &mut self.output)
                .into()),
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
                writes::write_facts(self, |facts| facts.add(end, &fact))?;
            }
            ("take_all", [goal]) => {
                let goal = take(goal);
                writes::write_facts(self, |facts| facts.retract_all(goal))?;
            }
            ("emit", [event]) => {
                if let Some(recorded) = &mut self.run.recorded {
                    self.run.test_agenda.broadcast(event);
                    if !is_of_workflow(event) {
                        recorded.push(Term::structure("broadcast", [event.clone()]));
                    }
                }
                let (event, origin) = (encoded(event)?, cause::next_origin(self));
                writes::write_facts(self, |facts| {
                    facts.emit(&event)?;
                    // A command that is full to the last byte matters more.
                    origin.iter().for_each(|note| drop(facts.note(note)));
                    Ok(())
                })?;
            }
            ("attempted", [answer]) if self.goals.attempt.is_atomic() => {
                writes::end_attempt(self, take(answer))?
            }
            ("schedule_event" | "cancel_event" | "start_activity" | "cancel_activity", args) => {
                agenda::plan(self, name, args)?
            }
            ("reply", [term]) => self.run.reply(&mut self.facts, &self.batch, take(term))?,
            ("refuse", [why]) => self.run.refuse(take(why))?,
            ("keep", [nested]) if self.run.refusal.is_none() => {
                invariants::keep_nested(self, index(nested)?)?
            }
            ("rollback", [Term::Integer(0)]) if self.run.phase == Phase::Transaction => {
                transact::end_transaction(&mut self.facts, &mut self.run)
            }
            ("rollback", [Term::Integer(0)]) => {}
            ("keep" | "rollback", [nested]) => {
                self.run.roll_back_nested(&mut self.facts, index(nested)?)
            }
            ("as_of_end", []) => self.facts.leave_past(),

            ("named", [names]) => self.goals.form.named_goal(names),
            ("transact", []) => member::begin_member_transaction(
                &mut self.facts,
                &mut self.run,
                &mut self.link,
                &mut self.group,
            )?,
            ("slow", []) => drop(self.group.check_alone()),
            ("goal_end", []) if self.goals.stream.is_running() => answers::end_goal(self),
            // Its last answer has ended it.
            ("goal_end", []) => {}
            ("call_close", [call]) => calls::close_call(
                &mut self.link,
                &mut self.taking,
                &mut self.open_calls,
                number(call)?,
            ),
            ("outside_goal", [goal]) => self.taking.announce_outside(goal),
            ("outside", [key, goal]) => once_outside::end(self, key, goal)?,
            ("other_outside", []) => {
                self.taking.lack_outside();
                asking::ask(&mut self.link, Ask::OtherOutside)?;
            }
            ("failed_outside", ending) => once_outside::fail(self, ending.first())?,
            ("solves", [goal]) => self.take_goal(goal),
            ("own_seed", []) => self.taking.note_own_seed(),
            ("unrecorded", [what]) => self.taking.lack(|| chars(what)),
            ("test", []) => {
                self.run.recorded = Some(Vec::new());
                self.run.test_answers.clear();
                self.ids.make_up_after(0);
                self.goals.asker.set_tested_caller(&Term::EMPTY);
                self.search = None;
                self.run.test_agenda = TestAgenda::with_declared(self.program.schedules());
                self.run.accept_test_writes(&self.facts);
            }
            ("test_check", []) => invariants::check_test_writes(self)?,
            ("test_unrefused", []) => self.run.check_unrefused()?,
            ("test_given", []) => self.run.accept_test_writes(&self.facts),

            ("declare", [name, arity, keys]) => loading::declare(
                &self.start,
                &mut self.facts,
                &mut self.link,
                predicate(name, arity)?,
                keys,
            )?,
            ("read_as", [pattern]) => loading::declare_rule(&mut self.reading, pattern)?,
            ("wants", [name, arity]) => {
                self.facts.replica.declare(predicate(name, arity)?, Vec::new());
            }
            ("subjects", [kind, name, arity, arguments]) => {
                self.program.declare_subjects(
                    &self.facts,
                    kind,
                    predicate(name, arity)?,
                    arguments,
                )?;
            }
            ("export", [name, arity, to, limits, head]) => self.exports.declare(
                &mut self.access,
                chars(name),
                arity_of(arity)?,
                to,
                limits,
                head,
            )?,
            ("test_caller", [who]) => self.goals.asker.set_tested_caller(who),
            ("test_call", [goal]) => self.goals.secrets.take_inputs(&self.access, goal),
            // The end of a client's transaction, or of a handler.
            ("test_return", [who]) => {
                self.goals.secrets = Secrets::default();
                self.goals.asker.set_tested_caller(who);
            }
            ("engine", [name]) if (chars(name) == "swi") != self.start.swi.is_some() => {
                let why = "another engine runs the program: the first agent(engine(Name)) of its main file decides";
                let formal = ["change", "engine", &chars(name)].map(Term::atom);
                let formal = Term::structure("permission_error", formal);
                return Err(Term::structure("error", [formal, Term::atom(why)]));
            }
            ("engine", [_]) => {}
            ("partitions", [count]) => self.partitions.declare(take(count)),
            ("own_rules", [list]) => self.access.own.rules.extend(indicators(list)),
            ("own_facts", [list]) => self.access.own.facts.extend(indicators(list)),
            ("initializes", []) => loading::initializes(self),
            ("prepared", []) => loading::end_preparing(&mut self.run, &mut self.output),
            ("not_loaded", []) => loading::report_not_loaded(self),
            ("print_loaded", [_]) => self.loading.print_loaded(),
            ("datagram_send" | "udp_send", [to, data]) => {
                let trigger =
                    self.batch.handled_trigger().filter(|_| self.run.phase == Phase::Handler);
                let effect = if name == "udp_send" { Effect::udp } else { Effect::datagram };
                writes::add_effect(self, effect(to, data, trigger)?)?;
            }
            (_, args) => {
                if !self.program.declare(name, args)? {
                    writes::add_effect(self, Effect::requested(name, args)?)?;
                }
            }
        }
        Ok(())
    }

    fn halt(&mut self, status: &Term) -> Result<Reply, Ball> {
        let status = signed(status)?;
        if role::is_preparing(&self.start, &self.run) {
            // The agent passes such a handler over, and goes on.
            return Err(errors::permission("halt", "engine", Term::atom("goal")));
        }
        if status == 0 {
            self.handler.check_halt(&self.run, &self.batch)?;
        }
        let output = self.output.drain();
        if !self.goals.stream.halted(&mut self.link, status, &output) {
            let is_shown =
                self.run.phase == Phase::Loading || status == 0 && !self.batch.is_fixed();
            if is_shown && !output.is_empty() {
                let effects = vec![Effect::Output { bytes: self.notation.program_output(&output) }];
                self.link.send(&FromEngine::Effects { run: Run::Transaction, effects });
            }
            self.link.send(&FromEngine::Halted { status, warnings: self.problems.take_warnings() });
        }
        exit::success()
    }
}
