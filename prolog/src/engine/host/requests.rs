//! The requests of the machine by name and arity, and what carries out each.

use super::{Host, Reply, sources};
use crate::engine::arguments::{
    arity_of, chars, encoded_within, index, indicators, is_true, number, unknown,
};
use crate::engine::char_lists::{char_lists, clause_lists};
use crate::engine::errors::{self, Ball};
use crate::engine::evaluator::Evaluator;
use crate::engine::facts::encoded;
use crate::engine::{cbor, descriptors, exit, libraries};
use crate::frame::{
    Ask, Effect, Export, FromEngine, Level, MAX_PUBLISHED_BYTES, MAX_SENT_BYTES, MAX_UDP_BYTES,
    Run, Trigger,
};
use std::time::UNIX_EPOCH;
use synod_core::kb::{End, Indicator};
use synod_term::Term;

impl Host {
    pub(in crate::engine) fn request(&mut self, request: Term) -> Result<Reply, Ball> {
        let (name, args) = match request {
            // The most frequent request: an answer for another agent, which may not be the last.
            Term::Compound(name, args) if &*name == "v" => {
                return self.answered_values(true, &Term::Compound(name, args));
            }
            Term::Compound(name, args) => (name, args),
            Term::Atom(name) => (name, Vec::new()),
            other => return Err(errors::system(format!("no request: {other:?}"))),
        };
        match args.len() {
            0 => self.request_0(&name),
            1 => match <[Term; 1]>::try_from(args) {
                Ok([arg]) => self.request_1(&name, arg),
                Err(_) => Err(unknown(&name)),
            },
            _ => self.request_n(&name, args),
        }
    }

    fn request_0(&mut self, name: &str) -> Result<Reply, Ball> {
        match name {
            "v" => self.answered_values(true, &Term::atom("v")),
            "next" => self.next_events(),
            "done" => self.handler_ended(None),
            "failed" => self.handler_ended(Some("failed".into())),
            "skipped" => self.handler_skipped(),
            "next_goal" => self.next_goal(),
            "twin" => self.fork(),
            "goal_lists" => {
                let lists = char_lists(&self.goals.text_from(0));
                Ok(Reply::Term(Term::List(lists.into_iter().map(Term::string).collect())))
            }
            "goal_end" => self.goal_ended(),
            "goal_names" => self.goal_names(),
            "commit" => self.commit(Run::Transaction),
            "test" => {
                self.run.recorded = Some(Vec::new());
                self.run.test_answers.clear();
                Ok(Reply::Done)
            }
            "store_changes" => Ok(Reply::Term(Term::integer(self.store.changes()))),
            "effects" => Ok(Reply::Term(Term::List(self.run.recorded.clone().unwrap_or_default()))),
            "abort" => {
                self.end_transaction();
                Ok(Reply::Done)
            }
            "linearizable" => self.linearizable(),
            "as_of_end" => {
                self.facts.leave_past();
                Ok(Reply::Done)
            }
            "evaluated" => {
                let count = self.evaluator.as_ref().map_or(0, Evaluator::count);
                Ok(Reply::Term(Term::integer(count)))
            }
            "copied" => Ok(Reply::Term(self.facts.copies.counters())),
            "time" => {
                let since = UNIX_EPOCH.elapsed().unwrap_or_default();
                Ok(Reply::Term(Term::integer(since.as_micros())))
            }
            "other_outside" => self.ask(Ask::OtherOutside).map(|_| Reply::Done),
            "failed_outside" => {
                self.batch.callers.leave_outside();
                match self.run.recorded {
                    Some(_) => Ok(Reply::Done),
                    None => self.ask(Ask::FailedOutside).map(|_| Reply::Done),
                }
            }
            "triggers" => {
                let term = |(name, n)| Term::structure("/", [Term::atom(name), Term::integer(n)]);
                Ok(Reply::Term(Term::List(Trigger::indicators().map(term).collect())))
            }
            "lacks_files" => Ok(descriptors::are_used_up().into()),
            "hold_answer" => Ok(self.hold_answer()),
            "held_answer" => self.send_held_answer(),
            "members" => self.ask(Ask::Members).map(Reply::Term),
            "self" => Ok(Reply::Term(Term::atom(self.agent()))),
            "node" => Ok(Reply::Term(Term::atom(self.start.node.as_str()))),
            "@resume" => {
                self.reply = self.deferred.take().unwrap_or_default();
                if self.reply == "k" {
                    self.reply.push('.');
                }
                Ok(Reply::Ready)
            }
            "start" => self.start_program(),
            "checked" => self.checked(),
            "initializes" => Ok(self.initializes()),
            "prepares" => Ok(self.begin_preparing().into()),
            "prepared" => Ok(self.end_preparing()),
            "loaded" => self.loaded(),
            "not_loaded" => self.not_loaded(),
            "inferences" => exit::fail(exit::INFERENCES, "the inference limit is passed"),
            _ => Err(unknown(name)),
        }
    }

