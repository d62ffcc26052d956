//! What only the leader does: membership changes, transfer of the leadership, and requests for these.

use super::super::membership_planner::{self as planner, GroupStatus, Plan};
use super::super::{Frame, LeaderRequest};
use super::{Action, Context, Coordinator};
use crate::command::RESTRICTED;
use crate::command::{Batch, Command};
use crate::level::Level;
use crate::order::{Input, Progress, Role};
use crate::time::Time;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a transfer of the leadership may take.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the leader, another member, may take to answer a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long after its last message a member counts as active.
const ACTIVE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of requests of this node that wait for the leader.
const MAX_REQUESTS: usize = 256;
/// The answer if the outcome of a request is unknown.
const LEADER_CHANGED: &str =
    "the leader has changed: `synod space members` shows whether this was done";

/// The origin of a request.
#[derive(Debug)]
pub(super) enum Requester<A> {
    /// This node.
    Local(A),
    /// Another member, which has given the request this number.
    Member { peer: Bytes, boot: u64, number: u64 },
}

/// A transfer of the leadership.
#[derive(Debug)]
pub(super) struct Transfer<A> {
    to: u64,
    /// None if the leader hands over by itself.
    requester: Option<Requester<A>>,
    deadline: Time,
}

/// Requested membership changes that are not committed.
#[derive(Debug)]
pub(super) struct PendingChanges<A> {
    /// Those that Raft has not appended yet, by request id.
    pub(super) proposed: BTreeMap<u64, Requester<A>>,
    /// The others, with the term of the entry, by its index.
    pub(super) appended: BTreeMap<u64, (u64, Requester<A>)>,
}

impl<A> PendingChanges<A> {
    pub(super) fn appended(&mut self, request_id: u64, term: u64, index: u64) {
        if let Some(requester) = self.proposed.remove(&request_id) {
            self.appended.insert(index, (term, requester));
        }
    }

    pub(super) fn rejected(&mut self, request_id: u64) -> Option<Requester<A>> {
        self.proposed.remove(&request_id)
    }

    /// Returns the changes that are decided by the commit of this entry, with their results.
    pub(super) fn committed(
        &mut self,
        index: u64,
        term: u64,
    ) -> Vec<(Requester<A>, Result<(), String>)> {
        let later = self.appended.split_off(&index.saturating_add(1));
        let decided = std::mem::replace(&mut self.appended, later);
        let result = |at| match at == (index, term) {
            true => Ok(()),
            false => Err(LEADER_CHANGED.to_owned()),
        };
        decided.into_iter().map(|(at, (term, who))| (who, result((at, term)))).collect()
    }
}

impl<T, A> Coordinator<T, A> {
    /// How far the other members have replicated the leader's log, and which of them are active.
    pub fn progress(&self, cx: &Context<'_, T>) -> Vec<Progress> {
        let mut progress = cx.raft.progress();
        for progress in &mut progress {
            // Raft resets its own flag at each election timeout. A member that was never heard from has not started.
            let last = self.last_heard.get(&progress.id);
            progress.active = last.is_some_and(|at| cx.now.since(*at) < ACTIVE_TIMEOUT);
        }
        progress
    }

    /// Ends requests that have timed out, and makes the membership changes that are due if this node is the leader.
    pub(super) fn manage_members(&mut self, cx: &mut Context<'_, T>) {
        let now = cx.now;
        if let Some(transfer) = self.transfer.take_if(|transfer| now >= transfer.deadline) {
            let why = format!("member {} has not taken over the leadership in time", transfer.to);
            if let Some(requester) = transfer.requester {
                self.answer(requester, Err(why));
            }
            // Raft has rejected proposals during the transfer.
            cx.own.resend_all();
        }
        while let Some(first) =
            self.forwarded_requests.first_entry().filter(|first| now >= first.get().1)
        {
            let why = "the leader has not answered: `synod space members` shows who leads";
            let (waiter, _) = first.remove();
            self.actions.push_back(Action::Answer(waiter, Err(why.to_owned())));
        }
        if cx.raft.role() != Role::Leader || !self.changes.appended.is_empty() {
            return;
        }
        let progress = self.progress(cx);
        let status = status(cx, &progress);
        if let Some(plan) = self.planner.plan(now, status) {
            self.propose_change(cx, &plan, None);
        } else if self.transfer.is_none()
            && let Some(to) = self.planner.successor(now, self.me.member, status)
        {
            self.begin_transfer(now, to, None);
        }
    }

