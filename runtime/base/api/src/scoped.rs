//! Requests that name a space.

use crate::{
    AbortRequest, ActAs, BroadcastRequest, Code, ErrorBody, FactsRequest, ForgetRequest,
    GoalRequest, LiveRequest, PendingRequest, PublishRequest, RunRequest, Scope, SessionRequest,
    Visitor, error,
};
use serde::de::DeserializeOwned;

/// A request with the field `space`.
pub trait NamesSpace: DeserializeOwned {
    /// Returns that field.
    fn space_mut(&mut self) -> &mut Option<String>;

    /// Takes the field `as` out of a request that solves a goal.
    fn take_user(&mut self) -> Option<ActAs> {
        None
    }

    /// Notes who asks, for a request that solves a goal.
    fn asked_by(&mut self, _visitor: &Visitor) -> Result<(), ErrorBody> {
        Ok(())
    }
}

/// Implements [`NamesSpace`] for types with that field.
#[macro_export]
macro_rules! names_space {
    ($($request:ty),*) => {$(
        impl $crate::NamesSpace for $request {
            fn space_mut(&mut self) -> &mut Option<String> {
                &mut self.space
            }
        }
    )*};
}

names_space!(
    AbortRequest,
    BroadcastRequest,
    crate::DeployRequest,
    crate::RollbackRequest,
    crate::DropInvariants,
    FactsRequest,
    PendingRequest,
    ForgetRequest,
    PublishRequest,
    RunRequest,
    SessionRequest
);

impl NamesSpace for crate::PlaceRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.run.space
    }
}

impl NamesSpace for GoalRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.space
    }

    fn take_user(&mut self) -> Option<ActAs> {
        self.act_as.take()
    }

    fn asked_by(&mut self, visitor: &Visitor) -> Result<(), ErrorBody> {
        if let (Some(agent), Some(_)) = (visitor.agent(), self.as_of) {
            let text = format!(
                "the token is for the agent {agent} only: as_of shows retracted facts, so it \
                 needs a token made without --agent"
            );
            return Err(error(Code::Forbidden, text));
        }
        self.step = self.step.as_deref().map(|name| visitor.own_step(name));
        self.visitor = Some(visitor.clone());
        keep_to("agent", visitor.agent(), &mut self.agent)
    }
}

impl NamesSpace for LiveRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.space
    }

    fn take_user(&mut self) -> Option<ActAs> {
        self.act_as.take()
    }

    fn asked_by(&mut self, visitor: &Visitor) -> Result<(), ErrorBody> {
        self.visitor = Some(visitor.clone());
        keep_to("agent", visitor.agent(), &mut self.agent)
    }
}

impl NamesSpace for crate::WhyRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.space
    }

    fn take_user(&mut self) -> Option<ActAs> {
        self.act_as.take()
    }

    fn asked_by(&mut self, visitor: &Visitor) -> Result<(), ErrorBody> {
        self.visitor = Some(visitor.clone());
        Ok(())
    }
}

/// Keeps a request to the space and the agent that its client is kept to, and notes for whom it is made.
pub fn confined<T: NamesSpace>(mut request: T, visitor: Option<&Visitor>) -> Result<T, ErrorBody> {
    let acted = request.take_user().map(|user| user.visitor(visitor)).transpose()?;
    if let Some(visitor) = acted.as_ref().or(visitor) {
        let own = visitor.scope.as_ref().map(|Scope { space, .. }| space.as_str());
        keep_to("space", own, request.space_mut())?;
        request.asked_by(visitor)?;
    }
    Ok(request)
}

fn keep_to(what: &str, own: Option<&str>, named: &mut Option<String>) -> Result<(), ErrorBody> {
    match own {
        Some(own) if named.get_or_insert_with(|| own.to_owned()) != own => {
            Err(error(Code::Forbidden, format!("the token is for the {what} {own} only")))
        }
        _ => Ok(()),
    }
}
