# `make help` lists the targets.
SHELL := /bin/bash
.DEFAULT_GOAL := help
CARGO ?= cargo
# Cargo would look for the jobs of make in them.
unexport MAKEFLAGS MFLAGS
# By `--bin`: `-p` would choose other features and compile the dependencies again.
CLUSTER := --bin skald $(addprefix --bin skald-,distributor ingester querier compactor ruler)
INSTALL_VICTORIA_LOGS := GOBIN=$(CURDIR)/.tools/bin go install github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@v1.52.2

.PHONY: help run run-agent cluster chaos scale ui check check-rust check-rest test sim break-rules kubernetes fuzz props bench bench-slices bench-access bench-import bench-ui screenshots yardstick docs proto deny package images chart helm-check helm-upgrades helm-e2e

help: ## List the targets.
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 12

run: ## Build and start `skald serve`: one process, files in ./data, port 3100.
	$(CARGO) build --profile quick --bin skald
	@# On a terminal the server says this itself.
	@[ -t 2 ] || printf '%s\n' "push: target/quick/skald push --label job=demo FILE" "ask:  target/quick/skald query '{job=\"demo\"}'"
	target/quick/skald serve

run-agent: ## Build and start `skald-agent`, which sends this machine's log files and journal to a running `skald serve`.
	$(CARGO) build --release --bin skald-agent
	@mkdir -p agent-data
	@# The journal comes last in the file; without its reader only files are left.
	@if command -v journalctl > /dev/null; then cat deploy/agent.yaml; else sed '/job_name: journal/,$$d' deploy/agent.yaml; fi > agent-data/agent.yaml
	@printf '%s\n' "watch: http://127.0.0.1:9080/targets" "ask:   target/quick/skald query '{job=~\"varlogs|systemd-journal\"}'"
	target/release/skald-agent -config.file=agent-data/agent.yaml

cluster: ## Build and start a local cluster: etcd, S3, three ingesters, two distributors, two queriers, a ruler and a compactor. Ctrl-C stops it.
	scripts/install/s3-server.sh > /dev/null
	scripts/install/etcd.sh > /dev/null
	$(CARGO) build --release $(CLUSTER) --bin bench
	target/release/bench cluster

chaos: ## Kill, freeze and partition a local cluster under load; fails if an acknowledged line is silently missing (MINUTES=n, SEED=n, EARLIER=folder with another release's binaries to mix in).
	scripts/install/s3-server.sh > /dev/null
	scripts/install/etcd.sh > /dev/null
	$(CARGO) build --release $(CLUSTER) --bin bench
	target/release/bench chaos --minutes $(or $(MINUTES),5) $(if $(SEED),--seed $(SEED)) $(if $(EARLIER),--earlier "$(EARLIER)")

scale: ## Measure how a cluster shares its work, then run a week with the objects of 1 TB a day; fails if a ratio misses its bound (PARTS=a,b, MEGABYTES=n, HOURS=n, SEED=n, PROGRAMS=folder of built programs).
	scripts/install/s3-server.sh > /dev/null
	scripts/install/etcd.sh > /dev/null
	$(CARGO) build --release $(if $(PROGRAMS),,$(CLUSTER)) --bin bench
	$(or $(CARGO_TARGET_DIR),target)/release/bench scale $(if $(PARTS),--parts $(PARTS)) $(if $(MEGABYTES),--megabytes $(MEGABYTES)) $(if $(HOURS),--hours $(HOURS)) $(if $(SEED),--seed $(SEED)) $(if $(PROGRAMS),--programs "$(PROGRAMS)")

ui: ## Build the web page from ui/ into crates/server/skald-ui/dist, which is committed and embedded.
	scripts/ui.sh build

check: ## Copies of the version, format, clippy with warnings denied, dependency policy, the web page, Python scripts, workflows.
	@# Only clippy keeps two cores busy, so the rest runs beside it.
	@$(MAKE) --no-print-directory --jobs=2 check-rust check-rest

check-rust:
	$(CARGO) fmt --all --check
	$(CARGO) clippy --workspace --all-targets -- -D warnings

