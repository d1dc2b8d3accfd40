//! TLS on the HTTP port.

use super::callers::{CLOSE, EVERY_APP, GROUP};
use super::files::{AccessFiles, OPERATOR, access_file, operated, token};
use integration_tests::{Answer, Client, Cluster, Server, now_ns, push_body, run_skald, start_skald, until};
use std::process::Command;

const TENANT: (&str, &str) = ("x-scope-orgid", "prod");

/// Makes `ca.crt`, and `own.crt` with `own.key`. The certificate names no address, so processes can verify each other only by name.
fn issue_certificate(files: &AccessFiles) {
    files.write("extensions", "subjectAltName=DNS:localhost,DNS:members.test\nbasicConstraints=CA:FALSE\n");
    for arguments in [
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout ca.key -out ca.crt -subj /CN=authority",
        "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=member -keyout own.key -out own.csr",
        "x509 -req -in own.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile extensions -out own.crt",
    ] {
        openssl(files, arguments);
    }
}

fn openssl(files: &AccessFiles, arguments: &str) {
    let output = Command::new("openssl").args(arguments.split(' ')).current_dir(files.path(".")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

fn push(server: &Server, line: &str) -> Answer {
    let body = push_body(&[("app", "shop")], &[(now_ns(), line)]);
    server.post("/loki/api/v1/push", &[TENANT, CLOSE, ("content-type", "application/json")], body.as_bytes())
}

#[test]
fn a_self_signed_certificate_is_trusted_for_its_names_and_replaced_without_losing_a_push() {
    let files = AccessFiles::new(&access_file::<&str>(&[], &[]));
    for name in ["own", "other"] {
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=skald -addext subjectAltName=DNS:localhost";
        openssl(&files, &format!("{request} -addext basicConstraints=CA:TRUE -keyout {name}.key -out {name}.crt"));
    }
    let [cert, key, other] = ["own.crt", "own.key", "other.crt"].map(|name| files.path(name).display().to_string());
    let tls = format!("server: {{http_tls: {{cert_file: '{cert}', key_file: '{key}'}}}}");
    let mut server = Server::stopped(&format!("{}{tls}", files.settings())).called_over_tls(&files.path("own.crt"));
    server.begin();
    let token = token(OPERATOR);
    let skald = |address: &str, ca: &str, command: &[&str]| {
        run_skald([&["--addr", address, "--ca-cert", ca, "--bearer-token", &token, "--org-id", "prod"], command].concat())
    };
    let is_trusted = |address: &str, ca: &str| skald(address, ca, &["labels"]).code == 0;
    let address = server.address();
    until("the server is ready", || is_trusted(address, &cert).then_some(()));
    assert!(!is_trusted(address, &other) && !is_trusted(&address.replace("localhost", "127.0.0.1"), &cert));

    let [both, line] = ["both.crt", "line.log"].map(|name| files.path(name).display().to_string());
    files.write("both.crt", &[&cert, &other].map(|path| std::fs::read_to_string(path).unwrap()).concat());
    let mut pushed = 0;
    let mut push = || {
        pushed += 1;
        files.write("line.log", &format!("line {pushed}\n"));
        skald(address, &both, &["push", "--label", "app=shop", &line]).ok();
    };
    // A certificate whose key has not come yet is not used.
    files.write("own.crt", &std::fs::read_to_string(&other).unwrap());
    until("half of the change is seen", || {
        push();
        server.log().contains("certificates not read").then_some(())
    });
    files.write("own.key", &std::fs::read_to_string(files.path("other.key")).unwrap());
    until("the new certificate is served", || {
        push();
        is_trusted(address, &other).then_some(())
    });
    assert_eq!(skald(address, &other, &["query", "--limit", "0", EVERY_APP]).text().lines().count(), pushed);
}

#[test]
fn a_querier_forwards_over_tls_only_to_the_name_that_it_expects() {
    let files = AccessFiles::new(&access_file::<&str>(&[], &[]));
    issue_certificate(&files);
    let [ca, cert, key] = ["ca.crt", "own.crt", "own.key"].map(|name| files.path(name).display().to_string());
    let tls = format!("server: {{http_tls: {{cert_file: '{cert}', key_file: '{key}', ca_file: '{ca}', server_name: members.test}}}}");
    let prepare = |server: Server| operated(server.called_over_tls(&files.path("ca.crt")));
    let Some(cluster) = Cluster::one_of_each(prepare, &format!("{}{tls}", files.settings())) else { return };
    let mut cluster = cluster.started();
    let querier = &mut cluster.queriers[0];

    until("a push is forwarded", || (push(querier, "first").status == 204).then_some(()));
    until("a rule is forwarded", || {
        (querier.post("/loki/api/v1/rules/shop", &[TENANT, CLOSE], GROUP.as_bytes()).status == 202).then_some(())
    });
    until("the ruler lists it", || querier.get_with("/prometheus/api/v1/rules", &[TENANT]).text().contains("sales").then_some(()));

    let token = token(OPERATOR);
    let tail =
        start_skald(["--addr", querier.address(), "--ca-cert", &ca, "--bearer-token", &token, "--org-id", "prod", "tail", EVERY_APP]);
    querier.wait_for_tails(1);
    assert_eq!(push(querier, "second").status, 204);
    until("the tail has the line", || tail.stdout().contains("second").then_some(()));
    drop(tail);

    let plain = Client::new(&querier.address().replace("https://localhost", "http://127.0.0.1"));
    assert!(!plain.call("GET", "/ready", &[], b"").is_ok_and(|answer| answer.status == 200), "it answers without TLS");

    querier.kill();
    let config = querier.path().join("skald.yaml");
    std::fs::write(&config, std::fs::read_to_string(&config).unwrap().replace("members.test", "other.test")).unwrap();
    querier.restart();
    until("the distributor's certificate is refused", || {
        let answer = push(querier, "third");
        assert_eq!(answer.status, 503, "{}", answer.text());
        answer.text().contains("certificate").then_some(())
    });
}
