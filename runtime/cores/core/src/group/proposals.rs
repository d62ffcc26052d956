//! The pending proposals of a member: sent to the leader, and again to the next one, until they have been applied.
//!
//! A second copy of a command does no harm, because each command takes effect once. So the member need not know what
//! became of a leader. A proposal that ends without having been applied is either certainly not in the log, or its
//! outcome is unknown.
//!
//! To tell these apart, each attempt to forward proposals has a number, which a rejection repeats. A late or duplicate
//! rejection therefore says nothing about another attempt. The leader ignores duplicates of an attempt (`batching.rs`).

use crate::time::Time;
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::Duration;

/// How long after a proposal was forwarded it is sent again if it has not been applied.
const RESEND_TIMEOUT: Duration = Duration::from_secs(3);

/// The pending proposals, each with a `T` that waits for the outcome.
#[derive(Debug)]
pub struct Proposals<T> {
    /// The number of the first slot.
    first: u64,
    slots: VecDeque<Option<Slot<T>>>,
    /// The number of slots that are in use.
    len: usize,
    /// All proposals with a lower number have been sent to the current leader.
    next: u64,
    /// The number of the last attempt.
    attempt: u64,
}

#[derive(Debug)]
struct Slot<T> {
    command: Bytes,
    waiter: T,
    deadline: Option<Time>,
    /// The number and the time of the last attempt.
    attempt: u64,
    sent_at: Time,
    /// Whether the command can be in the log because of the last attempt.
    may_be_logged: bool,
    /// Whether it can be there because of an earlier one.
    may_be_logged_earlier: bool,
    /// Whether it is to be sent.
    is_due: bool,
}

/// Proposals with consecutive numbers that are forwarded together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// The number of the attempt, unique within a process.
    pub attempt: u64,
    /// The number of the first proposal.
    pub first: u64,
    /// The encoded commands.
    pub commands: Vec<Bytes>,
}

impl<T> Default for Proposals<T> {
    fn default() -> Self {
        Self { first: 1, slots: VecDeque::new(), len: 0, next: 1, attempt: 0 }
    }
}

impl<T> Proposals<T> {
    /// Whether nothing is pending.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Adds a proposal, which expires at the deadline.
    pub fn push(&mut self, command: Bytes, waiter: T, deadline: Option<Time>) {
        self.slots.push_back(Some(Slot {
            command,
            waiter,
            deadline,
            attempt: 0,
            sent_at: Time::ZERO,
            may_be_logged: false,
            may_be_logged_earlier: false,
            is_due: true,
        }));
        self.len += 1;
    }

    /// Returns the next proposals to send to the leader: at least one, otherwise within the limits.
    pub fn next_run(&mut self, now: Time, max_count: usize, max_bytes: usize) -> Option<Run> {
        let mut at = usize::try_from(self.next.saturating_sub(self.first)).unwrap_or(usize::MAX);
        let is_due = |slot: Option<&Option<Slot<T>>>| matches!(slot, Some(Some(s)) if s.is_due);
        while at < self.slots.len() && !is_due(self.slots.get(at)) {
            at += 1;
        }
        let first = self.first + at as u64;
        let (mut commands, mut bytes) = (Vec::new(), 0);
        while let Some(Some(slot)) = self.slots.get_mut(at).filter(|_| commands.len() < max_count) {
            if !slot.is_due || bytes + slot.command.len() > max_bytes && !commands.is_empty() {
                break;
            }
            bytes += slot.command.len();
            commands.push(slot.command.clone());
            slot.may_be_logged_earlier |= slot.may_be_logged;
            (slot.is_due, slot.sent_at) = (false, now);
            (slot.attempt, slot.may_be_logged) = (self.attempt + 1, true);
            at += 1;
        }
        self.next = self.first + at as u64;
        if commands.is_empty() {
            return None;
        }
        self.attempt += 1;
        Some(Run { attempt: self.attempt, first, commands })
    }

    /// Schedules all proposals to be sent again, because the leader has changed or messages may have been lost.
    pub fn resend_all(&mut self) {
        self.next = self.first;
        for slot in self.slots.iter_mut().flatten() {
            slot.is_due = true;
        }
    }

    /// Schedules the proposals to be sent again that were forwarded long ago.
    pub fn resend_late(&mut self, now: Time) {
        for (slot, number) in self.slots.iter_mut().zip(self.first..) {
            if let Some(slot) = slot.as_mut().filter(|slot| !slot.is_due)
                && now.since(slot.sent_at) >= RESEND_TIMEOUT
            {
                slot.is_due = true;
                self.next = self.next.min(number);
            }
        }
    }