check-rest:
	scripts/version.py
	scripts/break-rules.py --check
	scripts/ui.sh check
	scripts/python-lint.sh
	scripts/workflow-lint.sh
	scripts/deny.sh

test: ## Run all tests: unit, property, golden, fault, end-to-end, browser, package and chart. Installs nextest, servers for S3, GCS, Azure and OIDC, etcd, exporters, DuckDB, pandas and Chromium into .tools, and Node packages.
	CARGO="$(CARGO)" scripts/test.sh

sim: ## Long crash simulations: power cuts and kills over many seeds (SEEDS=n).
	SKALD_SIM_SEEDS=$(or $(SEEDS),2000) $(CARGO) test --release -p skald-sim -p skald-wal -p skald-store

break-rules: ## Break each of the cluster's rules in turn; fails if the simulation misses one (SEEDS=most for a rule). Edits the sources while it builds.
	scripts/break-rules.py $(SEEDS)

kubernetes: ## Test target discovery against a real kube-apiserver, built from source into .tools (Go 1.26, about ten minutes the first time).
	SKALD_KUBERNETES_API=$$(scripts/install/kubernetes-api.sh) $(CARGO) test -p skald-discovery --test kubernetes_api -- --ignored --nocapture

fuzz: ## Fuzz every decoder and parser (CASES=n per target, TARGET=name, SEED=n, FIRST=n); see docs/testing.md.
	RUST_BACKTRACE=$(or $(RUST_BACKTRACE),0) $(CARGO) run --quiet -p skald-fuzz -- --cases $(or $(CASES),20000) --seed $(or $(SEED),$$RANDOM) --first $(or $(FIRST),0) $(if $(TARGET),--target $(TARGET))
	$(if $(TARGET),,SKALD_FUZZ_CASES=$(or $(CASES),20000) $(CARGO) test -p skald-querier --lib mutated_)

props: ## Run the property tests with many more cases (CASES=n).
	SKALD_FUZZ_CASES=$(or $(CASES),100000) $(CARGO) test --release --workspace --lib -- --nocapture
	SKALD_FUZZ_CASES=$(or $(CASES),100000) $(CARGO) test --release -p skald-block -p skald-index --test suite damage:: -- --nocapture

bench: ## Micro-benchmarks.
	$(CARGO) bench --workspace

bench-slices: ## Run each benchmark once on little data, without optimisation, to see that it works.
	$(CARGO) test --workspace --bench '*' --test slices

bench-access: ## Measure the CPU that tokens and the audit log cost, and pushes under a flood of wrong passwords (PROGRAM=a built skald).
	$(CARGO) build --release --bin bench $(if $(PROGRAM),,--bin skald)
	$(or $(CARGO_TARGET_DIR),target)/release/bench access $(if $(PROGRAM),"$(PROGRAM)")

bench-import: ## Measure the rate of `skald import` beside that of ready-made pushes, and its memory (PROGRAM=a built skald).
	$(CARGO) build --release --bin bench $(if $(PROGRAM),,--bin skald)
	$(or $(CARGO_TARGET_DIR),target)/release/bench import $(if $(PROGRAM),"$(PROGRAM)")

bench-ui: ## Measure the web page's time to its first rows, beside that of VictoriaLogs 1.52.2 (needs Go, or VICTORIA_LOGS=a built one; PROGRAM=a built skald).
	$(if $(VICTORIA_LOGS),,$(INSTALL_VICTORIA_LOGS))
	$(if $(PROGRAM),,$(CARGO) build --release --bin skald)
	SKALD_VICTORIA_LOGS="$(abspath $(or $(VICTORIA_LOGS),.tools/bin/victoria-logs))" scripts/ui.sh first-rows "$(abspath $(or $(PROGRAM),$(or $(CARGO_TARGET_DIR),target)/release/skald))"

screenshots: ui ## Take pictures of the web page's views in both themes and two widths, into target/screenshots (LOGS=folder of *.log files to show too, LINK=a view on a running server, PROGRAM=a built skald).
	$(if $(PROGRAM),,$(CARGO) build --bin skald)
	SKALD_UI=../crates/server/skald-ui/dist SKALD_LOGS="$(abspath $(LOGS))" SKALD_LINK="$$LINK" scripts/ui.sh screenshots "$(abspath $(or $(PROGRAM),$(or $(CARGO_TARGET_DIR),target)/debug/skald))"

