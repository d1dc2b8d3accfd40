//! Reads files into keys: finds out what each one is, and takes Loki's files out of Kubernetes objects.

use super::{ConvertError, helm, overrides};
use base64::Engine;
use regex::{Captures, Regex};
use serde_json::{Map, Value};
use std::sync::LazyLock;

/// Deep enough for Kubernetes objects, and far from the end of the stack.
const DEPTH_MAX: usize = 48;
/// Sections of which every configuration of Loki has one, and that its neighbours' files lack.
const SECTIONS: &str = "auth_enabled common schema_config storage_config limits_config ingester compactor ruler table_manager querier";
/// What stands for the braces of a variable during parsing, since YAML allows none inside `[…]` and `{…}`.
const BRACES: [char; 2] = ['\u{f0000}', '\u{f0001}'];

/// `${NAME}`, with whatever follows the name.
pub static VARIABLE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\$\{([A-Za-z_][A-Za-z0-9_]*)([^{}\n]*)\}").expect("a valid pattern"));

pub struct File {
    pub name: String,
    pub bytes: Vec<u8>,
}

/// A value that is no section. A list is one value.
#[derive(Debug, Clone)]
pub struct Key {
    /// As the user wrote it, with dots between levels.
    pub name: String,
    /// Its place in Loki's configuration, below `overrides`, or below [`helm::CHART`].
    pub path: Vec<String>,
    pub value: Value,
}

/// What was given.
#[derive(Debug, Default)]
pub struct Input {
    /// Of two keys with one path, the later counts.
    pub keys: Vec<Key>,
    pub has_config: bool,
    pub has_values: bool,
    pub overrides: Vec<OverridesSource>,
    /// Whether a container among the Kubernetes objects has a flag about overrides or periods.
    pub has_retention_flags: bool,
}

/// Where overrides were found.
#[derive(Debug)]
pub enum OverridesSource {
    /// A file that the user gave. It may be a copy under any name.
    Argument,
    /// What Loki's pods get as a file of this name. Loki need not read it.
    Mounted(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Values,
    Config,
    Overrides,
}

struct Document {
    name: String,
    kind: Kind,
    root: Map<String, Value>,
}

pub fn read(files: &[File]) -> Result<Input, ConvertError> {
    let mut input = Input::default();
    let mut documents = Vec::new();
    for file in files {
        documents.extend(documents_of(file, &mut input)?);
    }
    documents.sort_by_key(|document| document.kind);
    documents.dedup_by(|one, two| one.root == two.root);
    if let Some([one, two]) = documents.windows(2).find(|pair| pair[0].kind == pair[1].kind) {
        return Err(wrong(&two.name, format!("is of the same kind as {}: merge them, or give only one", one.name)));
    }
    let has = |kind| documents.iter().any(|document| document.kind == kind);
    input.has_config = has(Kind::Config);
    input.has_values = has(Kind::Values);
    for Document { name, kind, root } in documents {
        let mut keys = Vec::new();
        flatten(root, &mut Vec::new(), &mut keys);
        match kind {
            Kind::Values => helm::place(&mut keys),
            Kind::Config => {}
            Kind::Overrides => {
                if !input.has_config
                    && !input.has_values
                    && keys.iter().any(|key| key.path.get(2).is_some_and(|name| name.starts_with("retention_")))
                {
                    return Err(wrong(&name, "sets retention, so Loki's configuration must say whether that is enforced: give both files"));
                }
                keys.iter_mut().filter(|key| key.path[0] != "overrides").for_each(|key| key.path.insert(0, "runtime".to_owned()));
            }
        }
        if kind == Kind::Values && keys.iter().any(|key| key.path[0] == "overrides") {
            input.overrides.push(OverridesSource::Mounted(helm::OVERRIDES_FILE.to_owned()));
        }
        input.keys.append(&mut keys);
    }
    Ok(input)
}

fn wrong(place: &str, why: impl Into<String>) -> ConvertError {
    ConvertError::Input { place: place.to_owned(), why: why.into() }
}

fn documents_of(file: &File, input: &mut Input) -> Result<Vec<Document>, ConvertError> {
    let mut found = Vec::new();
    for root in parse(file)? {
        if root.contains_key("apiVersion") && root.contains_key("kind") {
            unwrap_object(&file.name, &root, &mut found, input)?;
            input.has_retention_flags |= has_retention_flags(&Value::Object(root));
        } else if let Some(kind) = kind_of(&root) {
            if kind == Kind::Overrides {
                input.overrides.push(OverridesSource::Argument);
            }
            found.push(Document { name: file.name.clone(), kind, root });
        } else if !root.is_empty() {
            return Err(wrong(&file.name, "is neither Loki's configuration, nor its runtime overrides, nor values of its Helm chart"));
        }
    }
    if found.is_empty() { Err(wrong(&file.name, "holds no configuration of Loki")) } else { Ok(found) }
}

fn kind_of(root: &Map<String, Value>) -> Option<Kind> {
    let has = |names: &str| names.split(' ').any(|name| root.contains_key(name));
    match () {
        () if has(helm::SECTIONS) => Some(Kind::Values),
        () if has("scrape_configs") => None,
        () if has(SECTIONS) => Some(Kind::Config),
        () if has("overrides multi_kv_config configs") => Some(Kind::Overrides),
        () => has("server").then_some(Kind::Config),
    }
}

/// Finds Loki's files in a ConfigMap, a Secret or a list of objects. Anything else in them is passed over.
fn unwrap_object(name: &str, object: &Map<String, Value>, found: &mut Vec<Document>, input: &mut Input) -> Result<(), ConvertError> {
    for item in object.get("items").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_object) {
        unwrap_object(name, item, found, input)?;
    }
    let is_secret = object.get("kind").is_some_and(|kind| kind == "Secret");
    for (section, is_encoded) in [("data", is_secret), ("stringData", false)] {
        let files = object.get(section).and_then(Value::as_object).into_iter().flatten();
        for (key, text) in files.filter(|(key, _)| key.ends_with(".yaml") || key.ends_with(".yml")) {
            let (name, text) = (format!("{key} in {name}"), text.as_str().unwrap_or_default());
            let bytes = match is_encoded {
                true => base64::engine::general_purpose::STANDARD.decode(text.trim()).map_err(|_| wrong(&name, "is not base64"))?,
                false => text.as_bytes().to_vec(),
            };
            let file = File { name, bytes };
            for root in parse(&file)? {
                // Loki's chart renders this file also if there are no overrides.
                let kind = if root.is_empty() && key.starts_with("runtime") { Some(Kind::Overrides) } else { kind_of(&root) };
                if kind == Some(Kind::Overrides) {
                    input.overrides.push(OverridesSource::Mounted(key.clone()));
                }
                found.extend(kind.map(|kind| Document { name: file.name.clone(), kind, root }));
            }
        }
    }
    Ok(())
}

