//! Requests that name a space. Extracting one keeps it to the space and the agent that its client is kept to.

use super::body::JsonBody;
use super::error::ApiError;
use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::Operation;
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use axum::http::request::Parts;
use schemars::JsonSchema;
use synod_api::{Code, NamesSpace, Visitor, confined};
use synod_core::similar::similar;

/// Extracts a `T` from the query string.
pub struct QueryInSpace<T>(
    /// The value.
    pub T,
);

impl<S: Sync, T: NamesSpace> FromRequestParts<S> for QueryInSpace<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        Ok(Self(confined(Query::try_from_uri(&parts.uri)?.0, parts.extensions.get())?))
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
