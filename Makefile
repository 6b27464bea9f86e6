# The two commands of the README are `make run` and `make test`. Each sets itself up.
# The text after ## on the line of a target is its line in `make help`, and a line that begins with ##@ starts a group.
# The interpreters that `make setup` tries, the fastest first. PYTHON=/path/to/python chooses one for a new .venv.
PYTHONS := python3.14 python3.13 python3.11 python3.12 python3
BIN := .venv/bin

SEED ?= 7

##@ Every day

.PHONY: setup run test check
setup: .venv/.ready ## Create .venv with the locked dependencies

.venv/.ready: requirements.lock pyproject.toml docker/setup.sh
	@sh docker/setup.sh $(if $(PYTHON),"$(PYTHON)",$(PYTHONS))

.PHONY: help
help: ## List all targets
	@awk -F ':.* ## ' '/^##@ / { printf "%s%s\n", groups++ ? "\n" : "", substr($$0, 5) } \
		/^[a-z][a-z0-9-]*:.* ## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: setup ## Run a cluster of three nodes on this machine; ARGS go to `mys3d dev`
	@$(BIN)/mys3d dev $(ARGS)

# tests/conftest.py says how the workers share the tests.
WORKERS ?= auto
in_workers = $(BIN)/python -m pytest -n $(WORKERS) --no-loadscope-reorder $(if $(JUNIT),--junitxml='$(JUNIT)')
# The two tiers record the time of each test. SPLIT=2/3 runs the second of three groups, as a job of CI does.
tier = $(in_workers) -p tests.harness.durations --durations-file=build/durations/$@.jsonl \
	$(if $(SPLIT),-p tests.harness.splitting --split=$(SPLIT))
# These read the source and the manual. `make check` runs them, so `make test` does not.
RULES := tests/test_house.py tests/test_docs.py tests/manual tests/messages/test_catalogue.py tests/messages/test_rules.py
test: setup browser ## Run all tests but the slow ones and the campaigns; WORKERS=4 overrides one worker a core
	@$(tier) $(RULES:%=--ignore=%) $(ARGS)

# The layers that a request passes, on memory versions of disks, Raft and network, without their longest files.
FAST := $(addprefix tests/,api auth config engine iam minio model objects operations policy s3) \
	$(patsubst %,--ignore=tests/%.py,engine/test_durability engine/test_put_faults iam/test_actions iam/test_passwords \
		minio/test_frames operations/test_documents operations/test_one_mutation policy/test_literal)
.PHONY: test-fast test-slow
test-fast: setup ## Run the tests of the request path, in under a minute
	@$(in_workers) -q $(FAST) $(ARGS)

check: setup ## Lint, check types, layers and house rules
	@$(BIN)/ruff check mys3d tests bench
	@$(BIN)/ruff format --check mys3d tests bench
	@$(BIN)/mypy
	@$(BIN)/lint-imports
	@$(BIN)/python -m pytest -q $(if $(JUNIT),--junitxml='$(JUNIT)') $(RULES) \
		tests/console/frame/test_words.py tests/test_patterns.py::test_a_pattern_is_a_constant_of_its_module

##@ More tests

test-slow: setup browser ## Run the slow tests, which `make test` leaves out
	@$(tier) -m "slow and not campaign" $(ARGS)

.PHONY: durations
durations: setup ## Report where the time of the last `make test` and `make test-slow` went; ARGS="--rows 50"
	@$(BIN)/python -m tests.harness.durations $(ARGS)

# The ends of the ranges in pyproject.toml, each in an environment of its own. ARGS go to pytest.
.PHONY: test-oldest test-newest test-pythons
test-oldest: setup ## Run the tests with the oldest dependencies that pyproject.toml allows
	@$(BIN)/python -m tests.versions oldest $(ARGS)
test-newest: setup ## Run the tests with the newest dependencies, installed beside the current boto3[crt]
	@$(BIN)/python -m tests.versions newest $(ARGS)
# A Python that is not on the PATH comes from conda-forge. That build cannot run gateways, so their tests are left out.
test-pythons: setup browser ## Run the tests on Python 3.11 and on 3.14
	@$(BIN)/python -m tests.versions pythons $(ARGS)

.PHONY: browser
browser: ## Install Chromium for the tests of the console, where root can
	@sh docker/browser.sh

.PHONY: console-jobs
console-jobs: setup browser ## Run all browser tests, then again through mapped ports
	@$(BIN)/python -m pytest -q -m "not campaign" tests/browser $(ARGS)
	@MAPPED_PORTS=1 $(BIN)/python -m pytest -q -m "not campaign" tests/browser $(ARGS)

