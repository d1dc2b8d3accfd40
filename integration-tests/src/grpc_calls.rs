use crate::files_below;
use std::path::Path;

/// Declared by a library, so not in `proto/`.
const HEALTH_CALLS: [&str; 2] = ["/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"];

/// The calls that a path of the route table stands for: all of a service's if it ends with a wildcard, else itself.
#[track_caller]
pub fn grpc_calls(path: &str) -> Vec<String> {
    let Some((service, _)) = path.split_once("{*") else { return vec![path.to_owned()] };
    let calls: Vec<String> = declared().into_iter().filter(|call| call.starts_with(service)).collect();
    assert!(!calls.is_empty(), "no call is declared for {path}");
    calls
}

fn declared() -> Vec<String> {
    let mut calls: Vec<String> = HEALTH_CALLS.iter().map(|call| (*call).to_owned()).collect();
    let files = files_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../proto"));
    for file in files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "proto")) {
        let source = std::fs::read_to_string(file).unwrap();
        let (mut package, mut service) = ("", "");
        for line in source.lines() {
            let mut words = line.split([' ', ';', '(']).filter(|word| !word.is_empty());
            match (words.next(), words.next()) {
                (Some("package"), Some(name)) => package = name,
                (Some("service"), Some(name)) => service = name,
                (Some("rpc"), Some(name)) => calls.push(format!("/{package}.{service}/{name}")),
                _ => {}
            }
        }
    }
    calls
}
