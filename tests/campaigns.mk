# The list of campaigns, included by the Makefile. docs/develop/campaigns.md has what each needs, and its result.
#
# SEED=7 repeats a schedule, SCALE=0.1 runs a tenth of it, K chooses tests as `pytest -k` does, and ARGS go to pytest.
#
# campaigns.toml has the short form of each. A recipe that lacks a prerequisite prints the reason and exits with 77.

given = $(if $(filter command line environment,$(origin $(1))),$($(1)),$(2))
campaign = MYS3D_CAMPAIGN_SEED=$(call given,SEED) MYS3D_CAMPAIGN_SCALE=$(SCALE) \
	$(BIN)/python -m pytest -s $(if $(JUNIT),--junitxml='$(JUNIT)') $(if $(K),-k '$(K)') -m campaign
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.* \#\# .*/\1/p' tests/campaigns.mk)

##@ Campaigns (docs/develop/campaigns.md)

campaigns: setup ## Run the short form of each campaign; ONLY=chaos,soak takes some, RESUME=1 continues, FULL=1
	@exec $(BIN)/python -m tests.campaigns.runner --only '$(ONLY)' $(if $(RESUME),--resume) $(if $(FULL),--form full) \
		$(if $(MINUTES),--minutes $(MINUTES)) $(if $(OUT),--out '$(OUT)')

release-check: ## Run every proof on this commit, or continue doing so; ONLY=test,chaos takes some (root, hours)
	@.ci/install
	@PATH="$$PWD/build/programs:$$PATH" exec $(BIN)/python -m tests.campaigns.release_check --only '$(ONLY)' \
		$(if $(PARTIAL),--partial) $(if $(OUT),--out '$(OUT)')

campaign-tools: ## Install the programs that the campaigns for root need (root, Debian)
	apt-get install -y iproute2 iptables e2fsprogs xfsprogs btrfs-progs util-linux fuse3 strace buildah \
		mmdebstrap debian-archive-keyring systemd-container qemu-system-arm cpio faketime mergerfs lxcfs \
		docker.io podman slirp4netns uidmap containerd runc containernetworking-plugins catatonit conntrack

##@ Campaigns: nodes and networks fail

kill-rounds: setup ## Kill nodes 100 times under load
	@$(campaign) tests/campaigns/test_kill_rounds.py $(ARGS)

chaos: setup ## Kill, pause, partition and slow down nodes (root)
	@$(campaign) tests/campaigns/test_chaos.py $(ARGS)

races: setup ## Race conditional writes while leaders are killed
	@$(campaign) tests/campaigns/test_races.py $(ARGS)

appends: setup ## Append 9,000 times with OpenDAL, and race two writers, while leaders are killed
	@$(campaign) tests/campaigns/test_appends.py $(ARGS)

healing: setup ## Kill a node permanently, and whole zones
	@$(campaign) tests/campaigns/test_healing.py $(ARGS)

witness: setup ## Kill and freeze two machines and their witness in turn (root for the slow link)
	@$(campaign) tests/campaigns/test_witness.py $(ARGS)

cut-links: setup ## Cut links between nodes, and ask each for its status (root)
	@$(campaign) tests/campaigns/test_cut_links.py $(ARGS)

slow-links: setup ## Upload, download and repair over links of 5 and 20 Mbit/s (root, AWS CLI)
	@$(campaign) tests/campaigns/test_slow_links.py $(ARGS)

chains: setup ## Kill, pause and cut off each node of a replication chain during large uploads (root)
	@$(campaign) tests/campaigns/test_chains.py $(ARGS)

downloads: setup ## Download through nodes without a replica on limited ports, while holders fail (root)
	@$(campaign) tests/campaigns/test_downloads.py $(ARGS)

broken-uploads: setup ## Kill nodes during large uploads
	@$(campaign) tests/system/test_broken_uploads.py $(ARGS)

gateways: setup ## Kill and freeze the worker processes of a node
	@$(campaign) tests/node/gateways $(ARGS)

gc-race: setup ## Race PUTs and DELETEs with garbage collection
	@$(campaign) tests/system/test_gc.py $(ARGS)

rules: setup ## Kill leaders while lifecycle rules, events and replication work
	@$(campaign) tests/campaigns/test_rules.py $(ARGS)

replication: setup ## Replicate between sites under random faults
	@$(campaign) tests/campaigns/test_replication.py tests/duties/replication/test_scheduler.py $(ARGS)

##@ Campaigns: disks fail

