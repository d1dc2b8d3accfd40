"""Makes data.tar.gz, agent.tar.gz and answers.jsonl here: make.py FOLDER, where `skald` and `skald-agent` of the release are."""

import json
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

HERE = Path(__file__).parent
BINARIES = Path(sys.argv[1])
DAYS = [datetime(2026, 1, day, tzinfo=UTC) for day in (13, 14, 15)]
REMOVED = datetime(2025, 6, 1, tzinfo=UTC)
GENERATIONS = 4


def until(done: Callable[[], object]) -> None:
    for _ in range(600):
        if done():
            return
        time.sleep(0.1)
    raise TimeoutError(done)


class Process:
    """A process that logs its address; killed at the end."""

    def __init__(self, folder: Path, name: str, *arguments: str) -> None:
        log = folder / f"{name}.log"
        with log.open("w") as stderr:
            self.child = subprocess.Popen([BINARIES.resolve() / name, *arguments], cwd=folder, stderr=stderr)
        until(lambda: "msg=listening" in log.read_text())
        self.base = "http://" + re.search(r"http=(\S+)", log.read_text())[1]

    def __enter__(self) -> "Process":
        return self

    def __exit__(self, *_: object) -> None:
        self.child.send_signal(signal.SIGKILL)
        self.child.wait()

    def call(self, path: str, tenant: str = "", body: bytes | None = None) -> tuple[int, str]:
        headers = {"X-Scope-OrgID": tenant, "Content-Type": "application/json"} if tenant else {}
        try:
            with urllib.request.urlopen(urllib.request.Request(self.base + path, body, headers)) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def metric(self, name: str) -> float:
        return sum(float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", self.call("/metrics")[1], re.M))


def serve(folder: Path, config: str) -> Process:
    (folder / "skald.yaml").write_text(config)
    listen = ["--http-listen=127.0.0.1:0", "--grpc-listen=127.0.0.1:0"]
    server = Process(folder, "skald", "serve", "--config=skald.yaml", "--data-dir=data", *listen)
    until(lambda: server.call("/ready")[0] == 200)
    return server


def streams(day: datetime, generation: int) -> list[dict]:
    """Entries of one day. Those of a generation lie between those of the others, and some are in all of them."""
    chance = random.Random(f"{day} {generation}")
    levels = ["info", "info", "info", "warn", "error"]

    def entry(i: int, source: random.Random, line: Callable[[random.Random, int], str], traced: bool) -> list:
        at = int((day + timedelta(seconds=200 * i)).timestamp()) * 10**9 + 1000 * generation * (source is chance)
        return [str(at), line(source, i)] + ([{"trace_id": f"{source.getrandbits(128):032x}", "zone": "abc"[i % 3]}] if traced else [])

    def logfmt(source: random.Random, i: int) -> str:
        status = source.choice([200, 200, 200, 404, 503])
        return f"level={source.choice(levels)} method=GET path=/orders/{source.randrange(10**6)} status={status} duration={source.randrange(900)}ms n={i}"

    def in_json(source: random.Random, i: int) -> str:
        user = {"id": source.randrange(50), "name": source.choice(["ada", "björn", "chloë"])}
        return json.dumps({"level": source.choice(levels), "msg": f"order {i} placed", "amount": source.randrange(10**4) / 100, "user": user})

    rows = range(0, 432, 2)
    found = [({"app": "web", "env": "prod", "pod": f"web-{pod}"}, [entry(i, chance, logfmt, True) for i in rows]) for pod in range(2)]
    found += [({"app": "orders", "env": "prod"}, [entry(i, chance, in_json, False) for i in rows])]
    found += [({"app": "retry", "env": "test"}, [entry(i, random.Random(i), logfmt, True) for i in rows])]
    return [{"stream": labels, "values": values} for labels, values in found]


def push(server: Process, days: list[datetime], generation: int) -> None:
    for tenant in ("shop", "bank"):
        for day in days:
            body = json.dumps({"streams": streams(day, generation)[:: 1 if tenant == "shop" else 2]}).encode()
            assert server.call("/loki/api/v1/push", tenant, body)[0] == 204


def make_data(folder: Path) -> None:
    kept = (datetime.now(UTC) - DAYS[0]).days + 30
    limits = f"  out_of_order_time_window: 10000d\n  max_query_length: 0\n  retention_period: {kept}d\n"
    compactor = "compactor: {compaction_interval: 1s, index_min_objects: 2}\n"
    with serve(folder, (HERE / "skald.yaml").read_text() + limits + compactor) as server:
        for generation in range(GENERATIONS):
            push(server, [REMOVED, *DAYS] if generation == 0 else DAYS, generation)
            server.call("/flush", body=b"")
            until(lambda: not list(folder.glob("data/wal/*/*.wal")) and not server.metric("skald_ingester_sealed_generations"))
        objects = folder / "data/objects"
        until(lambda: len(list(objects.glob("*/2026-*/index/*"))) >= 6 and not list(objects.glob("*/2025-*/*/*")))
        push(server, DAYS[-1:], GENERATIONS)


def questions() -> list[tuple[str, str, dict[str, str]]]:
    first, last = (f"{day.timestamp():.0f}" for day in (DAYS[0], DAYS[-1] + timedelta(days=1)))
    whole, noon = {"start": first, "end": last}, {"start": str(int(first) + 30000), "end": str(int(first) + 50000)}
    removed = {"start": f"{REMOVED.timestamp():.0f}", "end": f"{(REMOVED + timedelta(days=1)).timestamp():.0f}"}
    trace = streams(DAYS[1], 2)[0]["values"][7][2]["trace_id"]

    def query(text: str, **more: str) -> tuple[str, dict[str, str]]:
        return "query_range", {"query": text, **whole, "limit": "20", **more}

    asked = [
        query('{app="web"}'),
        query('{app=~".+"}', direction="forward", **noon),
        query('{env="prod"} |= "status=503" != "level=info"'),
        query(f'{{app="web"}} | trace_id="{trace}"'),
        query('{app="web"} | trace_id="0123456789abcdef0123456789abcdef"'),
        query('{app="orders"} | json | user_name="björn" | amount > 90 | line_format "{{.msg}}"'),
        query('{app="retry"}', direction="forward", **noon),
        query('sum by (app, detected_level) (count_over_time({env=~".+"}[6h]))', step="6h"),
        query('sum by (status) (rate({app="web"} | logfmt | zone="b" [12h]))', step="12h"),
        query('quantile_over_time(0.9, {app="web"} | logfmt | unwrap duration(duration) [1d]) by (pod)', step="1d"),
        query('sum by (user_id) (sum_over_time({app="orders"} | json | unwrap amount [1d])) > 200', step="1d"),
        query('sum(bytes_over_time({app="orders"}[8h]))', step="8h"),
        query('{app=~".+"}', **removed),
        ("query", {"query": 'topk(3, sum by (pod, level) (count_over_time({app="web"} | logfmt [3d])))', "time": last}),
        ("query", {"query": 'sum by (app) (count_over_time({env="test"}[3d]))', "time": last}),
        ("labels", whole),
        ("label/app/values", {**whole, "query": '{env="prod"}'}),
        ("label/app/values", removed),
        ("series", {**whole, "match[]": '{app=~"web|retry"}'}),
        ("index/volume", {**whole, "query": '{env="prod"}', "targetLabels": "app"}),
        ("index/volume_range", {**whole, "query": '{app="web"}', "step": "1d"}),
        ("index/stats", {**whole, "query": '{app="orders"}'}),
        ("detected_labels", whole),
        ("detected_fields", {**whole, "query": '{app="orders"}', "line_limit": "5000"}),
    ]
    return [(tenant, path, params) for path, params in asked for tenant in ("shop", "bank")]


def record_answers(folder: Path) -> None:
    with serve(folder, (HERE / "skald.yaml").read_text()) as server, (HERE / "answers.jsonl").open("w") as out:
        for tenant, path, params in questions():
            path = f"/loki/api/v1/{path}"
            status, text = server.call(f"{path}?{urllib.parse.urlencode(params)}", tenant)
            body = json.loads(text)
            assert status == 200 and "warnings" not in body, text
            if isinstance(body.get("data"), dict):
                body["data"].pop("stats", None)
            vector = {"tenant": tenant, "path": path, "params": params, "expect": {"status": status, "body_json": body}}
            print(json.dumps(vector, ensure_ascii=False, separators=(",", ":")), file=out)


class Sink(ThreadingHTTPServer):
    """A server that takes a number of pushes and refuses the rest."""

    def __init__(self, takes: int) -> None:
        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                self.rfile.read(int(self.headers["content-length"]))
                sink.left -= 1
                self.send_response(204 if sink.left >= 0 else 503)
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        sink, self.left = self, takes
        super().__init__(("127.0.0.1", 0), Handler)
        Thread(target=self.serve_forever, daemon=True).start()


def make_agent(folder: Path) -> None:
    """Of three times a hundred lines the client `one` has the first two, `two` has the first."""
    clients = [f"{{name: {name}, url: 'http://127.0.0.1:{Sink(takes).server_port}/', batchwait: 200ms}}" for name, takes in (("one", 2), ("two", 1))]
    # The state names whole paths. This one means the working directory, wherever that is.
    labels = "{job: released, __path__: /proc/self/cwd/logs/*.log}"
    (folder / "logs").mkdir()
    (folder / "agent.yaml").write_text(
        f"""server: {{http_listen_address: 127.0.0.1, http_listen_port: 0, grpc_listen_port: 0}}
positions: {{filename: state/positions.yaml, sync_period: 100ms}}
clients: [{', '.join(clients)}]
scrape_configs: [{{job_name: files, static_configs: [{{labels: {labels}}}]}}]
target_config: {{sync_period: 200ms}}
"""
    )
    with Process(folder, "skald-agent", "-config.file=agent.yaml") as agent:
        for part in range(3):
            with (folder / "logs/app.log").open("a") as log:
                log.writelines(f"line {i} of the released agent\n" for i in range(100 * part, 100 * part + 100))
            until(lambda: agent.metric("promtail_read_bytes_total") == (folder / "logs/app.log").stat().st_size)
            time.sleep(2)


def pack(name: str, folder: Path, *members: str) -> None:
    subprocess.run(["tar", "-czf", HERE / name, "--owner=0", "--group=0", "-C", folder, *members], check=True)


with tempfile.TemporaryDirectory() as made:
    data, agent = Path(made, "data"), Path(made, "agent")
    data.mkdir()
    agent.mkdir()
    make_data(data)
    pack("data.tar.gz", data, "data")
    record_answers(data)
    make_agent(agent)
    pack("agent.tar.gz", agent, "logs", "state")
