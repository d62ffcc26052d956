//! SWI-Prolog's `library(udp_broadcast)` for agents. An agent has a socket of its own for each of its multicast
//! groups. This opens them, delivers what they receive, and answers requests of others.

use super::multicast::{Ear, follow_echoes, socket_of};
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_agent_core::goals::Share;
use synod_agent_core::swi_message;
use synod_context::agent::multicast_group::{MAX_ANSWERING, MulticastGroup, MulticastGroups};
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::frames::argument;
use synod_engine_client::goal::{Goal, GoalContext, SideEvent};
use synod_term::Term;
use synod_term::swi::{Asked, Swi};
use synod_udp_shim::{Join, MAX_DATAGRAM_BYTES};
use tokio::net::UdpSocket;

/// How long requests are ignored after the program was found to have no clause that answers them.
const NO_CLAUSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Replies to one request of others, at most.
const MAX_REPLIES: usize = 1000;

/// Opens an agent's sockets, and delivers what they receive for as long as the agent is there.
pub(crate) fn start(captures: Vec<Join>, agent: &AgentHandle, context: &Arc<Context>) {
    let mut multicast_groups = MulticastGroups::default();
    for capture in captures {
        let spec = capture.spec().clone();
        let log = |level, text: &dyn Display| agent.log.line(level, &format!("{spec}: {text}"));
        capture.warnings().iter().for_each(|warning| log("warning", warning));
        let voice = spec.voice().map_err(io::Error::other).and_then(UdpSocket::from_std);
        let voice =
            voice.inspect_err(|e| log("error", &format!("cannot open a socket for sending: {e}")));
        let multicast =
            voice.ok().map(|socket| Arc::new(MulticastGroup::new(spec.clone(), socket)));
        let receiver = || Receiver {
            ear: Ear::new(spec.group(), agent, context),
            multicast: multicast.clone(),
            agent: agent.definition.name.clone(),
            context: Arc::downgrade(context),
        };
        let mut tasks = Vec::new();
        match socket_of(&capture) {
            Ok(socket) => tasks.push(tokio::spawn(receiver().of_multicast(socket))),
            Err(e) => log("error", &e),
        }
        if let Some(multicast) = &multicast {
            multicast
                .socket
                .local_addr()
                .iter()
                .for_each(|at| context.echoes.add_own_port(at.port()));
            tasks.push(tokio::spawn(receiver().of_agent(Arc::clone(multicast))));
            tasks.push(tokio::spawn(follow_echoes(spec.clone(), Arc::downgrade(context))));
        }
        multicast_groups.tasks.extend(tasks.iter().map(|it| it.abort_handle()));
        multicast_groups.all.extend(multicast);
    }
    agent.set_multicast_groups(multicast_groups);
}

/// The task of one of an agent's sockets.
struct Receiver {
    ear: Ear,
    /// `None` if the agent cannot send there.
    multicast: Option<Arc<MulticastGroup>>,
    agent: String,
    context: Weak<Context>,
}

impl Receiver {
    /// Receives what is sent to a multicast group.
    async fn of_multicast(self, socket: UdpSocket) {
        let mut buffer = Box::new([0; MAX_DATAGRAM_BYTES]);
        loop {
            let (from, bytes) = self.ear.receive(&socket, &mut buffer).await;
            if let Ok(Swi::Request { term, .. }) = swi_message(&bytes, self.ear.is_swi()) {
                self.answer(from, &bytes, term);
            }
            self.ear.deliver(from, bytes, true);
        }
    }

    /// Receives what is sent to the agent's own socket.
    async fn of_agent(self, multicast: Arc<MulticastGroup>) {
        let mut buffer = Box::new([0; MAX_DATAGRAM_BYTES]);
        loop {
            let (from, bytes) = self.ear.receive(&multicast.socket, &mut buffer).await;
            match swi_message(&bytes, self.ear.is_swi()) {
                Ok(Swi::Reply { id: Term::Integer(id), term }) => multicast.receive_reply(id, term),
                Ok(Swi::Reply { .. }) => {}
                Ok(Swi::Request { term, .. }) => self.answer(from, &bytes, term),
                _ => self.ear.deliver(from, bytes, false),
            }
        }
    }

    fn answer(&self, from: SocketAddr, bytes: &[u8], term: Term) {
        if let Some((multicast, request)) = self.multicast.as_ref().zip(Asked::read(bytes).ok()) {
            answer(multicast, &self.context, &self.agent, from, request, term);
        }
    }
}

