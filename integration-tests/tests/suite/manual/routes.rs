//! Compares the routes of the programs with those in `docs/api.md`.

use super::{read, repository};
use crate::route_table::table_requests;
use integration_tests::files_below;
use regex::Regex;
use std::collections::BTreeSet;
use std::path::Path;

const PAGE: &str = "docs/api.md";

#[test]
fn the_page_lists_exactly_the_routes_of_the_server_and_the_cluster() {
    let page = read(PAGE);
    compare(&table_requests(), &listed(&page.replace(agent_section(&page), "")));
}

#[test]
fn the_page_lists_exactly_the_routes_of_the_agent() {
    let paths: BTreeSet<String> = listed(agent_section(&read(PAGE))).into_iter().map(|(_, path)| path).collect();
    compare(&agent_paths(), &paths);
}

fn agent_section(page: &str) -> &str {
    page.split("\n## ").find(|section| section.starts_with("The agent\n")).unwrap()
}

/// Each method, or `gRPC`, with each path.
fn listed(text: &str) -> BTreeSet<(String, String)> {
    let route = Regex::new(r"`((?:(?:GET|POST|PUT|DELETE|gRPC),? )+)(/[^`]*)`").unwrap();
    let mut listed = BTreeSet::new();
    for found in route.captures_iter(text) {
        for method in found[1].split([',', ' ']).filter(|method| !method.is_empty()) {
            listed.insert((method.to_owned(), found[2].to_owned()));
        }
    }
    listed
}

#[track_caller]
fn compare<T: Ord + std::fmt::Debug>(served: &BTreeSet<T>, listed: &BTreeSet<T>) {
    assert!(!listed.is_empty(), "{PAGE} lists no route");
    let missing: Vec<&T> = served.difference(listed).collect();
    assert!(missing.is_empty(), "{PAGE} lacks {missing:?}");
    let unknown: Vec<&T> = listed.difference(served).collect();
    assert!(unknown.is_empty(), "{PAGE} lists {unknown:?}, which no program serves");
}

/// Every text that looks like a path in the agent's files that add routes. That includes paths in constants and lists.
fn agent_paths() -> BTreeSet<String> {
    let literal = Regex::new(r#"(ends_with\()?"(?:\{prefix\})?(/[\w./{}-]*)""#).unwrap();
    let folder = repository().join("crates/skald-agent/src");
    let mut paths = BTreeSet::new();
    for file in files_below(&folder).into_iter().filter(|file| is_product_code(file.strip_prefix(&folder).unwrap())) {
        let source = read(&file);
        let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
        if code.contains(".route(") {
            // Neither a comparison nor the format of a configured prefix is a route.
            let routes = literal.captures_iter(code).filter(|found| found.get(1).is_none() && &found[2] != "/{}");
            paths.extend(routes.map(|found| found[2].to_owned()));
        }
    }
    paths
}

fn is_product_code(file: &Path) -> bool {
    let is_for_tests = file.iter().any(|part| matches!(part.to_str(), Some("tests" | "tests.rs" | "testing.rs" | "fake.rs")));
    !is_for_tests && file.extension().is_some_and(|extension| extension == "rs")
}
