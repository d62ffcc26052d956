//! Errors as HTTP replies.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use synod_api::{Code, ErrorBody, error};

/// An error reply.
#[derive(Debug)]
pub struct ApiError(
    /// The body of the reply.
    pub ErrorBody,
);

impl ApiError {
    /// Returns an error.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self(error(code, message))
    }
}

impl From<ErrorBody> for ApiError {
    fn from(body: ErrorBody) -> Self {
        Self(body)
    }
}

impl From<QueryRejection> for ApiError {
    fn from(rejection: QueryRejection) -> Self {
        Self::new(Code::BadRequest, format!("in the query string: {}", innermost(&rejection)))
    }
}

impl From<PathRejection> for ApiError {
    fn from(rejection: PathRejection) -> Self {
        Self::new(Code::BadRequest, format!("in the path: {}", innermost(&rejection)))
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.code.status());
        (status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), Json(self.0)).into_response()
    }
}

/// Returns the root cause of an error. With axum's rejections that is serde's message, which names the field; the
/// errors around it name Rust types.
pub fn innermost(error: &dyn std::error::Error) -> String {
    let mut error = error;
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

impl aide::OperationOutput for ApiError {
    type Inner = ErrorBody;
}
