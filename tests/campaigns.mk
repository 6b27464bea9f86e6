# The list of campaigns, included by the Makefile. docs/develop/campaigns.md has what each needs, and its result.
#
# SEED=7 repeats a schedule, SCALE=0.1 runs a tenth of it, K chooses tests as `pytest -k` does, and ARGS go to pytest.
#
# The comment "# short:" directly above a target has the variables with which `make campaigns` runs it, or "all" if the
# campaign is short as it is. A recipe that lacks a prerequisite prints the reason and exits with 77.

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
	@PATH="$$PWD/build/programs:$$PATH" exec $(BIN)/python -m tests.campaigns.release_check --only '$(ONLY)' $(if $(OUT),--out '$(OUT)')

campaign-tools: ## Install the programs that the campaigns for root need (root, Debian)
	apt-get install -y iproute2 iptables e2fsprogs xfsprogs btrfs-progs util-linux fuse3 strace buildah \
		mmdebstrap debian-archive-keyring systemd-container qemu-system-arm cpio faketime

##@ Campaigns: nodes and networks fail

# short: SCALE=0.6 K="hundred and short"
kill-rounds: setup ## Kill nodes 100 times under load
	@$(campaign) tests/campaigns/test_kill_rounds.py $(ARGS)

# short: SCALE=0.05
chaos: setup ## Kill, pause, partition and slow down nodes (root)
	@$(campaign) tests/campaigns/test_chaos.py $(ARGS)

# short: SCALE=0.2
races: setup ## Race conditional writes while leaders are killed
	@$(campaign) tests/campaigns/test_races.py $(ARGS)

# short: SCALE=0.1
appends: setup ## Append 9,000 times with OpenDAL, and race two writers, while leaders are killed
	@$(campaign) tests/campaigns/test_appends.py $(ARGS)

# short: K=four_nodes
healing: setup ## Kill a node permanently, and whole zones
	@$(campaign) tests/campaigns/test_healing.py $(ARGS)

# short: K=each_of_the_three
witness: setup ## Kill and freeze two machines and their witness in turn (root for the slow link)
	@$(campaign) tests/campaigns/test_witness.py $(ARGS)

# short: K="to and leader"
cut-links: setup ## Cut links between nodes, and ask each for its status (root)
	@$(campaign) tests/campaigns/test_cut_links.py $(ARGS)

# short: SCALE=0.1 K="all_links and 20mbit"
slow-links: setup ## Upload, download and repair over links of 5 and 20 Mbit/s (root, AWS CLI)
	@$(campaign) tests/campaigns/test_slow_links.py $(ARGS)

# short: SCALE=0.25 K=three
chains: setup ## Kill, pause and cut off each node of a replication chain during large uploads (root)
	@$(campaign) tests/campaigns/test_chains.py $(ARGS)

# short: K=five
downloads: setup ## Download through nodes without a replica on limited ports, while holders fail (root)
	@$(campaign) tests/campaigns/test_downloads.py $(ARGS)

# short: K=survives
broken-uploads: setup ## Kill nodes during large uploads
	@$(campaign) tests/system/test_broken_uploads.py $(ARGS)

# short: K="killed or hangs or key_server"
gateways: setup ## Kill and freeze the worker processes of a node
	@$(campaign) tests/node/gateways $(ARGS)

# short: SCALE=0.1
gc-race: setup ## Race PUTs and DELETEs with garbage collection
	@$(campaign) tests/system/test_gc.py $(ARGS)

# short: SCALE=0.01
rules: setup ## Kill leaders while lifecycle rules, events and replication work
	@$(campaign) tests/campaigns/test_rules.py $(ARGS)

# short: K="each_version or True-99 or False-99"
replication: setup ## Replicate between sites under random faults
	@$(campaign) tests/campaigns/test_replication.py tests/duties/replication/test_scheduler.py $(ARGS)

##@ Campaigns: disks fail

# short: SCALE=0.06 K=fifty
power-cuts: setup ## Cut the power of all nodes 50 times, and of one machine with several disks (root)
	@$(campaign) tests/campaigns/test_power_cuts.py $(ARGS)

# short: SCALE=0.25 K="every_way and 2"
disks: setup ## Lose, replace and put back each disk of one machine, and grow to three machines (root)
	@$(campaign) tests/campaigns/test_disks.py tests/campaigns/test_growth.py $(ARGS)

