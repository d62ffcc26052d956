//! Routes for the log of a space. A reply is a stream of [`LogEntry`], or an export (`export.cddl`) if the client
//! accepts `application/cbor-seq`.

use super::cbor::accepts;
use super::handler::{InQuery, InSpace, stopping};
use super::limits::mark_listening;
use super::marks::following;
use super::streaming::{results_response, until_stopped};
use crate::node::Node;
use axum::Json;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::stream::StreamExt;
use serde::Deserialize;
use synod_api::{FactDiff, Imported, LogEntry, LogPlace};
use synod_capability::ApiError;
use synod_core::export::MEDIA_TYPE;
use synod_store::past::{At, Filter, Span, filter};

/// The query that selects commands.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LogQuery {
    space: Option<String>,
    /// The first and the last index.
    from: Option<u64>,
    to: Option<u64>,
    /// RFC 3339.
    since: Option<String>,
    until: Option<String>,
    agent: Option<String>,
    /// `name/arity`.
    functor: Option<String>,
    /// A goal that a changed fact matches.
    fact: Option<String>,
    /// How many effects of each command are told.
    effects: Option<usize>,
    #[serde(default)]
    follow: bool,
}

impl LogQuery {
    fn span(&self) -> Result<Span, ApiError> {
        let time = |field: &str, text: &Option<String>| match text {
            None => Ok(None),
            Some(text) => filter::time(text)
                .map(Some)
                .map_err(|why| ApiError::new("bad_request", format!("{field}: {why}"))),
        };
        let (since, until) = (time("since", &self.since)?, time("until", &self.until)?);
        Ok(Span { from: self.from, to: self.to, since, until, ..Span::default() })
    }

    fn filter(&self) -> Result<Filter, ApiError> {
        let functor = self.functor.as_deref().map(filter::functor).transpose();
        let functor = functor.map_err(|why| ApiError::new("bad_request", why))?;
        let (agent, fact, effects) = (self.agent.clone(), self.fact.clone(), self.effects);
        Ok(Filter { agent, functor, fact, effects })
    }
}

pub(super) async fn log(
    State(node): State<Node>,
    headers: HeaderMap,
    query: InQuery<LogQuery>,
) -> Result<Response, ApiError> {
    let Query(query) = query?;
    let (span, filter) = (query.span()?, query.filter()?);
    let (space, follow) = (query.space.as_deref(), query.follow);
    let followed = node.followed_log(space)?;
    let noted = |response| match follow {
        true => following(Some(followed), mark_listening(response)),
        false => response,
    };
    if !accepts(&headers, MEDIA_TYPE) {
        let entries = node.log_entries(space, span, filter, follow).await?;
        let size = |entry: &LogEntry| entry.line().len();
        let response = results_response(&headers, entries, size, stopping(&node)).await?;
        return Ok(noted(response));
    }
    if filter != Filter::default() {
        let why = "an export has all commands of a span: leave out agent, functor and fact";
        return Err(ApiError::new("bad_request", why));
    }
    let chunks = node.export(space, span, follow).await?;
    // After an error the export lacks its last item, so the client sees that it is incomplete.
    let body = until_stopped(stopping(&node), chunks).map(Result::flatten);
    let response = ([(CONTENT_TYPE, MEDIA_TYPE)], Body::from_stream(body)).into_response();
    Ok(noted(response))
}

/// The query that selects a place in the log by index or time.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PlaceQuery {
    space: Option<String>,
    at: String,
}

pub(super) async fn place(
    State(node): State<Node>,
    place: InQuery<PlaceQuery>,
) -> Result<Json<LogPlace>, ApiError> {
    let Query(PlaceQuery { space, at }) = place?;
    let at: At = at.parse().map_err(|why| ApiError::new("bad_request", format!("at: {why}")))?;
    Ok(Json(node.log_place(space.as_deref(), at).await?))
}

/// The query that names two points, each an index or a time, and facts.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DiffQuery {
    space: Option<String>,
    from: String,
    to: String,
    fact: Option<String>,
}

pub(super) async fn diff(
    State(node): State<Node>,
    headers: HeaderMap,
    query: InQuery<DiffQuery>,
) -> Result<Response, ApiError> {
    let Query(DiffQuery { space, from, to, fact }) = query?;
    let wrong = |name: &str, why: String| ApiError::new("bad_request", format!("{name}: {why}"));
    let from: At = from.parse().map_err(|why| wrong("from", why))?;
    let to: At = to.parse().map_err(|why| wrong("to", why))?;
    let goal = fact.as_deref().map(filter::fact).transpose().map_err(|why| wrong("fact", why))?;
    let changes = node.fact_diff(space.as_deref(), from, to, goal).await?;
    let size = |change: &FactDiff| change.term.len();
    results_response(&headers, changes, size, stopping(&node)).await
}

pub(super) async fn import(
    State(node): State<Node>,
    query: InQuery<InSpace>,
    export: Body,
) -> Result<Json<Imported>, ApiError> {
    let Query(InSpace { space }) = query?;
    Ok(Json(node.import(space.as_deref(), export.into_data_stream()).await?))
}