power-cuts: setup ## Cut the power of all nodes 50 times, and of one machine with several disks (root)
	@$(campaign) tests/campaigns/test_power_cuts.py $(ARGS)

disks: setup ## Lose, replace and put back each disk of one machine, and grow to three machines (root)
	@$(campaign) tests/campaigns/test_disks.py tests/campaigns/test_naming.py tests/campaigns/test_growth.py $(ARGS)

disk-removal: setup ## Replace and remove working disks, on one to three machines and beside 0.13 (root)
	@$(campaign) tests/system/test_disk_removal.py $(ARGS)

spin-up: setup ## Let disks take 30 s to spin up, under load and with power cuts, and let one hang (root)
	@$(campaign) tests/campaigns/test_spin_up.py $(ARGS)

# The set-ups can run side by side: K=one_machine, K=three_machines and K=minio.
idle: setup ## Count the accesses to the hard disks of idle machines for an hour, and those of MinIO (root)
	@$(campaign) tests/campaigns/test_idle.py $(ARGS)

erasure-coding: setup ## Measure the space of coded data, lose all that it survives, and strike while it converts (root)
	@$(campaign) tests/duties/test_every_failure.py tests/campaigns/test_erasure_coding.py $(ARGS)

tiering: setup ## Count the reads and writes of hard disks beside SSDs while small objects are used (root)
	@$(campaign) tests/campaigns/test_tiering.py $(ARGS)

corrupt: setup ## Flip 500 bits in the volumes of a node
	@$(campaign) tests/system/test_corruption.py $(ARGS)

corrupt-journal: setup ## Flip bits in the journal of a node
	@$(campaign) tests/campaigns/test_corrupt_journal.py $(ARGS)

corrupt-registry: setup ## Flip bits in the registry of a running cluster
	@$(campaign) tests/campaigns/test_corrupt_registry.py $(ARGS)

wiped-node: export MYS3D_WIPED_OBJECTS = $(or $(OBJECTS),10000)
wiped-node: setup ## Delete all blobs of a node, and time the repair; OBJECTS=10000
	@$(campaign) tests/system/test_wiped_node.py $(ARGS)

disk-full: setup ## Fill and free a disk 20 times (root)
	@$(campaign) tests/system/test_disk_full.py $(ARGS)

space: setup ## Fill disks of three file systems, delete, and see the space return (root)
	@$(campaign) tests/system/test_space.py $(ARGS)

hosts: setup ## Run nodes on mergerfs, on XFS that moves and without barriers, and read limits from lxcfs (root)
	@$(campaign) tests/campaigns/test_hosts.py $(ARGS)

##@ Campaigns: the work of operators

operators: setup ## Add, move, drain and replace nodes under load
	@$(campaign) tests/campaigns/test_operating.py $(ARGS)

managed-files: setup ## Play HISTORIES=1000 random histories of a managed file in memory
	@MYS3D_CAMPAIGN_HISTORIES=$(HISTORIES) $(campaign) tests/admin/declared/test_model.py $(ARGS)

year: setup ## Run a home server through 365 days of restic, snapshots, backups and repairs (root)
	@$(campaign) tests/year $(ARGS)

operator-model: setup ## Play random histories of an operator; HISTORIES=200, JOBS=4, RELEASE=0.13 judges that one (root)
	@MYS3D_CAMPAIGN_HISTORIES=$(HISTORIES) MYS3D_CAMPAIGN_JOBS=$(JOBS) MYS3D_CAMPAIGN_RELEASE=$(RELEASE) \
		$(campaign) tests/operator/test_histories.py $(ARGS)

lost-node: setup ## Replace and remove dead nodes
	@$(campaign) tests/system/test_members.py tests/system/test_departures.py $(ARGS)

upgrades: setup ## Upgrade clusters of 0.1, 0.2, 0.12 and 0.13 node by node, under load
	@$(campaign) -m "" tests/released $(ARGS)

backups: setup ## Back up 100,000 objects under load, and restore them
	@$(campaign) tests/campaigns/test_backups.py $(ARGS)

encryption: setup ## Read encrypted objects after rotation, restore and recovery
	@$(campaign) tests/system/test_encryption.py $(ARGS)

suggestions: setup ## Follow each suggested command in the state that prints it
	@$(campaign) -m "campaign or slow" tests/admin/test_remedies.py tests/system/test_*suggestions.py $(ARGS)

