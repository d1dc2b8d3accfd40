//! A running cluster is closed, and its secrets are rotated, under load.

use super::callers::Caller;
use super::files::{AccessFiles, KEY, access_file, operated, token};
use integration_tests::ledger::{Ledger, WRITERS};
use integration_tests::{Cluster, GENEROUS, Server, token_hash, until};
use serde_json::json;

const NEW_KEY: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const OF_ALL: &str = "{to: [anonymous, user:load], scopes: [read, write]}";
const OF_LOAD: &str = "{to: [user:load], scopes: [read, write]}";

/// Ends the load on drop, also when the test fails.
struct Load<'a>(&'a Ledger);

impl Load<'_> {
    /// Waits until more pushes were acknowledged and more queries answered in full than can have been under way.
    #[track_caller]
    fn goes_on(&self) {
        let (lines, whole) = (self.0.lines(), self.0.answers().whole);
        until("the load goes on", || (self.0.lines() > lines + 30 && self.0.answers().whole > whole + 1).then_some(()));
    }
}

impl Drop for Load<'_> {
    fn drop(&mut self) {
        self.0.end_watching();
        self.0.end_writing();
    }
}

#[test]
fn closing_a_cluster_and_rotating_its_key_and_a_token_refuse_nothing_and_lose_nothing() {
    let files = AccessFiles::new(&access_file(&["load"], &[OF_ALL]));
    let settings = format!("auth_enabled: false\nruntime_config: {{period: 1s}}\n{GENEROUS}");
    let Some(mut cluster) = Cluster::prepared(|server| operated(server.on_one_port()), &settings) else { return };
    cluster.distributors.truncate(1);
    cluster.queriers.truncate(1);
    let mut cluster = cluster.started();
    let (distributor, querier) = ([cluster.distributors[0].address().to_owned()], cluster.queriers[0].address().to_owned());

    let ledger = Ledger::default();
    std::thread::scope(|scope| {
        let (load, ledger, distributor, querier) = (Load(&ledger), &ledger, &distributor, &querier);
        for writer in 0..WRITERS {
            scope.spawn(move || ledger.write(writer, distributor));
        }
        scope.spawn(move || ledger.watch(querier));
        load.goes_on();

        let path = |name: &str| files.path(name).display().to_string();
        roll_out(&mut cluster, &format!("access:\n  key_file: '{}'\n", path("keys")), &load);
        roll_out(&mut cluster, &format!("  file: '{}'\n  audit_file: '{}'\n", path("access.yaml"), path("audit.log")), &load);

        let members: Vec<&Server> = cluster.ingesters.iter().chain(&cluster.distributors).chain(&cluster.queriers).collect();
        let reload = |name: &str, text: &str| {
            files.reload(name, text, &members);
            load.goes_on();
        };
        let use_token = |name: &str| {
            ledger.use_token(&token(name));
            load.goes_on();
        };
        use_token("load");
        let closed = access_file(&["load"], &[OF_LOAD]);
        reload("access.yaml", &closed);

        for keys in [format!("{KEY}\n{NEW_KEY}"), format!("{NEW_KEY}\n{KEY}"), NEW_KEY.to_owned()] {
            reload("keys", &keys);
        }

        let (old, new) = (token_hash(&token("load")), token_hash(&token("rotated")));
        reload("access.yaml", &closed.replace(&old, &format!("{old}', '{new}")));
        use_token("rotated");
        reload("access.yaml", &closed.replace(&old, &new));
    });

    until("every line is found", || ledger.is_whole(&querier).then_some(()));
    assert_eq!(ledger.broken(), Vec::<String>::new());
    let refusals: Vec<_> = files.audit().into_iter().filter(|record| record["audit"] == "refusal").collect();
    assert!(refusals.is_empty(), "{refusals:?}");

    assert_eq!(Caller::anonymous(&cluster.distributors[0]).push("shop", "too late"), 401);
    assert_eq!(Caller::user(&cluster.queriers[0], "load").query().status, 401);
    files.audited(&json!({"audit": "refusal", "route": "POST /loki/api/v1/push"}));
}

/// Appends `settings` to the configuration of one process after the other, and restarts it. Ingesters come first, so that they are
/// called by processes that lack the settings.
fn roll_out(cluster: &mut Cluster, settings: &str, load: &Load<'_>) {
    let restart = |server: &mut Server| {
        assert!(server.terminate().success());
        let config = server.path().join("skald.yaml");
        std::fs::write(&config, std::fs::read_to_string(&config).unwrap() + settings).unwrap();
        server.restart();
    };
    for number in 0..cluster.ingesters.len() {
        restart(&mut cluster.ingesters[number]);
        cluster.wait_until_whole();
    }
    load.goes_on();
    restart(&mut cluster.distributors[0]);
    restart(&mut cluster.queriers[0]);
    load.goes_on();
}
