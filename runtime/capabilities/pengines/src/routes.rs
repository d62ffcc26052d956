//! The requests of clients. Errors are events, too, with status 200: clients read nothing else.

use crate::event::{Event, Format, unknown};
use crate::pengine::{Pengine, Pengines};
use crate::request::{Asked, Create, Sent};
use axum::Extension;
use axum::extract::{Query, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::Deserialize;
use std::sync::Arc;
use synod_api::Visitor;
use synod_capability::Role::Ask;
use synod_capability::{Host, Routes};
use synod_term::Term;

#[derive(Clone)]
struct Shared {
    pengines: Arc<Pengines>,
    host: Arc<dyn Host>,
}

/// The query of requests about one pengine.
#[derive(Debug, Default, Deserialize)]
struct Of {
    #[serde(default)]
    id: String,
    format: Option<String>,
    /// An event that is sent in the query.
    event: Option<String>,
    /// Several pengines, separated by commas.
    #[serde(default)]
    ids: String,
}

pub(crate) fn router(pengines: Arc<Pengines>, host: Arc<dyn Host>) -> Routes {
    Routes::new()
        .foreign("/pengine/create", Ask, post(create).options(options))
        .foreign("/pengine/send", Ask, post(send).get(send).options(options))
        .foreign("/pengine/pull_response", Ask, get(pull).post(pull))
        .foreign("/pengine/ping", Ask, get(ping).post(ping))
        .foreign("/pengine/abort", Ask, get(destroy).post(destroy))
        .foreign("/pengine/detach", Ask, get(detach).post(detach))
        .foreign("/pengine/destroy_all", Ask, get(destroy).post(destroy))
        .with_state(Shared { pengines, host })
}

/// Clients ask whether there is a server.
async fn options() -> StatusCode {
    StatusCode::OK
}

/// Who asks, if it is not the node's own user.
type By = Option<Extension<Visitor>>;

async fn create(State(shared): State<Shared>, visitor: By, body: String) -> Response {
    let options: Create = match serde_json::from_str(&body) {
        Ok(options) => options,
        Err(e) => return (StatusCode::BAD_REQUEST, format!("the options: {e}")).into_response(),
    };
    let format = Format::named(options.format.as_deref());
    // The name of SWI-Prolog's default application means the only agent.
    let agent = options.application.filter(|name| name != "pengine_sandbox");
    let ends = options.destroy.unwrap_or(true);
    // pengines.js sends the text of the page's scripts, if there are none, too.
    let source = options.src_text.filter(|text| !text.trim().is_empty());
    let created = shared.pengines.create(agent, source, ends);
    let pengine = match created {
        Ok(pengine) => pengine,
        Err(why) => return (StatusCode::SERVICE_UNAVAILABLE, why.message).into_response(),
    };
    let Some(goal) = options.ask else {
        return reply(format, format.created(&pengine.id, None));
    };
    let asked = Asked { goal, template: options.template, chunk: options.chunk };
    let visitor = visitor.map(|Extension(visitor)| visitor);
    let event = pengine.ask(&*shared.host, asked, visitor).await;
    end_if_over(&shared, &pengine, &event);
    reply(format, format.created(&pengine.id, Some(&event)))
}

async fn send(
    State(shared): State<Shared>,
    visitor: By,
    Query(of): Query<Of>,
    body: String,
) -> Response {
    let visitor = visitor.map(|Extension(visitor)| visitor);
    let format = Format::named(of.format.as_deref());
    let Some(pengine) = shared.pengines.get(&of.id) else {
        return reply(format, format.event(&of.id, &unknown(&of.id)));
    };
    let event = match Sent::read(of.event.as_deref().unwrap_or(&body)) {
        Ok(Sent::Ask(asked)) => pengine.ask(&*shared.host, asked, visitor).await,
        Ok(Sent::Next(chunk)) => pengine.next(chunk).await,
        Ok(Sent::Stop) => pengine.stop().await,
        Ok(Sent::Destroy) => Event::Destroyed(None),
        Ok(Sent::Other(event)) => refused("domain_error", &event),
        Err(why) => refused("syntax_error", &why),
    };
    end_if_over(&shared, &pengine, &event);
    reply(format, format.event(&pengine.id, &event))
}

async fn pull(State(shared): State<Shared>, Query(of): Query<Of>) -> Response {
    let format = Format::named(of.format.as_deref());
    let pengine = shared.pengines.get(&of.id);
    let event = match &pengine {
        Some(pengine) => pengine.pull().await,
        None => None,
    };
    let (Some(pengine), Some(event)) = (pengine, event) else {
        return (
            StatusCode::NOT_FOUND,
            format!("the pengine {} does not exist or has no more events", of.id),
        )
            .into_response();
    };
    end_if_over(&shared, &pengine, &event);
    reply(format, format.event(&pengine.id, &event))
}

async fn ping(State(shared): State<Shared>, Query(of): Query<Of>) -> Response {
    let format = Format::named(of.format.as_deref());
    let name = if shared.pengines.get(&of.id).is_some() { "ping" } else { "died" };
    let text = match format {
        Format::Prolog => format!("{name}('{}') .\n", of.id.replace('\'', "")),
        Format::Json => serde_json::json!({ "event": name, "id": of.id }).to_string(),
    };
    reply(format, text)
}

/// Ends pengines: also those whose goals run, since dropping them ends the goals.
async fn destroy(State(shared): State<Shared>, Query(of): Query<Of>) -> Response {
    let format = Format::named(of.format.as_deref());
    for id in of.ids.split(',').chain([&*of.id]) {
        shared.pengines.destroy(id);
    }
    reply(format, yes(format))
}

/// A detached pengine goes on without its client. Here it waits for it until it has been idle for too long.
async fn detach(State(shared): State<Shared>, Query(of): Query<Of>) -> Response {
    let format = Format::named(of.format.as_deref());
    match shared.pengines.get(&of.id) {
        Some(_) => reply(format, yes(format)),
        None => reply(format, format.event(&of.id, &unknown(&of.id))),
    }
}

fn yes(format: Format) -> String {
    match format {
        Format::Prolog => "true .\n".to_owned(),
        Format::Json => "true".to_owned(),
    }
}

fn end_if_over(shared: &Shared, pengine: &Pengine, event: &Event) {
    if Pengine::is_over(event) {
        shared.pengines.destroy(&pengine.id);
    }
}

fn refused(code: &str, what: &str) -> Event {
    let formal = Term::structure(code, [Term::string(what)]);
    Event::Error(Term::structure("error", [formal, Term::Var(0)]))
}

fn reply(format: Format, text: String) -> Response {
    let kind = HeaderValue::from_static(format.content_type());
    ([(header::CONTENT_TYPE, kind)], text).into_response()
}