alerts: setup ## Raise warnings on real nodes, and send problems to a real ntfy
	@$(campaign) tests/system/test_alerts.py $(ARGS)

service: setup ## Install the service under a real systemd, reboot, and lose disks; also from a real MinIO (root)
	@$(campaign) tests/campaigns/test_service.py $(ARGS)

##@ Campaigns: load and bad input

small-machine: setup ## Do a backup's work on four disks within 512 MB of memory (root)
	@$(campaign) tests/campaigns/test_small_machine.py $(ARGS)

arm64: setup ## Run a node and tests on emulated ARM64 with pages of 4 and 16 KiB, and move data to it and back (root)
	@$(campaign) tests/campaigns/test_arm64.py $(ARGS)

soak: setup ## Run ten minutes of full load, and look for leaks
	@$(campaign) tests/campaigns/test_soak.py $(ARGS)

large-upload: export MYS3D_LARGE_GIB = $(or $(LARGE_GIB),20)
large-upload: setup ## Upload and download LARGE_GIB=20 GiB in parts
	@$(campaign) tests/system/test_large_upload.py $(ARGS)

scale-check: setup ## Check that a node which `make scale` filled lists, reads and deletes like any other
	@$(campaign) tests/system/test_scale.py $(ARGS)

# Seeds: MYS3D_FUZZ_HTTP_SEED, MYS3D_FUZZ_SIGNATURES_SEED.
fuzz-http: export MYS3D_FUZZ_HTTP_COUNT = $(or $(STREAMS),200000)
fuzz-http: export MYS3D_FUZZ_SIGNATURES_COUNT = $(or $(REQUESTS),100000)
fuzz-http: setup ## Send STREAMS=200000 random byte streams and REQUESTS=100000 changed signatures
	@$(campaign) tests/operations/test_one_mutation.py tests/web/test_fuzz.py $(ARGS)

fuzz-cost: export MYS3D_COST_COUNT := $(COUNT)
fuzz-cost: setup ## Send the most expensive requests that the limits allow; COUNT=20 mixtures
	@$(campaign) tests/campaigns/test_cost.py $(ARGS)

##@ Campaigns: simulations and models

# SEEDS counts on from SEED. Each seed has its own profile (tests/simulation/profiles.py), or all of them have PROFILE.
SEEDS ?= 1
simulate: setup ## Simulate whole clusters in virtual time; SEED=7 SEEDS=20
	@$(BIN)/python -m tests.simulation --seed $(SEED) --count $(SEEDS) $(if $(PROFILE),--profile $(PROFILE))

simulate-disks: setup ## Simulate machines whose disks fail; SEED=1 SEEDS=200
	@$(BIN)/python -m tests.simulation --disks --seed $(SEED) --count $(SEEDS) --seconds 20 $(if $(PROFILE),--profile $(PROFILE))

disk-histories: setup ## Copy, move, mix and roll back the disks of a node at random; SEED=0 SEEDS=2000
	@$(BIN)/python -m tests.node.ownership.histories $(SEED) $(SEEDS)

simulate-coding: setup ## Simulate erasure coding on failing machines; SEED=1 SEEDS=500
	@$(BIN)/python -m tests.simulation --coding --seed $(SEED) --count $(call given,SEEDS,500) --seconds 20 $(if $(PROFILE),--profile $(PROFILE))

simulate-sleep: setup ## Simulate maintenance windows and hard disks that sleep; SEED=1 SEEDS=200
	@$(BIN)/python -m tests.simulation --sleep --seed $(SEED) --count $(call given,SEEDS,200) --seconds 6 $(if $(PROFILE),--profile $(PROFILE))

# FEATURES=trash,workers switches on exactly these.
simulate-combined: setup ## Simulate random sets of all features together; SEED=1 SEEDS=300
	@$(BIN)/python -m tests.simulation --combined --seed $(SEED) --count $(call given,SEEDS,300) $(if $(FEATURES),--profile combined:$(FEATURES))

MUTANTS ?= all
mutants: setup ## Plant bugs that the simulation must find; MUTANTS takes some
	@$(BIN)/python -m tests.simulation --seed $(SEED) $(MUTANTS:%=--mutant %)

fuzz-raft: export MYS3D_FUZZ_SEEDS = $(call given,SEEDS,500)
fuzz-raft: setup ## Run random schedules of the Raft core; SEEDS=500
	@$(campaign) tests/consensus/test_raft_fuzz.py $(ARGS)

