//! Evaluates the CEL rules without an API server. The evaluator has no `type()`, so type checks are removed from the
//! rules and sizes are passed as strings. The e2e tests run the unmodified rules.

use kube_cel::Validator;
use serde_json::Value;

/// Returns the CEL rule violations of a value, as paths and messages.
pub fn violations(schema: &Value, new: &Value, old: Option<&Value>) -> Vec<(String, String)> {
    let schema = serde_json::from_str(&without_types(schema.to_string())).unwrap();
    let result = Validator::new().validate(&schema, &as_texts(new), old.map(as_texts).as_ref());
    let errors = result.err().map(|errors| errors.into_vec()).unwrap_or_default();
    errors.into_iter().map(|error| (error.field_path, error.message)).collect()
}

/// `type(x) == int ? A : B` becomes `B`.
fn without_types(mut schema: String) -> String {
    while let Some(begin) = schema.find("(type(") {
        let end = begin + schema[begin..].find(" : ").unwrap() + 3;
        schema.replace_range(begin + 1..end, "");
    }
    schema
}

fn as_texts(value: &Value) -> Value {
    match value {
        Value::Object(map) => {
            let text = |key: &str, value: &Value| match value {
                Value::Number(number) if key == "size" => Value::from(number.to_string()),
                value => as_texts(value),
            };
            map.iter().map(|(key, value)| (key.clone(), text(key, value))).collect()
        }
        Value::Array(list) => list.iter().map(as_texts).collect(),
        value => value.clone(),
    }
}
