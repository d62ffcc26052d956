//! Compares OpenAPI documents by what a client can rely on. Names of schemas and descriptions are not part of that.

use serde_json::{Value, json};
use std::collections::BTreeSet;

/// An API as lines, such as `POST /v1/run request application/json .options.sandbox: "boolean"`.
#[derive(Default)]
pub(super) struct Surface {
    /// Operations, parameters, statuses, media types, fields, and their types and values.
    offered: BTreeSet<String>,
    /// What a request has to contain, each with the line of what it is a part of.
    demanded: BTreeSet<(String, String)>,
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

/// Returns the items of an array, or any other value as the only one.
fn items(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(items) => items,
        one => std::slice::from_ref(one),
    }
}

impl Surface {
    pub(super) fn of(document: &Value) -> Self {
        let mut surface = Self::default();
        for (path, methods) in entries(&document["paths"]) {
            for (method, operation) in entries(methods) {
                surface.add_operation(
                    document,
                    format!("{} {path}", method.to_uppercase()),
                    operation,
                );
            }
        }
        surface
    }

    /// Returns what a later API lacks, and what it demands in addition.
    pub(super) fn broken_by(&self, later: &Self) -> Vec<String> {
        let gone = self.offered.difference(&later.offered).map(|line| format!("gone: {line}"));
        let demanded = later.demanded.difference(&self.demanded);
        let demanded = demanded.filter(|(whole, _)| self.offered.contains(whole));
        gone.chain(demanded.map(|(_, line)| format!("required: {line}"))).collect()
    }

    fn add_operation(&mut self, document: &Value, name: String, operation: &Value) {
        // Generated clients name their methods by the id, and tokens depend on the role and the reach.
        for key in ["operationId", "x-role", "x-reach"] {
            self.offered.insert(format!("{name} {key} {}", operation[key]));
        }
        for parameter in items(&operation["parameters"]) {
            let line = format!("{name} parameter {} in {}", parameter["name"], parameter["in"]);
            if parameter["required"] == true {
                self.demanded.insert((name.clone(), line.clone()));
            }
            self.add_schema(document, &line, &parameter["schema"], &[]);
        }
        let answers = entries(&operation["responses"]).map(|(status, it)| (&**status, it));
        for (kind, body) in answers.chain([("request", &operation["requestBody"])]) {
            self.offered.extend(body.is_object().then(|| format!("{name} {kind}")));
            for (media_type, content) in entries(&body["content"]) {
                for schema in [&content["schema"], &content["x-event"]] {
                    self.add_schema(document, &format!("{name} {kind} {media_type} "), schema, &[]);
                }
            }
        }
        self.offered.insert(name);
    }

    /// `within` are the references that lead here. A recursive schema ends where one of them comes again.
    fn add_schema(&mut self, document: &Value, at: &str, schema: &Value, within: &[&str]) {
        self.offered.insert(at.to_owned());
        if let Some(name) = schema["$ref"].as_str().filter(|name| !within.contains(name)) {
            let named = document.pointer(&name[1..]).unwrap();
            self.add_schema(document, at, named, &[within, &[name]].concat());
        }
        for value in ["type", "const", "enum"].iter().flat_map(|key| items(&schema[key])) {
            self.offered.insert(format!("{at}: {value}"));
        }
        for one in ["oneOf", "anyOf", "allOf"].iter().flat_map(|key| items(&schema[key])) {
            self.add_schema(document, at, one, within);
        }
        for key in ["items", "prefixItems", "additionalProperties"] {
            for item in items(&schema[key]).iter().filter(|it| it.is_object()) {
                self.add_schema(document, &format!("{at}[]"), item, within);
            }
        }
        for (name, field) in entries(&schema["properties"]) {
            self.add_schema(document, &format!("{at}.{name}"), field, within);
        }
        for name in items(&schema["required"]).iter().filter_map(Value::as_str) {
            match at.contains(" request ") {
                true => self.demanded.insert((at.to_owned(), format!("{at}.{name}"))),
                false => self.offered.insert(format!("{at}.{name} is always there")),
            };
        }
    }
}

#[test]
fn what_vanishes_or_becomes_required_is_noticed() {
    let document = include_str!("../../released/2442ec28.openapi.json");
    let document: Value = serde_json::from_str(document).unwrap();
    let broken_by = |pointer: &str, value: Value| {
        let mut changed = document.clone();
        *changed.pointer_mut(pointer).unwrap() = value;
        Surface::of(&document).broken_by(&Surface::of(&changed)).join("\n")
    };
    assert_eq!(broken_by("/info", json!({})), "");
    for (pointer, value, noticed) in [
        ("/paths/~1v1~1run", json!({}), "gone: POST /v1/run\n"),
        ("/paths/~1v1~1run/post/parameters", json!([]), "parameter \"space\""),
        ("/components/schemas/AgentOptions/properties", json!({}), ".options.sandbox"),
        ("/components/schemas/LogLine/properties", json!({}), "text/event-stream .text"),
        ("/components/schemas/LogLine/required", json!([]), ".text is always there"),
        (
            "/components/schemas/RunRequest/properties/keep/type",
            json!("string"),
            ".keep: \"boolean\"",
        ),
        ("/components/schemas/RunRequest/required", json!(["name"]), "required: POST /v1/run"),
    ] {
        let broken = broken_by(pointer, value);
        assert!(broken.contains(noticed), "{pointer}: {broken}");
    }
}
