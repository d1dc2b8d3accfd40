"""Makes data.tar.gz, client.tar.gz and answers.jsonl here: make.py FOLDER, where `skald` of the release is.

The store is that of 0.2.0's generator, with backfill and lines of equal time added.
"""

import importlib.util
import json
import re
import subprocess
import sys
import tempfile
import threading
import urllib.parse
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
spec = importlib.util.spec_from_file_location("earlier", HERE.parent / "0.2.0/make.py")
earlier = importlib.util.module_from_spec(spec)
spec.loader.exec_module(earlier)
earlier.HERE = HERE
earlier.CONFIG = (HERE / "skald.yaml").read_text()

API = earlier.API
TRACE = '{app="trace"}'
WHOLE = {"start": str(earlier.FLUSHED), "end": str(earlier.NEWEST + earlier.DAY)}
RANGE_FLAGS = ["--from=2026-01-12", "--to=2026-01-16"]
EXPORTED_LINES = 5
EARLIER_QUESTIONS = earlier.questions()


def questions() -> list[tuple[str, str, dict[str, str]]]:
    queries = [TRACE, '{app="archive"}', '{app="web"} |= "backfilled"', TRACE + ' |= "frame 4" | context before 1 after 1']
    return EARLIER_QUESTIONS + [("shop", f"{API}/query_range", {"query": query, **WHOLE}) for query in queries]


def skald(program: Path, folder: Path, *arguments: str, text: str = "", code: int = 0) -> str:
    done = subprocess.run([program, "--timezone=UTC", *arguments], cwd=folder, input=text, capture_output=True, text=True, env={})
    assert done.returncode == code, done.stderr
    return done.stdout.strip()


def push_trace(server: earlier.Server) -> None:
    at = (earlier.NEWEST + 3600) * 10**9
    values = [[str(at - 1), "before"], *([str(at), f"frame {number}"] for number in range(9)), [str(at + 1), "after"]]
    server.post(f"{API}/push", "shop", json.dumps({"streams": [{"stream": {"app": "trace"}, "values": values}]}))


def backfill(program: Path, folder: Path, server: earlier.Server) -> None:
    text = "".join(f"2026-01-14T{hour:02}:00:30Z level=warn backfilled {hour}\n" for hour in range(24))
    for app in ("web", "archive"):
        skald(program, folder, "import", "-", f"--addr={server.base}", "--org-id=shop", f"--label=app={app}", "--label=env=prod", text=text)


@contextmanager
def failing_proxy(server: earlier.Server) -> Iterator[str]:
    """Cuts exports short, and refuses other requests that begin on the newest day."""

    class Proxy(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            path, _, query = self.path.partition("?")
            params = dict(urllib.parse.parse_qsl(query))
            status, text = server.call(path, self.headers["X-Scope-OrgID"], params)
            if path.endswith("/export"):
                text = "".join(text.splitlines(keepends=True)[:EXPORTED_LINES])
            elif path.endswith("/query_range") and int(params["start"]) >= earlier.NEWEST * 10**9:
                status = 403
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

    with HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{proxy.server_port}"
        proxy.shutdown()


def make_client_files(program: Path, client: Path, server: earlier.Server) -> None:
    status, text = server.call(f"{API}/export", "shop", {"query": TRACE, "direction": "forward", **WHOLE})
    assert status == 200, text
    (client / "cursors.jsonl").write_text(text)
    with failing_proxy(server) as proxy:
        skald(program, client, "export", TRACE, *RANGE_FLAGS, "--out=export", "--retries=0", f"--addr={proxy}", "--org-id=shop", code=1)
        target = [f"--addr={server.base}", "--org-id=copy"]
        skald(program, client, "import", "export", "--state=files.json", *target, code=1)
        source = [f"--source={proxy}", "--source-org-id=bank", "--from=2026-01-14T23:00:00Z", "--to=2026-01-15T01:00:00Z", "--workers=1"]
        skald(program, client, "import", *source, "--state=source.json", *target, code=1)
    places = {"folder": str(client), "addresses": [proxy, server.base]}
    (client / "places.json").write_text(json.dumps(places))


def make_access_file(program: Path, client: Path) -> None:
    token = skald(program, client, "token", "new", "--quiet")
    (client / "ana.token").write_text(token)
    users = f'users: {{ana: {{tokens: ["{skald(program, client, "token", "hash", text=token)}"]}}}}\n'
    grants = f"grants: [{{to: [user:ana], scopes: [read], tenants: [shop], streams: ['{TRACE}']}}]\n"
    (client / "access.yaml").write_text(users + grants)
    settings = {"SKALD_AUTH_ENABLED": "true", "SKALD_ACCESS__FILE": "access.yaml"}
    subprocess.run([program, "config"], cwd=client, env=settings, stdout=subprocess.DEVNULL, check=True)


def pack(folder: Path, name: str) -> None:
    """The format keeps the nanoseconds of the files' times, which an import's state has."""
    subprocess.run(["tar", "-czf", HERE / f"{name}.tar.gz", "--format=posix", "--owner=0", "--group=0", "-C", folder, name], check=True)


def main() -> None:
    program = Path(sys.argv[1], "skald").resolve()
    earlier.questions = questions
    with tempfile.TemporaryDirectory() as made:
        folder = Path(made)
        earlier.make_merged(program, folder)
        with earlier.serve(program, folder, earlier.CONFIG) as server:
            push_trace(server)
            earlier.add_recent(server, folder)
            backfill(program, folder, server)
            earlier.record_answers(server)
            assert not re.search(r"^skald_compactor_merged_objects_total [^0]", server.call("/metrics")[1], re.M)
        pack(folder, "data")
        client = folder / "client"
        client.mkdir()
        with earlier.serve(program, folder, earlier.CONFIG) as server:
            make_client_files(program, client, server)
        make_access_file(program, client)
        pack(folder, "client")


if __name__ == "__main__":
    main()