gc-model: setup ## Explore all orders of events of a model of garbage collection
	@$(campaign) -m "" tests/duties/test_gc_model.py tests/duties/test_shards_model.py $(ARGS)

layout-changes: setup ## Fail each node at each step of a layout change
	@$(campaign) tests/duties/membership/test_layouts.py $(ARGS)

blob-power-cuts: setup ## Cut the power under the blob store 15 times (root)
	@$(campaign) tests/blobs/test_power_cut.py $(ARGS)

rot-registry: export MYS3D_ROT_FLIPS = $(call given,FLIPS,200)
rot-registry: setup ## Flip bits in the files of a stopped registry; FLIPS=200
	@$(campaign) tests/consensus/test_store_rot.py $(ARGS)

policy-rounds: export MYS3D_POLICY_ROUNDS = $(or $(ROUNDS),100000)
policy-rounds: setup ## Compare the policy language with a second evaluator; ROUNDS=100000
	@$(campaign) tests/policy/test_literal.py $(ARGS)

raft-speed: setup ## Time the commits of three Raft nodes in one process
	@$(campaign) tests/consensus/test_bench.py $(ARGS)

##@ Campaigns: outside services

# KEEP=docs/clients.json keeps the results for `make docs`.
clients: export CLIENTS := $(CLIENTS)
clients: export KEEP := $(KEEP)
clients: setup ## Try the S3 clients in daily use; CLIENTS=mc,java takes some
	@$(campaign) tests/clients $(ARGS)

proxies: setup ## Run docs/deploy/behind-a-proxy.md with nginx, Caddy, Traefik and HAProxy, and the console behind them
	@$(campaign) tests/proxies $(ARGS)

# Kopia is compiled at its first use.
backup-programs: setup ## Run the recipes for restic and Kopia, and replay Velero, Proxmox and Veeam
	@$(campaign) tests/outside/test_backup_programs.py $(ARGS)

minio-sdks: setup ## Run the functional test suites of minio-go and minio-py (root)
	@$(campaign) tests/outside/test_minio_sdks.py $(ARGS)

minio-suites: setup ## Run pyarrow's S3 tests, and the suite of minio-js with MINIO_JS=path of a clone (root)
	@MYS3D_MINIO_JS=$(MINIO_JS) $(campaign) tests/outside/test_minio_suites.py $(ARGS)

# SUBSET, EXTENDED, COMPRESSION and KEEP: see docs/develop/interoperability.md.
s3-tests: setup ## Run ceph/s3-tests; S3TESTS=path of a checkout
	@[ -n "$(S3TESTS)" ] || { echo "needs S3TESTS=path of a checkout of https://github.com/ceph/s3-tests"; exit 77; }
	@$(BIN)/python -m tests.yardstick $(if $(EXTENDED),--extended $(EXTENDED)) $(if $(COMPRESSION),--compression) $(if $(KEEP),--keep $(KEEP)) \
		$(if $(REVISION),--revision $(REVISION)) $(if $(SUBSET),--subset='$(SUBSET)') $(S3TESTS)

terraform: setup ## Run docs/use/terraform.md with Terraform and OpenTofu; MODULE=path of terraform-aws-s3-bucket (root)
	@MYS3D_S3_MODULE=$(MODULE) $(campaign) tests/campaigns/test_terraform.py $(ARGS)

s3-client: setup ## Try the S3 client of backups and replication against real stores and a proxy
	@$(campaign) tests/outside/test_client.py $(ARGS)

replica-stores: setup ## Replicate random histories to real MinIO, Garage and SeaweedFS
	@$(campaign) tests/outside/test_replication.py tests/outside/test_replication_after_losses.py $(ARGS)

backup-stores: setup ## Back up to real S3 stores, damage the files, verify and restore
	@$(campaign) tests/outside/test_backup.py tests/outside/test_backup_setups.py $(ARGS)

backup-schedule: setup ## Back up to MinIO and a mounted directory on a schedule while they and nodes fail (root)
	@$(campaign) tests/outside/test_backup_schedule.py $(ARGS)

exports: setup ## Export from real S3 stores, with a real Vault, and to exFAT
	@command -v mount.exfat-fuse >/dev/null || [ "$$(id -u)" != 0 ] || apt-get install -y -q exfat-fuse exfatprogs
	@$(campaign) -m "campaign or slow" tests/outside/test_export.py tests/system/test_export.py $(ARGS)

