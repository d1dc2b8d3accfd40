//! What processes have used since their start.

use super::site::{cpu, total};
use integration_tests::{Server, memory_mib};

pub struct Usage {
    pub cpu_seconds: f64,
    /// Of the largest process.
    pub peak_mib: f64,
    pub uploaded_bytes: f64,
    pub downloaded_bytes: f64,
    /// To the bucket.
    pub puts: f64,
    pub gets: f64,
}

impl Usage {
    pub fn of(servers: &[Server]) -> Self {
        let peaks = servers.iter().map(|server| memory_mib(server.pid(), "VmHWM").expect("it runs"));
        Usage {
            cpu_seconds: servers.iter().map(cpu).sum(),
            peak_mib: peaks.max().unwrap_or(0) as f64,
            uploaded_bytes: total(servers, "skald_store_s3_sent_bytes_total"),
            downloaded_bytes: total(servers, "skald_store_s3_received_bytes_total"),
            puts: servers.iter().map(|server| requests(server, "Put")).sum(),
            gets: servers.iter().map(|server| requests(server, "Get")).sum(),
        }
    }
}

/// Those whose operation begins with `kind`.
fn requests(server: &Server, kind: &str) -> f64 {
    let start = format!("skald_store_s3_requests_total{{operation=\"{kind}");
    let page = server.get("/metrics");
    let samples = page.text().lines().filter(|line| line.starts_with(&start));
    samples.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}