    /// Ends the proposals of this range that are still pending, because they have been applied. `notify` receives the
    /// place of each in the range.
    pub fn end(&mut self, first: u64, count: u32, mut notify: impl FnMut(usize, T)) {
        self.update(first, count, |place, slot| {
            notify(place, slot.waiter);
            None
        });
    }

    /// Records that an attempt did not reach a leader. The proposals are sent again when the leader changes.
    pub fn not_accepted(&mut self, attempt: u64, first: u64, count: u32) {
        self.update(first, count, |_, slot| {
            let may_be_logged = slot.may_be_logged && slot.attempt != attempt;
            Some(Slot { may_be_logged, ..slot })
        });
    }

    /// Records that a leader has rejected an attempt. Ends the proposals that no other attempt can have put into the
    /// log.
    pub fn rejected(&mut self, attempt: u64, first: u64, count: u32, mut notify: impl FnMut(T)) {
        self.update(first, count, |_, slot| {
            if slot.attempt != attempt || !slot.may_be_logged {
                return Some(slot);
            }
            if slot.may_be_logged_earlier || slot.is_due {
                return Some(Slot { may_be_logged: false, ..slot });
            }
            notify(slot.waiter);
            None
        });
    }

    /// Ends the proposals whose deadline has passed. `notify` receives whether each is certainly not in the log.
    pub fn expire(&mut self, now: Time, notify: impl FnMut(T, bool)) {
        self.end_if(|slot| slot.deadline.is_some_and(|deadline| now >= deadline), notify);
    }

    /// Ends all proposals. `notify` receives whether each is certainly not in the log.
    pub fn end_all(&mut self, notify: impl FnMut(T, bool)) {
        self.end_if(|_| true, notify);
    }

    fn end_if(&mut self, ends: impl Fn(&Slot<T>) -> bool, mut notify: impl FnMut(T, bool)) {
        let (first, count) = (self.first, u32::try_from(self.slots.len()).unwrap_or(u32::MAX));
        self.update(first, count, |_, slot| {
            if !ends(&slot) {
                return Some(slot);
            }
            notify(slot.waiter, !slot.may_be_logged && !slot.may_be_logged_earlier);
            None
        });
    }

