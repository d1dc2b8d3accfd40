use std::net::TcpListener;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Ports below the ephemeral range, so that no outgoing connection takes one while its server is down.
const PORTS: std::ops::Range<u16> = 23_000..30_000;

/// Listens on a loopback port that stays free while its server is down.
pub(crate) fn listen() -> TcpListener {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    let count = usize::from(PORTS.end - PORTS.start);
    let ports =
        (0..count).map(|_| PORTS.start + ((NEXT.fetch_add(1, Ordering::Relaxed) + std::process::id() as usize * 16) % count) as u16);
    ports.filter_map(|port| TcpListener::bind(("127.0.0.1", port)).ok()).next().unwrap()
}

/// Such a port, for a server that is yet to be started.
pub fn free_port() -> u16 {
    listen().local_addr().unwrap().port()
}
