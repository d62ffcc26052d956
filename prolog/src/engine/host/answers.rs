//! Answers to goals, on the host's side.

use super::goals::Variables;
use super::{Host, Reply};
use crate::engine::exit;
use crate::engine::run::unexpected;
use crate::frame::{self, Binding, End, FromEngine, MAX_FRAME, Renewal, Role, ToEngine};
use crate::terms::arguments::{arguments, chars, items};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// Bytes of a goal's output in one frame.
const MAX_OUTPUT_BYTES: usize = 512 << 10;
/// Bytes of an answer's text and values. The rest of a frame is for output, and for the answers that were gathered.
const MAX_ANSWER_BYTES: usize = MAX_FRAME - 2 * MAX_OUTPUT_BYTES;

impl Host {
    /// Sends an answer. Replies `k` if the machine is to look for the next one, else `stop`.
    pub(super) fn answered(
        &mut self,
        is_open: bool,
        text: &Term,
        bindings: &Term,
        residuals: &Term,
    ) -> Result<Reply, Ball> {
        let bindings = items(bindings).iter().map(binding).collect();
        let residuals = items(residuals).iter().map(chars).collect();
        let answer = frame::Answer { text: chars(text), bindings, residuals, term: None };
        self.send_answer(is_open, answer)
    }

    /// Does the same for an answer without variables and constraints, whose text needs no knowledge of the machine. Replies
    /// `text` if it is another one.
    pub(super) fn answered_plainly(&mut self, is_open: bool, names: &Term) -> Result<Reply, Ball> {
        let answer = self.plain_answer(items(names).iter().filter_map(equation));
        self.answered_if(is_open, answer)
    }

    /// Sends an answer, if there is one that the machine need not write.
    fn answered_if(&mut self, is_open: bool, answer: Option<frame::Answer>) -> Result<Reply, Ball> {
        match answer {
            Some(answer) => self.send_answer(is_open, answer),
            None => Ok(Reply::Term(Term::atom("text"))),
        }
    }

    /// Returns an answer with its text. `None` if the machine has to write that.
    pub(super) fn plain_answer<'a>(
        &self,
        equations: impl Iterator<Item = (String, &'a Term)>,
    ) -> Option<frame::Answer> {
        // A goal may have changed the operators.
        let is_unchanged =
            !self.goals.is_child && !matches!(self.start.role, Role::Side { lasting: true, .. });
        let binding = |(name, value): (String, &Term)| {
            Some(Binding { name, text: self.notation.write(value)?, term: value.encode().ok() })
        };
        let bindings: Vec<_> =
            is_unchanged.then(|| equations.map(binding).collect::<Option<_>>())??;
        let text = match &*bindings {
            [] => "true".to_owned(),
            _ => {
                let equations = bindings.iter().map(|b| format!("{} = {}", b.name, b.text));
                equations.collect::<Vec<_>>().join(", ")
            }
        };
        Some(frame::Answer { text, bindings, residuals: Vec::new(), term: None })
    }

    /// Does the same for a client that wants terms: `names` is a list of `Name=Value`.
    pub(super) fn answered_terms(&mut self, is_open: bool, names: &Term) -> Result<Reply, Ball> {
        self.send_answer(is_open, answer_of_terms(items(names).iter().filter_map(equation)))
    }

    /// Sends an answer to another agent, and replies the same.
    pub(super) fn answered_term(&mut self, is_open: bool, term: &Term) -> Result<Reply, Ball> {
        let mut spelled = self.goals.asked.as_ref().map(|_| term.clone());
        spelled.iter_mut().flat_map(Term::parts_mut).take(1).for_each(|it| self.spell_answer(it));
        self.send_answer(is_open, answer_of_term(spelled.as_ref().unwrap_or(term))?)
    }

    /// Sends an answer by the values of the goal's variables, and replies the same. Replies `text` if the machine has to
    /// write it.
    pub(super) fn answered_values(
        &mut self,
        is_open: bool,
        values: &[Term],
    ) -> Result<Reply, Ball> {
        let answer = self.answer_of_values(values)?;
        self.answered_if(is_open, answer)
    }

    /// Returns an answer by the values of the goal's variables. `None` if the machine has to write it.
    pub(super) fn answer_of_values(&self, values: &[Term]) -> Result<Option<frame::Answer>, Ball> {
        match &self.goals.variables {
            Some(Variables::Of(shape)) => {
                let mut goal = self.native(shape.with(values).ok_or_else(other_values)?);
                self.spell_answer(&mut goal);
                answer_of_term(&Term::structure("answer", [goal, Term::EMPTY])).map(Some)
            }
            Some(Variables::Named { names, as_terms }) => {
                if values.len() != names.len() {
                    return Err(other_values());
                }
                let equations = names.iter().cloned().zip(values);
                Ok(match as_terms {
                    true => Some(answer_of_terms(equations)),
                    false => self.plain_answer(equations),
                })
            }
            None => Err(other_values()),
        }
    }