# short: SCALE=0.2 K="delays and 1"
spin-up: setup ## Let disks take 30 s to spin up, under load and with power cuts, and let one hang (root)
	@$(campaign) tests/campaigns/test_spin_up.py $(ARGS)

# The set-ups can run side by side: K=one_machine, K=three_machines and K=minio.
# short: SCALE=0.02 K=one_machine
idle: setup ## Count the accesses to the hard disks of idle machines for an hour, and those of MinIO (root)
	@$(campaign) tests/campaigns/test_idle.py $(ARGS)

# short: SCALE=0.2 K=1x4
erasure-coding: setup ## Measure the space of coded data, lose all that it survives, and strike while it converts (root)
	@$(campaign) tests/duties/test_every_failure.py tests/campaigns/test_erasure_coding.py $(ARGS)

# short: SCALE=0.1 K=existing
tiering: setup ## Count the reads and writes of hard disks beside SSDs while small objects are used (root)
	@$(campaign) tests/campaigns/test_tiering.py $(ARGS)

# short: SCALE=0.2
corrupt: setup ## Flip 500 bits in the volumes of a node
	@$(campaign) tests/system/test_corruption.py $(ARGS)

# short: SCALE=0.03
corrupt-journal: setup ## Flip bits in the journal of a node
	@$(campaign) tests/campaigns/test_corrupt_journal.py $(ARGS)

# short: SCALE=0.06
corrupt-registry: setup ## Flip bits in the registry of a running cluster
	@$(campaign) tests/campaigns/test_corrupt_registry.py $(ARGS)

# short: OBJECTS=1000
wiped-node: export MYS3D_WIPED_OBJECTS = $(or $(OBJECTS),10000)
wiped-node: setup ## Delete all blobs of a node, and time the repair; OBJECTS=10000
	@$(campaign) tests/system/test_wiped_node.py $(ARGS)

# short: SCALE=0.1 K=cycles
disk-full: setup ## Fill and free a disk 20 times (root)
	@$(campaign) tests/system/test_disk_full.py $(ARGS)

# short: K="reclaim and ext4"
space: setup ## Fill disks of three file systems, delete, and see the space return (root)
	@$(campaign) tests/system/test_space.py $(ARGS)

##@ Campaigns: the work of operators

# short: K=five_and_back
operators: setup ## Add, move, drain and replace nodes under load
	@$(campaign) tests/campaigns/test_operating.py $(ARGS)

# short: SEED=1 HISTORIES=4 JOBS=4
operator-model: setup ## Play random histories of an operator; HISTORIES=200, JOBS=4, RELEASE=0.13 judges that one (root)
	@MYS3D_CAMPAIGN_HISTORIES=$(HISTORIES) MYS3D_CAMPAIGN_JOBS=$(JOBS) MYS3D_CAMPAIGN_RELEASE=$(RELEASE) \
		$(campaign) tests/operator/test_histories.py $(ARGS)

# short: K=dead_voter
lost-node: setup ## Replace and remove dead nodes
	@$(campaign) tests/system/test_members.py tests/system/test_departures.py $(ARGS)

# short: SCALE=0.2 K="join_and_leave and 0.13 and first-killed"
upgrades: setup ## Upgrade clusters of 0.1, 0.2, 0.12 and 0.13 node by node, under load
	@$(campaign) -m "" tests/released $(ARGS)

# short: SCALE=0.01
backups: setup ## Back up 100,000 objects under load, and restore them
	@$(campaign) tests/campaigns/test_backups.py $(ARGS)

# short: all
encryption: setup ## Read encrypted objects after rotation, restore and recovery
	@$(campaign) tests/system/test_encryption.py $(ARGS)

# short: K="reinstalled"
suggestions: setup ## Follow each suggested command in the state that prints it
	@$(campaign) -m "campaign or slow" tests/admin/test_remedies.py tests/system/test_*suggestions.py $(ARGS)

# short: all
alerts: setup ## Raise warnings on real nodes, and send problems to a real ntfy
	@$(campaign) tests/system/test_alerts.py $(ARGS)

# short: K=odd_paths
service: setup ## Install the service under a real systemd, reboot, and lose disks; also from a real MinIO (root)
	@$(campaign) tests/campaigns/test_service.py $(ARGS)

##@ Campaigns: load and bad input

# short: SCALE=0.15
small-machine: setup ## Do a backup's work on four disks within 512 MB of memory (root)
	@$(campaign) tests/campaigns/test_small_machine.py $(ARGS)

