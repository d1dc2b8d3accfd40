use super::Args;
use super::corpus::Corpus;
use super::questions::{Kind, Question};
use integration_tests::{Client, Cluster, cpu_seconds, files_below, form, memory_mib};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// Connections that push at a time.
const CONNECTIONS: usize = 4;
/// Times that a process is asked whether it is ready, and the time between.
const TRIES: u32 = 100;
const PAUSE: Duration = Duration::from_millis(100);
/// A process rests when it takes no more processor time than this in so long.
const RESTING_CPU_SECONDS: f64 = 0.03;
const REST: Duration = Duration::from_secs(2);

/// A server, whose processes end with the value.
pub struct Server {
    pub name: &'static str,
    processes: Processes,
    pushes: Client,
    questions: Client,
    push: &'static str,
}

enum Processes {
    One { command: Box<Command>, child: Child, data: PathBuf },
    Cluster(Box<Cluster>),
}

/// What the load cost.
pub struct Load {
    pub megabytes_per_second: f64,
    pub cpu_per_gigabyte: f64,
    /// The median, and what 99 % do not reach.
    pub push_ms: [f64; 2],
    /// Most memory that each process had, with its name where there are several.
    pub peaks: Vec<String>,
}

impl Server {
    pub fn skald(args: &Args, data: &Path) -> Result<Self, Box<dyn Error>> {
        let mut command = Command::new(&args.skald);
        command.arg("serve").arg("--config").arg(&args.config).arg("--data-dir").arg(data);
        command.arg(format!("--http-listen=127.0.0.1:{}", args.port)).arg("--grpc-listen=127.0.0.1:0");
        Self::start("Skald", command, args.port, data, "/ready", "/loki/api/v1/push")
    }

    pub fn victoria_logs(program: &Path, port: u16, data: &Path) -> Result<Self, Box<dyn Error>> {
        let mut command = Command::new(program);
        command.arg(format!("-storageDataPath={}", data.display())).arg(format!("-httpListenAddr=127.0.0.1:{port}"));
        command.arg("-search.maxQueryDuration=10m");
        Self::start("VictoriaLogs", command, port, data, "/health", "/insert/loki/api/v1/push")
    }

    fn start(
        name: &'static str,
        mut command: Command,
        port: u16,
        data: &Path,
        ready: &str,
        push: &'static str,
    ) -> Result<Self, Box<dyn Error>> {
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().map_err(|error| format!("start {name}: {error}"))?;
        let client = Client::without_limit(&format!("http://127.0.0.1:{port}"));
        let processes = Processes::One { command: Box::new(command), child, data: data.to_owned() };
        let mut server = Server { name, processes, questions: client.clone(), pushes: client, push };
        server.wait_until(ready)?;
        Ok(server)
    }

    fn wait_until(&mut self, ready: &str) -> Result<(), Box<dyn Error>> {
        let name = self.name;
        for _ in 0..TRIES {
            if let Processes::One { child, .. } = &mut self.processes
                && let Some(status) = child.try_wait()?
            {
                return Err(format!("{name} ended with {status}").into());
            }
            if self.questions.call("GET", ready, &[], b"").is_ok_and(|answer| answer.status == 200) {
                return Ok(());
            }
            std::thread::sleep(PAUSE);
        }
        Err(format!("{name} does not get ready").into())
    }

    /// A cluster, all of whose pushes go to one distributor and questions to one querier.
    pub fn cluster(settings: &str) -> Result<Self, Box<dyn Error>> {
        let cluster = Cluster::start(settings).ok_or("there is no etcd here")?;
        let client = |server: &integration_tests::Server| Client::without_limit(server.address());
        let (pushes, questions) = (client(&cluster.distributors[0]), client(&cluster.queriers[0]));
        Ok(Server {
            name: "Skald, cluster",
            processes: Processes::Cluster(Box::new(cluster)),
            pushes,
            questions,
            push: "/loki/api/v1/push",
        })
    }

