#!/usr/bin/env python3
"""Checks that the copies of the version equal the one in Cargo.toml. With --write, sets them."""

import re
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
IMAGE = "skald:"
# Files that cannot read Cargo.toml, and what stands before each copy in them.
COPIES = {
    "helm/skald/Chart.yaml": ["\nversion: ", "\nappVersion: "],
    "helm/README.md": [IMAGE, "name: skald, version: "],
    "deploy/README.md": [IMAGE, "skald-"],
    "deploy/compose/compose.yaml": [IMAGE],
    "deploy/docker/Dockerfile": [IMAGE],
    "docs/api.md": ['"version":"'],
}


def main(arguments: list[str]) -> None:
    if arguments not in ([], ["--write"]):
        sys.exit(__doc__)
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    problems = []
    for name, prefixes in COPIES.items():
        path = ROOT / name
        for prefix in prefixes:
            text = path.read_text()
            updated, count = re.subn(re.escape(prefix) + r"\d+\.\d+\.\d+", prefix + version, text)
            if count == 0:
                problems.append(f"{name} has no version after {prefix!r}")
            elif arguments:
                path.write_text(updated)
            elif updated != text:
                problems.append(f"{name} names another version than {version}: run scripts/version.py --write")
    if re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text(), re.M)[:1] != [version]:
        problems.append(f"the first section of CHANGELOG.md is not that of {version}")
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main(sys.argv[1:])
