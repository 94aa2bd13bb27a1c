//! Applies schema defaults in the same way as the API server.

use serde_json::Value;

/// Sets every absent field that has a default in the schema, recursively.
pub(crate) fn fill(schema: &Value, value: &mut Value) {
    match value {
        Value::Object(object) => {
            for (name, field) in schema["properties"].as_object().into_iter().flatten() {
                if let Some(default) = field.get("default") {
                    object.entry(name.as_str()).or_insert_with(|| default.clone());
                }
                if let Some(value) = object.get_mut(name) {
                    fill(field, value);
                }
            }
        }
        Value::Array(list) => list.iter_mut().for_each(|entry| fill(&schema["items"], entry)),
        _ => {}
    }
}

/// Returns the value with its defaults filled in.
pub(crate) fn filled(schema: &Value, value: &Value) -> Value {
    let mut value = value.clone();
    fill(schema, &mut value);
    value
}