##@ Generated files and releases

# docs/develop/manual.md says where each page comes from.
.PHONY: docs
docs: setup ## Generate docs/reference and the comments of cluster.example.toml
	@$(BIN)/python -m tests.manual

# The first run installs the generator into .site.
.PHONY: site
site: setup ## Build the manual as a searchable site in build/site
	@$(BIN)/python -m tests.manual.html_site

.PHONY: version
version: ## Print the version; VERSION=1.2.3 sets it everywhere
	@python3 -m tests.distribution.version $(if $(filter command line,$(origin VERSION)),$(VERSION))

# See docs/develop/releasing.md. IMAGE is the name of the images, ENGINE chooses docker, podman or buildah, and BUILD has
# more options for its `build`.
.PHONY: dist dist-python dist-images dist-chart
dist: dist-python dist-chart dist-images ## Build and check the wheels, the source packages, the chart and the images, in dist/
dist-python: setup ## Build and check only the wheels and source packages of mys3d and pytest-mys3d
	@$(BIN)/python -m tests.distribution.build python
	@$(BIN)/python -m pytest -q $(if $(JUNIT),--junitxml='$(JUNIT)') -m campaign tests/distribution/test_python.py
dist-chart: setup ## Package and check only the Helm chart
	@$(BIN)/python -m tests.distribution.build chart
	@$(BIN)/python -m pytest -q $(if $(JUNIT),--junitxml='$(JUNIT)') -m campaign tests/distribution/test_chart.py
dist-images: setup ## Build and check only the images
	@$(BIN)/python -m tests.distribution.build images
	@$(BIN)/python -m pytest -q $(if $(JUNIT),--junitxml='$(JUNIT)') -m campaign tests/distribution/test_images.py

# Archives in tests/released that are missing, written by the software of their release. RELEASES=0.2 writes that one again.
.PHONY: released-data
released-data: setup ## Write the missing archives of tests/released by the software of their release
	@$(BIN)/python -m tests.released $(RELEASES)

.PHONY: released-records
released-records: setup ## Record the responses, exit codes and rows of the last release, as root
	@$(BIN)/python -m tests.released.recording $(RECORDS)

# Pictures of the console for README and docs, from a fresh cluster with a minute of traffic.
.PHONY: pictures
pictures: setup browser ## Take the pictures of the console for README and docs
	@MYS3D_STATE=$$(mktemp -d) $(BIN)/python -m tests.browser.pictures

# After a change of dependencies: both locks, from pyproject.toml alone. Needs uv. Expat comes with Python: the release
# that it should have at least is `expat_version_min` in mys3d/limits/.
COMPILE := uv pip compile --quiet --generate-hashes --no-header --universal --python-version 3.11
.PHONY: lock
lock: ## Write the lock files after a change of dependencies (needs uv)
	@$(COMPILE) pyproject.toml --all-extras -o requirements.lock
	@echo hatchling | $(COMPILE) pyproject.toml - $(addprefix --extra ,amqp kafka mqtt nats redis) -c requirements.lock -o docker/requirements.lock
	@echo zensical | $(COMPILE) - -o tests/manual/requirements.lock

##@ Benchmarks (docs/develop/benchmarks.md)

# About four minutes against a fresh cluster of three nodes; the report is BENCH/report.html. WITH="minio garage seaweedfs moto" measures
# these in the same run. Those that are not on the PATH are installed once, from conda-forge (moto: from PyPI). BEFORE=../old adds
# another checkout. NET=200mbit measures large transfers on limited ports instead, and DELAY=10ms adds to each round trip (root).
.PHONY: bench bench-kill
BENCH ?= bench-results
MOTO := .bench/moto/bin/moto_server
serve_moto = $(if $(NET),$(error moto has no nodes, and cannot be measured with NET))--serve moto='$(MOTO) -H 127.0.0.1 -p {port}'
bench_loads = $(if $(NET),network --net $(NET) $(if $(DELAY),--delay $(DELAY)),$(if $(DELAY),$(error DELAY needs NET, as in NET=1gbit))suite --local)
bench: setup $(if $(NET),,$(if $(filter moto,$(WITH)),$(MOTO))) ## Measure a fresh cluster; WITH="minio garage" measures these too, NET=200mbit on a network (root)
	@PATH=$$($(BIN)/python -m bench.stores $(filter-out moto,$(WITH))) && exec $(BIN)/mys3d bench $(bench_loads) \
		$(if $(BEFORE),--checkout before=$(BEFORE)) $(foreach other,$(WITH),$(or $(serve_$(other)),--beside $(other))) --out $(BENCH) $(ARGS)
