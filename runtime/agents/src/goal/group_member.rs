//! A transaction of a client that waits to be committed together with others.

use super::SideEvent;
use super::together::Together;
use synod_api::{Code, ErrorBody, Once, Scope, error};
use synod_core::receipt::Receipt;
use synod_prolog::frame;

/// The transactions of an agent's clients that wait for others. One that has to be solved alone is told `None`.
pub(crate) type Groups = Together<Member, Option<Vec<SideEvent>>>;

/// A transaction of a client.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) goal: frame::Member,
    /// The index that the client knows.
    pub(crate) at_least: u64,
    pub(crate) number: Option<Number>,
    pub(crate) receipt: Option<Receipt>,
    /// What its messages are kept to.
    pub(crate) scope: Option<Scope>,
}

impl Member {
    pub(crate) fn once(&self) -> Option<Once> {
        self.number.as_ref().map(|number| number.once)
    }

    fn key(&self) -> Option<&str> {
        self.receipt.as_ref().map(|it| &*it.key)
    }

    fn label(&self) -> Option<&str> {
        self.number.as_ref().map(|number| &*number.label)
    }

    /// The error for a transaction of which nobody knows whether it happened. Its client can ask for it by its number.
    pub(crate) fn lost(&self, text: &str) -> ErrorBody {
        let id = self.once().map(|Once { session, seq, .. }| format!("{session}-{seq}"));
        ErrorBody { id, ..error(Code::Unknown, text) }
    }
}

/// The client's own number of a transaction, which makes it happen once.
#[derive(Clone, Debug)]
pub(crate) struct Number {
    pub(crate) once: Once,
    /// That of the client's session, by which others know whose transaction it was.
    pub(crate) label: String,
}

/// Whether a transaction can be committed as one with others: they have the same author and scope, and none of them is the same, sent
/// twice.
pub(crate) fn may_join(members: &[Member], other: &Member) -> bool {
    let number = |member: &Member| member.once().map(|once| (once.session, once.seq));
    let is_same = |member| number(member).is_some() && number(member) == number(other);
    members.first().is_none_or(|first| first.label() == other.label() && first.scope == other.scope)
        && (other.key().is_none() || members.iter().all(|it| it.key() != other.key()))
        && !members.iter().any(is_same)
}