    fn request_1(&mut self, name: &str, arg: Term) -> Result<Reply, Ball> {
        match name {
            "find" => self.facts.find(arg, false).map(|page| self.write_page(page)),
            "more" => self.facts.more(number(&arg)?).map(|page| self.write_page(page)),
            "take" => {
                self.write_facts(|facts| facts.retract_first(arg)).map(|page| self.write_page(page))
            }
            "take_more" => self.retract_next(number(&arg)?),
            "take_all" => self.write(|facts| facts.retract_all(arg)),
            "handles" => self.facts.find(arg, true).map(|page| self.write_page(page)),
            "take_handle" => self.retract_handle(&arg),
            "emit" => {
                if let Some(recorded) = &mut self.run.recorded {
                    recorded.push(Term::structure("broadcast", [arg.clone()]));
                }
                let event = encoded(&arg)?;
                self.write(|facts| facts.emit(&event))
            }
            "table" => self.tables.request(&arg).map(Reply::Term),
            "store" => self.store.request(&arg).map(Reply::Term),
            "begin" => self.begin(is_true(&arg)),
            "threw" => self.handler_ended(Some(chars(&arg))),
            "last" => self.answered_values(false, &arg),
            "goal_threw" => self.goal_threw(&arg, None),
            "as_of" => self.as_of(number(&arg)?),
            "exports_of" => self.ask(Ask::Exports { agent: chars(&arg) }).map(Reply::Term),
            "instances" => self.ask(Ask::Instances { agent: chars(&arg) }).map(Reply::Term),
            "fate" => self.ask(Ask::Fate { id: chars(&arg) }).map(Reply::Term),
            "outside" if self.run.recorded.is_some() => {
                let known = self.run.test_answers.get(&*encoded(&arg)?).cloned();
                Ok(Reply::Term(
                    known.map_or(Term::atom("none"), |it| Term::structure("done", [it])),
                ))
            }
            "outside" => {
                self.check_call(true)?;
                let known = self.ask(Ask::Outside { key: encoded(&arg)?.to_vec() })?;
                if known == Term::atom("none") {
                    self.batch.callers.enter_outside();
                }
                Ok(Reply::Term(known))
            }
            "capability" => self.ask_capability(&arg, None),
            "capability_later" => {
                self.add_effect(Effect::Capability { goal: encoded(&arg)?.to_vec() })
            }
            "module" => self.module(chars(&arg)).map(Reply::Term),
            "subscribe" => self.add_effect(Effect::Subscribe { topic: chars(&arg) }),
            "unsubscribe" => self.add_effect(Effect::Unsubscribe { topic: chars(&arg) }),
            "watch_goal" => self.add_effect(Effect::WatchGoal { goal: encoded(&arg)?.to_vec() }),
            "unwatch_goal" => {
                self.add_effect(Effect::UnwatchGoal { goal: encoded(&arg)?.to_vec() })
            }
            "cancel" => self.add_effect(Effect::Cancel { term: encoded(&arg)?.to_vec() }),
            "call_more" => {
                let call = number(&arg)?;
                self.more_answers(call)
            }
            "halt" => self.halt(&arg),
            "refused" => self.refused(&arg),
            "read_to" => self.read_to(&arg),
            "permit" => self.permit_goal(&arg),
            "decode" => cbor::decode(&arg).map(Reply::Term),
            "encode" => cbor::encode(&arg).map(Reply::Term),
            "library" => self.library(&arg).map(Reply::Term),
            "clause" => Ok(self.add_clause(arg)),
            "exports" => Ok(Reply::Term(libraries::exports(&arg))),
            "named_in" => Ok(Reply::Term(libraries::named_in(&self.loading.text(&chars(&arg))))),
            "char_lists" => {
                let lists = char_lists(&self.loading.text(&chars(&arg)));
                Ok(Reply::Term(Term::List(lists.into_iter().map(Term::string).collect())))
            }
            "clause_lists" => {
                let pair = |(end, list)| {
                    Term::structure("-", [Term::integer(end as u64), Term::string(list)])
                };
                let lists = clause_lists(&self.loading.text(&chars(&arg)));
                Ok(Reply::Term(Term::List(lists.into_iter().map(pair).collect())))
            }
            "source" => self.source(&chars(&arg)).map(Reply::Term),
            "clauses_text" => self.file_of_clauses(&chars(&arg)).map(Reply::Term),
            "text" => self.file_of(&chars(&arg)).map(Reply::Term),
            _ => self.set(name, &arg).map(|()| Reply::Done),
        }
    }