fn has_retention_flags(object: &Value) -> bool {
    match object {
        Value::Array(items) => items.iter().any(has_retention_flags),
        Value::Object(section) => section.iter().any(|(name, value)| match name.as_str() {
            "args" | "command" => overrides::HINT.is_match(&value.to_string()),
            _ => has_retention_flags(value),
        }),
        _ => false,
    }
}

/// The documents of a file that are sections.
fn parse(file: &File) -> Result<Vec<Map<String, Value>>, ConvertError> {
    let at = |place: Option<(u64, u64)>, why: String| match place {
        Some((line, column)) => wrong(&format!("{}:{line}:{column}", file.name), why),
        None => wrong(&file.name, why),
    };
    let text = skald_config::decode_text(&file.bytes).map_err(|error| at(error.place(), error.to_string()))?;
    let masked = VARIABLE.replace_all(&text, |found: &Captures<'_>| format!("${}{}{}{}", BRACES[0], &found[1], &found[2], BRACES[1]));
    let mut options = skald_config::yaml_options(DEPTH_MAX);
    // A tenant or a label may be called `no`.
    options.strict_booleans = true;
    let documents: Vec<Value> = serde_saphyr::from_multiple_with_options(&masked, options).map_err(|error| {
        let (place, why) = skald_config::yaml_error(&error);
        at(place, why)
    })?;
    Ok(documents.into_iter().filter_map(|document| if let Value::Object(root) = unmasked(document) { Some(root) } else { None }).collect())
}

fn unmasked(value: Value) -> Value {
    let text = |text: String| text.replace(BRACES[0], "{").replace(BRACES[1], "}");
    match value {
        Value::String(masked) => Value::String(text(masked)),
        Value::Array(items) => items.into_iter().map(unmasked).collect(),
        Value::Object(section) => Value::Object(section.into_iter().map(|(name, value)| (text(name), unmasked(value))).collect()),
        other => other,
    }
}

fn flatten(section: Map<String, Value>, path: &mut Vec<String>, keys: &mut Vec<Key>) {
    for (name, value) in section {
        path.push(name);
        match value {
            Value::Object(below) if !below.is_empty() => flatten(below, path, keys),
            value => keys.push(Key { name: path.join("."), value: as_loki_reads(path, value), path: path.clone() }),
        }
        path.pop();
    }
}

/// Loki reads by the type of the key: labels, headers and annotations are texts, and elsewhere `yes` and `off` are truth values.
fn as_loki_reads(path: &[String], value: Value) -> Value {
    let is_text = path.iter().any(|name| ["external_labels", "headers", "annotations"].contains(&name.as_str()));
    match &value {
        Value::Number(_) | Value::Bool(_) if is_text => value.to_string().into(),
        Value::String(text) if !is_text && ["yes", "on"].iter().any(|word| text.eq_ignore_ascii_case(word)) => true.into(),
        Value::String(text) if !is_text && ["no", "off"].iter().any(|word| text.eq_ignore_ascii_case(word)) => false.into(),
        _ => value,
    }
}

/// Whether a text in `value` has a variable.
pub fn has_variable(value: &Value) -> bool {
    VARIABLE.is_match(&value.to_string())
}