$(MOTO): ; @$(BIN)/python -m venv .bench/moto && .bench/moto/bin/pip install --quiet 'moto[server]==5.2.5'

# The leader of a fresh cluster is killed under load and comes back; fails if anything acknowledged is lost or wrong.
bench-kill: setup ## Measure a cluster whose leader is killed
	@$(BIN)/mys3d bench kill-node --out $(BENCH)/kill $(ARGS)

# Two and a half minutes. MinIO takes part if it is on the PATH. ARGS="--before ../old" adds another checkout on one disk.
.PHONY: bench-disks
bench-disks: setup ## Measure small PUTs on four disks, beside one disk and MinIO (root)
	@$(BIN)/python -u -m bench.disks $(ARGS)

# Each takes about five minutes and 20 GB in TMPDIR.
.PHONY: bench-coded-disks bench-conversion
bench-coded-disks: setup ## Measure large erasure-coded objects on four disks, beside MinIO and three copies (root)
	@PATH=$$($(BIN)/python -m bench.stores minio) && exec $(BIN)/python -u -m bench.coded_disks $(ARGS)
bench-conversion: setup ## Measure the p99 of requests during a conversion to shards, its rate, and that of a repair
	@$(BIN)/python -u -m bench.conversion $(ARGS)

# Needs strace, and the right to attach it. ARGS="--target before=../old --target after=." compares two checkouts.
.PHONY: syncs
syncs: setup ## Count the syncs of small PUTs and of idle nodes, and slow all syncs down (root)
	@$(BIN)/python -u -m bench.syncs $(ARGS)

# How costs grow with the registry: 10^3 to 10^6 objects on one node, a quarter of an hour; ARGS="--sizes 1000,10000000" takes
# others (ten million take one to two hours and 12 GB of disk).
.PHONY: scale
scale: setup ## Measure how costs grow from 10^3 to 10^6 objects
	@$(BIN)/python -m bench.scale --out $(BENCH)/scale $(ARGS)

# Many runs of an hour each, and 25 GB in DIR. It ends with "Error 3" while steps are left. ARGS="--sizes 10000" is a short run.
.PHONY: full-machine
full-machine: setup ## Measure a machine with up to a million erasure-coded blobs in DIR, resumably (root)
	@$(BIN)/python -u -m bench.full_machine $(or $(DIR),$(error name a directory, as in DIR=/var/tmp/full-machine)) $(ARGS)

# About ten minutes and 1.5 GB of disk; ARGS="--objects 100000 --rounds 10" is a short run.
.PHONY: bench-erasure
bench-erasure: setup ## Measure the CPU time of the erasure code
	@$(BIN)/python -m bench.erasure

# About ten minutes, and 3 GB in TMPDIR. Needs strace. ARGS="--checkout ../old --stores small" measures another checkout.
.PHONY: bench-seeks
bench-seeks: setup ## Measure which share of the sequential rate of hard disks a node reaches, in a model (root)
	@$(BIN)/python -u -m bench.seeks $(ARGS)

# About ten minutes. ARGS="--before ../old" adds another checkout, and ARGS="--parts start" takes one minute.
.PHONY: bench-start
bench-start: setup ## Measure the start of a node, its idle CPU and memory beside MinIO's, and the image's health check
	@PATH=$$($(BIN)/python -m bench.stores minio) && exec $(BIN)/python -u -m bench.start $(ARGS)

.PHONY: bench-snapshots
bench-snapshots: setup ## Measure snapshots of a million objects, and writes beside them
	@$(BIN)/python -u -m bench.snapshots $(ARGS)

# About two minutes. ARGS="--before ../old" adds another checkout, and ARGS=--cluster the fixture mys3d_cluster.
.PHONY: bench-fixtures
bench-fixtures: setup ## Measure a run with one test of the pytest fixture, and each further test, beside moto
	@$(BIN)/python -u -m bench.fixtures $(ARGS)

.PHONY: bench-find
bench-find: setup ## Measure find and du in a million objects, and mc find on MinIO; ARGS="--keep DIR"
	@PATH=$$($(BIN)/python -m bench.stores minio) && exec $(BIN)/python -u -m bench.find $(ARGS)

include tests/campaigns.mk
