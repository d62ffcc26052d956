//! The OpenAPI document of declared routes.

use super::access::Access;
use aide::generate::{GenContext, in_context};
use aide::openapi::Operation;
use aide::{OperationInput, OperationOutput};
use axum::http::Method;
use schemars::generate::SchemaSettings;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Value, json};
use synod_api::ErrorBody;

const ABOUT: &str = "The control API of a Synod node. `x-role` and `x-reach` are the least that a token needs for a route; the \
                     node's Unix socket takes none. `x-event` is the JSON in each `data:` line of a stream.";

/// A route. One without details is not in the document.
#[derive(Clone)]
pub(super) struct Declared {
    /// `None` stands for all methods.
    pub(super) method: Option<Method>,
    pub(super) path: &'static str,
    pub(super) access: Access,
    pub(super) details: Vec<Detail>,
}

/// Something that a route takes or gives.
#[derive(Clone, Copy)]
pub(super) enum Detail {
    /// Adds what a handler extracts, and returns its answer.
    Handler(fn(&mut GenContext, &mut Operation) -> Option<aide::openapi::Response>),
    Events(fn(&mut SchemaGenerator) -> Schema),
    Gives(&'static str),
    Takes(&'static str),
}

impl Detail {
    pub(super) fn handler<I: OperationInput, O: OperationOutput>() -> Self {
        Self::Handler(|context, operation| {
            I::operation_input(context, operation);
            O::operation_response(context, operation)
        })
    }
}

pub(super) fn of(routes: &[Declared]) -> Value {
    in_context(|context| {
        // OpenAPI 3.1 has this dialect.
        let settings = SchemaSettings::draft2020_12();
        context.schema =
            settings.with(|it| it.definitions_path = "#/components/schemas/".into()).into();
        let mut paths = json!({});
        for route in routes.iter().filter(|route| !route.details.is_empty()) {
            let method = route.method.as_ref().map_or("", Method::as_str).to_lowercase();
            paths[route.path][&method] = operation(context, &method, route);
        }
        json!({
            "openapi": "3.1.0",
            "info": {"title": "Synod", "version": env!("CARGO_PKG_VERSION"), "description": ABOUT},
            "security": [{"token": []}],
            "paths": paths,
            "components": {
                "schemas": context.schema.take_definitions(true),
                "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
            },
        })
    })
}

fn operation(context: &mut GenContext, method: &str, route: &Declared) -> Value {
    let (mut extracted, mut given, mut made) = (Operation::default(), json!({}), json!({}));
    let bytes = json!({"schema": {"type": "string", "format": "binary"}});
    for detail in &route.details {
        match *detail {
            Detail::Handler(describe) => {
                for (kind, media) in describe(context, &mut extracted).unwrap_or_default().content {
                    given[kind] = json!(media);
                }
            }
            Detail::Events(event) => {
                given["text/event-stream"]["x-event"] = event(&mut context.schema).into()
            }
            Detail::Gives(kind) => given[kind] = bytes.clone(),
            Detail::Takes(kind) => made["requestBody"]["content"][kind] = bytes.clone(),
        }
    }
    if let Some(body) = &extracted.request_body {
        made["requestBody"] = json!(body);
    }
    let names = route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let in_path = names.map(
        |name| json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}}),
    );
    made["parameters"] = in_path.chain(extracted.parameters.iter().map(|it| json!(it))).collect();
    let words = route.path.trim_start_matches("/v1").replace(['{', '}'], "");
    made["operationId"] = format!("{method}{}", words.replace(['/', '-', '.'], "_")).into();
    if let Access::Token(role, reach) = route.access {
        (made["x-role"], made["x-reach"]) = (json!(role), json!(reach));
    }
    let error =
        json!({"application/json": {"schema": context.schema.subschema_for::<ErrorBody>()}});
    made["responses"] = json!({
        "200": {"description": "The answer.", "content": given},
        "default": {"description": "An error. Its code determines the status.", "content": error},
    });
    made
}
