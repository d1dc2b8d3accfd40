"""Checks the chart without a cluster: scripts/helm_check.py PROGRAMS, with `helm` on the PATH and `kubernetes-validate` to import.

Renders it with many values for the oldest and newest Kubernetes, has schemas judge the objects and Skald's programs the configuration, sees wrong values
refused, and looks in running processes for every metric that alerts and dashboard name.
"""

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kubernetes_validate
import yaml

CHART = Path(__file__).parent.parent / "helm" / "skald"
PROGRAMS = Path(sys.argv[1])
VERSIONS = ["1.30", "1.37"]
# Kinds that Kubernetes does not have itself.
CUSTOM = {"HTTPRoute", "PrometheusRule", "ServiceMonitor"}

HOSTILE = "'\"}} {{ .Release.Name }} $(HOME) ${HOME} <b> # : - \\ \n"
BUCKET = {"topology": "cluster", "config": {"storage": {"url": "s3://logs/prod"}}}
TRIAL = {"topology": "cluster", "trialStore": {"enabled": True}}
SETTINGS = {"affinity": {"nodeAffinity": {}}, "extraEnv": [{"name": "A", "value": HOSTILE}], "extraEnvFrom": [{"secretRef": {"name": "keys"}}],
    "extraVolumes": [{"name": "certificates", "secret": {"secretName": "tls"}}], "extraVolumeMounts": [{"name": "certificates", "mountPath": "/tls"}],
    "nodeSelector": {"disk": "ssd"}, "podAnnotations": {"a": HOSTILE}, "podLabels": {"team": "logs"}, "priorityClassName": "high",
    "resources": {"limits": {"memory": "3Gi"}}, "tolerations": [{"operator": "Exists"}],
    "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}]}  # fmt: skip
TAKEN = {
    "nothing": {},
    "a size": {"size": "large", "persistence": {"size": "2Ti", "storageClass": "fast", "whenDeleted": "Delete"}},
    "no volume": {"persistence": {"enabled": False}, "agent": {"enabled": False}},
    "a bucket": {"config": {"storage": {"url": "s3://logs/prod"}}, "serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/a"}}},
    "tenants": {"config": {"auth_enabled": True, "limits_config": {"max_line_size": 10000000}}, "overrides": {"!a'(*)": {"ingestion_rate_mb": 64}}},
    "settings of pods": {"defaults": SETTINGS, "imagePullSecrets": [{"name": "registry"}], "image": {"tag": "sha256:" + "a" * 64}},
    "access": {"ingress": {"enabled": True, "hosts": ["logs.example"], "ingressClassName": "nginx", "tls": [{"secretName": "tls"}]},
        "route": {"enabled": True, "parentRefs": [{"name": "gateway"}], "hostnames": ["logs.example"]}},
    "monitoring": {"monitoring": {"enabled": True, "labels": {"release": "prometheus"}}},
    "a cluster": BUCKET,
    "a trial": TRIAL,
    "a trial without volumes": {**TRIAL, "persistence": {"enabled": False}, "agent": {"enabled": True}, "networkPolicy": {"enabled": False}},
    "zones": {**BUCKET, "size": "medium", "ingester": {"replicas": 7, "zones": ["eu-1a", "eu-1b", "eu-1c"]}},
    "autoscaling": {**BUCKET, "distributor": {"autoscaling": {"enabled": True}}, "querier": {**SETTINGS, "autoscaling": {"enabled": True}}},
    "one ingester": {**TRIAL, "ingester": {"replicas": 1}},
    "another etcd": {"topology": "cluster", "config": {**BUCKET["config"], "ring": {"endpoints": ["https://etcd.example:2379"]}}},
}  # fmt: skip
REFUSED = {
    "must be one of the following: \"topology\", \"size\"|must be one of 'topology', 'size'": {"sise": "small"},
    "topology": {"topology": "both"},
    "whenDeleted": {"persistence": {"whenDeleted": "Maybe"}},
    "persistence.size": {"persistence": {"size": "20GB"}},
    "Additional property replicas is not allowed": {"single": {"replicas": 3}},
    "a cluster keeps its logs in a bucket: set config.storage.url": {"topology": "cluster"},
    "\"ingestion_rate_mb\", |'ingestion_rate_mb', ": {"config": {"limits_config": {"ingestion_rate_mbb": 16}}},
    "match pattern": {"overrides": {"team a": {"ingestion_rate_mb": 16}}},
    "ingestion_rate": {"overrides": {"team-a": {"ingestion_rate": 16}}},
    "config.server.http_listen_port is set by the chart": {"config": {"server": {"http_listen_port": 80}}},
    "set that instead": {"config": {"server": {"graceful_shutdown_timeout": "1m"}}},
    "needs three or more": {**BUCKET, "ingester": {"zones": ["a", "b"]}},
    "choose a shorter name": {**BUCKET, "ingester": {"zones": ["a", "b", "z" * 40]}},
}