# short: K="16384 and moves"
arm64: setup ## Run a node and tests on emulated ARM64 with pages of 4 and 16 KiB, and move data to it and back (root)
	@$(campaign) tests/campaigns/test_arm64.py $(ARGS)

# short: SCALE=0.1
soak: setup ## Run ten minutes of full load, and look for leaks
	@$(campaign) tests/campaigns/test_soak.py $(ARGS)

# short: LARGE_GIB=0.5
large-upload: export MYS3D_LARGE_GIB = $(or $(LARGE_GIB),20)
large-upload: setup ## Upload and download LARGE_GIB=20 GiB in parts
	@$(campaign) tests/system/test_large_upload.py $(ARGS)

# short: all
scale-check: setup ## Check that a node which `make scale` filled lists, reads and deletes like any other
	@$(campaign) tests/system/test_scale.py $(ARGS)

# Seeds: MYS3D_FUZZ_HTTP_SEED, MYS3D_FUZZ_SIGNATURES_SEED.
# short: STREAMS=2000 REQUESTS=2000
fuzz-http: export MYS3D_FUZZ_HTTP_COUNT = $(or $(STREAMS),200000)
fuzz-http: export MYS3D_FUZZ_SIGNATURES_COUNT = $(or $(REQUESTS),100000)
fuzz-http: setup ## Send STREAMS=200000 random byte streams and REQUESTS=100000 changed signatures
	@$(campaign) tests/operations/test_one_mutation.py tests/web/test_fuzz.py $(ARGS)

# short: SCALE=0.1 K=no_request
fuzz-cost: export MYS3D_COST_COUNT := $(COUNT)
fuzz-cost: setup ## Send the most expensive requests that the limits allow; COUNT=20 mixtures
	@$(campaign) tests/campaigns/test_cost.py $(ARGS)

##@ Campaigns: simulations and models

# SEEDS counts on from SEED. Each seed has its own profile (tests/simulation/profiles.py), or all of them have PROFILE.
SEEDS ?= 1
# short: SEEDS=2
simulate: setup ## Simulate whole clusters in virtual time; SEED=7 SEEDS=20
	@$(BIN)/python -m tests.simulation --seed $(SEED) --count $(SEEDS) $(if $(PROFILE),--profile $(PROFILE))

# short: SEED=1 SEEDS=4
simulate-disks: setup ## Simulate machines whose disks fail; SEED=1 SEEDS=200
	@$(BIN)/python -m tests.simulation --disks --seed $(SEED) --count $(SEEDS) --seconds 20 $(if $(PROFILE),--profile $(PROFILE))

# short: SEED=20 SEEDS=50
disk-histories: setup ## Copy, move, mix and roll back the disks of a node at random; SEED=0 SEEDS=2000
	@$(BIN)/python -m tests.node.ownership.histories $(SEED) $(SEEDS)

# short: SEED=20 SEEDS=4
simulate-coding: setup ## Simulate erasure coding on failing machines; SEED=1 SEEDS=500
	@$(BIN)/python -m tests.simulation --coding --seed $(SEED) --count $(call given,SEEDS,500) --seconds 20 $(if $(PROFILE),--profile $(PROFILE))

# short: SEED=25 SEEDS=15
simulate-sleep: setup ## Simulate maintenance windows and hard disks that sleep; SEED=1 SEEDS=200
	@$(BIN)/python -m tests.simulation --sleep --seed $(SEED) --count $(call given,SEEDS,200) --seconds 6 $(if $(PROFILE),--profile $(PROFILE))

# FEATURES=trash,workers switches on exactly these.
# short: SEED=1 SEEDS=4
simulate-combined: setup ## Simulate random sets of all features together; SEED=1 SEEDS=300
	@$(BIN)/python -m tests.simulation --combined --seed $(SEED) --count $(call given,SEEDS,300) $(if $(FEATURES),--profile combined:$(FEATURES))

MUTANTS ?= all
# short: MUTANTS="no-journal-sync no-read-barrier"
mutants: setup ## Plant bugs that the simulation must find; MUTANTS takes some
	@$(BIN)/python -m tests.simulation --seed $(SEED) $(MUTANTS:%=--mutant %)

# short: SEEDS=10
fuzz-raft: export MYS3D_FUZZ_SEEDS = $(call given,SEEDS,500)
fuzz-raft: setup ## Run random schedules of the Raft core; SEEDS=500
	@$(campaign) tests/consensus/test_raft_fuzz.py $(ARGS)

