//! The actions that an agent has decided on and its driver has not taken yet. Each part of the agent adds to the same
//! queue, so the driver sees them in the order of the decisions. The caller empties it before it decides anything further.

use crate::action::{Action, Note, Order};
use std::collections::VecDeque;
use synod_engine_api::frame::{Effect, Level};

pub(super) struct Outbox<C> {
    actions: VecDeque<Action<C>>,
}

impl<C> Outbox<C> {
    pub(super) fn new() -> Self {
        Self { actions: VecDeque::new() }
    }

    pub(super) fn peek(&self) -> Option<&Action<C>> {
        self.actions.front()
    }

    pub(super) fn pop(&mut self) -> Option<Action<C>> {
        self.actions.pop_front()
    }

    pub(super) fn extend(&mut self, actions: impl IntoIterator<Item = Action<C>>) {
        self.actions.extend(actions);
    }

    pub(super) fn act(&mut self, action: Action<C>) {
        self.actions.push_back(action);
    }

    /// Consecutive effects are one action, so that the driver can send their datagrams together.
    pub(super) fn perform(&mut self, effect: Effect) {
        match self.actions.back_mut() {
            Some(Action::Perform(effects)) => effects.push(effect),
            _ => self.act(Action::Perform(vec![effect])),
        }
    }

    pub(super) fn order(&mut self, order: Order) {
        self.act(Action::Engine(order));
    }

    pub(super) fn note(&mut self, note: Note) {
        self.act(Action::Note(note));
    }

    pub(super) fn log(&mut self, level: Level, text: impl Into<String>) {
        self.note(Note::Log(level, text.into()));
    }
}
