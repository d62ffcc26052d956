//! Passes a request on to a member that has its agent, so that clients need not know where agents run.

use super::handler::InPath;
use aide::OperationInput;
use axum::body::Body;
use axum::extract::{FromRequestParts, Path, Query, Request, State};
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde::Deserialize;
use std::convert::Infallible;
use std::sync::atomic::Ordering;
use synod_api::{ActAs, Code, ErrorBody, Visitor, error};
use synod_bridge::PeerId;
use synod_capability::{ApiError, RawBody, mark_listening};
use synod_net::Place;
use synod_node::Node;
use synod_node::network::member_api::Forwarded;
use synod_space::Space;
use synod_supervisor::{Presence, agents_in};

pub(super) const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// What is passed on of a request, beside its body.
#[derive(Clone)]
pub(super) struct Head {
    method: Method,
    pub(super) uri: Uri,
    accept: Option<HeaderValue>,
    pub(super) key: Option<HeaderValue>,
    pub(super) visitor: Option<Visitor>,
    /// Further headers that the route needs.
    pub(super) headers: HeaderMap,
    pub(super) is_forwarded: bool,
}

/// An agent, and the other members that have it. The one that runs it comes first.
pub(super) struct Elsewhere {
    pub(super) agent: String,
    pub(super) space: Space,
    places: Vec<Place>,
}

impl OperationInput for Head {}

impl<S: Sync> FromRequestParts<S> for Head {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let Parts { method, uri, headers, extensions, .. } = parts;
        Ok(Self {
            method: method.clone(),
            uri: uri.clone(),
            accept: headers.get(ACCEPT).cloned(),
            key: headers.get(IDEMPOTENCY_KEY).cloned(),
            visitor: extensions.get().cloned(),
            headers: HeaderMap::new(),
            is_forwarded: extensions.get::<Forwarded>().is_some(),
        })
    }
}

/// The query of a typed call, whose body has no room for anything but inputs.
#[derive(Deserialize)]
struct UserQuery {
    #[serde(rename = "as")]
    user: Option<String>,
    claims: Option<String>,
}

impl Head {
    /// Takes the visitor of the request's body, which may be a user as whom an administrator acts.
    pub(super) fn sent_for(self, visitor: Option<&Visitor>) -> Self {
        Self { visitor: visitor.cloned(), ..self }
    }