# short: K="never_deletes or without_a_rule or small_world or before_the_seal"
gc-model: setup ## Explore all orders of events of a model of garbage collection
	@$(campaign) -m "" tests/duties/test_gc_model.py tests/duties/test_shards_model.py $(ARGS)

# short: K="join-3 and dies"
layout-changes: setup ## Fail each node at each step of a layout change
	@$(campaign) tests/duties/membership/test_layouts.py $(ARGS)

# short: all
blob-power-cuts: setup ## Cut the power under the blob store 15 times (root)
	@$(campaign) tests/blobs/test_power_cut.py $(ARGS)

# short: FLIPS=20
rot-registry: export MYS3D_ROT_FLIPS = $(call given,FLIPS,200)
rot-registry: setup ## Flip bits in the files of a stopped registry; FLIPS=200
	@$(campaign) tests/consensus/test_store_rot.py $(ARGS)

# short: ROUNDS=3000
policy-rounds: export MYS3D_POLICY_ROUNDS = $(or $(ROUNDS),100000)
policy-rounds: setup ## Compare the policy language with a second evaluator; ROUNDS=100000
	@$(campaign) tests/policy/test_literal.py $(ARGS)

# short: all
raft-speed: setup ## Time the commits of three Raft nodes in one process
	@$(campaign) tests/consensus/test_bench.py $(ARGS)

##@ Campaigns: outside services

# KEEP=docs/clients.json keeps the results for `make docs`.
# short: CLIENTS=mc
clients: export CLIENTS := $(CLIENTS)
clients: export KEEP := $(KEEP)
clients: setup ## Try the S3 clients in daily use; CLIENTS=mc,java takes some
	@$(campaign) tests/clients $(ARGS)

# short: SCALE=0.02 K="nginx and not console"
proxies: setup ## Run docs/deploy/behind-a-proxy.md with nginx, Caddy, Traefik and HAProxy, and the console behind them
	@$(campaign) tests/proxies $(ARGS)

# Kopia is compiled at its first use.
# short: K="not kopia"
backup-programs: setup ## Run the recipes for restic and Kopia, and replay Velero, Proxmox and Veeam
	@$(campaign) tests/outside/test_backup_programs.py $(ARGS)

# short: K="not minio_go"
minio-sdks: setup ## Run the functional test suites of minio-go and minio-py (root)
	@$(campaign) tests/outside/test_minio_sdks.py $(ARGS)

# SUBSET, EXTENDED, COMPRESSION and KEEP: see docs/develop/interoperability.md.
# short: SUBSET="-k test_multipart_upload"
s3-tests: setup ## Run ceph/s3-tests; S3TESTS=path of a checkout
	@[ -n "$(S3TESTS)" ] || { echo "needs S3TESTS=path of a checkout of https://github.com/ceph/s3-tests"; exit 77; }
	@$(BIN)/python -m tests.yardstick $(if $(EXTENDED),--extended $(EXTENDED)) $(if $(COMPRESSION),--compression) $(if $(KEEP),--keep $(KEEP)) \
		$(if $(REVISION),--revision $(REVISION)) $(if $(SUBSET),--subset='$(SUBSET)') $(S3TESTS)

# short: K="all_resources and tofu"
terraform: setup ## Run docs/use/terraform.md with Terraform and OpenTofu; MODULE=path of terraform-aws-s3-bucket (root)
	@MYS3D_S3_MODULE=$(MODULE) $(campaign) tests/campaigns/test_terraform.py $(ARGS)

# short: all
s3-client: setup ## Try the S3 client of backups and replication against real stores and a proxy
	@$(campaign) tests/outside/test_client.py $(ARGS)

# short: K="garage-plain-deletes or each_kind_of_damage and minio"
replica-stores: setup ## Replicate random histories to real MinIO, Garage and SeaweedFS
	@$(campaign) tests/outside/test_replication.py tests/outside/test_replication_after_losses.py $(ARGS)

# short: K="flips_on_the_way and minio"
backup-stores: setup ## Back up to real S3 stores, damage the files, verify and restore
	@$(campaign) tests/outside/test_backup.py tests/outside/test_backup_setups.py $(ARGS)

# short: SCALE=0.5
backup-schedule: setup ## Back up to MinIO and a mounted directory on a schedule while they and nodes fail (root)
	@$(campaign) tests/outside/test_backup_schedule.py $(ARGS)