    /// Notes the names of the variables in a goal that the machine has read for a client that wants terms.
    pub(super) fn named_goal(&mut self, names: &Term) {
        let names = arguments(names).iter().map(chars).collect();
        self.goals.variables = Some(Variables::Named { names, as_terms: true });
    }

    /// Replies how the machine is to tell an answer of a goal that was asked by its names: `names(Kind, Names)`.
    pub(super) fn goal_names(&self) -> Result<Reply, Ball> {
        let Some(Variables::Named { names, as_terms }) = &self.goals.variables else {
            return Err(other_values());
        };
        let kind = Term::atom(if *as_terms { "terms" } else { "query" });
        let names = names.iter().map(|name| Term::atom(&**name)).collect();
        Ok(Reply::Term(Term::structure("names", [kind, Term::List(names)])))
    }

    /// Notes what the goal has thrown.
    pub(crate) fn goal_threw(&mut self, mut text: String, ball: Option<&Term>) {
        let mut term = ball.and_then(|ball| ball.encode().ok());
        if self.goals.is_call && !self.goals.secrets.is_empty() {
            let scrubbed;
            (text, scrubbed) = self.without_secrets(text, ball);
            term = scrubbed.and_then(|ball| ball.encode().ok());
        }
        if ball.is_some_and(|ball| {
            *ball == errors::permission("perform", "effect", Term::atom("goal"))
        }) {
            text.push_str(
                "; timers, watches and subscriptions are the agent's: its handlers set them",
            );
        }
        self.goals.end = Some(End::Error { text, term });
    }

    pub(super) fn send_answer(
        &mut self,
        is_open: bool,
        answer: frame::Answer,
    ) -> Result<Reply, Ball> {
        let answer = self.typed_answer(answer)?;
        if self.group.is_transactional {
            return self.keep_member(answer).map(|()| Reply::Term(Term::atom("stop")));
        }
        if self.goals.repeated > 0 {
            self.goals.repeated -= 1;
            if is_open {
                return Ok(Reply::Done);
            }
            self.end_goal();
            return Ok(Reply::Term(Term::atom("stop")));
        }
        if answer.size() > MAX_ANSWER_BYTES {
            return Err(errors::resource("answer_size"));
        }
        self.goals.sent += 1;
        if let Some(left) = &mut self.goals.left {
            *left = left.saturating_sub(1);
        }
        let is_open = is_open && self.goals.left != Some(0);
        let is_full = self.goals.sent >= self.goals.chunk;
        let end = match (is_open, is_full) {
            (false, _) => End::Done,
            (true, false) => End::Running,
            (true, true) => End::More,
        };
        if self.group.is_shared() {
            self.group.collect(Some(answer), end);
            let continues = is_open && !is_full && !self.group.has_to_stop();
            self.goals.is_running = continues;
            return Ok(if continues { Reply::Done } else { Reply::Term(Term::atom("stop")) });
        }
        // A child has no watchdog, which would send what waits.
        if self.goals.gathers && !self.goals.is_child && matches!(end, End::Running) {
            self.link.gather(self.goals.id, self.facts.replica.version(), answer);
        } else {
            self.send_answers(Some(answer), end);
        }
        if !is_open {
            self.goals.is_running = false;
        }
        if is_open && !is_full {
            // The limit is for each answer.
            self.watchdog.start_timer();
        }
        let continues = is_open && (!is_full || self.wait_for_more());
        // The short reply is the frequent one.
        Ok(if continues { Reply::Done } else { Reply::Term(Term::atom("stop")) })
    }

    /// Waits until the node wants more answers, or none.
    fn wait_for_more(&mut self) -> bool {
        self.watchdog.stop_timer();
        loop {
            match self.link.receive() {
                ToEngine::More { id, chunk } if id == self.goals.id => {
                    self.goals.chunk = chunk.max(1);
                    self.goals.sent = 0;
                    self.watchdog.start_timer();
                    return true;
                }
                ToEngine::Stop { id } if id == self.goals.id => {
                    self.goals.is_running = false;
                    self.watchdog.start_timer();
                    return false;
                }
                ToEngine::More { .. } | ToEngine::Stop { .. } => {}
                other => unexpected("more or stop", &other),
            }
        }
    }

    pub(super) fn end_goal(&mut self) {
        let problems = std::mem::take(&mut self.goals.problems);
        let end = match self.goals.end.take() {
            Some(end) => end,
            None if !problems.is_empty() => End::Syntax { problems },
            None => End::False,
        };
        self.send_answers(None, end);
        self.goals.is_running = false;
    }

