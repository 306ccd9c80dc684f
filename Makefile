# Everything is a target here; `make help` lists the main ones, and `make help-all` all.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
# Checks, installations and builds rely on their order. The compiler uses all processors by itself.
.NOTPARALLEL:
# The present command with root's rights, for the scripts' advice. sudo alone would drop Swift from the PATH.
export MAKE_AS_ROOT := sudo -E env "PATH=$$PATH" make $(MAKECMDGOALS)

RELEASE := .build/release
UNOPTIMIZED := .build/unoptimized
# One of these two, for the demo and `make test`.
BUILT = $(shell deploy/build/built-programs.sh)
SWIFT_RELEASE := deploy/build/build.sh
SEEDS ?= 1000
FIRST ?= 1
LAB_DIR ?= /run/swarm-demo
FUZZ_SECONDS ?= 60
# `make install` installs to PREFIX below DESTDIR, which only packagers set.
PREFIX ?= /usr/local
DESTDIR ?=
KUBERNETES ?= .build/kubernetes
RELEASE_DIR ?= .build/dist
# The unsigned files of a release, in a folder for each architecture.
RELEASE_FILES ?= .build/release-files
# `arm64` if ARCH asks for another architecture than this machine's. Only the command line counts, because other tools
# export a variable of that name.
ifeq ($(origin ARCH),command line)
debian_name = $(subst aarch64,arm64,$(subst x86_64,amd64,$(1)))
CROSS := $(filter-out $(call debian_name,$(shell uname -m)),$(call debian_name,$(ARCH)))
$(if $(filter-out arm64,$(CROSS)),$(error cannot build for $(ARCH) here: ARCH is arm64, or this machine's architecture))
endif
# The first seed differs on each run, unless it is set.
FUZZ_FIRST := $(or $(FUZZ_FIRST),$(shell date +%s)000000)

# Packages needed to build and run.
DEPS := libsodium-dev libseccomp-dev libarchive-dev libisal-dev libnftables-dev pkg-config iproute2 nftables util-linux procps busybox-static curl python3
DEPS += node-xterm libjs-codemirror libtomlplusplus-dev libzstd-dev liblzma-dev libbz2-dev zlib1g-dev libyaml-dev g++ binutils git ca-certificates libjemalloc2
# Servers and tools that `make test` uses.
BASIC_TEST_DEPS := age docker-registry skopeo erofs-utils tcpdump bind9-dnsutils apache2-utils restic xz-utils zstd bzip2
BASIC_TEST_DEPS += haproxy pebble openssl python3-gunicorn conntrack xfsprogs btrfs-progs openssh-client tzdata gnupg gpgv
# Those that the other tests use in addition.
TEST_DEPS := iperf3 python3-docker systemd openssh-server sudo bind9 nghttp2-server ufw vde-wirefilter vdeplug
TEST_DEPS += python3-aiosmtpd pdns-server pdns-backend-sqlite3
# Third-party Docker clients and a browser. They are large, so only `make test-all` needs them. docker-py is the newest
# version, from PyPI.
CLIENT_DEPS := nodejs docker-compose prometheus ansible chromium fonts-inter python3-pip openssh-server pipx publicsuffix oathtool
CLIENT_DEPS += glewlwyd
DOCKER_PY := docker==7.1.0
LEXICON := dns-lexicon==3.25.2
# An S3 server for the tests of backups, from PyPI.
MOTO := 'moto[s3]==5.2.1' flask==3.1.3 flask-cors==6.0.2
# QEMU for the cgroup v2 tests, and tools to extract the kernel from Debian's package.
CGROUP2_DEPS := qemu-system-x86 cpio kmod xz-utils binutils
# Tools to build the Debians that test package and Dockerfile, and the shells for which the package has completions.
PACKAGE_DEPS := debootstrap e2fsprogs rsync zsh fish
# For the tests of a release and of user data. cloud-init and ignition are only unpacked; the rest is what cloud-init imports.
PACKAGE_DEPS += shellcheck python3-yaml python3-jsonschema python3-jinja2 python3-requests python3-configobj python3-jsonpatch
# File servers and a volume plugin, which run only in the VM that tests shared storage.
STORAGE_DEPS := nfs-kernel-server samba rclone fuse3
# Tools that fetch the packages of deploy/examples, and the libraries with which the tests write to them.
APPS_DEPS := debootstrap apt-utils python3-pika python3-psycopg2 python3-redis
# Programs that the benchmarks compare with; their services are never started.
BENCH_DEPS := openssl docker.io runc crun docker-registry
BENCH_DEPS += rsync restic postgresql xfsprogs btrfs-progs
BENCH_DEPS += haproxy nginx-light wrk nghttp2-client

# The package $(1) if this Debian has it: only Debian 12 has lexicon, and only Debian 13 docker-cli.
if_available = $$(apt-cache pkgnames $(1) 2>/dev/null | grep -x $(1))

TARGETS := $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' $(MAKEFILE_LIST))
# make tries no pattern rule for a phony target. The benchmarks run each time anyway, because their prerequisites do.
.PHONY: $(filter-out bench-%,$(TARGETS))

# Prints the heading $(1), and the comments of the targets $(2).
define describe
echo "$(1)"; $(foreach name,$(2),awk -F ':.*## ' '/^$(name):.*## / {printf "  make %-12s %s\n", $$1, $$2}' Makefile;)
endef

help:
	@$(call describe,Use,demo demo-down build install uninstall package)
	@$(call describe,Change,fmt lint test test-cluster test-one simulate docs clean)
	@$(call describe,Longer,test-all old-releases bench fuzz release)
	@$(call describe,More,help-all)

help-all: ## List all targets, with each suite and benchmark.
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sort | awk -F ':.*## ' '{printf "  make %-17s %s\n", $$1, $$2}'

deps: ## Install the libraries and tools to build and run (Debian).
	@deploy/build/install.sh "to build and run" $(DEPS)

basic-test-deps: deps ## Install what `make test` needs in addition; starts no service.
	@deploy/build/install.sh "for the tests" $(BASIC_TEST_DEPS)
	@Tests/peers/docker-clients.sh || echo "without today's docker command, its tests are skipped" >&2

test-deps: basic-test-deps ## Install what `make test-cluster` needs, such as QEMU; starts no service.
	@deploy/build/install.sh "for the tests of clusters" $(TEST_DEPS) $(CGROUP2_DEPS)
	@# Its packages would start Docker at this machine's next boot.
	@PATH=$$PATH:/usr/sbin; command -v dockerd >/dev/null || ! command -v apt-get >/dev/null || { \
	    units="docker.service docker.socket $$(command -v containerd >/dev/null || echo containerd.service)"; \
	    deploy/build/install.sh "to migrate from Compose" docker.io && systemctl --root=/ --quiet disable $$units; }
	@[ "$$(uname -m)" != x86_64 ] || Tests/machines/cgroup2/cgroup2.sh fetch
	@Tests/peers/databases/fetch.py || echo "without the real databases, their tests are skipped" >&2

client-deps: test-deps ## Install the third-party programs that `make test-all` uses; starts no service.
	@# Its package would start glewlwyd at this machine's next boot.
	@command -v glewlwyd >/dev/null || { \
	    deploy/build/install.sh "to try single sign-on" glewlwyd && systemctl --root=/ --quiet disable glewlwyd; }
	@deploy/build/install.sh "for the tests of other programs" $(CLIENT_DEPS) $(PACKAGE_DEPS) $(call if_available,lexicon)
	@# Its package would turn the firewall on at this machine's next boot.
	@command -v firewalld >/dev/null || { \
	    deploy/build/install.sh "to try a firewall" firewalld && systemctl --root=/ --quiet disable firewalld; }
	@Tests/peers/xterm.sh || echo "without both versions of xterm.js, their tests are skipped" >&2
	@Tests/peers/identity/fetch.sh
	@[ -d .build/docker-py ] || { \
	    /usr/bin/python3 -m pip install --quiet --root-user-action ignore --target .build/docker-py.new $(DOCKER_PY) && \
	    mv .build/docker-py.new .build/docker-py; }
	@[ -d .build/moto ] || { \
	    /usr/bin/python3 -m pip install --quiet --root-user-action ignore --target .build/moto.new $(MOTO) && \
	    mv .build/moto.new .build/moto; }
	@[ -e .build/pipx/bin/lexicon ] || \
	    PIPX_HOME=.build/pipx PIPX_BIN_DIR=.build/pipx/bin PIPX_MAN_DIR=.build/pipx/man pipx install --force $(LEXICON)

# The targets that a newcomer types check Swift first, before they install anything.
check-swift:
	@deploy/build/check-swift.sh

check-root:
	@[ "$$(id -u)" = 0 ] || { echo "Containers need root: $$MAKE_AS_ROOT" >&2; exit 1; }

check-tools: check-swift
	@deploy/build/check-libraries.sh

build: check-tools ## Build swarmd, swarmctl and container-init, optimized.
	$(SWIFT_RELEASE)

programs: check-tools
	@if [ $(BUILT) = $(RELEASE) ]; then $(SWIFT_RELEASE); else \
	    echo "Building without optimization, which is much faster. These programs are slow: 'make build' makes the real ones."; \
	    $(SWIFT_RELEASE) --unoptimized; fi

build-arm64: deps ## Build the programs for ARM64 on x86-64, in .build/arm64.
	@deploy/build/install.sh "to build for ARM64" binutils-aarch64-linux-gnu qemu-user rsync
	@deploy/build/cross/build.sh

clean: ## Remove .build, and the objects that all checkouts share.
	deploy/build/mirror.py --clean
	@folder=$$(deploy/build/cache-folder.sh)/test-all; [ ! -d "$$folder" ] || \
	    flock --nonblock "$$folder/lock" rm -rf --one-file-system "$$folder/copy" || echo "$$folder/copy is in use, and stays"
	@cache=$$(deploy/build/cache-folder.sh); flock "$$cache/lock" rm -rf --one-file-system "$$cache/arm64"
	rm -rf --one-file-system .build

package: check-swift deps build$(CROSS:%=-%) ## Make a Debian package and an archive, also for ARCH=arm64.
	@deploy/package/package.sh $(if $(CROSS),.build/$(CROSS),$(RELEASE)) .build/packages

release: deps ## Write a release to RELEASE_DIR, signed with GnuPG's key KEY.
	@[ -n "$${KEY:-}" ] || { echo "name the key that signs: make release KEY=FINGERPRINT" >&2; exit 1; }
	@deploy/build/install.sh "for a release" gnupg openssh-client ca-certificates
	@# Link again: the build does not notice updates of the static libraries.
	@cache=$$(deploy/build/cache-folder.sh); flock "$$cache/lock" rm -f "$$cache"/swarm/.build/release/{swarmd,swarmctl,container-init}
	@$(MAKE) --no-print-directory build $(CROSS:%=build-%)
	@deploy/release/release.sh $(RELEASE) "$(RELEASE_DIR)" "$$KEY" $(CROSS:%=.build/%)

# The steps of .github/workflows/release.yml. deploy/release/github.sh names the variables that they read.
release-check: ## Check that RELEASE_TAG fits the sources and the changelog, and that RELEASE_KEY signs.
	@deploy/release/github.sh check

release-files: check-swift deps build$(CROSS:%=-%) ## Write the unsigned files of a release, also for ARCH=arm64.
	@deploy/build/install.sh "for a release" openssh-client
	@folder="$(RELEASE_FILES)/$(or $(CROSS),$$(dpkg --print-architecture))"; rm -rf "$$folder"; \
	    deploy/release/release-files.sh $(if $(CROSS),.build/$(CROSS),$(RELEASE)) "$$folder"

release-sign: ## Sign these files with RELEASE_KEY, and write the release to RELEASE_DIR.
	@deploy/release/github.sh sign "$(RELEASE_FILES)" "$(RELEASE_DIR)"

release-publish: ## Publish RELEASE_DIR as the release RELEASE_TAG on GitHub, with gh.
	@deploy/release/github.sh publish "$(RELEASE_DIR)"

install: $(if $(wildcard $(RELEASE)/swarmd),,check-swift) deps ## Install programs, services and manual to PREFIX (/usr/local).
	@# Swift may not be in the PATH of root: `make build && sudo make install`.
	@if command -v swift >/dev/null || [ ! -x $(RELEASE)/swarmd ]; then $(MAKE) --no-print-directory build; else \
	    echo "swift is not in PATH, so these are the programs of $$(date -r $(RELEASE)/swarmd '+%F %R'). After a change, run make build first."; fi
	@deploy/package/activate.sh check "$(DESTDIR)" "$(PREFIX)" $(RELEASE)
	@deploy/package/install.sh $(RELEASE) "$(DESTDIR)" "$(PREFIX)"
	@deploy/package/activate.sh install "$(DESTDIR)" "$(PREFIX)"

uninstall: ## Stop the containers and uninstall. Data and settings stay.
	@[ -e "$(DESTDIR)$(PREFIX)/bin/swarmd" ] || { \
	    echo "there is no $(DESTDIR)$(PREFIX)/bin/swarmd: use the PREFIX and DESTDIR of its installation" >&2; exit 1; }
	@deploy/package/activate.sh uninstall "$(DESTDIR)" "$(PREFIX)"
	@deploy/package/install.sh --remove "$(DESTDIR)" "$(PREFIX)"
	@deploy/package/activate.sh forget "$(DESTDIR)" "$(PREFIX)"

demo: check-root check-swift deps programs ## Start a cluster on this machine and use it, step by step.
	@LAB_DIR=$(LAB_DIR) deploy/build/demo.sh $(BUILT)

demo-down: check-root ## Remove what `make demo` left running.
	@programs=$(RELEASE); [ -e $$programs/swarmctl ] || programs=$(UNOPTIMIZED); \
	if [ -e $$programs/swarmctl ]; then $$programs/swarmctl lab down --dir $(LAB_DIR); else echo "This checkout has run no demo."; fi

test: check-swift basic-test-deps programs ## Run the unit tests, and as root the main scenarios.
	@Tests/harness/runners/test.sh basic $(BUILT)

test-cluster: check-swift test-deps build ## Run the other tests that every change must pass, as root.
	@Tests/harness/runners/test.sh cluster

test-one: ## Run the unit tests that match T, with the last build's programs.
	@Tests/harness/runners/test-one.sh '$(value T)'

test-all: test-deps ## Run all tests, or only STEPS, or as many as fit in MINUTES.
	@Tests/harness/runners/test-all.sh $(addprefix --minutes=,$(MINUTES)) $(addprefix --programs=,$(PROGRAMS)) $(STEPS)

old-releases: ## Build the last release to test upgrades, or VERSIONS for their fixtures.
	@Tests/harness/runners/old-releases.py $(VERSIONS)

# These suites run the script of their name.
test-oracle: bench-deps build ## Send the same requests to swarmd and to Docker's daemon, and compare the answers.
test-inside: test-deps bench-deps build ## Compare what a program sees in a stack with what it sees under Docker Compose.
test-migration: bench-deps build ## Move stacks from Docker's swarm to swarmd and back, also with swarmctl killed midway.
test-oracle test-inside test-migration: test-%:
	@Tests/peers/$*/$*.py $(RELEASE)

test-cgroup2: test-deps build ## Run containers on cgroup v2 alone, in a virtual machine (QEMU).
test-apparmor: test-deps build ## Run containers under AppArmor, in a virtual machine (QEMU).
test-cgroup2 test-apparmor: test-%:
	@PROGRAMS=$(RELEASE) Tests/machines/$*/$*.sh

storage-deps: test-deps ## Install what `make test-storage` needs; starts no service.
	@deploy/build/install.sh "to try shared storage" $(STORAGE_DEPS)

test-power: test-deps bench-deps build ## Cut the power of a virtual machine with PostgreSQL, and continue with its standby copy.
test-storage: storage-deps build ## Run the manual's examples of NFS, CIFS and a volume plugin in a virtual machine (QEMU).
test-power test-storage: test-%:
	@Tests/machines/$*/$*.sh

test-matrix: test-deps build ## Take every setting of a service through every operation. MATRIX=--help lists the options.
	@Tests/harness/inside.sh Tests/scenarios/matrix/matrix.py $(RELEASE) $(MATRIX)

test-compose: test-deps newest-deps build ## Turn Compose's projects into stacks and back, also with kills and reboots; or only the tests T.
	@Tests/peers/migration/compose.py $(RELEASE) $(T)

test-follow: client-deps build ## Let the shop follow COMMITS (20) commits under load, with broken ones and killed leaders.
	@Tests/scenarios/shop/shop.sh $(RELEASE) FollowedShop

apps-deps: test-deps ## Install what `make test-apps` needs; starts no service.
	@deploy/build/install.sh "for the examples" $(APPS_DEPS)

test-apps: apps-deps build ## Update, drain and crash all or some EXAMPLES of deploy/examples while a client writes to them.
	@Tests/peers/apps/run.sh $(RELEASE) $(EXAMPLES)

year-deps: test-deps ## Install what `make test-year` needs.
	@deploy/build/install.sh "to move the daemons' clocks" gcc libc6-dev

test-year: year-deps build ## Take three managers through a year in YEAR_MINUTES (20), and fail if anything keeps growing.
	@Tests/scenarios/year/run.py $(RELEASE)

test-teams: test-deps build ## Let two teams deploy the shop side by side, and count the exceptions that real compose files need.
	@Tests/scenarios/run.py $(RELEASE) --all RealFilesOfTeams
	@Tests/scenarios/shop/shop.sh $(RELEASE) ShopsOfTeams

test-docker-py: build ## Run docker-py's integration suite: a failure must be a documented difference.
	@Tests/peers/docker-py/docker-py.sh $(RELEASE)

screenshots: client-deps build ## Make the manual's pictures of the dashboard again: six minutes.
	@WAIT=240 Tests/harness/inside.sh Tests/scenarios/dashboard/screenshots.sh $(RELEASE) docs/pictures

test-core: ## Run the tests of the pure modules only, with 50 seeds.
	SEEDS=50 CORE_ONLY=1 swift test --scratch-path .build/core

package-deps: test-deps ## Install what `make test-package` needs.
	@deploy/build/install.sh "to try the package" $(PACKAGE_DEPS)

test-package: package-deps build ## Test the package in a Debian virtual machine (QEMU): install, upgrade, reboot, remove.
	@Tests/machines/package/package.sh
	@Tests/machines/package/package.sh reboot
	@Tests/machines/package/package.sh cloud-init
	@DEBIAN_SUITE=trixie Tests/machines/package/package.sh lifecycle

arm64-deps: test-deps ## Install what `make test-arm64` needs.
	@deploy/build/install.sh "to emulate ARM64" qemu-system-arm e2fsprogs

test-arm64: arm64-deps build ## Run a cluster of an x86-64 node and an emulated ARM64 one (QEMU).
	@$(MAKE) --no-print-directory package ARCH=arm64
	@Tests/machines/ssh/arm64-disk.sh
	@Tests/harness/inside.sh Tests/machines/ssh/machines.py $(RELEASE) mixed_cluster

kubernetes-deps: test-deps ## Install what `make test-kubernetes` needs, with micromamba; starts no service.
	@deploy/build/install.sh "to judge manifests" etcd-server python3-yaml
	@[ -x $(KUBERNETES)/bin/kube-apiserver ] || ! command -v micromamba >/dev/null || \
	    micromamba create -qy -p $(abspath $(KUBERNETES)) -c conda-forge \
	    kubernetes-server=1.34 kubernetes-client=1.34

test-kubernetes: kubernetes-deps build ## Let Kubernetes' API server judge the export of every stack in the corpus.
	@Tests/harness/inside.sh Tests/peers/kubernetes/export.py $(RELEASE) $(KUBERNETES)/bin

peers-deps: test-deps ## Install the tools of `make test-all STEPS=peers`, with pip and micromamba.
	@deploy/build/install.sh "to fetch Testcontainers" python3-pip
	@[ -d .build/peers/python ] || { \
	    /usr/bin/python3 -m pip install --quiet --root-user-action ignore --target .build/peers/new testcontainers==4.15.0 && \
	    mv .build/peers/new .build/peers/python; }
	@[ -x .build/peers/conda/bin/tofu ] || ! command -v micromamba >/dev/null || \
	    micromamba create -qy -p $(abspath .build/peers/conda) --override-channels -c conda-forge \
	    opentofu=1.11.5 terraform-provider-docker=4.2.0 traefik=3.7.1

test-%:
	$(error there is no suite $@: `make help-all` lists all targets)

simulate: ## Simulate SEEDS (1000) faulty clusters from seed FIRST (1) on.
	$(SWIFT_RELEASE) --product simulator
	@$(RELEASE)/simulator --seeds $(SEEDS) --first $(FIRST)

simulate-mutants: ## Check that the simulator finds each deliberate bug.
	@Tests/harness/runners/mutants.py $(MUTANTS)

fuzz: ## Feed random and damaged input for FUZZ_SECONDS (60) per test.
	swift build --product swarmPackageTests
	@echo "FUZZ_FIRST=$(FUZZ_FIRST)"
	@FUZZ_SECONDS=$(FUZZ_SECONDS) FUZZ_FIRST=$(FUZZ_FIRST) \
	    .build/debug/swarmPackageTests.xctest --testing-library swift-testing --filter FuzzTests

bench: $(B:%=bench-%) ## Run the benchmarks B, such as B=api.
	@[ -n "$(B)" ] || { echo "name one with B=:" $$(sed -n '/^bench-deps/d; s/^bench-\([a-z-]*\):.*/\1/p' Makefile) >&2; exit 1; }

bench-deps: deps ## Install what the benchmarks compare with; starts no service.
	@deploy/build/install.sh "for the benchmarks" $(BENCH_DEPS) $(call if_available,docker-cli)

newest-deps: bench-deps ## Unpack the newest Docker, Podman, etcd and Nomad into .build/newest, for the benchmarks.
	@Tests/benchmarks/newest.py

proxy-deps: bench-deps ## Install Traefik and Caddy for `make bench-http`, with micromamba.
	@[ -x .build/proxies/bin/caddy ] || ! command -v micromamba >/dev/null || \
	    micromamba create -qy -p $(abspath .build/proxies) --override-channels -c conda-forge traefik=3.7.1 caddy=2.11.2

TOOLS := raft-bench control-bench snapshot-bench runtime-bench names-bench overlay-bench
.PHONY: $(TOOLS)
$(TOOLS):
	$(SWIFT_RELEASE) --product $@

# A benchmark without a recipe runs the script of its name.
bench-%:
	$(if $(filter $@,$(TARGETS)),,$(error there is no benchmark $@: `make bench` lists them))
	@Tests/benchmarks/$*.py $(RELEASE)

bench-everyday: newest-deps build ## Time what users type, beside Docker, Nomad and Podman.
bench-wide: newest-deps build ## Time every everyday command and page at two sizes, beside Docker.
bench-scale: deps build ## Measure 3 -> 43 tasks, the leader's memory, a supervisor's.
bench-raft: newest-deps build raft-bench ## Measure replicated writes, compared with etcd.
bench-control: deps build control-bench ## Measure three managers with AGENTS (1,000) simulated nodes and TASKS (100,000) tasks.
bench-failover: deps build ## Measure how long writes stop when the leader is killed or hangs.
bench-snapshot: deps snapshot-bench ## Measure a snapshot of a million tasks under concurrent writes.
bench-api: newest-deps build ## Measure how long a manager's lists take, compared with Docker.
bench-run: newest-deps build runtime-bench ## Measure `docker run` and `exec` against Docker, and the runtime against runc.
bench-pull: newest-deps build ## Measure `docker pull`, compared with Docker and tar.
bench-build: newest-deps build ## Measure image builds, compared with Docker's builder.
bench-deploy: test-deps build ## Measure an update of 20 services by `stack deploy` over a link with 80 ms of delay.
bench-rollout: test-deps build ## Update a web service 20 times under RATE (200) requests a second, and count those that fail or hang.
bench-move: bench-deps build ## Move and back up a volume of GIGABYTES (2) under writes, compared with rsync and restic.
bench-recovery: bench-deps build ## Recover a cluster with GIGABYTES (2) from its kit, compared with restic alone.
bench-names: newest-deps build names-bench ## Measure the containers' resolver against Docker's, and how fast a change reaches all nodes.
bench-growth: deps build control-bench ## Measure one scale, update, list and container start at 1, 10 and 100 times of what is there.
bench-containers: bench-deps build ## Measure what 1,000 idle containers cost a node, and docker stats of 100.
bench-rest: bench-deps build ## Measure the wakeups, processor time and memory of a machine at rest.
bench-overlay: test-deps build overlay-bench ## Measure the encrypted overlay, compared with wireguard-go if it is installed.

bench-follow: test-deps build ## Measure what STACKS (100) stacks that follow repositories cost the leader at rest.
	@Tests/harness/inside.sh Tests/benchmarks/follow.py $(RELEASE)

bench-runtimes: test-deps bench-deps build runtime-bench ## Measure the runtime against crun and runc on cgroup v2, in a virtual machine (QEMU).
	@Tests/machines/runtimes/runtimes.sh

bench-push: test-deps build ## Measure from `git push` to the new version's first answer, compared with a build and a deployment by hand.
	@Tests/harness/inside.sh Tests/machines/ssh/machines.py $(RELEASE) push_speed

bench-http: proxy-deps build ## Measure the reverse proxy's requests, beside HAProxy, nginx, Traefik and Caddy, and distant uploads.
	@Tests/benchmarks/door.py $(RELEASE)

bench-standby: bench-deps build ## Lose PostgreSQL's node LOSSES (20) times, and check its copy; with FILE_SYSTEM=xfs, btrfs or ext4, measure freezes.
	@$(if $(FILE_SYSTEM),Tests/benchmarks/freezes.py, Tests/benchmarks/standby.py) $(RELEASE)

protos: ## Generate the Swift code of Protocols/buildkit.proto.
	Protocols/generate.sh

reference: programs ## Generate the reference of commands and of x- keys in docs/reference.
	deploy/manual/reference.py $(BUILT) docs/reference

docs: ## Build the manual as a site with search, in .build/site and .build/swarm-manual.zip.
	@/usr/bin/python3 -m pip --version >/dev/null 2>&1 || deploy/build/install.sh "to fetch the site's generator" python3-pip
	@cmp -s deploy/manual/requirements.txt .build/zensical/requirements.txt || { rm -rf .build/zensical && \
	    /usr/bin/python3 -m pip install --quiet --root-user-action ignore --no-deps --target .build/zensical \
	    --requirement deploy/manual/requirements.txt && cp deploy/manual/requirements.txt .build/zensical/; }
	@deploy/manual/website.py .build/zensical .build/site
	@cd .build && rm -f swarm-manual.zip && /usr/bin/python3 -m zipfile --create swarm-manual.zip site
	@echo "To read it at http://127.0.0.1:8000, run: python3 -m http.server --bind 127.0.0.1 --directory .build/site"

fmt: ## Format the code.
	swift format -i -r Sources Tests Package.swift

lint-deps: ## Install those of shellcheck, ruff, mypy, eslint and actionlint that have a file to check.
	@Tests/harness/lint/linters.py --install

lint: lint-deps ## Check format, imports, pins, generated code, scripts and documents.
	Protocols/check.sh
	Tests/harness/lint/layers.sh
	Tests/harness/lint/sizes.py
	Tests/harness/lint/foundation.py
	Tests/harness/lint/pins.py
	Tests/harness/lint/linters.py
	Tests/harness/lint/tuples.py
	Tests/harness/lint/gates.py
	Tests/harness/lint/isolation.py
	Tests/harness/lint/docs.py
	Tests/harness/lint/manual.py
	swift format lint --parallel --strict -r Package.swift $$(git ls-files 'Sources/*.swift' 'Tests/*.swift' | grep -v /Generated/)
