//! The way of a request through the host: the rules that follow from its class, and the tape.

use super::taking::{described, key_of};
use super::tape::Value;
use super::{Host, Reply, dispatch, member, secret_inputs, trial};
use crate::engine::request::{Callee, Class, Request, Taped};
use crate::engine::run::Phase;
use crate::terms::arguments::items;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

impl Host {
    /// Carries out a request, whose arguments it may take.
    pub(crate) fn request(&mut self, mut request: Request<'_>) -> Result<Reply, Ball> {
        let class = request.class();
        self.facts.tables.requested(class);
        if self.has_spellings {
            request.adapt();
        }
        if self.trial.is_some() {
            return trial::request_in_trial(self, request);
        }
        if self.group.is_shared() {
            return self.request_in_group(request, class);
        }
        self.carry_out(request, class)
    }

    /// Carries out a request of one of several members, or stops the member before the request leaves the engine.
    fn request_in_group(&mut self, request: Request<'_>, class: Class) -> Result<Reply, Ball> {
        // Inside a transaction there are only savepoints, and another version is an error.
        let is_outermost = self.run.phase == Phase::Goal;
        let has_to_stop = match class {
            Class::Call(..) | Class::Exclusive => true,
            Class::Past | Class::Newest => is_outermost,
            Class::Savepoint => is_outermost && matches!(request, Request::Begin(_)),
            // The machine also asks for more in the middle of making a copy.
            Class::Read if matches!(request, Request::More(_)) => false,
            Class::Read | Class::Write => self.group.has_to_stop(),
            Class::Exit => member::abandon_group(self),
            // An effect outside of a transaction stops the member when it would be sent.
            Class::Effect
            | Class::Conversion
            | Class::Table
            | Class::Identity
            | Class::Run
            | Class::Input(_)
            | Class::Question(_)
            | Class::Control => false,
        };
        if has_to_stop {
            return Err(self.group.give_up_member());
        }
        // Earlier members may have taken the room.
        let reply = self.carry_out(request, class);
        if reply.as_ref().is_err_and(errors::is_limit) {
            self.group.give_up_member();
        }
        reply
    }

    /// Does the work of [`Host::request`].
    pub(super) fn carry_out(&mut self, request: Request<'_>, class: Class) -> Result<Reply, Ball> {
        secret_inputs::check_unstored(&self.goals.secrets, &request)?;
        if self.workflows.steps.is_searching() && !may_search(&request, class) {
            return Err(errors::permission("call", "outside", Term::atom("search")));
        }
        // A handler never has claims.
        let is_known = matches!(request, Request::CallerClaim(_))
            && !self.goals.asker.has_claims(&self.run, &self.batch);
        let Some(key) = key_of(&request, class).filter(|_| !is_known) else {
            return dispatch::carry_out(self, request);
        };
        if class.taped() == Taped::Constant
            && let Some(Value::Reply(reply)) = self.taking.tape().first_taken(&key)
        {
            return reply.clone().map(Reply::Term);
        }
        if let Request::CallAll(calls, ..) = &request {
            self.taking.note_asked(|| {
                items(calls).iter().filter_map(|it| it.parts().nth(1).cloned()).collect()
            });
        }
        let earlier = self.taking.take_reply(&key);
        if let Request::Http(url, options, _) = &request
            && self.goals.attempt.origin().is_some()
            && self.taking.keeps()
            && synod_http::Request::read(url, options).is_ok_and(|it| !it.method().is_safe())
        {
            self.goals.attempt.count_request(earlier.is_none())?;
        }
        let reply = match earlier {
            Some(reply) => reply,
            None => {
                self.taking.lack(|| described(&request));
                match dispatch::carry_out(self, request) {
                    Ok(Reply::Term(term)) => Ok(term),
                    Ok(other) => return Ok(other),
                    Err(ball) => Err(ball),
                }
            }
        };
        let is_call = matches!(class, Class::Call(Callee::Agent | Callee::System, _));
        self.taking.keep(self.keeping(), key, is_call, || Value::Reply(reply.clone()));
        reply.map(Reply::Term)
    }
}

/// Whether the search for a workflow's discarded choices may make a request. It is undone, so it must neither take anything from
/// outside nor act there.
fn may_search(request: &Request<'_>, class: Class) -> bool {
    match class {
        Class::Input(_) | Class::Question(_) | Class::Call(..) => false,
        // A limit holds for the search, too.
        Class::Exit => matches!(request, Request::Inferences),
        Class::Conversion
        | Class::Read
        | Class::Table
        | Class::Identity
        | Class::Run
        | Class::Savepoint
        | Class::Write
        | Class::Effect
        | Class::Past
        | Class::Newest
        | Class::Control
        | Class::Exclusive => true,
    }
}