    /// Empty unless this is a cluster.
    pub fn queriers(&mut self) -> &mut [integration_tests::Server] {
        match &mut self.processes {
            Processes::One { .. } => &mut [],
            Processes::Cluster(cluster) => &mut cluster.queriers,
        }
    }

    /// Names and numbers of all processes.
    fn processes(&self) -> Vec<(String, u32)> {
        match &self.processes {
            Processes::One { child, .. } => vec![(String::new(), child.id())],
            Processes::Cluster(cluster) => cluster.all().map(|server| (format!("{} ", server.name()), server.pid())).collect(),
        }
    }

    pub fn cpu_seconds(&self) -> Result<f64, Box<dyn Error>> {
        self.processes().iter().map(|(_, pid)| cpu_seconds(*pid)).sum()
    }

    /// Bytes on the disk; not known of a cluster, whose bucket holds what is merged and what it was merged from.
    pub fn stored(&self) -> std::io::Result<Option<u64>> {
        match &self.processes {
            Processes::One { data, .. } => bytes_of(files_below(data)).map(Some),
            Processes::Cluster(_) => Ok(None),
        }
    }

    /// Has all that memory holds stored. VictoriaLogs does so by itself, and has another path for it.
    fn flush(&self) -> Result<(), Box<dyn Error>> {
        if let Processes::Cluster(cluster) = &self.processes {
            cluster.ingesters.iter().for_each(integration_tests::Server::flush);
            return Ok(());
        }
        self.pushes.call("POST", "/flush", &[], b"")?;
        self.pushes.call("GET", "/internal/force_flush", &[], b"")?;
        Ok(())
    }

    fn is_skald(&self) -> bool {
        self.push.starts_with("/loki")
    }

    /// Starts Skald's compactor again, which merges at once, and waits until it rests; what that cost.
    pub fn merge(&mut self, corpus: &Corpus) -> Result<Option<String>, Box<dyn Error>> {
        if !self.is_skald() {
            return Ok(None);
        }
        let pid = match &mut self.processes {
            Processes::One { command, child, .. } => {
                // An orderly stop finishes the flush.
                Command::new("kill").arg(child.id().to_string()).status().and_then(|_| child.wait())?;
                *child = command.spawn()?;
                child.id()
            }
            Processes::Cluster(cluster) => {
                cluster.compactor.kill();
                cluster.compactor.restart();
                cluster.compactor.pid()
            }
        };
        self.wait_until("/ready")?;
        let mut cpu = f64::MIN;
        while cpu_seconds(pid)? - cpu > RESTING_CPU_SECONDS {
            cpu = cpu_seconds(pid)?;
            std::thread::sleep(REST);
        }
        let raw = corpus.line_bytes as f64;
        let cost = format!("{:.1} CPU seconds per GB of lines, peak RSS {} MiB", cpu / (raw / 1e9), memory_mib(pid, "VmHWM")?);
        match &mut self.processes {
            Processes::One { data, .. } => {
                // What was merged stays for a while.
                let live = files_below(data).into_iter().filter(|file| !file.parent().is_some_and(|folder| folder.ends_with("incoming")));
                let merged = live.clone().filter(|file| file.parent().is_some_and(|folder| folder.ends_with("merged"))).count();
                Ok(Some(format!("{cost}, merged into {merged} objects, bytes of lines ÷ bytes stored {:.2}", raw / bytes_of(live)? as f64)))
            }
            Processes::Cluster(cluster) => {
                // So that they list the bucket now.
                for querier in &mut cluster.queriers {
                    querier.terminate();
                    querier.restart();
                }
                self.questions = Client::without_limit(cluster.queriers[0].address());
                Ok(Some(cost))
            }
        }
    }