# Kafka is tested only if KAFKA_HOME is the directory of an installation.
brokers: setup ## Send events to real RabbitMQ, Redis, NATS and Mosquitto
	@$(campaign) tests/outside/test_brokers.py tests/outside/test_rabbitmq.py $(ARGS)

vault: setup ## Use a real Vault: stale secrets, a locked role, rotated keys, sealing
	@$(campaign) tests/outside/test_vault.py $(ARGS)

openid: setup ## Assume roles with tokens of a real OpenID provider and a real Kubernetes API server
	@$(campaign) tests/outside/test_openid.py tests/outside/test_service_accounts.py $(ARGS)

kubernetes: setup ## Install, upgrade, drain and scale the Helm chart under a real API server (root)
	@$(campaign) tests/docker/test_chart.py tests/cli/kubernetes tests/outside/test_kubernetes.py tests/outside/test_kubernetes_subchart.py $(ARGS)

kubernetes-orders: setup ## Start the Helm chart's pods and lose their volumes and Secrets in 50 random orders (root)
	@$(campaign) tests/outside/test_kubernetes_orders.py $(ARGS)

installs: setup ## Install from the wheel and a git URL with pip, pipx and uv, on Python 3.11 and 3.14, and use it
	@$(campaign) tests/distribution/test_installs.py tests/distribution/test_plugin_installs.py $(ARGS)

publishing: setup ## Lint the workflows, and publish to a package index and a registry on loopback
	@$(campaign) tests/distribution/test_publish.py $(ARGS)

# Needs a base image, see tests/image/build.sh. BUILD has more options for `buildah build`.
image-test: export MYS3D_IMAGE ?= localhost/mys3d-image-test
image-test: setup ## Build the container image and try it (root)
	@sh tests/image/build.sh $$MYS3D_IMAGE $(BUILD)
	@$(campaign) tests/image/test_image.py tests/image/test_bind_mounts.py $(ARGS)

bench-others: setup ## Check that the other stores of the benchmark start, on loopback and on a network (root)
	@PATH=$$($(BIN)/python -m bench.stores minio garage seaweedfs) && $(campaign) tests/cli/bench tests/bench $(ARGS)

##@ Campaigns: containers

# All need a base image, as image-test does, and take its BUILD.
docker-manual: setup ## Run the Docker commands of the README and the manual, and the README's under rootless Podman (root)
	@$(campaign) tests/image/test_manual.py $(ARGS)

docker-from-minio: setup ## Replace MinIO in six Compose files and go back; kill the import and fill its volume (root)
	@$(campaign) tests/image/test_from_minio.py $(ARGS)

# QUICK=1 only installs the package again, in the image of the last run.
kubelet: setup ## Run the image and the Helm chart under a real kubelet, in a user namespace (root)
	@$(campaign) tests/kubelet $(ARGS)

##@ Campaigns: moving from MinIO

from-minio: setup ## Run the steps of docs/start/from-minio.md and docs/operate/import.md against a real MinIO
	@$(campaign) tests/system/test_from_minio.py $(ARGS)

# VOLUME is a directory that keeps the filled MinIO for later runs. STEPS=speed,kills,volume chooses steps.
import: setup ## Import OBJECTS=100000 from a real MinIO: beside mc mirror, under kills, and from its volume
	@$(BIN)/python -m bench.importing $(if $(OBJECTS),--objects $(OBJECTS)) $(if $(VOLUME),--volume $(VOLUME)) \
		$(if $(STEPS),--steps $(STEPS)) --seed $(SEED) $(ARGS)

import-sources: setup ## Try the import's reader against real MinIO, Garage, SeaweedFS and mys3d
	@$(campaign) tests/outside/test_import_source.py $(ARGS)

minio-volumes: setup ## Read volumes that real MinIO releases wrote, intact and damaged
	@$(campaign) tests/campaigns/test_minio_volumes.py $(ARGS)

minio-habits: setup ## Compare mys3d server with a real MinIO: regions, STS, encryption, mc admin
	@$(campaign) tests/outside/test_minio_habits.py tests/outside/test_minio_extensions.py tests/outside/test_minio_keys.py tests/outside/test_minio_bucket_metrics.py $(ARGS)

minio-setup: setup ## Import users and bucket settings of a real MinIO, and compare the permissions
	@$(campaign) tests/outside/test_minio_setup.py tests/outside/test_minio_access.py $(ARGS)

minio-policies: setup ## Compare the decisions of 2,000 random policies with those of a real MinIO
	@$(campaign) tests/outside/test_minio_policies.py $(ARGS)