    /// Carries out requests with one argument and no result.
    fn set(&mut self, name: &str, arg: &Term) -> Result<(), Ball> {
        match name {
            "keep" => self.run.keep_nested(index(arg)?),
            "rollback" => self.run.roll_back_nested(&mut self.facts, index(arg)?),
            "call_close" => self.close_call(number(arg)?),
            "named" => self.named_goal(arg),
            "quotes" => self.has_other_quotes = chars(arg) != "chars",
            "mode" => self.loading.is_each = chars(arg) == "each",
            "records" => self.loading.records = is_true(arg),
            "letters" => self.loading.letters |= chars(arg) == "errors",
            "batch" => self.loading.max_batch = Some(index(arg)?),
            "datagrams" => self.loading.datagrams = true,
            "print_loaded" => self.print_loaded(),
            "events" => self.loading.events = Some(indicator_texts(arg)),
            "written" => self.loading.written = indicator_texts(arg),
            "impure" => self.loading.impure = indicator_texts(arg),
            "names" => self.loading.names = indicators(arg),
            "own_rules" => self.loading.access.own.rules.extend(indicators(arg)),
            "own_facts" => self.loading.access.own.facts.extend(indicators(arg)),
            "operators" => self.loading.set_operators(arg),
            _ => return Err(unknown(name)),
        }
        Ok(())
    }

