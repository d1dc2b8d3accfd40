//! One tab of a real Chromium, in which `localhost` and all names that end in `.test` are 127.0.0.1.

use super::node::{Installed, Node, program};
use serde_json::{Value, json};
use std::sync::OnceLock;

pub struct Chromium {
    node: Node,
    empty_page_port: u64,
}

/// What the tab shows.
#[derive(Debug)]
pub struct Page {
    pub url: String,
    pub text: String,
}

impl Chromium {
    /// `None` if it cannot be installed.
    pub fn start() -> Option<Self> {
        static CHROMIUM: Installed = OnceLock::new();
        let chromium = program("chromium.sh", &CHROMIUM)?;
        let mut node = Node::start("browser/chromium.js")?;
        let folder = node.path().display().to_string();
        let empty_page_port = node.call(json!(["start", chromium, folder])).as_u64().unwrap();
        Some(Chromium { node, empty_page_port })
    }

    /// The origin of another site under this name, which has an empty page.
    pub fn site(&self, name: &str) -> String {
        format!("http://{name}:{}", self.empty_page_port)
    }

    /// Goes to `url` as if it were typed in.
    #[track_caller]
    pub fn open(&mut self, url: &str) -> Page {
        page(&self.node.call(json!(["open", url])))
    }

    /// Fills the page's only field and sends its form.
    #[track_caller]
    pub fn submit(&mut self, value: &str) -> Page {
        page(&self.node.call(json!(["submit", value])))
    }

    /// Has the page call a function of `page.js`. Returns the status that the server has answered with, and what the page has learnt.
    #[track_caller]
    pub fn act(&mut self, function: &str, url: &str, body: &[u8]) -> (u64, String) {
        let outcome = self.node.call(json!(["act", function, url, body]));
        (outcome["status"].as_u64().unwrap(), outcome["text"].as_str().unwrap().to_owned())
    }

    /// The cookies that the page's scripts can read.
    #[track_caller]
    pub fn page_cookies(&mut self) -> String {
        self.node.text(json!(["pageCookies"]))
    }
}

fn page(shown: &Value) -> Page {
    Page { url: shown["url"].as_str().unwrap().to_owned(), text: shown["text"].as_str().unwrap().to_owned() }
}