yardstick: ## Benchmark ingestion, memory, disk and queries against VictoriaLogs 1.52.2 (needs Go), on a generated fleet or on LOGS=folder of *.log files (QUESTIONS=file, MEGABYTES=n, SEED=n, EARLIER=another skald to compare, WITH_CLUSTER=1, OPTIONS=those of `bench yardstick`).
	@[ -z "$(LOGS)" ] || [ -d "$(LOGS)" ] || { echo "make yardstick LOGS=folder with files *.log, such as those of https://github.com/logpai/loghub"; exit 1; }
	$(INSTALL_VICTORIA_LOGS)
	scripts/install/s3-server.sh > /dev/null
	$(CARGO) build --release $(if $(WITH_CLUSTER),$(CLUSTER),--bin skald) --bin bench
	$(or $(CARGO_TARGET_DIR),target)/release/bench yardstick --victoria-logs .tools/bin/victoria-logs $(if $(LOGS),"$(LOGS)") $(if $(QUESTIONS),--questions "$(QUESTIONS)") \
		$(if $(MEGABYTES),--megabytes $(MEGABYTES)) $(if $(SEED),--seed $(SEED)) $(if $(EARLIER),--earlier "$(EARLIER)") $(if $(WITH_CLUSTER),--cluster) $(OPTIONS)

docs: ## Regenerate docs/configuration.md and build the API documentation; fails on a broken link in it.
	SKALD_WRITE_REFERENCE=1 $(CARGO) test -p skald-config reference
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace --no-deps --lib

proto: ## Regenerate crates/base/skald-proto/src/generated from proto/.
	SKALD_WRITE_PROTO=1 $(CARGO) test -p skald-proto --test generated

deny: ## Check only the dependency policy.
	scripts/deny.sh

package: ## Build a Debian package and a tarball of all programs, in target/package.
	$(CARGO) build --release $(CLUSTER) --bin skald-agent
	scripts/package.sh $(or $(CARGO_TARGET_DIR),target)/release target/package

images: ## Build the container image target/images/skald.tar. With docker or podman, compiles in a container and tags localhost/skald; otherwise compiles on the host. PROGRAMS=folder takes built programs.
	@if [ -n "$(PROGRAMS)" ]; then scripts/images.sh target/images/skald.tar "$(PROGRAMS)"; \
	elif docker info > /dev/null 2>&1 || command -v podman > /dev/null; then scripts/images.sh target/images/skald.tar; \
	else $(CARGO) build --release $(CLUSTER) --bin skald-agent && scripts/images.sh target/images/skald.tar $(or $(CARGO_TARGET_DIR),target)/release; fi

chart: ## Pack the Helm chart, in target/chart (IMAGE=repository of the image that it installs by default).
	rm -rf target/chart && mkdir -p target/chart && cp -r helm/skald target/chart
	[ -z "$(IMAGE)" ] || sed -i '/^image:/,/repository:/ s|repository: .*|repository: $(IMAGE)|' target/chart/skald/values.yaml
	"$$(scripts/install/helm.sh)/helm" package target/chart/skald --destination target/chart

helm-check: ## Check the chart without a cluster: schemas, configuration, alerts, invalid values.
	$(CARGO) build -p skald -p skald-cluster -p skald-agent -p skald-bench --bins
	helm/tests/helm-check.sh $(or $(CARGO_TARGET_DIR),target)/debug

helm-upgrades: ## Test chart upgrades with Helm 3 and 4 against a real API server and controller manager (needs micromamba).
	helm/tests/helm-upgrades.sh

helm-e2e: ## Test chart installs, upgrades and kills under load, on a local three-node cluster (needs root and micromamba) or on KUBECONFIG's cluster with VALUES=file.
	$(CARGO) build --release $(CLUSTER) --bin skald-agent
	helm/tests/helm-e2e.sh $(or $(CARGO_TARGET_DIR),target)/release
