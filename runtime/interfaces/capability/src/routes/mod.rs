//! The declaration of routes. Routing, authorisation and the OpenAPI document all come from it.

mod access;
mod document;

pub use access::{Access, AccessTable, Reach, Role};
use aide::operation::OperationHandler;
use aide::{OperationInput, OperationOutput};
use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodRouter, get, post};
use axum::{Json, Router};
use document::{Declared, Detail};
use schemars::JsonSchema;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// Routes, each with who may use it. The types of request and answer are those of its handler.
#[derive(Clone, Default)]
pub struct Routes<S: Clone + Send + Sync + 'static = ()> {
    router: Router<S>,
    declared: Vec<Declared>,
}

impl<S: Clone + Send + Sync + 'static> Routes<S> {
    /// Returns no routes.
    pub fn new() -> Self {
        Self { router: Router::new(), declared: Vec::new() }
    }

    /// Adds a route for `GET`.
    pub fn get<T: 'static, I: OperationInput, O: OperationOutput>(
        self,
        path: &'static str,
        access: impl Into<Access>,
        handler: impl Handler<T, S> + OperationHandler<I, O>,
    ) -> Self {
        self.add(Some(Method::GET), path, access.into(), get(handler))
            .with(Detail::handler::<I, O>())
    }

    /// Adds a route for `POST`.
    pub fn post<T: 'static, I: OperationInput, O: OperationOutput>(
        self,
        path: &'static str,
        access: impl Into<Access>,
        handler: impl Handler<T, S> + OperationHandler<I, O>,
    ) -> Self {
        self.add(Some(Method::POST), path, access.into(), post(handler))
            .with(Detail::handler::<I, O>())
    }

    /// Adds a path of somebody else's protocol, which the document leaves out.
    pub fn foreign(self, path: &'static str, role: Role, methods: MethodRouter<S>) -> Self {
        self.add(None, path, role.into(), methods)
    }

    /// Adds a page that everybody may get.
    pub fn page(self, path: &'static str, page: MethodRouter<S>) -> Self {
        self.add(Some(Method::GET), path, Access::Open, page)
    }

    /// Says that the last route can answer with server-sent events of this type.
    pub fn streams<T: JsonSchema>(self) -> Self {
        self.with(Detail::Events(|schemas| schemas.subschema_for::<T>()))
    }

    /// Says that the last route, whose handler returns a plain response, can answer with this JSON.
    pub fn answers<T: JsonSchema>(self) -> Self {
        self.with(Detail::handler::<(), Json<T>>())
    }

    /// Says that the last route can answer with bytes of this media type.
    pub fn gives(self, media_type: &'static str) -> Self {
        self.with(Detail::Gives(media_type))
    }

    /// Says that the body of the last route is bytes of this media type.
    pub fn takes(self, media_type: &'static str) -> Self {
        self.with(Detail::Takes(media_type))
    }

    /// Adds other routes.
    pub fn merge(mut self, other: Self) -> Self {
        self.declared.extend(other.declared);
        self.wrap(|router| router.merge(other.router))
    }

    /// Adds layers or fallbacks.
    pub fn wrap(self, wrap: impl FnOnce(Router<S>) -> Router<S>) -> Self {
        Self { router: wrap(self.router), ..self }
    }

    /// Gives the handlers their state.
    pub fn with_state(self, state: S) -> Routes {
        Routes { router: self.router.with_state(state), declared: self.declared }
    }

    fn add(
        mut self,
        method: Option<Method>,
        path: &'static str,
        access: Access,
        handler: MethodRouter<S>,
    ) -> Self {
        self.declared.push(Declared { method, path, access, details: Vec::new() });
        self.wrap(|router| router.route(path, handler))
    }

    fn with(mut self, detail: Detail) -> Self {
        if let Some(last) = self.declared.last_mut() {
            last.details.push(detail);
        }
        self
    }
}

impl Routes {
    /// Adds the route that describes these and further routes. The document is made when it is first asked for.
    pub fn with_document(self, further: &Self) -> Self {
        let all = Arc::new(OnceLock::<Vec<Declared>>::new());
        let (declared, made) = (Arc::clone(&all), Arc::new(OnceLock::new()));
        let answer = async move || Json(made.get_or_init(|| document::of(declared.wait())).clone());
        let routes = self.get("/v1/openapi.json", Role::Read.in_agent(), answer);
        all.get_or_init(|| [&routes.declared[..], &further.declared].concat());
        routes
    }

    /// Returns who may use which of them.
    pub fn access(&self) -> AccessTable {
        let mut rules = BTreeMap::<_, Vec<_>>::new();
        for Declared { method, path, access, .. } in &self.declared {
            rules.entry(*path).or_default().push((method.clone(), *access));
        }
        AccessTable::new(rules)
    }

    /// Returns what answers requests. It checks no tokens.
    pub fn into_router(self) -> Router {
        self.router
    }
}

#[cfg(test)]
mod tests {
    use super::Role::{Admin, Ask, Read, Write};
    use super::*;

    #[test]
    fn a_request_takes_what_its_route_declares_and_any_other_is_for_administrators() {
        let none = async || ();
        let table = Routes::new()
            .get("/agents/{name}/logs", Read.in_space(), none)
            .get("/agents/all/logs", Ask, none)
            .foreign("/enter", Write, post(none))
            .page("/enter", get(none))
            .access();
        for (method, path, access) in [
            (Method::HEAD, "/agents/bank/logs", Read.in_space()),
            (Method::GET, "/agents/all/logs", Ask.into()),
            (Method::GET, "/enter", Access::Open),
            (Method::POST, "/enter", Write.into()),
            (Method::POST, "/agents/bank/logs", Admin.into()),
            (Method::GET, "/agents/bank/logs/", Admin.into()),
            (Method::GET, "/agents/a/b/logs", Admin.into()),
        ] {
            assert_eq!(table.of(&method, path), access, "{method} {path}");
        }
    }
}
