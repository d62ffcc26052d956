//! Requests that name a space. Extracting one keeps it to the space and the agent that its client is kept to.

use super::body::JsonBody;
use super::error::ApiError;
use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::Operation;
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use axum::http::request::Parts;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use synod_api::{
    AbortRequest, BroadcastRequest, Code, FactsRequest, ForgetRequest, GoalRequest, LiveRequest,
    PublishRequest, RunRequest, Scope, SessionRequest, Visitor,
};
use synod_core::similar::similar;

/// A request with the field `space`.
pub trait NamesSpace: DeserializeOwned {
    /// Returns that field.
    fn space_mut(&mut self) -> &mut Option<String>;

    /// Notes who asks, for a request that solves a goal.
    fn asked_by(&mut self, _visitor: &Visitor) -> Result<(), ApiError> {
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
    FactsRequest,
    ForgetRequest,
    PublishRequest,
    RunRequest,
    SessionRequest
);

impl NamesSpace for synod_api::PlaceRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.run.space
    }
}

impl NamesSpace for GoalRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.space
    }

    fn asked_by(&mut self, visitor: &Visitor) -> Result<(), ApiError> {
        if let (Some(agent), Some(_)) = (visitor.agent(), self.as_of) {
            let text = format!(
                "the token is for the agent {agent} only: as_of shows what was retracted, and takes one that was made \
                 without --agent"
            );
            return Err(ApiError::new(Code::Forbidden, text));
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

    fn asked_by(&mut self, visitor: &Visitor) -> Result<(), ApiError> {
        self.visitor = Some(visitor.clone());
        keep_to("agent", visitor.agent(), &mut self.agent)
    }
}

fn confined<T: NamesSpace>(mut request: T, visitor: Option<&Visitor>) -> Result<T, ApiError> {
    if let Some(visitor) = visitor {
        let own = visitor.scope.as_ref().map(|Scope { space, .. }| space.as_str());
        keep_to("space", own, request.space_mut())?;
        request.asked_by(visitor)?;
    }
    Ok(request)
}

fn keep_to(what: &str, own: Option<&str>, named: &mut Option<String>) -> Result<(), ApiError> {
    match own {
        Some(own) if named.get_or_insert_with(|| own.to_owned()) != own => {
            Err(ApiError::new(Code::Forbidden, format!("the token is for the {what} {own} only")))
        }
        _ => Ok(()),
    }
}

/// Extracts a `T` from the query string.
pub struct QueryInSpace<T>(
    /// The value.
    pub T,
);

impl<S: Sync, T: NamesSpace> FromRequestParts<S> for QueryInSpace<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        confined(Query::try_from_uri(&parts.uri)?.0, parts.extensions.get()).map(Self)
    }
}

impl<T: JsonSchema> OperationInput for QueryInSpace<T> {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        Query::<T>::operation_input(context, operation);
    }
}

/// Extracts a `T` as [`JsonBody`] does. Other routes take `?space=`, and here it must not lead to the default space.
pub struct JsonInSpace<T>(
    /// The value.
    pub T,
);

/// The space that a query names. Other keys are ignored, unless they look like a misspelt `space`.
fn space_in(query: Vec<(String, String)>) -> Result<Option<String>, ApiError> {
    let known = [("space".to_owned(), 0)];
    let is_like = |key: &str| {
        let key = key.to_lowercase();
        key.starts_with("space") || key.starts_with("sp") && !similar(&key, 0, &known).is_empty()
    };
    let mut space = None;
    for (key, value) in query.into_iter().filter(|(key, _)| is_like(key)) {
        if key != "space" || space.replace(value).is_some() {
            let why = format!("the query has {key}: name the space once, by ?space=NAME");
            return Err(ApiError::new(Code::BadRequest, why));
        }
    }
    Ok(space)
}

impl<S: Sync, T: NamesSpace> FromRequest<S> for JsonInSpace<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let named = Query::try_from_uri(request.uri());
        let visitor = request.extensions().get::<Visitor>().cloned();
        let JsonBody(value) = JsonBody::<T>::from_request(request, state).await?;
        let mut value = confined(value, visitor.as_ref())?;
        if let Some(in_query) = space_in(named?.0)? {
            let in_body = value.space_mut().get_or_insert_with(|| in_query.clone());
            if *in_body != in_query {
                let why = format!(
                    "the query names the space {in_query}, and the body or token {in_body}: name one"
                );
                return Err(ApiError::new(Code::BadRequest, why));
            }
        }
        Ok(Self(value))
    }
}

#[derive(JsonSchema)]
struct SpaceQuery {
    /// The space, in place of the field of the body.
    #[schemars(rename = "space")]
    _space: Option<String>,
}

impl<T: JsonSchema> OperationInput for JsonInSpace<T> {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        <(Query<SpaceQuery>, JsonBody<T>)>::operation_input(context, operation);
    }
}
