"""Makes data.tar.gz and answers.jsonl here: make.py FOLDER, where `skald` of the release is."""

import json
import random
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

HERE = Path(__file__).parent
CONFIG = (HERE / "skald.yaml").read_text()
API = "/loki/api/v1"
DAY = 86400
# What each day ends up with: one flushed object, one merged object, or one merged and two flushed objects.
FLUSHED, MERGED, MIXED, NEWEST = (int(datetime(2026, 1, day, tzinfo=UTC).timestamp()) for day in (12, 13, 14, 15))
# All lines of `bank` are JSON and all of `post` are logfmt, so that their blocks have one syntax.
APPS = {"shop": ["edge", "orders", "payments", "retry", "web"], "bank": ["payments"], "post": ["web"]}
ROWS = 96
# It fires whenever it is evaluated, so it keeps the saved start at any later date.
RULES = """name: jobs
interval: 1s
rules:
  - alert: CronIsSilent
    expr: absent_over_time({app="cron"}[5m])
    labels: {severity: page}
    annotations: {summary: '{{ $labels.app }} is silent'}
"""


def until(done: Callable[[], object]) -> None:
    for _ in range(1500):
        if done():
            return
        time.sleep(0.2)
    raise TimeoutError(done)


class Server:
    def __init__(self, base: str) -> None:
        self.base = base

    def call(self, path: str, tenant: str = "", params: dict[str, str] | None = None, body: str | None = None) -> tuple[int, str]:
        headers = {"X-Scope-OrgID": tenant, "Content-Type": "application/yaml" if "/rules" in path else "application/json"}
        url = f"{self.base}{path}?{urllib.parse.urlencode(params or {})}"
        try:
            with urllib.request.urlopen(urllib.request.Request(url, None if body is None else body.encode(), headers if tenant else {})) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def post(self, path: str, tenant: str = "", body: str = "", **params: str) -> None:
        status, text = self.call(path, tenant, params, body)
        assert status // 100 == 2, text


@contextmanager
def serve(program: Path, folder: Path, config: str) -> Iterator[Server]:
    """Kills the server at the end, so that it does not flush."""
    (folder / "skald.yaml").write_text(config)
    log = folder / "skald.log"
    arguments = ["serve", "--config=skald.yaml", "--data-dir=data", "--http-listen=127.0.0.1:0", "--grpc-listen=127.0.0.1:0"]
    with log.open("w") as stderr:
        child = subprocess.Popen([program, *arguments], cwd=folder, stderr=stderr)
    try:
        until(lambda: "msg=listening" in log.read_text())
        server = Server("http://" + re.findall(r"http=(\S+)", log.read_text())[0])
        until(lambda: server.call("/ready")[0] == 200)
        yield server
    finally:
        child.kill()
        child.wait()


def trace_id(app: str, day: int, generation: int, row: int) -> str:
    return f"{random.Random(f'trace {app} {day} {generation} {row}').getrandbits(128):032x}"


def entry(app: str, day: int, generation: int, row: int) -> list:
    """Entries of a generation lie between those of the others. Those of `retry` are the same in all generations."""
    generation = 0 if app == "retry" else generation
    chance, trace = random.Random(f"{app} {day} {generation} {row}"), trace_id(app, day, generation, row)
    second = day + row * DAY // ROWS + 60 * generation + APPS["shop"].index(app)
    level, status = chance.choice(["info", "info", "info", "warn", "error"]), chance.choice([200, 200, 200, 404, 503])
    amount, name, number = chance.randrange(10**4) / 100, chance.choice(["ada", "björn", "chloë"]), chance.randrange(900)
    metadata = {}
    if app == "edge":
        when = f"{datetime.fromtimestamp(second, UTC):%d/%b/%Y:%H:%M:%S +0000}"
        line = f'10.0.{row % 4}.{number % 250} - - [{when}] "GET /cart/{trace} HTTP/1.1" {status} {number} "-" "curl/8.5.0"'
    elif app == "orders":
        order = {"level": level, "msg": f"order {row} placed", "amount": amount, "user": {"id": number % 50, "name": name}, "tags": ["new", name]}
        line, metadata = json.dumps(order), {"trace_id": trace}
    elif app == "payments":
        payment = {"level": level, "trace_id": trace, "status": status, "amount": amount, "payer": name}
        line = json.dumps(payment, ensure_ascii=False, separators=(",", ":"))
    else:
        line = f'level={level} msg="request done" status={status} duration={number}ms trace_id={trace}'
        metadata = {"span_id": f"{chance.getrandbits(64):016x}", "size": str(chance.randrange(5000)), "zone": "abc"[row % 3]}
    return [str(second * 10**9 + chance.randrange(1000) * 10**6), line] + ([metadata] if metadata else [])


