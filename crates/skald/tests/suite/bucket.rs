//! Tests the settings for reaching a bucket. The metadata service, proxy and bucket are on loopback.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
#![allow(clippy::disallowed_methods, reason = "these are real processes and sockets")]

use skald_testkit::S3Server;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::ffi::OsStrExt;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

/// Only a server that hangs takes that long.
const HANGS: Duration = Duration::from_secs(100);

/// A server that responds with the result of `answer`, which gets the request line and headers.
fn serve(mut answer: impl FnMut(&str) -> (&'static str, String) + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut head = String::new();
            let lines = BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(|line| head += &(line + "\n"));
            let (status, body) = answer(&head);
            // Only the metadata service's client reads this header.
            let lifetime = "x-aws-ec2-metadata-token-ttl-seconds: 600";
            let _ = write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\n{lifetime}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        }
    });
    address
}

/// A server that refuses everything, and the heads of the requests that it gets.
fn refuse() -> (SocketAddr, Receiver<String>) {
    let (seen, requests) = channel();
    let address = serve(move |head| {
        let _ = seen.send(head.to_owned());
        ("503 Service Unavailable", String::new())
    });
    (address, requests)
}

/// `skald serve` with a bucket, in its own directory, until dropped.
struct Server {
    process: Child,
    _dir: tempfile::TempDir,
}

impl Server {
    fn start(environment: &[(&str, String)]) -> Self {
        Self::with_config("{}", environment)
    }