def schema_of_configuration() -> dict:
    """What `config` may hold, from the reference that the programs render."""
    texts, rules = {"type": "array", "items": {"type": "string"}}, {"type": "array", "items": {"type": "object"}}
    text = {"type": "string"}
    types = {"true or false": {"type": "boolean"}, "a list of texts": texts, "a list of rules": rules, "a text": text, "a path": text,
        "anything": {}, "a section": {"type": "object"},
        "names and values": {"type": "object", "additionalProperties": {"type": "string"}}}  # fmt: skip
    root: dict = {"type": "object", "additionalProperties": False, "properties": {}}
    section = root
    for line in (CHART.parent.parent / "docs" / "configuration.md").read_text().splitlines():
        if heading := re.fullmatch(r"## `(.+)`", line):
            section = root
            for name in heading[1].split("."):
                section = section["properties"].setdefault(name, {"type": "object", "additionalProperties": False, "properties": {}})
        elif row := re.match(r"\| `(\w+)` \| ([^|]+) \|", line):
            choice = {"enum": re.split(", | or ", row[2])} if re.fullmatch(r"(\w+, )*\w+ or \w+", row[2]) else None
            # Sizes, durations and numbers may be written as either.
            kind = next((kind for words, kind in types.items() if row[2].startswith(words)), choice or {"type": ["string", "number"]})
            section["properties"][row[1]] = kind
    name_keys(root)
    return root


def name_keys(section: dict) -> None:
    """Has helm list the keys of a section when it refuses one: the right one is among them."""
    section["propertyNames"] = {"enum": list(section["properties"])}
    for inner in section["properties"].values():
        if "properties" in inner:
            name_keys(inner)


def check_schema() -> None:
    file = CHART / "values.schema.json"
    schema = json.loads(file.read_text())
    if schema["propertyNames"]["enum"] != list(schema["properties"]):
        fail("values.schema.json names other keys than it takes")
    wanted = schema_of_configuration()
    if schema["definitions"]["config"] != wanted:
        if "SKALD_WRITE_SCHEMA" not in os.environ:
            fail("values.schema.json is behind docs/configuration.md: run with SKALD_WRITE_SCHEMA=1")
        # One line for it, since nobody reads it.
        text = re.sub(r'(\n    "config": )\{.*\}(,?)\n', lambda found: f"{found[1]}{json.dumps(wanted)}{found[2]}\n", file.read_text(), count=1)
        file.write_text(text)


def fail(what: str) -> None:
    sys.exit(f"helm-check: FAILED: {what}")