def push(server: Server, days: list[int], generation: int) -> None:
    for tenant, apps in APPS.items():
        for day in days:
            streams = [{"stream": {"app": app, "env": "prod"}, "values": [entry(app, day, generation, row) for row in range(ROWS)]} for app in apps]
            server.post(f"{API}/push", tenant, json.dumps({"streams": streams}))


def flush(server: Server, folder: Path) -> None:
    server.post("/flush")
    until(lambda: not list(folder.glob("data/wal/*/*.wal")))


def make_merged(program: Path, folder: Path) -> None:
    with serve(program, folder, CONFIG) as server:
        for generation, days in enumerate([[FLUSHED, MERGED, MIXED, NEWEST], [MERGED, MIXED, NEWEST]]):
            push(server, days, generation)
            flush(server, folder)
    eager = CONFIG.replace("filter-only", "filter-and-delete") + "compactor: {compaction_interval: 1s, delete_request_cancel_period: 1s}\n"
    with serve(program, folder, eager) as server:
        objects = folder / "data/objects"
        until(lambda: len(list(objects.glob("~chain/*/*"))) == 4 * len(APPS))
        merged = list(objects.glob("*/*/merged/*"))
        assert len(merged) == 3 * len(APPS)
        for path in merged:
            assert path.stat().st_size < sum(source.stat().st_size for source in path.parent.parent.glob("incoming/*"))
        server.post(f"{API}/delete", "shop", query='{app="web"} |= "status=404"', start=str(MERGED), end=str(MIXED - 1))
        until(lambda: "processed" in server.call(f"{API}/delete", "shop")[1])


def add_recent(server: Server, folder: Path) -> None:
    for generation in (2, 3):
        push(server, [MIXED, NEWEST], generation)
        flush(server, folder)
    push(server, [NEWEST], 4)
    server.post(f"{API}/delete", "shop", query='{app="edge"} |= " 404 "', start=str(NEWEST), end=str(NEWEST + DAY - 1))
    server.post(f"{API}/holds", "shop", start=str(MIXED), end=str(NEWEST), reason="case 2026-114")
    server.post(f"{API}/rules/shop", "shop", RULES)
    until(lambda: any("firing" in path.read_text() for path in folder.glob("data/objects/~alerts/shop/" + "?" * 32)))