    /// Takes the user of `?as=USER&claims=JSON` for the visitor.
    pub(super) fn with_user_of_query(self) -> Result<Self, ApiError> {
        let bad = |why: &str| ApiError::new(Code::BadRequest, why);
        let (user, claims) = match Query::try_from_uri(&self.uri)?.0 {
            UserQuery { user: Some(user), claims } => (user, claims),
            UserQuery { claims: Some(_), .. } => {
                return Err(bad("claims need a user: add as=USER"));
            }
            UserQuery { .. } => return Ok(self),
        };
        let claims = serde_json::from_str(claims.as_deref().unwrap_or("{}"))
            .map_err(|_| bad(r#"the claims must be a JSON object, such as {"role":"admin"}"#))?;
        let visitor = ActAs { user, claims }.visitor(self.visitor.as_ref())?;
        Ok(Self { visitor: Some(visitor), ..self })
    }

    /// Finds an agent of which this node has less than `enough`. Without a name it is the only one of the space.
    pub(super) async fn elsewhere(
        &self,
        node: &Node,
        name: Option<&str>,
        space: Option<&str>,
        enough: Presence,
    ) -> Option<Elsewhere> {
        let scope = self.visitor.as_ref().and_then(|it| it.scope.as_ref());
        let space = scope.map(|it| it.space.as_str()).or(space);
        if self.is_forwarded || node.agents.presence(name, space) >= enough {
            return None;
        }
        let net = node.network.joined()?;
        let further = node.spaces.all().into_values().filter(|_| name.is_some() && space.is_none());
        for space in node
            .spaces
            .get(space)
            .into_iter()
            .chain(further)
            .filter(|it| !it.is_alone() && !it.is_observed())
        {
            let (membership, mut found) = (space.membership(), Vec::<Elsewhere>::new());
            for it in agents_in(&space).await {
                let agent = it.name.split('@').next().unwrap_or_default().to_owned();
                if name.map_or(it.node.is_none(), |name| name != agent)
                    || scope.is_some_and(|it| !it.has_agent(&agent))
                {
                    continue;
                }
                let others = node.agents.others_with(&agent, &space);
                let members =
                    membership.members().values().filter(|member| net.is_connected(&member.peer));
                let places = members.filter_map(|member| {
                    Some(Place {
                        peer: PeerId::from_bytes(&member.peer).ok()?,
                        node: member.node.clone(),
                    })
                });
                let holds = |place: &Place| it.node.as_ref() == Some(&place.node);
                let mut places: Vec<_> =
                    places.filter(|place| holds(place) || others.contains(place)).collect();
                places.sort_by_key(|place| !holds(place));
                found.push(Elsewhere { agent, space: space.clone(), places });
            }
            found.dedup_by(|a, b| a.agent == b.agent);
            if found.len() == 1 {
                return found.pop();
            }
        }
        None
    }

    /// Returns the response of another member to a typed call, or `None` if this node is to answer.
    pub(super) async fn pass_on(
        &self,
        node: &Node,
        agent: &str,
        body: &Bytes,
    ) -> Result<Option<Response>, ErrorBody> {
        // Boxed, since every request would otherwise be moved with room for these.
        let to = Box::pin(self.elsewhere(node, Some(agent), None, Presence::Alive)).await;
        let Some(to) = to else { return Ok(None) };
        let response = Box::pin(self.send(node, &to, body.clone())).await;
        if response.is_none() && node.agents.presence(Some(agent), None) == Presence::Absent {
            let why = format!(
                "no reachable member has the agent {agent}: try again, or see `synod status`"
            );
            return Err(error(Code::Busy, why));
        }
        Ok(response)
    }

    /// Returns the response of the first member that takes the request, if any does.
    pub(super) async fn send(&self, node: &Node, to: &Elsewhere, body: Bytes) -> Option<Response> {
        // That of a POST can only name a space, which may have another name there.
        let uri = if self.method == Method::POST {
            self.uri.path().parse().ok()?
        } else {
            self.uri.clone()
        };
        for place in &to.places {
            let mut request = Request::builder()
                .method(&self.method)
                .uri(&uri)
                .body(Body::from(body.clone()))
                .ok()?;
            request.headers_mut().extend(self.accept.clone().map(|it| (ACCEPT, it)));
            request.headers_mut().extend(self.headers.clone());
            if let Some(key) = &self.key {
                request.headers_mut().insert(IDEMPOTENCY_KEY, key.clone());
            }
            match node
                .network
                .member_api
                .ask(node.network.joined()?, &to.space, place, self.visitor.as_ref(), request)
                .await
            {
                Some(Ok(mut response)) => {
                    response.extensions_mut().insert(Forwarded);
                    let is_stream = response
                        .headers()
                        .get(CONTENT_TYPE)
                        .is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream"));
                    return Some(if is_stream { mark_listening(response) } else { response });
                }
                Some(Err(e)) => {
                    let text = format!(
                        "node {} has not answered ({e}): retry the request; for a write, use the \
                         same idempotency key or sequence number",
                        place.node
                    );
                    return Some(ApiError::new(Code::Unknown, text).into_response());
                }
                None => {}
            }
        }
        None
    }
}

/// Tells a client to try again or elsewhere, if what was not found may be on its way.
pub(super) async fn unless_coming(node: &Node, agent: Option<&str>, why: ErrorBody) -> ApiError {
    if why.code != Code::NotFound || node.agents.presence(agent, None) >= Presence::Alive {
        return why.into();
    }
    let is_coming = node.stop.has_begun()
        || node.awaits_agent.load(Ordering::Relaxed)
        || node.cluster.as_ref().is_some_and(|it| !it.can_serve())
        || !synod_supervisor::placement::missing(&node.agents, &node.spaces.all()).await.is_empty();
    ApiError(if is_coming {
        error(Code::Busy, "the agent may be about to start here: try again, or ask another member")
    } else {
        why
    })
}

/// Passes on a request whose path names an agent that this node lacks, or with `?holder=true` does not run.
pub(super) async fn by_path(
    State(node): State<Node>,
    name: InPath,
    head: Head,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let Path(name) = name?;
    let wants_holder =
        head.uri.query().is_some_and(|it| it.split('&').any(|it| it == "holder=true"));
    let enough = if wants_holder { Presence::Holder } else { Presence::Idle };
    let Some(to) = head.elsewhere(&node, Some(&name), None, enough).await else {
        return Ok(next.run(request).await);
    };
    let (parts, body) = request.into_parts();
    let RawBody(body) = RawBody::read(body).await?;
    match head.send(&node, &to, body.clone()).await {
        Some(response) => Ok(response),
        None => Ok(next.run(Request::from_parts(parts, body.into())).await),
    }
}
