//! Types as the schemas of OpenAPI 3.0.

use super::{Column, Type};
use crate::write::to_text;
use serde_json::{Map, Value, json};

impl Type {
    /// Returns its JSON Schema.
    pub fn schema(&self) -> Value {
        match self {
            Self::Atom => json!({"type": "string"}),
            // Generators take 32 bits without a format.
            Self::Integer => json!({"type": "integer", "format": "int64"}),
            Self::Number => json!({"type": "number", "format": "double"}),
            Self::String | Self::Boolean => json!({"type": self.to_string()}),
            Self::Date => json!({"type": "string", "format": "date"}),
            Self::Time => json!({"type": "string", "format": "date-time"}),
            Self::Json => json!({}),
            Self::Term => json!({"type": "string", "format": "prolog"}),
            Self::OneOf(names) => json!({"type": "string", "enum": names}),
            Self::List(of) => json!({"type": "array", "items": of.schema()}),
            Self::Optional(of) => {
                let mut schema = of.schema();
                if let Some(Value::Array(names)) = schema.get_mut("enum") {
                    names.push(Value::Null);
                }
                schema["nullable"] = true.into();
                schema
            }
            Self::Record(record) => {
                let columns = || record.columns.iter();
                let properties: Map<_, _> =
                    columns().map(|it| (it.name.clone(), it.schema())).collect();
                let required = columns().filter(|it| it.when_missing().is_none());
                let required: Vec<&str> = required.map(|it| &*it.name).collect();
                let mut schema = json!({"type": "object", "properties": properties});
                if !required.is_empty() {
                    schema["required"] = required.into();
                }
                schema
            }
        }
    }
}

impl Column {
    /// Returns its JSON Schema. It may be left out if that has `default` or `nullable`.
    pub fn schema(&self) -> Value {
        let text = |value| to_text(&self.kind.write(value, true)?).ok();
        let (mut schema, default) = (self.kind.schema(), self.default.as_ref().and_then(text));
        if let Some(default) = default.and_then(|it| serde_json::from_str(&it).ok()) {
            schema["default"] = default;
        }
        schema
    }
}