# short: K="real_store and minio"
exports: setup ## Export from real S3 stores, with a real Vault, and to exFAT
	@command -v mount.exfat-fuse >/dev/null || [ "$$(id -u)" != 0 ] || apt-get install -y -q exfat-fuse exfatprogs
	@$(campaign) -m "campaign or slow" tests/outside/test_export.py tests/system/test_export.py $(ARGS)

# Kafka is tested only if KAFKA_HOME is the directory of an installation.
# short: K="redis or nats or mqtt or is_killed"
brokers: setup ## Send events to real RabbitMQ, Redis, NATS and Mosquitto
	@$(campaign) tests/outside/test_brokers.py tests/outside/test_rabbitmq.py $(ARGS)

# short: K=rotated
vault: setup ## Use a real Vault: stale secrets, a locked role, rotated keys, sealing
	@$(campaign) tests/outside/test_vault.py $(ARGS)

# short: K="key_rotation or only_its_token"
openid: setup ## Assume roles with tokens of a real OpenID provider and a real Kubernetes API server
	@$(campaign) tests/outside/test_openid.py tests/outside/test_service_accounts.py $(ARGS)

# short: K="test_chart or test_api"
kubernetes: setup ## Install, upgrade, drain and scale the Helm chart under a real API server (root)
	@$(campaign) tests/docker/test_chart.py tests/cli/kubernetes tests/outside/test_kubernetes.py $(ARGS)

# short: K='wheel-uv'
installs: setup ## Install from the wheel and a git URL with pip, pipx and uv, on Python 3.11 and 3.14, and use it
	@$(campaign) tests/distribution/test_installs.py $(ARGS)

# short: all
publishing: setup ## Lint the workflows, and publish to a package index and a registry on loopback
	@$(campaign) tests/distribution/test_publish.py $(ARGS)

# Needs a base image, see tests/image/build.sh. BUILD has more options for `buildah build`.
# short: all
image-test: export MYS3D_IMAGE ?= localhost/mys3d-image-test
image-test: setup ## Build the container image and try it (root)
	@sh tests/image/build.sh $$MYS3D_IMAGE $(BUILD)
	@$(campaign) tests/image $(ARGS)

# short: K="minio-1 or garage-1 or nothing_is_left"
bench-others: setup ## Check that the other stores of the benchmark start, on loopback and on a network (root)
	@PATH=$$($(BIN)/python -m bench.stores minio garage seaweedfs) && $(campaign) tests/cli/bench tests/bench $(ARGS)

##@ Campaigns: moving from MinIO

# short: all
from-minio: setup ## Run the steps of docs/start/from-minio.md and docs/operate/import.md against a real MinIO
	@$(campaign) tests/system/test_from_minio.py $(ARGS)

# VOLUME is a directory that keeps the filled MinIO for later runs. STEPS=speed,kills,volume chooses steps.
# short: OBJECTS=1000 STEPS=kills,volume
import: setup ## Import OBJECTS=100000 from a real MinIO: beside mc mirror, under kills, and from its volume
	@$(BIN)/python -m bench.importing $(if $(OBJECTS),--objects $(OBJECTS)) $(if $(VOLUME),--volume $(VOLUME)) \
		$(if $(STEPS),--steps $(STEPS)) --seed $(SEED) $(ARGS)

# short: K="without_a_difference or damaged"
import-sources: setup ## Try the import's reader against real MinIO, Garage, SeaweedFS and mys3d
	@$(campaign) tests/outside/test_import_source.py $(ARGS)

# short: SCALE=0.1 K="answered and 2025 or flipped"
minio-volumes: setup ## Read volumes that real MinIO releases wrote, intact and damaged
	@$(campaign) tests/campaigns/test_minio_volumes.py $(ARGS)

# short: K="differs or any_region"
minio-habits: setup ## Compare mys3d server with a real MinIO: regions, STS, encryption, mc admin
	@$(campaign) tests/outside/test_minio_habits.py tests/outside/test_minio_extensions.py $(ARGS)

# short: K="follows_the_source"
minio-setup: setup ## Import users and bucket settings of a real MinIO, and compare the permissions
	@$(campaign) tests/outside/test_minio_setup.py $(ARGS)

# short: SCALE=0.02 K=nothing_is_allowed
minio-policies: setup ## Compare the decisions of 2,000 random policies with those of a real MinIO
	@$(campaign) tests/outside/test_minio_policies.py $(ARGS)