    fn with_config(config: &str, environment: &[(&str, String)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("skald.yaml");
        std::fs::write(&file, config).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_skald"));
        command.args(["serve", "--storage", "s3://logs/x", "--http-listen", "127.0.0.1:0", "--grpc-listen", "127.0.0.1:0", "--data-dir"]);
        command.arg(dir.path().join("data")).arg("--config").arg(file).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        command.env_clear().envs(environment.iter().map(|(name, value)| (name, value)));
        Server { process: command.spawn().unwrap(), _dir: dir }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn a_metadata_service_that_gives_credentials_late_is_waited_for() {
    let mut is_up = false;
    let machine = serve(move |head| match head {
        _ if head.contains("/latest/api/token") => ("200 OK", "token".to_owned()),
        // The instance has no role yet at the first request.
        _ if !std::mem::replace(&mut is_up, true) => ("404 Not Found", String::new()),
        _ if head.contains("/role ") => {
            let keys = r#""AccessKeyId":"LATEKEY","SecretAccessKey":"secret","Token":"token""#;
            let times = r#""LastUpdated":"2026-01-01T00:00:00Z","Expiration":"2099-01-01T00:00:00Z""#;
            ("200 OK", format!(r#"{{"Code":"Success","Type":"AWS-HMAC",{keys},{times}}}"#))
        }
        _ => ("200 OK", "role".to_owned()),
    });
    let (bucket, requests) = refuse();
    let _server = Server::start(&[
        ("AWS_REGION", "eu-test-1".to_owned()),
        ("AWS_ENDPOINT_URL_S3", format!("http://{bucket}")),
        ("AWS_EC2_METADATA_SERVICE_ENDPOINT", format!("http://{machine}")),
    ]);
    assert!(requests.recv_timeout(HANGS).unwrap().contains("LATEKEY"));
}

#[test]
fn a_metadata_service_that_does_not_tell_the_region_yet_is_asked_again() {
    let (machine, _requests) = refuse();
    let mut server = Server::start(&[("AWS_EC2_METADATA_SERVICE_ENDPOINT", format!("http://{machine}"))]);
    let log = BufReader::new(server.process.stderr.take().unwrap());
    let mut lines = log.lines().map_while(Result::ok).filter(|line| line.contains("no region for the bucket"));
    assert!(lines.next().unwrap().contains("trying again"));
}

#[test]
fn a_metadata_service_that_is_turned_off_is_not_asked() {
    let ((machine, requests), (bucket, _)) = (refuse(), refuse());
    let metadata = ("AWS_EC2_METADATA_SERVICE_ENDPOINT", format!("http://{machine}"));
    let endpoint = ("AWS_ENDPOINT_URL_S3", format!("http://{bucket}"));
    for (environment, want) in
        [(vec![metadata.clone()], "no region for the bucket"), (vec![metadata, endpoint], "no credentials: set AWS_")]
    {
        let mut server = Server::with_config("storage: {metadata_service: false}", &environment);
        let mut log = String::new();
        server.process.stderr.take().unwrap().read_to_string(&mut log).unwrap();
        assert!(log.contains(want) && !log.contains("trying again"), "{log}");
    }
    assert!(requests.try_recv().is_err());
}

#[test]
fn a_server_behind_tls_is_reached_by_the_proxy_that_the_environment_names() {
    let (proxy, requests) = refuse();
    let bucket = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = bucket.local_addr().unwrap();
    let environment = |more: &[(&'static str, String)]| {
        let keys = [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret"), ("AWS_EC2_METADATA_DISABLED", "true")];
        let mut all: Vec<_> = keys.map(|(name, value)| (name, value.to_owned())).into();
        all.extend([("AWS_ENDPOINT_URL", format!("https://{address}")), ("HTTPS_PROXY", format!("http://{proxy}"))]);
        all.extend_from_slice(more);
        all
    };
    let server = Server::start(&environment(&[]));
    let request = requests.recv_timeout(HANGS).unwrap();
    assert!(request.starts_with(&format!("CONNECT {address} ")), "{request}");
    drop(server);

    let _server = Server::start(&environment(&[("NO_PROXY", "127.0.0.1".to_owned())]));
    let (mut direct, _) = bucket.accept().unwrap();
    let mut first = [0];
    direct.read_exact(&mut first).unwrap();
    assert_eq!(first, [22], "a TLS handshake");
}

#[test]
fn bodies_have_no_checksum_for_a_server_that_is_said_to_know_none() {
    let put = |more: &[(&'static str, &str)]| {
        let (bucket, requests) = refuse();
        let keys = [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret"), ("AWS_EC2_METADATA_DISABLED", "true")];
        let mut all: Vec<_> = keys.iter().chain(more).map(|(name, value)| (*name, (*value).to_owned())).collect();
        all.push(("AWS_ENDPOINT_URL", format!("http://{bucket}")));
        let _server = Server::start(&all);
        let first = requests.recv_timeout(HANGS).unwrap();
        assert!(first.starts_with("PUT /logs/x/"), "{first}");
        first
    };
    assert!(put(&[]).contains("x-amz-checksum-crc32"));
    let without = put(&[("AWS_REQUEST_CHECKSUM_CALCULATION", "when_required")]);
    assert!(!without.contains("x-amz-checksum"), "{without}");
}

/// The exit code and all output of `skald fsck`, which asks no metadata service.
fn fsck(url: &str, environment: &[(&str, &[u8])]) -> (Option<i32>, String) {
    let (dir, mut command) = (tempfile::tempdir().unwrap(), Command::new(env!("CARGO_BIN_EXE_skald")));
    command.args(["fsck", "--storage", url]).current_dir(&dir).env_clear().env("SKALD_STORAGE__METADATA_SERVICE", "false");
    command.env("AWS_ACCESS_KEY_ID", S3Server::ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", S3Server::SECRET_KEY);
    let output = command.envs(environment.iter().map(|(name, value)| (name, OsStr::from_bytes(value)))).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_variable_that_is_not_utf8_is_ignored_or_named() {
    let bucket = format!("http://{}", serve(|_| ("403 Forbidden", String::new())));
    let endpoints = ["AWS_ENDPOINT_URL", "STORAGE_EMULATOR_HOST", "SKALD_STORAGE__AZURE__ENDPOINT"].map(|name| (name, bucket.as_bytes()));
    let others: [(&str, &[u8]); 3] = [("AZURE_STORAGE_ACCOUNT", b"logs"), ("AZURE_STORAGE_KEY", b"a2V5"), ("ODD", b"S3CRET\xff")];
    for (url, want) in [("s3://logs/x", "access denied"), ("az://logs/x", "access denied"), ("gs://logs/x", "\"ODD\" is not UTF-8")] {
        let (code, text) = fsck(url, &[endpoints, others].concat());
        assert!(code == Some(1) && text.contains(want) && !text.contains("S3CRET"), "{url}: {text}");
    }
}

#[test]
fn fsck_says_each_time_that_nothing_is_stored_under_a_prefix() {
    let server = S3Server::start();
    server.create_bucket("logs");
    for _ in 0..2 {
        let (code, text) = fsck("s3://logs/typo", &[("AWS_ENDPOINT_URL", server.endpoint().as_bytes())]);
        assert!(code == Some(0) && text.starts_with("nothing is stored under s3://logs/typo"), "{text}");
    }
    let (_, text) = fsck("s3://logs", &[("AWS_ENDPOINT_URL", server.endpoint().as_bytes())]);
    assert!(text.contains("checked ") && !text.contains("nothing is stored"), "{text}");
}