def questions() -> list[tuple[str, str, dict[str, str]]]:
    """Each is asked of the tenants that have its app."""
    whole, last = {"start": str(FLUSHED), "end": str(NEWEST + DAY)}, str(NEWEST + DAY)

    def query(app: str, text: str, **more: str) -> tuple[str, str, dict[str, str]]:
        return app, "query_range", {"query": text.replace("APP", f'{{app="{app}"}}'), **whole, "limit": "10", **more}

    asked = []
    for app in APPS["shop"]:
        asked += [query(app, "APP"), query(app, "APP", direction="forward", start=str(MIXED - 3600))]
        asked += [query(app, "sum by (detected_level) (count_over_time(APP[12h]))", step="12h"), query(app, "sum(bytes_over_time(APP[1d]))", step="1d")]
    # One row of each place: flushed alone, merged, merged beside flushed, flushed beside merged, and the WAL.
    for day, generation in [(FLUSHED, 0), (MERGED, 1), (MIXED, 0), (MIXED, 3), (NEWEST, 4)]:
        ids = {app: trace_id(app, day, generation, 7) for app in APPS["shop"]}
        asked += [query(app, f'APP |= "{part}"') for app in ("edge", "payments", "web") for part in (ids[app], ids[app][5:23])]
        asked += [
            query("payments", f'APP | json | trace_id="{ids["payments"]}"'),
            query("web", f'APP | logfmt | trace_id="{ids["web"]}"'),
            query("orders", f'APP | trace_id="{ids["orders"]}"'),
            query("web", f'APP | span_id="{entry("web", day, generation, 7)[2]["span_id"]}"'),
        ]
    asked += [
        query("web", 'APP |= "0123456789abcdef0123456789abcdef"'),
        query("orders", 'APP | trace_id="0123456789abcdef0123456789abcdef"'),
        query("web", 'APP |= "status=503" != "level=info"'),
        query("web", "APP | size > 4950", limit="100"),
        query("payments", "APP | json | amount >= 99", limit="100"),
        query("orders", 'APP | json | user_name="björn" | amount > 97 | line_format "{{.msg}}"', limit="100"),
        query("web", 'sum by (status) (count_over_time(APP | logfmt | zone="b" [1d]))', step="1d"),
        query("web", 'sum(count_over_time(APP | logfmt | status="404" [1d]))', step="1d"),
        query("web", "sum(count_over_time(APP | logfmt | status >= 500 | duration > 450ms [1d]))", step="1d"),
        query("web", "sum by (zone) (sum_over_time(APP | unwrap size [1d]))", step="1d"),
        query("web", "quantile_over_time(0.9, APP | logfmt | unwrap duration(duration) [1d]) by (level)", step="1d"),
        query("payments", 'sum by (status) (sum_over_time(APP | json | payer="chloë" | unwrap amount [1d]))', step="1d"),
        query("orders", "sum by (user_name) (count_over_time(APP | json | user_id < 10 [1d]))", step="1d"),
        query("edge", 'sum by (status) (count_over_time(APP | pattern `<_> "<_>" <status> <_>` [1d]))', step="1d"),
        query("edge", r"APP |~ `^10\.0\.3\.\d\d .* 503 `", limit="100"),
        ("web", "query", {"query": 'sum by (app) (count_over_time({env="prod"}[4d]))', "time": last}),
        ("web", "labels", whole),
        ("web", "label/app/values", whole),
        ("web", "series", {**whole, "match[]": '{env="prod"}'}),
        ("payments", "index/volume", {**whole, "query": '{app=~"orders|payments"}'}),
        ("payments", "index/stats", {**whole, "query": '{app="payments"}'}),
        ("payments", "detected_fields", {**whole, "query": '{app="payments"}', "line_limit": "5000"}),
        ("web", "delete", {}),
        ("web", "holds", {}),
    ]
    found = [(tenant, f"{API}/{path}", params) for app, path, params in asked for tenant, apps in APPS.items() if app in apps]
    return [*found, ("shop", f"{API}/rules", {}), ("shop", "/prometheus/api/v1/alerts", {})]


def record_answers(server: Server) -> None:
    with (HERE / "answers.jsonl").open("w") as out:
        for tenant, path, params in questions():
            status, text = server.call(path, tenant, params)
            assert status == 200 and '"warnings"' not in text, text
            if path.endswith("/rules"):
                expect = {"body_text": text}
            else:
                body = json.loads(text)
                if isinstance(body, dict) and isinstance(body.get("data"), dict):
                    body["data"].pop("stats", None)
                expect = {"body_json": body}
            vector = {"tenant": tenant, "path": path, "params": params, "expect": {"status": status, **expect}}
            print(json.dumps(vector, ensure_ascii=False, separators=(",", ":")), file=out)


def main() -> None:
    program = Path(sys.argv[1], "skald").resolve()
    with tempfile.TemporaryDirectory() as made:
        folder = Path(made)
        make_merged(program, folder)
        with serve(program, folder, CONFIG) as server:
            add_recent(server, folder)
            record_answers(server)
            assert not re.search(r"^skald_compactor_merged_objects_total [^0]", server.call("/metrics")[1], re.M)
        subprocess.run(["tar", "-czf", HERE / "data.tar.gz", "--owner=0", "--group=0", "-C", folder, "data"], check=True)


if __name__ == "__main__":
    main()