    fn request_n(&mut self, name: &str, args: Vec<Term>) -> Result<Reply, Ball> {
        match (name, args.as_slice()) {
            ("add", [end, fact]) => {
                let end = if chars(end) == "a" { End::First } else { End::Last };
                let fact = encoded(fact)?;
                self.write(|facts| facts.add(end, &fact))
            }
            ("export", [name, arity, to, limits]) => {
                self.loading.access.add(chars(name), arity_of(arity)?, to, limits);
                let predicate = format!("{}/{}", chars(name), arity_of(arity)?);
                let to = match to {
                    Term::List(to) => to.iter().map(Term::to_string).collect(),
                    _ => Vec::new(),
                };
                self.loading.exports.push(Export { predicate, about: String::new(), to });
                Ok(Reply::Done)
            }
            ("clauses", [has_library, has_standard_operators, dynamic]) => {
                self.loading.has_standard_operators = is_true(has_standard_operators);
                self.compile_clauses(is_true(has_library), &indicators(dynamic));
                Ok(Reply::Done)
            }
            ("left_out", [file, from, to]) => {
                self.leave_out(chars(file), index(from)?..index(to)?);
                Ok(Reply::Done)
            }
            ("imports", [predicates, used]) => {
                Ok(Reply::Term(libraries::imports(predicates, used)))
            }
            ("publish", [topic, term]) => {
                let term = encoded_within(term, MAX_PUBLISHED_BYTES, "published_term_bytes")?;
                self.add_effect(Effect::Publish { topic: chars(topic), term })
            }
            ("send", [agent, term]) => {
                let term = encoded_within(term, MAX_SENT_BYTES, "sent_term_bytes")?;
                self.add_effect(Effect::Send { agent: chars(agent), term })
            }
            ("udp_send", [scope, term]) => {
                let term = encoded_within(term, MAX_UDP_BYTES, "sent_term_bytes")?;
                self.add_effect(Effect::UdpSend { scope: chars(scope), term })
            }
            ("udp_request", [scope, term, timeout]) => {
                let term = encoded_within(term, MAX_UDP_BYTES, "sent_term_bytes")?;
                self.check_call(true)?;
                self.next_call += 1;
                let (call, timeout_ms) = (self.next_call, number(timeout)?);
                let scope = chars(scope);
                self.link.send(&FromEngine::UdpRequest { call, scope, term, timeout_ms });
                self.call_answers(call)
            }
            ("after", [micros, term]) => {
                let (micros, term) = (number(micros)?, encoded(term)?.to_vec());
                self.add_effect(Effect::After { micros, term })
            }
            ("every", [micros, term]) => {
                let (micros, term) = (number(micros)?, encoded(term)?.to_vec());
                self.add_effect(Effect::Every { micros, term })
            }
            ("watch", [name, arity, others]) => {
                let (name, arity) = (chars(name), arity_of(arity)?);
                self.add_effect(Effect::Watch { name, arity, others: is_true(others) })
            }
            ("unwatch", [name, arity]) => {
                let (name, arity) = (chars(name), arity_of(arity)?);
                self.add_effect(Effect::Unwatch { name, arity })
            }
            ("log", [level, line]) => {
                let level = match &*chars(level) {
                    "debug" => Level::Debug,
                    "info" => Level::Info,
                    "warning" => Level::Warning,
                    _ => Level::Error,
                };
                self.add_effect(Effect::Log { level, text: chars(line) })
            }
            ("call", [agent, goal, chunk, timeout]) => self.call_agent(agent, goal, chunk, timeout),
            ("call_all", [calls, wanted, timeout]) => self.call_all(calls, wanted, timeout),
            ("goal_threw", [text, ball]) => self.goal_threw(text, Some(ball)),
            ("answer", [open, text, bindings, residuals]) => {
                self.answered(is_true(open), text, bindings, residuals)
            }
            ("answer_terms", [open, names]) => self.answered_terms(is_true(open), names),
            ("plain_answer", [open, names]) => self.answered_plainly(is_true(open), names),
            ("answer_term", [open, answer]) => self.answered_term(is_true(open), answer),
            ("declare", [name, arity, keys]) => self.declare(name, arity, keys),
            ("subjects", [kind, name, arity, arguments]) => {
                self.declare_subjects(kind, name, arity, arguments)
            }
            ("copy", [name, arity]) => {
                let indicator = Indicator::new(&chars(name), arity_of(arity)?);
                self.facts.copy(&indicator).map(|page| self.write_page(page))
            }
            ("wants", [name, arity]) => {
                let indicator = Indicator::new(&chars(name), arity_of(arity)?);
                self.facts.replica.declare(indicator, Vec::new());
                Ok(Reply::Done)
            }
            ("outside", [key, goal]) if self.run.recorded.is_some() => {
                self.run.test_answers.insert(encoded(key)?.to_vec(), goal.clone());
                Ok(Reply::Done)
            }
            ("outside", [key, goal]) => {
                self.batch.callers.leave_outside();
                let goal = encoded(goal).inspect_err(|_| drop(self.ask(Ask::FailedOutside)))?;
                let (key, goal) = (encoded(key)?.to_vec(), goal.to_vec());
                self.ask(Ask::DoneOutside { key, goal }).map(|_| Reply::Done)
            }
            ("capability", [goal, file]) => self.ask_capability(goal, Some(file)),
            ("resolve", [file, path]) => Ok(Reply::Term(sources::resolve(file, path))),
            ("problem", [severity, file, from, to, what]) => {
                self.problem(severity, file, number(from)?, number(to)?, what)
            }
            _ => Err(unknown(name)),
        }
    }
}

fn indicator_texts(list: &Term) -> Vec<String> {
    indicators(list).into_iter().map(|(name, arity)| format!("{name}/{arity}")).collect()
}
