//! Files that are wrong, and files that change under a running server.

use super::callers::Caller;
use super::files::{AccessFiles, KEY, access_file};
use integration_tests::{Server, until};

const RELOADED: &str = "skald_access_last_reload_successful";
const READS: &str = "{to: [user:ana], scopes: [read], tenants: [prod]}";

#[test]
fn a_wrong_file_stops_a_start_with_its_line() {
    let wrong = access_file(&["ana"], &[READS.replace("read", "look")]);
    let files = AccessFiles::new(&wrong);
    let log = Server::stopped(&files.settings()).fails();
    assert!(log.contains(&format!("access.yaml:{}:", wrong.lines().count())) && log.contains("look"), "{log}");

    files.write("access.yaml", &access_file(&["ana"], &[READS]));
    files.write("keys", &format!("{KEY}\nhunter2\n"));
    let log = Server::stopped(&files.settings()).fails();
    assert!(log.contains("keys:2") && !log.contains("hunter2") && !log.contains(KEY), "{log}");

    files.write("keys", KEY);
    std::fs::remove_file(files.path("access.yaml")).unwrap();
    let log = Server::stopped(&files.settings()).fails();
    assert!(log.contains("access.yaml"), "{log}");
}

#[test]
fn a_wrong_reload_keeps_the_last_good_file() {
    let files = AccessFiles::new(&access_file(&["ana"], &[READS]));
    let server = files.serve("");
    let (ana, bo) = (Caller::user(&server, "ana"), Caller::user(&server, "bo"));
    let statuses = || [&ana, &bo, &Caller::anonymous(&server)].map(|caller| caller.query().status);
    assert_eq!((server.metric(RELOADED), statuses()), (1.0, [200, 401, 401]));

    files.write("access.yaml", &access_file(&["bo"], &[READS]));
    until("the reload fails", || server.log().contains("access not reloaded").then_some(()));
    assert_eq!((server.metric(RELOADED), statuses()), (0.0, [200, 401, 401]));

    files.reload("access.yaml", &access_file(&["bo"], &[READS.replace("ana", "bo")]), &[&server]);
    assert_eq!((server.metric(RELOADED), statuses()), (1.0, [401, 200, 401]));

    std::fs::remove_file(files.path("access.yaml")).unwrap();
    until("the reload fails again", || (server.metric(RELOADED) == 0.0).then_some(()));
    assert_eq!(statuses(), [401, 200, 401]);
}

#[test]
fn a_tail_ends_with_its_token_or_its_grant_and_others_go_on() {
    let before = ["{to: [user:removed, user:denied, user:narrowed, user:kept], scopes: [read, write], tenants: [prod]}"];
    let after = [
        "{to: [user:kept], scopes: [read, write], tenants: [prod]}",
        "{to: [user:denied], scopes: [read], tenants: [dev]}",
        r#"{to: [user:narrowed], scopes: [read], tenants: [prod], streams: ['{app="shop"}']}"#,
    ];
    let users = ["removed", "denied", "narrowed", "kept"];
    let files = AccessFiles::new(&access_file(&users, &before));
    let server = files.serve("");
    let [removed, denied, narrowed, mut kept] = users.map(|user| Caller::user(&server, user).tail());
    server.wait_for_tails(4);

    files.write("access.yaml", &access_file(&users[1..], &after));
    assert_eq!([removed, denied, narrowed].map(|mut tail| tail.closed().0), [1008; 3]);
    assert_eq!(Caller::user(&server, "kept").push("shop", "afterwards"), 204);
    assert_eq!(kept.entries(1)[0].line, "afterwards");
}
