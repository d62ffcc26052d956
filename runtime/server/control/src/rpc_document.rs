//! The OpenAPI document of an agent's typed exports. It is of version 3.0, which more generators take than 3.1.

use serde_json::{Map, Value, json};
use synod_goals::RpcRoute;

/// Each is listed, since some generators pass over ranges and defaults.
const ERRORS: [(&str, &str); 8] = [
    ("400", "An input is missing or has another type."),
    ("401", "The token is not valid."),
    ("403", "The export is not open to this caller."),
    ("404", "There is no such export."),
    ("409", "The program has refused."),
    ("422", "The program has thrown an error."),
    ("503", "Try again, or another member."),
    ("504", "The outcome is unknown: send it again with the same Idempotency-Key."),
];

pub(super) fn document(agent: &str, routes: &[RpcRoute]) -> Value {
    let (text, mut paths) = (json!({"type": "string"}), json!({}));
    let mut schemas =
        json!({"Error": object([("code", text.clone()), ("message", text.clone())], false)});
    schemas["Error"]["properties"]["data"] =
        json!({"description": "The reason of a refusal, if it is JSON."});
    for RpcRoute { name, export: route, result } in routes {
        let of = |input: bool| {
            object(
                route
                    .fields
                    .iter()
                    .flatten()
                    .filter(|it| it.input == input)
                    .map(|it| (&*it.name, it.schema.clone())),
                input,
            )
        };
        let [request, answer, response] =
            ["request", "answer", "response"].map(|it| format!("{name}_{it}"));
        (schemas[&request], schemas[&answer]) = (of(true), of(false));
        schemas[&response] =
            object([("answers", json!({"type": "array", "items": named(&answer)}))], false);
        let mut operation = json!({
            "operationId": name,
            "tags": [agent],
            "description": route.about,
            "requestBody": {"required": true, "content": content(&request)},
            "responses": {"200": {"description": "The answers; none if the goal has failed.", "content": content(&response)}},
        });
        for (status, about) in ERRORS {
            operation["responses"][status] =
                json!({"description": about, "content": content("Error")});
        }
        let mut headers = Vec::new();
        if route.writes {
            headers.push(json!({"name": "Idempotency-Key", "in": "header", "schema": text}));
        }
        if let Some(result) = result {
            schemas[&response]["properties"]["result"] = result_schema(result);
        }
        if let Some(read) = if route.writes { result.as_ref() } else { Some(name) } {
            let about = format!("`wait=SECONDS` waits for the first answer or refusal of {read}.");
            headers.push(
                json!({"name": "Prefer", "in": "header", "description": about, "schema": text}),
            );
            // Both statuses share a schema, so that a generated client has one type for a success.
            schemas[&response]["properties"]["pending"] = object(
                [("name", text.clone()), ("inputs", named(&format!("{read}_request")))],
                false,
            );
            let about =
                "The wait has ended without a result. `pending` has the export to call later.";
            operation["responses"]["202"] =
                json!({"description": about, "content": content(&response)});
        }
        operation["parameters"] = headers.into();
        paths[format!("/v1/rpc/{agent}/{name}")]["post"] = operation;
    }
    json!({
        "openapi": "3.0.3",
        "info": {"title": agent, "version": "1"},
        // Relative to the document, so that it holds behind a proxy with a sub-path.
        "servers": [{"url": "../../.."}],
        "security": [{"token": []}],
        "paths": paths,
        "components": {"schemas": schemas, "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}}},
    })
}

fn result_schema(read: &str) -> Value {
    let answers = json!({"type": "array", "items": named(&format!("{read}_answer"))});
    json!({
        "type": "object",
        "description": format!("After a wait: the answers or the error of {read}. The call has committed."),
        "properties": {"answers": answers, "error": named("Error")},
    })
}

fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>, is_request: bool) -> Value {
    let fields: Map<_, _> =
        fields.into_iter().map(|(name, schema)| (name.to_owned(), schema)).collect();
    let may_lack = |it: &Value| is_request && it.get("default").or(it.get("nullable")).is_some();
    let required: Vec<_> = fields.iter().filter(|it| !may_lack(it.1)).map(|it| it.0).collect();
    match (fields.is_empty(), required.is_empty()) {
        (true, _) => json!({"type": "object"}),
        (false, true) => json!({"type": "object", "properties": fields}),
        (false, false) => json!({"type": "object", "required": required, "properties": fields}),
    }
}

fn named(schema: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{schema}")})
}

fn content(schema: &str) -> Value {
    json!({"application/json": {"schema": named(schema)}})
}
