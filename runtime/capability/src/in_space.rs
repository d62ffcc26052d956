//! JSON request bodies that name a space, or leave that to the query string.

use super::body::JsonBody;
use super::error::ApiError;
use axum::extract::{FromRequest, Query, Request};
use serde::de::DeserializeOwned;
use synod_api::{
    AbortRequest, BroadcastRequest, FactsRequest, ForgetRequest, GoalRequest, LiveRequest,
    PublishRequest, RunRequest, SessionRequest,
};
use synod_core::similar::similar;

/// A request with the field `space`.
pub trait NamesSpace: DeserializeOwned {
    /// Returns that field.
    fn space_mut(&mut self) -> &mut Option<String>;
}

macro_rules! name_spaces {
    ($($request:ty),*) => {$(
        impl NamesSpace for $request {
            fn space_mut(&mut self) -> &mut Option<String> {
                &mut self.space
            }
        }
    )*};
}

name_spaces!(
    AbortRequest,
    BroadcastRequest,
    FactsRequest,
    ForgetRequest,
    GoalRequest,
    LiveRequest,
    PublishRequest,
    RunRequest,
    SessionRequest
);

impl NamesSpace for synod_api::PlaceRequest {
    fn space_mut(&mut self) -> &mut Option<String> {
        &mut self.run.space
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
            return Err(ApiError::new("bad_request", why));
        }
    }
    Ok(space)
}

impl<S: Sync, T: NamesSpace> FromRequest<S> for JsonInSpace<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let named = Query::try_from_uri(request.uri());
        let JsonBody(mut value) = JsonBody::<T>::from_request(request, state).await?;
        if let Some(in_query) = space_in(named?.0)? {
            let in_body = value.space_mut().get_or_insert_with(|| in_query.clone());
            if *in_body != in_query {
                let why = format!(
                    "the query names the space {in_query}, and the body or token {in_body}: name one"
                );
                return Err(ApiError::new("bad_request", why));
            }
        }
        Ok(Self(value))
    }
}