def render(values: object, version: str = VERSIONS[0]) -> subprocess.CompletedProcess[str]:
    command = ["helm", "template", "skald", str(CHART), "--kube-version", version, "--api-versions", "autoscaling/v2", "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)


def check_taken(name: str, version: str) -> None:
    done = render(TAKEN[name], version)
    if done.returncode != 0:
        fail(f"{name}: {done.stderr}")
    objects = [found for found in yaml.safe_load_all(done.stdout) if found]
    for found in objects:
        what = f"{name}, Kubernetes {version}: {found['kind']} {found['metadata']['name']}"
        if found["kind"] not in CUSTOM:
            try:
                kubernetes_validate.validate(found, version, strict=True)
            except kubernetes_validate.SchemaNotFoundError as error:
                fail(f"{what}: {error.message}")
            except kubernetes_validate.ValidationError as error:
                fail(f"{what}: {'.'.join(map(str, error.path))}: {error.message}")
        for pod in pods_of(found):
            check_pod(what, pod)
    if version == VERSIONS[0]:
        check_configuration(name, objects)
        check_frozen(name, objects)


def check_frozen(name: str, objects: list[dict]) -> None:
    """What Kubernetes lets nobody change is as it was, or upgrades would be refused: helm/frozen.yaml has it for some of the values."""
    keys = ["selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"]
    kinds = ["DaemonSet", "Deployment", "StatefulSet"]
    workloads = {f"{found['kind']} {found['metadata']['name']}": found["spec"] for found in objects if found["kind"] in kinds}
    now = {workload: {key: spec[key] for key in keys if key in spec} for workload, spec in workloads.items()}
    known = yaml.safe_load((CHART.parent / "frozen.yaml").read_text())
    if name in known and now != known[name]:
        fail(f"{name}: releases could not be upgraded, since helm/frozen.yaml differs from\n{yaml.safe_dump({name: now})}")


def pods_of(found: dict) -> Iterator[dict]:
    spec = found.get("spec", {})
    if found["kind"] == "Pod":
        yield spec
    elif "template" in spec:
        yield spec["template"]["spec"]


def check_pod(what: str, pod: dict) -> None:
    """Kubernetes' restricted standard; only the agent, which reads the node's files, is above it."""
    is_agent = pod["containers"][0]["name"] == "agent"
    containers = pod["containers"] + pod.get("initContainers", [])
    for container in containers:
        security = container["securityContext"]
        if security != {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}:
            fail(f"{what}: {container['name']} may do too much: {security}")
    hosts = [volume["name"] for volume in pod.get("volumes", []) if "hostPath" in volume]
    if not is_agent and (hosts or not pod["securityContext"].get("runAsNonRoot")):
        fail(f"{what}: is above the restricted standard")


def check_configuration(name: str, objects: list[dict]) -> None:
    """The program that reads it takes it, and users' text arrives as it was written."""
    files = next(found["data"] for found in objects if found["kind"] == "ConfigMap" and "skald.yaml" in found["data"])
    with tempfile.TemporaryDirectory() as folder:
        for file, text in files.items():
            Path(folder, file).write_text(text)
        done = subprocess.run([PROGRAMS / "skald", "config", "--config", f"{folder}/skald.yaml"], capture_output=True, text=True)
    if done.returncode != 0:
        fail(f"{name}: {done.stderr}")
    if yaml.safe_load(files["overrides.yaml"])["overrides"] != TAKEN[name].get("overrides", {}):
        fail(f"{name}: overrides have changed: {files['overrides.yaml']}")
    if name == "tenants" and "max_line_size: 10000000" not in files["skald.yaml"]:
        fail(f"a number has changed: {files['skald.yaml']}")


def check_refused(why: str) -> None:
    done = render(REFUSED[why])
    if done.returncode == 0 or not any(part in done.stderr for part in why.split("|")):
        fail(f"{REFUSED[why]} should be refused for '{why}': {done.stderr or 'it is taken'}")


def alerts() -> list[dict]:
    return [rule for group in yaml.safe_load((CHART / "files" / "alerts.yaml").read_text())["groups"] for rule in group["rules"]]


def check_runbook() -> None:
    runbook = (CHART.parent.parent / "docs" / "operations.md").read_text()
    for rule in alerts():
        if f"| {rule['alert']} |" not in runbook:
            fail(f"docs/operations.md does not say what to do about {rule['alert']}")


def named_metrics() -> set[str]:
    dashboard = json.loads((CHART / "files" / "dashboard.json").read_text())
    expressions = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    expressions += [rule["expr"] for rule in alerts()]
    return {name for expression in expressions for name in re.findall(r"\b(?:skald|promtail|process)_\w+", expression)}


def fetch(url: str, body: bytes | None = None) -> str:
    request = urllib.request.Request(url, body, {"Accept": "text/plain", "Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=10) as response:
        return response.read().decode()


def running_metrics(folder: str, wanted: set[str]) -> set[str]:
    """Names of all samples of a cluster and an agent that have had something to do, for as long as `wanted` are not all there."""
    log = Path(folder, "log")
    Path(folder, "agent.yaml").write_text(f"""
server: {{http_listen_address: 127.0.0.1, http_listen_port: 0}}
clients: [{{url: 'http://127.0.0.1:9/'}}]
positions: {{filename: {folder}/positions.yaml}}
scrape_configs: [{{job_name: a, pipeline_stages: [{{drop: {{expression: x}}}}], static_configs: [{{labels: {{job: a, __path__: {log}}}}}]}}]
""")
    with log.open("w") as output:
        cluster = subprocess.Popen([PROGRAMS / "cluster"], stdout=output, stderr=subprocess.STDOUT, cwd=CHART.parent.parent)
        agent = subprocess.Popen([PROGRAMS / "skald-agent", f"-config.file={folder}/agent.yaml"], stdout=output, stderr=subprocess.STDOUT)
    try:
        for _ in range(600):
            time.sleep(0.1)
            servers = dict(re.findall(r"^([a-z]+-\d) http=(\S+) grpc", log.read_text(), re.MULTILINE))
            agents = re.findall(r'msg="?listening.*http=(\S+)', log.read_text())
            if "compactor-0" in servers and agents:
                break
        else:
            fail(f"the processes do not start: {log.read_text()}")
        now = time.time_ns()
        # The second is refused for its age.
        for at in (now, now - 30 * 86400 * 10**9):
            body = json.dumps({"streams": [{"stream": {"job": "a"}, "values": [[str(at), "x"]]}]}).encode()
            try:
                fetch(f"http://{servers['distributor-0']}/loki/api/v1/push", body)
            except urllib.error.HTTPError as error:
                if error.code != 400:
                    raise
        fetch(f"http://{servers['querier-0']}/loki/api/v1/query_range?query=%7Bjob%3D%22a%22%7D")
        for _ in range(60):
            text = "\n".join(fetch(f"http://{address}/metrics") for address in [*servers.values(), *agents])
            found = set(re.findall(r"^([a-z]\w*)[ {]", text, re.MULTILINE))
            if wanted <= found:
                break
            time.sleep(0.5)
    finally:
        for process in (agent, cluster):
            process.send_signal(signal.SIGTERM)
            process.wait(60)
    return found


def check_metrics() -> None:
    if subprocess.run(["scripts/etcd.sh"], cwd=CHART.parent.parent, stdout=subprocess.DEVNULL).returncode != 0:
        print("there is no etcd here: metrics of alerts and dashboard are not looked for")
        return
    with tempfile.TemporaryDirectory() as folder:
        unknown = named_metrics() - running_metrics(folder, named_metrics())
    if unknown:
        fail(f"no process has these metrics of alerts and dashboard: {sorted(unknown)}")


def main() -> None:
    check_schema()
    check_runbook()
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        metrics = pool.submit(check_metrics)
        jobs = [pool.submit(check_taken, name, version) for name in TAKEN for version in VERSIONS]
        jobs += [pool.submit(check_refused, why) for why in REFUSED]
        for job in [*jobs, metrics]:
            job.result()
    print(f"helm-check: {len(TAKEN)} sets of values are taken, {len(REFUSED)} refused; alerts and dashboard name {len(named_metrics())} metrics")


if __name__ == "__main__":
    main()