/// Answers a request with each solution of `on(udp_request(Scope, From, Term), Reply)`.
fn answer(
    multicast: &Arc<MulticastGroup>,
    context: &Weak<Context>,
    agent: &str,
    from: SocketAddr,
    request: Asked,
    term: Term,
) {
    let Some(context) = context.upgrade() else { return };
    // A program without such a clause is not called for each request.
    if multicast.no_clause_since().is_some_and(|since| since.elapsed() < NO_CLAUSE_TIMEOUT) {
        return;
    }
    let Some(agent) = context.running_agent(agent) else { return };
    let (multicast, goal) = (Arc::clone(multicast), goal(&multicast.scope(), from, term.clone()));
    tokio::spawn(async move {
        let Ok(_permit) = multicast.answering.try_acquire() else {
            let text = format!(
                "the UDP request from {from} is dropped: {MAX_ANSWERING} others are being \
                     answered"
            );
            return agent.log.line("warning", &text);
        };
        let Some(goal) = goal else { return };
        let asked = GoalContext { share: Share::named("udp"), depth: 1, ..GoalContext::default() };
        let mut events = match agent.solve(&context, Goal::call(goal, 1, asked)) {
            Ok(events) => events,
            Err(why) => {
                let text = format!("the UDP request from {from} is not answered: {}", why.message);
                return agent.log.line("warning", &text);
            }
        };
        let mut received = 0;
        let has_spellings = agent.status.has_spellings.load(Ordering::Relaxed);
        let reply = |mut answer: Term| {
            if !has_spellings {
                return request.reply(answer);
            }
            // A program whose texts are lists of characters has dropped the request's spellings.
            answer.spell_like(&term);
            request.reply_as_written(answer)
        };
        while let Some(event) = events.recv().await {
            let (answers, mut failed) = match event {
                SideEvent::Answers(answers) | SideEvent::End { answers, .. } => (answers, None),
                SideEvent::Threw { term: Some(ball), .. } if is_without_clause(&ball) => {
                    *multicast.no_clause_since() = Some(Instant::now());
                    return;
                }
                SideEvent::Threw { text, .. } => (Vec::new(), Some(text)),
                SideEvent::Failed(why) => (Vec::new(), Some(why.message)),
                SideEvent::Output(_) | SideEvent::More => continue,
            };
            for answer in answers {
                received += 1;
                if let Some(term) = reply_of(answer.term.as_deref())
                    && let Err(why) = multicast.send_datagram(reply(term), from).await
                {
                    failed = Some(why);
                }
            }
            if let Some(why) = failed {
                agent
                    .log
                    .line("warning", &format!("cannot answer the UDP request from {from}: {why}"));
            }
            if received >= MAX_REPLIES {
                let text = format!("the UDP request from {from} gets only {MAX_REPLIES} replies");
                return agent.log.line("warning", &text);
            }
        }
    });
}

/// Whether an error says that the program has no `on/2`.
fn is_without_clause(ball: &[u8]) -> bool {
    let on = Term::structure("/", [Term::atom("on"), Term::integer(2)]);
    let missing = Term::structure("existence_error", [Term::atom("procedure"), on]);
    Term::decode(ball).is_ok_and(|ball| argument(&ball, 0) == Some(&missing))
}

/// Returns `on(udp_request(Scope, From, Term), Reply)`, encoded.
fn goal(scope: &str, from: SocketAddr, term: Term) -> Option<Vec<u8>> {
    let SocketAddr::V4(from) = from else { return None };
    let [a, b, c, d] = from.ip().octets().map(Term::integer);
    let from =
        Term::structure(":", [Term::structure("ip", [a, b, c, d]), Term::integer(from.port())]);
    // No variable of the request has this number.
    let request = Term::structure("udp_request", [Term::atom(scope), from, term]);
    Term::structure("on", [request, Term::Var(u32::MAX)]).encode().ok()
}

/// Returns the reply in `answer(on(_, Reply), Residuals)`.
fn reply_of(answer: Option<&[u8]>) -> Option<Term> {
    let answer = Term::decode_spelled(answer?).ok()?;
    argument(argument(&answer, 0)?, 1).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{self, Dialect};

    fn term(text: &str) -> Term {
        text::read(text, Dialect::Swi).unwrap()
    }

    #[test]
    fn what_is_asked_is_a_goal_and_its_solution_a_reply() {
        let from: SocketAddr = "10.0.0.1:4711".parse().unwrap();
        let goal = goal("239.0.0.2:20005", from, term("f(X,Y,X)")).unwrap();
        let expected = "on(udp_request('239.0.0.2:20005',:(ip(10,0,0,1),4711),f(X,Y,X)),R)";
        assert_eq!(goal, term(expected).encode().unwrap());
        let answer = term("answer(on(udp_request(s,f,n(_)),n(7)),[])").encode().unwrap();
        assert_eq!(reply_of(Some(&answer)), Some(term("n(7)")));
        for other in ["answer(x,[])", "answer(on(x),[])", "x"] {
            assert_eq!(reply_of(Some(&term(other).encode().unwrap())), None);
        }
    }

    #[test]
    fn only_a_missing_on_2_silences_the_agent() {
        for (name, is_so) in [("on", true), ("location", false)] {
            let ball = term(&format!("error(existence_error(procedure,/({name},2)),_)"));
            assert_eq!(is_without_clause(&ball.encode().unwrap()), is_so, "{name}");
        }
    }
}
