//! The way of a goal's answers to the node. A goal may have more answers than anybody wants, so they go in chunks, and
//! the engine waits after each until the node asks for the next. Output is split so that each frame fits. The caller
//! has each answer counted before it sends it, and calls [`AnswerStream::note_action`] before the goal acts outside.

use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::run::unexpected;
use crate::engine::secrets::Secrets;
use crate::engine::watchdog::Watchdog;
use crate::frame::{Answer, End, FromEngine, GoalKind, MAX_FRAME, Problem, ToEngine};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// Bytes of a goal's output in one frame.
const MAX_OUTPUT_BYTES: usize = 512 << 10;
/// Bytes of an answer's text and values. The rest of a frame is for output, and for the answers that were gathered.
pub(super) const MAX_ANSWER_BYTES: usize = MAX_FRAME - 2 * MAX_OUTPUT_BYTES;

/// How far the answers of the running goal have got.
#[derive(Debug, Default)]
pub(super) struct AnswerStream {
    id: u64,
    pub(super) has_thrown: bool,
    /// Whether it has thrown in the evaluator, and the machine only runs it again to report that.
    pub(super) has_thrown_before: bool,
    /// How long it has waited for its caller to want more answers.
    pub(super) paused: std::time::Duration,
    is_running: bool,
    /// Whether anybody else may have noticed the goal: by an answer, a commit, an effect or a call.
    has_acted: bool,
    chunk: u32,
    /// Whether answers that follow each other quickly share a frame, since another program takes them.
    gathers: bool,
    /// Whether another agent has called it.
    is_call: bool,
    /// Whether such a call has not waited for a request of more answers yet.
    is_first_call_chunk: bool,
    /// How many answers of the chunk were sent or gathered.
    sent: u32,
    /// How many answers the machine is to leave out, since they were sent without it.
    repeated: u64,
    /// How many answers the goal has had, and how many it may have.
    total: u64,
    most: Option<u64>,
    /// See [`crate::frame::GoalContext::unpaged`].
    unpaged: u64,
    /// How the goal has ended, if not by a lack of (further) answers.
    end: Option<End>,
}

impl AnswerStream {
    pub(super) fn new(id: u64, kind: &GoalKind, chunk: u32) -> Self {
        Self {
            id,
            is_running: true,
            chunk: chunk.max(1),
            is_call: matches!(kind, GoalKind::Call),
            is_first_call_chunk: matches!(kind, GoalKind::Call),
            gathers: matches!(kind, GoalKind::Call | GoalKind::Terms),
            ..Self::default()
        }
    }

    pub(super) fn with_unpaged(self, unpaged: u64) -> Self {
        Self { unpaged, ..self }
    }

    /// Returns what follows the answer that was just counted, in a goal that has written: [`End::Running`] if the next answer
    /// belongs to the same transaction. A chunk ends that only if the caller has asked for it.
    pub(super) fn end_of_writer(&self, counted: End) -> End {
        match counted {
            End::Done => End::Done,
            // Another agent may want no further answer, and so none of the writes that would lead to it.
            _ if self.is_call => End::More,
            _ if self.unpaged == 0 => counted,
            _ if self.total < self.unpaged => End::Running,
            _ => End::More,
        }
    }

    /// Limits the number of answers, unless this is 0.
    pub(super) fn limit(&mut self, answers: u64) {
        self.most = (answers > 0).then_some(answers);
    }

    /// Precedes a new answer. If that is one too many, returns false and notes the error with which the goal has to end, so
    /// that nobody takes the earlier ones for all.
    pub(super) fn admit(&mut self) -> bool {
        let Some(most) = self.most.filter(|most| self.total >= *most) else { return true };
        let ball = errors::too_many_answers(most);
        self.set_error(ball.to_string(), ball.encode().ok());
        false
    }

