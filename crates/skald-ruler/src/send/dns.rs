//! SRV lookups at the name servers of `/etc/resolv.conf`. They use TCP, so no answer is truncated.

use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};
use skald_model::seam::{Seams, run_blocking};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const RESOLV_CONF: &str = "/etc/resolv.conf";
const TIMEOUT: Duration = Duration::from_secs(3);

/// Hosts and ports.
pub(super) type Servers = BTreeSet<(String, u16)>;
type Error = Box<dyn std::error::Error + Send + Sync>;

/// Resolves an SRV name to at least one server.
pub(super) async fn srv(name: &str, seams: &Seams) -> Result<Servers, Error> {
    let disk = seams.disk.clone();
    let conf = run_blocking(seams.spawner.as_ref(), move || disk.read(Path::new(RESOLV_CONF))).await?;
    let conf = String::from_utf8_lossy(&conf.map_err(|error| format!("read {RESOLV_CONF}: {error}"))?).into_owned();
    let servers: Vec<SocketAddr> = values(&conf, "nameserver").filter_map(|ip| Some(SocketAddr::new(ip.parse().ok()?, 53))).collect();
    let mut why: Error = "no SRV records".into();
    for name in candidates(name, &conf) {
        for server in &servers {
            let answer = tokio::select! {
                biased;
                answer = ask(*server, &name, seams) => answer,
                () = seams.clock.sleep(TIMEOUT) => Err("no answer in time".into()),
            };
            match answer {
                Ok(found) if found.is_empty() => break,
                Ok(found) => return Ok(found),
                Err(error) => why = format!("name server {server} (TCP): {error}").into(),
            }
        }
    }
    Err(why)
}

fn values<'a>(conf: &'a str, key: &'a str) -> impl Iterator<Item = &'a str> {
    let lines = conf.lines().filter_map(|line| line.split(['#', ';']).next()).map(str::split_whitespace);
    lines.filter_map(move |mut words| (words.next() == Some(key)).then_some(words)).flatten()
}

/// The name as it is and in each search domain, in the order that `ndots` asks for.
fn candidates(name: &str, conf: &str) -> Vec<String> {
    if let Some(absolute) = name.strip_suffix('.') {
        return vec![absolute.to_owned()];
    }
    let ndots = values(conf, "options").find_map(|option| option.strip_prefix("ndots:")?.parse().ok()).unwrap_or(1);
    let mut names: Vec<String> = values(conf, "search").chain(values(conf, "domain")).map(|domain| format!("{name}.{domain}")).collect();
    names.insert(if name.matches('.').count() >= ndots { 0 } else { names.len() }, name.to_owned());
    names
}

async fn ask(server: SocketAddr, name: &str, seams: &Seams) -> Result<Servers, Error> {
    let mut query = Packet::new_query(seams.random.next_u64() as u16);
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    query.questions.push(Question::new(Name::new(name)?, TYPE::SRV.into(), CLASS::IN.into(), false));
    let query = query.build_bytes_vec()?;
    let mut connection = seams.network.connect(&server.to_string()).await?;
    connection.write_all(&[&(query.len() as u16).to_be_bytes()[..], &query].concat()).await?;
    let mut reply = vec![0; usize::from(connection.read_u16().await?)];
    connection.read_exact(&mut reply).await?;
    let reply = Packet::parse(&reply)?;
    if !matches!(reply.rcode(), RCODE::NoError | RCODE::NameError) {
        return Err(format!("{:?}", reply.rcode()).into());
    }
    let found = reply.answers.iter().filter_map(|answer| match &answer.rdata {
        RData::SRV(srv) => Some((srv.target.to_string(), srv.port)),
        _ => None,
    });
    Ok(found.filter(|(host, _)| !host.is_empty()).collect())
}