    /// Replaces each pending proposal of a range with what `change` returns.
    fn update(
        &mut self,
        first: u64,
        count: u32,
        mut change: impl FnMut(usize, Slot<T>) -> Option<Slot<T>>,
    ) {
        for place in 0..count as usize {
            let Some(number) = first.checked_add(place as u64) else { break };
            let Some(at) = number.checked_sub(self.first).and_then(|at| usize::try_from(at).ok())
            else {
                continue;
            };
            let Some(entry) = self.slots.get_mut(at) else { break };
            if let Some(slot) = entry.take() {
                *entry = change(place, slot);
                self.len -= usize::from(entry.is_none());
            }
        }
        while matches!(self.slots.front(), Some(None)) {
            self.slots.pop_front();
            self.first += 1;
        }
        self.next = self.next.max(self.first);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const NOW: Time = Time::from_millis(5);

    fn command(n: u8) -> Bytes {
        vec![n].into()
    }

    fn some(n: u8) -> Proposals<u8> {
        let mut proposals = Proposals::default();
        (1..=n).for_each(|n| proposals.push(command(n), n, Some(Time::from_millis(1_000))));
        proposals
    }

    fn send_all(proposals: &mut Proposals<u8>) -> Vec<(u64, Vec<u8>)> {
        let mut all = Vec::new();
        while let Some(run) = proposals.next_run(NOW, 3, 100) {
            all.push((run.first, run.commands.iter().map(|command| command[0]).collect()));
        }
        all
    }

    #[test]
    fn each_is_sent_once_in_runs_and_ends_when_it_is_applied() {
        let mut proposals = some(4);
        assert_eq!(send_all(&mut proposals), [(1, vec![1, 2, 3]), (4, vec![4])]);
        assert_eq!(send_all(&mut proposals), []);
        let mut ended = Vec::new();
        proposals.end(2, 2, |place, who| ended.push((place, who)));
        proposals.end(2, 9, |place, who| ended.push((place, who)));
        assert_eq!(ended, [(0, 2), (1, 3), (2, 4)]);
        proposals.push(command(9), 9, None);
        assert_eq!(send_all(&mut proposals), [(5, vec![9])]);
        proposals.end(0, 6, |place, who| ended.push((place, who)));
        assert_eq!(ended[3..], [(1, 1), (5, 9)]);
        assert!(proposals.is_empty() && proposals.slots.is_empty());
    }

    #[test]
    fn a_run_is_bounded_by_bytes_and_takes_one_at_least() {
        let mut proposals = some(3);
        assert_eq!(proposals.next_run(NOW, 9, 0).unwrap().commands.len(), 1);
        assert_eq!(proposals.next_run(NOW, 9, 2).unwrap().first, 2);
        assert_eq!(proposals.next_run(NOW, 9, 2), None);
    }

    #[test]
    fn another_leader_is_sent_all_that_was_not_applied() {
        let mut proposals = some(4);
        send_all(&mut proposals);
        proposals.end(2, 1, |_, _| {});
        proposals.resend_all();
        assert_eq!(send_all(&mut proposals), [(1, vec![1]), (3, vec![3, 4])]);
        proposals.resend_late(NOW + (RESEND_TIMEOUT - Duration::from_micros(1)));
        assert_eq!(send_all(&mut proposals), []);
        proposals.resend_late(NOW + RESEND_TIMEOUT);
        assert_eq!(send_all(&mut proposals), [(1, vec![1]), (3, vec![3, 4])]);
    }

    #[test]
    fn a_rejected_proposal_ends_only_if_no_other_leader_can_have_it() {
        let mut proposals = some(3);
        send_all(&mut proposals);
        let mut ended = Vec::new();
        proposals.rejected(1, 1, 1, |who| ended.push(who));
        assert_eq!(ended, [1]);
        proposals.resend_all();
        send_all(&mut proposals);
        proposals.rejected(2, 1, 3, |who| ended.push(who));
        assert_eq!((ended, proposals.len), (vec![1], 2));
    }

    #[test]
    fn a_late_or_duplicate_rejection_says_nothing_about_another_attempt() {
        let mut proposals = some(1);
        send_all(&mut proposals);
        proposals.not_accepted(1, 1, 1);
        proposals.resend_all();
        assert_eq!(proposals.next_run(NOW, 9, 9).unwrap().attempt, 2);
        // The next leader has it in its log. A duplicate of the first one's rejection changes nothing.
        proposals.not_accepted(1, 1, 1);
        proposals.rejected(1, 1, 1, |_| panic!("it may be in the log"));
        let mut ended = Vec::new();
        proposals.expire(Time::from_millis(1_000), |who, certain| ended.push((who, certain)));
        assert_eq!(ended, [(1, false)]);
        // One that is already due to be sent again stays, as if it had been sent only once.
        let mut proposals = some(1);
        send_all(&mut proposals);
        proposals.resend_all();
        proposals.rejected(1, 1, 1, |_| panic!("it is due to be sent again"));
        send_all(&mut proposals);
        proposals.rejected(2, 1, 1, |who| ended.push((who, true)));
        assert_eq!(ended.pop(), Some((1, true)));
    }

    #[test]
    fn an_expired_proposal_is_certainly_not_in_the_log_if_it_was_never_sent() {
        let mut proposals = some(2);
        proposals.next_run(NOW, 1, 9);
        let mut ended = Vec::new();
        proposals.expire(Time::from_millis(999), |who, certain| ended.push((who, certain)));
        proposals.expire(Time::from_millis(1_000), |who, certain| ended.push((who, certain)));
        assert_eq!(ended, [(1, false), (2, true)]);
        proposals.push(command(6), 6, Some(Time::ZERO));
        send_all(&mut proposals);
        proposals.not_accepted(2, 3, 1);
        assert_eq!(send_all(&mut proposals), [], "until the leader changes");
        proposals.expire(NOW, |who, certain| ended.push((who, certain)));
        assert_eq!(ended.pop(), Some((6, true)));
        proposals.push(command(7), 7, None);
        proposals.expire(Time::from_millis(u32::MAX.into()), |who, _| ended.push((who, true)));
        assert_eq!((ended.len(), proposals.len), (2, 1), "one without a deadline never expires");
    }

    /// A random event for the proposals of a member, or at the leaders that receive them.
    #[derive(Clone, Copy, Debug)]
    enum Step {
        Propose,
        /// Sends one proposal, or all.
        Send(bool),
        ResendAll,
        /// Decides an attempt: whether it gets into the log, and if not, whether it is rejected for good.
        Decide(prop::sample::Index, bool, bool),
        /// Delivers a rejection, perhaps again.
        Deliver(prop::sample::Index),
        Expire,
        EndAll,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            3 => Just(Step::Propose),
            4 => any::<bool>().prop_map(Step::Send),
            3 => Just(Step::ResendAll),
            5 => (any::<prop::sample::Index>(), any::<bool>(), any::<bool>())
                .prop_map(|(which, is_in, is_final)| Step::Decide(which, is_in, is_final)),
            5 => any::<prop::sample::Index>().prop_map(Step::Deliver),
            1 => Just(Step::Expire),
            1 => Just(Step::EndAll),
        ]
    }