    /// Leaves out the first answers of the goal's next run, since so many were sent.
    pub(super) fn repeat(&mut self, sent: u64) {
        self.repeated = sent;
    }

    /// Returns whether the next answer is one of those, and counts it then.
    pub(super) fn skip_repeated(&mut self) -> bool {
        let is_repeated = self.repeated > 0;
        self.repeated -= u64::from(is_repeated);
        is_repeated
    }

    /// Counts an answer, and returns what follows it: [`End::Running`] if the chunk has room for the next one,
    /// [`End::More`] if it is full, or [`End::Done`].
    pub(super) fn count(&mut self, answer: &Answer, is_open: bool) -> Result<End, Ball> {
        if answer.size() > MAX_ANSWER_BYTES {
            return Err(errors::resource("answer_size"));
        }
        self.sent += 1;
        self.total += 1;
        let is_full = self.sent >= self.chunk;
        Ok(match (is_open, is_full) {
            (false, _) => End::Done,
            (true, false) => End::Running,
            (true, true) => End::More,
        })
    }

    /// Precedes a frame that may change something. The node holds it until the caller has used the answers so far, so these
    /// are sent first. The next answer ends its chunk, since the caller may want no other.
    pub(super) fn note_action(&mut self, link: &Link) {
        self.has_acted = true;
        if self.is_call {
            drop(link.lock());
            self.chunk = 1;
        }
    }

    /// Notes that answers leave the engine.
    pub(super) fn note_answers(&mut self) {
        self.has_acted = true;
    }

    pub(super) fn has_acted(&self) -> bool {
        self.has_acted
    }

    /// Reports that the running goal has called `halt`. Returns false if none runs.
    pub(super) fn halted(&mut self, link: &mut Link, status: i64, output: &[u8]) -> bool {
        if !self.is_running {
            return false;
        }
        let end = End::Halted { status };
        let (id, answers) = (self.id, link.take_gathered());
        link.send(&FromEngine::Answers { id, answers, end, output: output.to_vec(), at: 0 });
        true
    }

    /// Notes what the goal has thrown.
    pub(super) fn threw(&mut self, secrets: &Secrets, mut text: String, ball: Option<&Term>) {
        let mut term = ball.and_then(|ball| ball.encode().ok());
        // A calling agent that has no secret input itself may record the error, or make a dead letter of it.
        let is_exposed = self.is_call && secrets.are_present() && !secrets.are_passed();
        if let Some(ball) = ball.filter(|_| is_exposed).and_then(errors::without_culprit) {
            (text, term) = (ball.to_string(), ball.encode().ok());
        }
        if ball.is_some_and(|ball| {
            *ball == errors::permission("perform", "effect", Term::atom("goal"))
        }) {
            text.push_str(
                "; timers, watches and subscriptions are the agent's: its handlers set them",
            );
        }
        self.set_error(text, term);
    }

    /// Waits until the node wants more answers, or none.
    pub(super) fn wait_for_more(&mut self, link: &mut Link, watchdog: &Watchdog) -> bool {
        watchdog.stop_timer();
        loop {
            let (began, frame) = (std::time::Instant::now(), link.receive());
            self.paused += began.elapsed();
            match frame {
                ToEngine::More { id, chunk } if id == self.id => {
                    self.chunk = chunk.max(1);
                    self.sent = 0;
                    watchdog.start_timer();
                    return true;
                }
                ToEngine::Stop { id } if id == self.id => {
                    self.is_running = false;
                    watchdog.start_timer();
                    return false;
                }
                ToEngine::More { .. } | ToEngine::Stop { .. } => {}
                other => unexpected("more or stop", &other),
            }
        }
    }

