//! JSON request bodies, with limits on size and time.

use super::error::{ApiError, innermost};
use aide::OperationInput;
use aide::generate::GenContext;
use aide::openapi::Operation;
use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequest, Request};
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use std::time::Duration;
use synod_api::Code;

/// Maximum size of a JSON body. Larger terms and goals are sent through `/v1/propose`.
pub const MAX_BODY_BYTES: usize = 1 << 20;
/// The same for a [`Large`] one.
const MAX_LARGE_BYTES: usize = 32 << 20;
/// How long a client may take to send a JSON body.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Extracts a `T` from a JSON body, whatever the content type.
pub struct JsonBody<T>(
    /// The value.
    pub T,
);

impl<S: Sync, T: DeserializeOwned> FromRequest<S> for JsonBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Self, ApiError> {
        let is_large = request.extensions().get::<Large<()>>().is_some();
        let max = if is_large { MAX_LARGE_BYTES } else { MAX_BODY_BYTES };
        let RawBody(bytes) = RawBody::read_up_to(request.into_body(), max).await?;
        // serde would take the items of a list for the fields, in their order.
        if bytes.trim_ascii_start().starts_with(b"[") {
            return Err(ApiError::new(Code::BadRequest, "the body is a list: send an object"));
        }
        match Json::from_bytes(&bytes) {
            Ok(Json(value)) => Ok(Self(value)),
            Err(rejection) => {
                Err(ApiError::new(Code::BadRequest, format!("the body: {}", innermost(&rejection))))
            }
        }
    }
}

impl<T: JsonSchema> OperationInput for JsonBody<T> {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        Json::<T>::operation_input(context, operation);
    }
}

/// Lets an extractor of JSON read a larger body. For routes of administrators only.
#[derive(Clone)]
pub struct Large<E>(
    /// What is extracted.
    pub E,
);

impl<S: Send + Sync, E: FromRequest<S>> FromRequest<S> for Large<E> {
    type Rejection = E::Rejection;

    async fn from_request(mut request: Request, state: &S) -> Result<Self, E::Rejection> {
        request.extensions_mut().insert(Large(()));
        E::from_request(request, state).await.map(Self)
    }
}

impl<E: OperationInput> OperationInput for Large<E> {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        E::operation_input(context, operation);
    }
}

/// Extracts the bytes of a body, within the same limits.
pub struct RawBody(
    /// The bytes.
    pub Bytes,
);

impl RawBody {
    /// Reads a body.
    pub fn read(body: Body) -> BoxFuture<'static, Result<Self, ApiError>> {
        Self::read_up_to(body, MAX_BODY_BYTES)
    }

    fn read_up_to(body: Body, max: usize) -> BoxFuture<'static, Result<Self, ApiError>> {
        Box::pin(async move {
            let body = Limited::new(body, max);
            let bytes = match tokio::time::timeout(BODY_TIMEOUT, body.collect()).await {
                Err(_) => {
                    let why = format!(
                        "the body did not arrive within {} s: send it again",
                        BODY_TIMEOUT.as_secs()
                    );
                    return Err(ApiError::new(Code::Slow, why));
                }
                Ok(Err(error)) if error.is::<LengthLimitError>() => {
                    let why = format!(
                        "the body is larger than {} KiB; send larger writes through /v1/propose",
                        max >> 10
                    );
                    return Err(ApiError::new(Code::TooLarge, why));
                }
                Ok(Err(error)) => {
                    return Err(ApiError::new(
                        Code::BadRequest,
                        format!("the request body was cut short: {error}; send it again"),
                    ));
                }
                Ok(Ok(body)) => body.to_bytes(),
            };
            Ok(Self(bytes))
        })
    }
}

impl<S: Sync> FromRequest<S> for RawBody {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Self, ApiError> {
        Self::read(request.into_body()).await
    }
}

impl OperationInput for RawBody {
    fn operation_input(context: &mut GenContext, operation: &mut Operation) {
        Json::<serde_json::Value>::operation_input(context, operation);
    }
}