    struct Attempt {
        attempt: u64,
        first: u64,
        ids: Vec<u8>,
        /// None until it is decided; `Some(None)` if it got into the log; otherwise whether it was rejected for good.
        result: Option<Option<bool>>,
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        /// Each attempt gets into the log at some time, or is rejected, which is reported late and more than once. A
        /// proposal that is reported as certainly not in the log never gets there.
        #[test]
        fn what_is_certain_not_to_be_in_the_log_never_is(
            steps in prop::collection::vec(step(), 1..60)
        ) {
            let mut proposals = Proposals::default();
            let (mut last, mut never, mut attempts) = (0, Vec::new(), Vec::<Attempt>::new());
            for step in steps {
                let (mut certain, mut log) = (Vec::new(), Vec::new());
                let note = |certain: &mut Vec<u8>, who, is_certain: bool| {
                    certain.extend(is_certain.then_some(who));
                };
                match step {
                    Step::Propose => {
                        last += 1;
                        proposals.push(command(last), last, Some(NOW));
                    }
                    Step::Send(is_one) => {
                        let most = if is_one { 1 } else { 9 };
                        if let Some(Run { attempt, first, commands }) = proposals.next_run(NOW, most, 99) {
                            let ids = commands.iter().map(|command| command[0]).collect();
                            attempts.push(Attempt { attempt, first, ids, result: None });
                        }
                    }
                    Step::ResendAll => proposals.resend_all(),
                    Step::Decide(which, is_in, is_final) => {
                        let open = attempts.iter_mut().filter(|a| a.result.is_none());
                        let mut open: Vec<_> = open.collect();
                        if !open.is_empty() {
                            let which = which.index(open.len());
                            let sent = &mut *open[which];
                            sent.result = Some((!is_in).then_some(is_final));
                            log.extend(sent.ids.iter().filter(|_| is_in).copied());
                        }
                    }
                    Step::Deliver(which) => {
                        let rejected = attempts.iter().filter_map(|a| Some((a, a.result??)));
                        let rejected: Vec<_> = rejected.collect();
                        if !rejected.is_empty() {
                            let (sent, is_final) = rejected[which.index(rejected.len())];
                            let (attempt, first) = (sent.attempt, sent.first);
                            let count = sent.ids.len() as u32;
                            match is_final {
                                true => proposals.rejected(attempt, first, count, |who| certain.push(who)),
                                false => proposals.not_accepted(attempt, first, count),
                            }
                        }
                    }
                    Step::Expire => proposals.expire(NOW, |who, is| note(&mut certain, who, is)),
                    Step::EndAll => proposals.end_all(|who, is| note(&mut certain, who, is)),
                }
                never.extend(certain);
                // What an undecided attempt may still log is not certain either.
                let may_be = attempts.iter().filter(|a| a.result.is_none_or(|result| result.is_none()));
                for id in may_be.flat_map(|sent| &sent.ids).chain(&log) {
                    prop_assert!(!never.contains(id), "{id} is there, or may be");
                }
            }
        }
    }

    /// Sent to two leaders, of which the second was none: the first may have logged it.
    fn sent_to_two() -> Proposals<u8> {
        let mut proposals = some(1);
        send_all(&mut proposals);
        proposals.resend_all();
        send_all(&mut proposals);
        proposals.not_accepted(2, 1, 1);
        proposals
    }

    #[test]
    fn what_the_last_attempt_did_not_log_may_be_there_by_an_earlier_one() {
        let mut ended = Vec::new();
        let mut notify = |who, is_certain| ended.push((who, is_certain));
        sent_to_two().expire(Time::from_millis(1_000), &mut notify);
        sent_to_two().end_all(&mut notify);
        assert_eq!(ended, [(1, false), (1, false)]);
    }
}
