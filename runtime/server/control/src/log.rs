//! Routes for the log of a space. A reply is a stream of [`LogEntry`], or an export (`export.cddl`) if the client
//! accepts `application/cbor-seq`.

use super::cbor::accepts;
use super::handler::{By, InSpace, Reply, stopping};
use super::limits::mark_listening;
use super::marks::following;
use super::streaming::{results_response, until_stopped};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::stream::StreamExt;
use schemars::JsonSchema;
use serde::Deserialize;
use synod_api::{CallFilter, Code, FactDiff, Imported, LogEntry, LogPlace};
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, QueryInSpace, Routes, names_space};
use synod_core::export::MEDIA_TYPE;
use synod_node::Node;
use synod_node::log::{self, importing};
use synod_node::requests::followed::Followed;
use synod_store::past::{At, Filter, Span, filter};

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/log", Read.in_space(), log)
        .streams::<LogEntry>()
        .answers::<Vec<LogEntry>>()
        .gives(MEDIA_TYPE)
        .get("/v1/log/place", Read.in_space(), place)
        .get("/v1/log/diff", Read.in_space(), diff)
        .streams::<FactDiff>()
        .answers::<Vec<FactDiff>>()
        .post("/v1/log/import", Admin, import)
        .takes(MEDIA_TYPE)
}

names_space!(LogQuery, PlaceQuery, DiffQuery);

/// The query that selects commands.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct LogQuery {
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
    /// The predicate whose calls have written: `name/arity`, or a name.
    call: Option<String>,
    /// Who has called, such as `user(ann)`, or only the name.
    caller: Option<String>,
    /// Whether calls are told with their recorded inputs. That takes the role `admin`.
    #[serde(default)]
    inputs: bool,
    /// Whether entries get their summaries.
    #[serde(default)]
    summary: bool,
    /// How many effects of each command are told.
    effects: Option<usize>,
    #[serde(default)]
    follow: bool,
}

impl LogQuery {
    fn span(&self) -> Result<Span, ApiError> {
        let time = |field, text: &Option<String>| {
            text.as_deref().map(filter::time).transpose().map_err(wrong(field))
        };
        let (since, until) = (time("since", &self.since)?, time("until", &self.until)?);
        Ok(Span { from: self.from, to: self.to, since, until, ..Span::default() })
    }

    fn filter(&self) -> Result<Filter, ApiError> {
        let functor = self.functor.as_deref().map(filter::functor).transpose();
        let functor = functor.map_err(|why| ApiError::new(Code::BadRequest, why))?;
        let (agent, fact, effects) = (self.agent.clone(), self.fact.clone(), self.effects);
        let calls = CallFilter { call: self.call.clone(), caller: self.caller.clone() };
        Ok(Filter {
            agent,
            functor,
            fact,
            effects,
            calls,
            inputs: self.inputs,
            summary: self.summary,
        })
    }
}

async fn log(
    State(node): State<Node>,
    visitor: By,
    headers: HeaderMap,
    QueryInSpace(query): QueryInSpace<LogQuery>,
) -> Result<Response, ApiError> {
    let (span, filter) = (query.span()?, query.filter()?);
    if filter.inputs && visitor.is_some() {
        let why = "recorded inputs require a token with the role admin: leave out inputs";
        return Err(ApiError::new(Code::Forbidden, why));
    }
    let (space, follow) = (node.spaces.get(query.space.as_deref())?, query.follow);
    let followed = Followed::log(&space);
    let noted = |response| match follow {
        true => following(Some(followed), mark_listening(response)),
        false => response,
    };
    if !accepts(&headers, MEDIA_TYPE) {
        let entries = node.logs.entries(space, span, filter, follow).await?;
        let size = |entry: &LogEntry| entry.line().len();
        let response = results_response(&headers, entries, size, stopping(&node)).await?;
        return Ok(noted(response));
    }
    if filter != Filter::default() {
        let why = "an export has all commands of a span: leave out agent, functor, fact, call, caller and inputs";
        return Err(ApiError::new(Code::BadRequest, why));
    }
    let chunks = log::export(space, span, follow, visitor.is_none()).await?;
    // After an error the export lacks its last item, so the client sees that it is incomplete.
    let body = until_stopped(stopping(&node), chunks).map(Result::flatten);
    let response = ([(CONTENT_TYPE, MEDIA_TYPE)], Body::from_stream(body)).into_response();
    Ok(noted(response))
}

/// The query that selects a place in the log by index or time.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PlaceQuery {
    space: Option<String>,
    at: String,
}

async fn place(State(node): State<Node>, place: QueryInSpace<PlaceQuery>) -> Reply<LogPlace> {
    let QueryInSpace(PlaceQuery { space, at }) = place;
    let at: At = at.parse().map_err(wrong("at"))?;
    Ok(Json(log::place(&node.spaces.get(space.as_deref())?, at).await?))
}

/// The query that names two points, each an index or a time, and facts.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DiffQuery {
    space: Option<String>,
    from: String,
    to: String,
    fact: Option<String>,
}

async fn diff(
    State(node): State<Node>,
    headers: HeaderMap,
    query: QueryInSpace<DiffQuery>,
) -> Result<Response, ApiError> {
    let QueryInSpace(DiffQuery { space, from, to, fact }) = query;
    let from: At = from.parse().map_err(wrong("from"))?;
    let to: At = to.parse().map_err(wrong("to"))?;
    let goal = fact.as_deref().map(filter::fact).transpose().map_err(wrong("fact"))?;
    let changes = node.logs.fact_diff(node.spaces.get(space.as_deref())?, from, to, goal).await?;
    let size = |change: &FactDiff| change.term.len();
    results_response(&headers, changes, size, stopping(&node)).await
}

async fn import(
    State(node): State<Node>,
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
    export: Body,
) -> Reply<Imported> {
    let export = export.into_data_stream();
    Ok(Json(importing::import(&node.spaces, &node.agents, space.as_deref(), export).await?))
}

fn wrong(field: &'static str) -> impl Fn(String) -> ApiError {
    move |why| ApiError::new(Code::BadRequest, format!("{field}: {why}"))
}