    pub fn load(&self, corpus: &Corpus, args: &Args) -> Result<Load, Box<dyn Error>> {
        let (begun, before, next) = (Instant::now(), self.cpu_seconds()?, AtomicUsize::new(0));
        let push = || -> Result<Vec<f64>, String> {
            let mut took = Vec::new();
            while let Some(body) = corpus.pushes.get(next.fetch_add(1, Ordering::Relaxed)) {
                let begun = Instant::now();
                let answer = self.pushes.call("POST", self.push, &[("content-type", "application/x-protobuf")], body);
                let answer = answer.map_err(|error| error.to_string())?;
                if answer.status >= 300 {
                    return Err(format!("{} refused a push with {}: {}", self.name, answer.status, String::from_utf8_lossy(&answer.body)));
                }
                took.push(begun.elapsed().as_secs_f64() * 1e3);
            }
            Ok(took)
        };
        let pushed: Result<Vec<Vec<f64>>, String> = std::thread::scope(|scope| {
            let pushing: Vec<_> = (0..CONNECTIONS).map(|_| scope.spawn(push)).collect();
            pushing.into_iter().map(|one| one.join().map_err(|_| "a push panicked".to_owned())?).collect()
        });
        let took = begun.elapsed().as_secs_f64();
        let mut pushes = pushed?.concat();
        pushes.sort_by(f64::total_cmp);
        if !args.unflushed {
            self.flush()?;
        }
        let line_bytes = corpus.line_bytes as f64;
        let processes = self.processes();
        let peaks = processes.iter().map(|(name, pid)| Ok(format!("{name}{}", memory_mib(*pid, "VmHWM")?)));
        Ok(Load {
            megabytes_per_second: line_bytes / 1e6 / took,
            cpu_per_gigabyte: (self.cpu_seconds()? - before) / (line_bytes / 1e9),
            push_ms: [pushes.len() / 2, pushes.len() * 99 / 100].map(|at| pushes[at]),
            peaks: peaks.collect::<Result<_, Box<dyn Error>>>()?,
        })
    }

    /// The time until the last byte of the answer, and what is in it.
    pub fn ask(&self, question: &Question, corpus: &Corpus) -> Result<Option<(Duration, String)>, Box<dyn Error>> {
        let (start, end) = (corpus.start.to_string(), (corpus.end + 1).to_string());
        let is_skald = self.is_skald();
        let path = match (is_skald, question.kind) {
            (true, Kind::Values) => format!("/loki/api/v1/label/{}/values?{}", question.logql, form(&[("start", &start), ("end", &end)])),
            (true, Kind::Instant) => format!("/loki/api/v1/query?{}", form(&[("query", &question.logql), ("time", &end)])),
            (true, Kind::Lines | Kind::Minutes) => {
                let params = [("query", question.logql.as_str()), ("start", &start), ("end", &end), ("step", "60s"), ("limit", "100")];
                format!("/loki/api/v1/query_range?{}", form(&params))
            }
            (false, kind) => {
                let Some(logsql) = &question.logsql else { return Ok(None) };
                let mut params = vec![("query", logsql.as_str()), ("start", &start), ("end", &end)];
                params.extend((kind == Kind::Lines).then_some(("limit", "100")));
                format!("/select/logsql/query?{}", form(&params))
            }
        };
        let begun = Instant::now();
        let answer = self.questions.call("GET", &path, &[("cache-control", "no-cache"), ("accept-encoding", "identity")], b"")?;
        let took = begun.elapsed();
        if answer.status != 200 {
            // A large corpus passes some limits. The other questions are still worth their time.
            eprintln!("{}: {} answered {}: {}", question.name, self.name, answer.status, answer.text());
            return Ok(None);
        }
        let found = if is_skald { entries(&answer.json()["data"]) } else { answer.text().lines().count() };
        Ok(Some((took, found.to_string())))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Processes::One { child, .. } = &mut self.processes {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// Lines, series or values in an answer.
fn entries(data: &serde_json::Value) -> usize {
    let len = |value: &serde_json::Value| value.as_array().map_or(0, Vec::len);
    match data["result"].as_array() {
        Some(streams) if data["resultType"] == "streams" => streams.iter().map(|stream| len(&stream["values"])).sum(),
        Some(series) => series.len(),
        None => len(data),
    }
}

fn bytes_of(files: impl IntoIterator<Item = PathBuf>) -> std::io::Result<u64> {
    files.into_iter().map(|file| Ok(file.metadata()?.len())).sum()
}