    fn send_answers(&mut self, last: Option<frame::Answer>, end: End) {
        if self.group.holds_results() {
            return self.group.collect(last, end);
        }
        let mut answers = self.link.take_gathered();
        answers.extend(last);
        let output = self.output.drain();
        self.send_frame(answers, end, output);
    }

    /// Sends the result of a transaction that has run alone. It stays committed if its answer is too large.
    pub(super) fn send_committed(
        &mut self,
        answers: Vec<frame::Answer>,
        end: End,
        output: Vec<u8>,
    ) {
        if answers.iter().all(|answer| answer.size() <= MAX_ANSWER_BYTES) {
            return self.send_frame(answers, end, output);
        }
        let ball = errors::resource("answer_size");
        let end = End::Error { text: ball.to_string(), term: ball.encode().ok() };
        self.send_frame(Vec::new(), end, output);
    }

    fn send_frame(&mut self, answers: Vec<frame::Answer>, end: End, output: Vec<u8>) {
        let output = self.output_for_frame(output);
        if !matches!(end, End::Running) {
            self.ask_for_renewal();
        }
        let (id, mut at) = (self.goals.id, self.facts.replica.version());
        // The watchdog sends what waits, and a child has none.
        let may_wait = matches!(end, End::Running) && !self.goals.is_child;
        let is_last = !matches!(end, End::Running | End::More);
        // A caller may cut off the other answers. To tell all reads again with each later chunk would take quadratic time.
        let earlier = match end == End::More && std::mem::take(&mut self.goals.is_first_call_chunk)
        {
            true => self.facts.earlier_reads.clone(),
            false => self.facts.earlier_reads.take_if(|_| is_last),
        };
        if let Some(earlier) = earlier {
            let reads;
            (reads, at) = earlier.finish(at, self.facts.readings());
            self.link.send_soon(&FromEngine::Reads { id, reads });
        }
        let frame = FromEngine::Answers { id, answers, end, output, at };
        if may_wait { self.link.send_soon(&frame) } else { self.link.send(&frame) }
    }

    /// Returns the end of what the goal has printed. What does not fit into one frame is sent ahead.
    fn output_for_frame(&mut self, mut output: Vec<u8>) -> Vec<u8> {
        let (id, at, mut from) = (self.goals.id, self.facts.replica.version(), 0);
        while output.len() - from > MAX_OUTPUT_BYTES {
            // Each part becomes text by itself, so it ends between two characters.
            let most = from + MAX_OUTPUT_BYTES;
            let to = (most - 3..=most).rfind(|&to| output[to] & 0xc0 != 0x80).unwrap_or(most);
            let (answers, output) = (Vec::new(), output[from..to].to_vec());
            self.link.send(&FromEngine::Answers { id, answers, end: End::Running, output, at });
            from = to;
        }
        output.drain(..from);
        output
    }

    /// Tells the node to use another engine for the next goal, if goals have kept too many descriptors.
    pub(super) fn ask_for_renewal(&mut self) {
        // What a child has opened ends with it, and a toplevel would lose its clauses.
        let is_kept = matches!(self.start.role, Role::Side { lasting: true, .. });
        if self.group.has_used_machine
            && !self.goals.is_child
            && !is_kept
            && let Some(open) = self.goals.descriptors.kept_by_goals()
        {
            self.link.send(&FromEngine::Renew { why: Renewal::Files { open } });
        }
    }
}

/// Returns an answer for a client that wants terms.
fn answer_of_terms<'a>(equations: impl Iterator<Item = (String, &'a Term)>) -> frame::Answer {
    let binding = |(name, value): (String, &Term)| Binding {
        name,
        text: String::new(),
        term: value.encode().ok(),
    };
    let bindings = equations.map(binding).collect();
    frame::Answer { text: String::new(), bindings, residuals: Vec::new(), term: None }
}

/// Returns an answer for another agent.
fn answer_of_term(term: &Term) -> Result<frame::Answer, Ball> {
    let term = Some(term.encode().map_err(errors::unencodable)?);
    Ok(frame::Answer { text: String::new(), bindings: Vec::new(), residuals: Vec::new(), term })
}

fn other_values() -> Ball {
    errors::system("an answer has other values".to_owned())
}

/// Returns the name and the value of `Name=Value`.
fn equation(term: &Term) -> Option<(String, &Term)> {
    let [name, value] = arguments(term) else { return None };
    Some((chars(name), value))
}

/// `b(Name, Text, t(Value))`, or `cyclic` in place of the value.
fn binding(term: &Term) -> Binding {
    let [name, text, value] = arguments(term) else {
        exit::fail(exit::SETUP, "a binding is no binding")
    };
    let term = arguments(value).first().and_then(|value| value.encode().ok());
    Binding { name: chars(name), text: chars(text), term }
}