    /// Serves a request, or forwards a local one to the leader.
    pub(super) fn handle_request(
        &mut self,
        cx: &Context<'_, T>,
        request: LeaderRequest,
        requester: Requester<A>,
    ) {
        if cx.raft.role() != Role::Leader {
            return match (cx.raft.leader(), requester) {
                (Some(leader), Requester::Local(waiter)) => {
                    self.forward_request(cx, leader, request, waiter);
                }
                (_, requester) => {
                    let why = "no leader is known: `synod space members` shows which voters are connected; \
                               try again when most are";
                    self.answer(requester, Err(why.to_owned()));
                }
            };
        }
        let by = match &requester {
            Requester::Local(_) => cx.membership.of_peer(&self.me.peer),
            Requester::Member { peer, .. } => cx.membership.of_peer(peer),
        };
        if by.is_some_and(|(id, it)| it.is_restricted && request != LeaderRequest::Remove(id)) {
            return self.answer(requester, Err(RESTRICTED.to_owned()));
        }
        let by =
            by.filter(|_| cx.membership.level() >= Level::SECOND).map(|(_, it)| it.node.clone());
        let progress = cx.raft.progress();
        let status = status(cx, &progress);
        let plan = match request {
            LeaderRequest::Promote(id) => planner::promote(id, status),
            LeaderRequest::Demote(id) => planner::demote(id, self.me.member, status),
            LeaderRequest::Remove(id) => planner::remove(id, status),
            LeaderRequest::Transfer(to) => return self.transfer_leadership(cx, to, requester),
        };
        match plan {
            Ok(mut plan) => {
                plan.configure.by = by;
                self.propose_change(cx, &plan, Some(requester));
            }
            Err(why) => self.answer(requester, Err(why.to_string())),
        }
    }

    fn forward_request(
        &mut self,
        cx: &Context<'_, T>,
        leader: u64,
        request: LeaderRequest,
        waiter: A,
    ) {
        let Some(peer) = self.peer_of(cx.membership, leader) else {
            let why = format!("the leader, member {leader}, cannot be reached");
            return self.actions.push_back(Action::Answer(waiter, Err(why)));
        };
        if self.forwarded_requests.len() >= MAX_REQUESTS {
            let why = "too many requests wait for the leader: try again later".to_owned();
            return self.actions.push_back(Action::Answer(waiter, Err(why)));
        }
        self.last_number += 1;
        let number = self.last_number;
        self.forwarded_requests.insert(number, (waiter, cx.now + REQUEST_TIMEOUT));
        let frame = Frame::LeaderRequest { boot: self.me.boot, number, request };
        self.actions.push_back(Action::Send { peer, urgent: false, frame });
    }

    fn propose_change(
        &mut self,
        cx: &Context<'_, T>,
        plan: &Plan,
        requester: Option<Requester<A>>,
    ) {
        let commands = vec![Command::Configure(plan.configure.clone()).encode()];
        let batch = Batch { time: cx.wall, tags: Vec::new(), commands };
        let (request_id, data) = (self.next_request_id(), batch.encode());
        self.changes.proposed.extend(requester.map(|requester| (request_id, requester)));
        let input = if plan.changes.is_empty() {
            // Only the state changes. The command is not sent again, because a late copy could undo a newer change.
            Input::Propose { request_id, data }
        } else {
            let changes = plan.changes.clone();
            Input::ChangeMembers { request_id, changes, context: data }
        };
        self.actions.push_back(Action::Raft(input));
    }

    fn transfer_leadership(&mut self, cx: &Context<'_, T>, to: u64, requester: Requester<A>) {
        if to == self.me.member {
            return self.answer(requester, Ok(()));
        }
        if !cx.raft.members().voters.contains(&to) {
            let why = format!("{to} is not the id of a voter: `synod space members` lists them");
            return self.answer(requester, Err(why));
        }
        if self.transfer.is_some() {
            let why = "the leadership is being handed over already".to_owned();
            return self.answer(requester, Err(why));
        }
        self.begin_transfer(cx.now, to, Some(requester));
    }

    fn begin_transfer(&mut self, now: Time, to: u64, requester: Option<Requester<A>>) {
        let deadline = now + TRANSFER_TIMEOUT;
        self.transfer = Some(Transfer { to, requester, deadline });
        self.actions.push_back(Action::Raft(Input::Transfer { to }));
    }

    /// Answers the request for a transfer once another member leads.
    pub(super) fn finish_transfer(&mut self, leader: Option<u64>) {
        let Some(leader) = leader.filter(|&leader| leader != self.me.member) else { return };
        if let Some(Transfer { to, requester: Some(requester), .. }) = self.transfer.take() {
            let result = match leader == to {
                true => Ok(()),
                false => Err(format!("member {leader} became the leader instead of member {to}")),
            };
            self.answer(requester, result);
        }
    }

    pub(super) fn step_down(&mut self) {
        self.planner.reset();
        for (_, requester) in std::mem::take(&mut self.changes.appended).into_values() {
            self.answer(requester, Err(LEADER_CHANGED.to_owned()));
        }
    }

    pub(super) fn answer(&mut self, requester: Requester<A>, result: Result<(), String>) {
        self.actions.push_back(match requester {
            Requester::Local(waiter) => Action::Answer(waiter, result),
            Requester::Member { peer, boot, number } => {
                let frame = Frame::Answer { boot, number, why: result.err() };
                Action::Send { peer, urgent: false, frame }
            }
        });
    }
}

fn status<'a, T>(cx: &Context<'a, T>, progress: &'a [Progress]) -> GroupStatus<'a> {
    let (membership, members) = (cx.membership, cx.raft.members());
    let (target, listed) = (cx.target_voters, cx.listed);
    GroupStatus { membership, members, progress, last: cx.raft.last(), target, listed }
}