    /// Returns the end of what the goal has printed. What does not fit into one frame is sent ahead.
    pub(super) fn output_for_frame(
        &self,
        facts: &Facts,
        link: &mut Link,
        mut output: Vec<u8>,
    ) -> Vec<u8> {
        let (id, at, mut from) = (self.id, facts.replica.version(), 0);
        while output.len() - from > MAX_OUTPUT_BYTES {
            // Each part becomes text by itself, so it ends between two characters.
            let most = from + MAX_OUTPUT_BYTES;
            let to = (most - 3..=most).rfind(|&to| output[to] & 0xc0 != 0x80).unwrap_or(most);
            let (answers, output) = (Vec::new(), output[from..to].to_vec());
            link.send(&FromEngine::Answers { id, answers, end: End::Running, output, at });
            from = to;
        }
        output.drain(..from);
        output
    }

    /// Keeps an answer for the goal's next frame.
    pub(super) fn gather(&self, link: &Link, facts: &Facts, answer: Answer) {
        link.gather(self.id, facts.replica.version(), answer);
    }

    /// Sends answers, after what the goal has read if that is due. The output is from [`Self::output_for_frame`].
    pub(super) fn send(
        &mut self,
        facts: &mut Facts,
        link: &mut Link,
        is_child: bool,
        answers: Vec<Answer>,
        end: End,
        output: Vec<u8>,
    ) {
        let (id, mut at) = (self.id, facts.replica.version());
        // The watchdog sends what waits, and a child has none.
        let may_wait = matches!(end, End::Running) && !is_child;
        let is_last = !matches!(end, End::Running | End::More);
        // A caller may cut off the other answers. To tell all reads again with each later chunk would take quadratic time.
        let earlier = match end == End::More && std::mem::take(&mut self.is_first_call_chunk) {
            true => facts.earlier_reads.clone(),
            false => facts.earlier_reads.take_if(|_| is_last),
        };
        if let Some(earlier) = earlier {
            let reads;
            (reads, at) = earlier.finish(at, facts.readings());
            link.send_soon(&FromEngine::Reads { id, reads });
        }
        let frame = FromEngine::Answers { id, answers, end, output, at };
        if may_wait { link.send_soon(&frame) } else { link.send(&frame) }
    }

    pub(super) fn set_error(&mut self, text: String, term: Option<Vec<u8>>) {
        (self.end, self.has_thrown) = (Some(End::Error { text, term }), true);
    }

    /// Returns how the goal has ended without a (further) answer, given the problems in its text.
    pub(super) fn take_end(&mut self, problems: Vec<Problem>) -> End {
        match self.end.take() {
            Some(end) => end,
            None if !problems.is_empty() => End::Syntax { problems },
            None => End::False,
        }
    }

    pub(super) fn set_running(&mut self, is_running: bool) {
        self.is_running = is_running;
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    pub(super) fn gathers(&self) -> bool {
        self.gathers
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(stream: &mut AnswerStream, is_open: bool) -> End {
        let (text, bindings, residuals, term) = Default::default();
        stream.count(&Answer { text, bindings, residuals, term }, is_open).unwrap()
    }

    #[test]
    fn answers_fill_a_chunk() {
        let mut stream = AnswerStream::new(1, &GoalKind::Query, 2);
        assert_eq!([true; 2].map(|it| count(&mut stream, it)), [End::Running, End::More]);
    }

    #[test]
    fn an_answer_beyond_the_limit_is_an_error_also_after_a_change_of_the_solver() {
        let mut stream = AnswerStream::new(1, &GoalKind::Query, 10);
        stream.limit(2);
        for _ in 0..2 {
            assert!(stream.admit());
            assert_eq!(count(&mut stream, true), End::Running);
            stream.limit(2);
        }
        assert!(!stream.admit());
        assert!(matches!(stream.take_end(Vec::new()), End::Error { .. }));
    }

    #[test]
    fn only_the_answers_that_were_sent_are_left_out() {
        let mut stream = AnswerStream::new(1, &GoalKind::Query, 10);
        stream.repeat(2);
        assert_eq!([(); 4].map(|()| stream.skip_repeated()), [true, true, false, false]);
    }
}
