# rekindle: `make help` lists the targets. VERSION is stamped into the binary.
# Without --abbrev, the length of the commit hash depends on the number of objects in the clone.
VERSION ?= $(shell git describe --tags --always --dirty --abbrev=12 2>/dev/null || echo unknown)
GO      ?= go
LDFLAGS := -s -w -X main.version=$(VERSION)
# The compiler and the linters run faster when they collect garbage less often.
LESS_GC := GOGC=400 GOMEMLIMIT=6GiB
LINT    := $(LESS_GC) $(GO) tool -modfile=$(CURDIR)/test/tools/go.mod golangci-lint run --allow-parallel-runners -c $(CURDIR)/.golangci.yml
APT     := awscli fdisk openssl spin xfsprogs
# Extra dependencies for building packages and images, and for running machines.
MACHINES_APT := debootstrap dnsmasq-base dosfstools iproute2 lintian mtools openssh-client packer qemu-system-x86 qemu-utils rpm \
                syslinux syslinux-common systemd-container
# Tests that need root and machines. Each has its own target and build tag.
TAGGED  := machine image vm fleet kubernetes
# All targets compile with the same settings as `make build`, so they share the build cache.
export CGO_ENABLED := 0
# Tests skip go vet, which would analyse every dependency. `make lint` runs it.
export GOFLAGS := -trimpath -vet=off $(GOFLAGS)
# Tests add the permissions that their agents use to this file, for test-rights.
export REKINDLE_AWS_CALLS := $(CURDIR)/bin/aws-calls.txt
# Simulated nodes flush every file they write. Their tests keep temporary files in memory if it has 6 GiB free and can run programs.
SCRATCH := $(shell findmnt -nb -o AVAIL,OPTIONS /dev/shm 2>/dev/null | awk '$$1 > 6 * 2^30 && $$2 !~ /noexec/ {print "TMPDIR=/dev/shm"; exit}')
PLAIN := $(SCRATCH) $(GO) test -timeout 20m
TESTFLAGS ?= -race -timeout 20m
RACE  := CGO_ENABLED=1 $(SCRATCH) $(GO) test $(TESTFLAGS)
# Agent tests that `make test` skips: those that start by checking testing.Short.
LONGFILES = $(shell grep -rl --include='*_test.go' 'testing.Short()' agent)
LONG      = $(shell grep -h -B1 'testing.Short()' $(LONGFILES) | grep -o 'Test[A-Za-z0-9]*' | paste -sd'|')|TestRace.*|TestHistories
# Benchmark flags, for example: make bench-gossip BENCHFLAGS='--nodes 100,300'
BENCHFLAGS ?=

.PHONY: help demo cluster cluster-down deps deps-machines build packages image ami-check clean test lint golden test-all test-survival test-boots test-rollouts test-clusters test-lint test-races test-model test-rights test-packages test-machine test-image test-fleet test-vm test-kubernetes test-upgrade test-encryption test-refresh test-sick conformance bench-boot bench-node bench-assets bench-join bench-restore bench-backup bench-rebuild bench-gossip bench-fleet bench-failover

help: ## list the targets
	@awk -F ':.*## ' '/^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Try it

demo: ## boot a cluster on an embedded AWS, then kill one master and all masters (no root, no network)
	@echo "1 of 2: building the agent. The first time this takes minutes"
	@$(MAKE) --no-print-directory build
	@echo "2 of 2: building the demo, which begins then"
	@cd test && $(GO) run ./lab --binary ../bin/rekindle --dir ../out/demo

cluster: build ## boot the same cluster and leave it running, with out/cluster/kubectl (root; CLUSTERFLAGS='--masters 3')
	test/kubernetes/up.sh $(if $(KUBERNETES),--kubernetes $(KUBERNETES)) $(CLUSTERFLAGS)

cluster-down: ## shut that cluster down
	test/kubernetes/down.sh

##@ Build

deps: ## install the Debian packages for tests and benchmarks, and fetch the Go modules (root, apt)
	$(call install,$(APT))
	@$(GO) mod download && cd test && $(GO) mod download && (cd alerts && $(GO) mod download) && cd tools && $(GO) mod download

deps-machines: ## install the extra Debian packages for packaging, images and machines (root, apt)
	$(call install,$(MACHINES_APT))

# install installs any of the given Debian packages that are missing.
define install
@missing=$$(for p in $(1); do dpkg -s $$p >/dev/null 2>&1 || echo $$p; done); \
 if [ -n "$$missing" ]; then echo "apt-get install" $$missing; \
   apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $$missing >/dev/null; fi
endef

build: ## build bin/rekindle, static and stripped, and print its size
	@mkdir -p bin
	@$(LESS_GC) $(GO) build -ldflags '$(LDFLAGS)' -o bin/rekindle ./cmd/rekindle
	@stat -c '%s' bin/rekindle | awk '{printf "bin/rekindle %.1f MB\n", $$1/1e6; if ($$1 > 60e6) {print "larger than 60 MB: see docs/decisions/005 and 008"; exit 1}}'

packages: build ## package bin/rekindle as a deb and an rpm in out/packages
	systemd/package/build.sh bin/rekindle "$(VERSION)" $$($(GO) env GOARCH) out/packages

test-packages: packages ## check that builds are reproducible, and that installs from a clone, deb or rpm work anywhere
	systemd/package/check.sh

image: build ## build a disk image for QEMU from a debootstrap base, with the real Kubernetes (root)
	cd test && $(GO) run ./image

ami-check: ## validate the templates in packer/ with Debian's Packer
	packer/check.sh

clean: ## remove build output
	rm -rf bin out

##@ Change it

test: build ## run the unit tests, and test every command on simulated nodes
	$(PLAIN) -short ./...
	cd test && $(PLAIN) -short ./store # against a real S3 server
	cd test && $(PLAIN) -short -count=1 -parallel 4 ./scripts # these run the built agent, which Go's test cache does not track

lint: ## run gofmt and golangci-lint, including go vet (depguard keeps agent/plan pure)
	@out=$$(gofmt -l agent cmd roles test); if [ -n "$$out" ]; then echo "gofmt -w needed:" $$out; exit 1; fi
	@out=$$(grep -rn 'time\.Sleep(' --include='*.go' agent cmd roles | grep -v _test.go); if [ -n "$$out" ]; then \
	  echo "$$out"; echo "wait on a context, a timer or an event, under a deadline"; exit 1; fi
	$(LINT) ./...
	cd test && $(LINT) --build-tags "$(TAGGED)" ./...
	cd test/alerts && $(LINT) ./...

golden: ## rewrite the golden files; review the diff
	@$(GO) test -count=1 $$(grep -rl 'flag.Bool("update"' --include='*_test.go' agent cmd roles | xargs -n1 dirname | sort -u | sed 's|^|./|') -update

test-all: test ## run test, lint, the race detector and the slow tests: simulated clusters with kills, partitions, disk and clock faults (no root)
	cd test && $(LESS_GC) $(GO) list -test -deps -export ./... >/dev/null # compile everything first: the clusters need the CPUs
	CGO_ENABLED=1 $(LESS_GC) $(GO) list -race -deps -export ./cmd/rekindle >/dev/null
	cd test && $(PLAIN) -count=1 ./bench/... # these need the machine to themselves
	@$(MAKE) --no-print-directory --jobs 4 --output-sync=line test-races

# Cluster tests mostly wait, so they run in parallel and lint uses the spare CPU time. The race detector runs last, on its own, because many
# tests have deadlines.
test-survival:
	cd test && $(PLAIN) -count=1 ./survival
test-boots:
	cd test && $(PLAIN) -count=1 ./boots
test-rollouts: test-boots
	cd test && $(PLAIN) -count=1 -parallel 4 -run 'TestScripts/(rollout|etcd_(older|full|rollout|rollback))' ./scripts
test-clusters:
	cd test && $(PLAIN) -count=1 -p 1 $$($(GO) list ./... | grep -vE '/(model|survival|boots|scripts|bench|bench/.*)$$')
test-lint:
	nice -n 19 $(MAKE) --no-print-directory lint
test-races: test-survival test-rollouts test-clusters test-lint
	$(RACE) -short -p 3 $$($(GO) list ./... | grep -v '/agent/plan$$') # three at a time, because many tests wait; agent/plan is pure
	cd test && $(RACE) -short ./store
	$(PLAIN) -run '^($(LONG))$$' $(sort $(dir $(addprefix ./,$(LONGFILES))))
	cd test/alerts && $(PLAIN) ./...

test-model: ## model-check how masters agree on which etcd data is authoritative
	cd test && $(RACE) -timeout 80m ./model

##@ Tests on machines, as root

test-machine: build ## test the units, sandbox and packages on machines with systemd as PID 1 (root)
	cd test && $(GO) test -count=1 -v -timeout 20m -tags machine ./machine

test-image: build ## test image builds, on a busy machine and with Packer (root)
	cd test && $(GO) test -count=1 -v -timeout 30m -tags image ./image

test-fleet: build ## kill, isolate and replace machines in Auto Scaling groups, on lossy networks (root)
	cd test && $(GO) test -count=1 -v -timeout 60m -tags fleet ./fleet

test-vm: build ## cut the power to VMs with real Kubernetes while they boot and restore (root; CUTS=1, ETCD_ONLY=1)
	cd test && $(GO) test -count=1 -v -timeout 2h -tags vm $(if $(SKIP),-skip '$(SKIP)') ./vm -args $(if $(CUTS),-cuts $(CUTS)) $(if $(ETCD_ONLY),-etcd-only)

test-kubernetes: build ## test real Kubernetes on systemd machines: pods, Services, master and minion failures (root; KUBERNETES=1.36.8)
	cd test && $(GO) test -count=1 -v -timeout 60m -tags kubernetes ./kubernetes $(if $(KUBERNETES),-args -kubernetes $(KUBERNETES))

test-rights: ## after test-all and test-kubernetes, check that agents used every permission `rekindle iam` prints
	cd test && $(GO) run ./rights/unused

test-upgrade: build ## upgrade a live three-master cluster to the next minor Kubernetes and etcd (root; FROM=1.36.8 FROM_ETCD=3.5.36)
	cd test && $(GO) test -count=1 -v -timeout 60m -tags kubernetes -run TestUpgrade ./kubernetes -args -from $(or $(FROM),1.36.8) -from-etcd $(or $(FROM_ETCD),3.5.36)

test-encryption: build ## encrypt a live cluster's Secrets with KMS keys, survive a KMS outage, and decrypt them (root)
	cd test && $(GO) test -count=1 -v -timeout 60m -tags kubernetes -run TestEncryption ./kubernetes -args -encryption

test-refresh: build ## replace every node of a live cluster under load, and interrupt a spot instance (root; MINIONS=6)
	cd test && $(GO) test -count=1 -v -timeout 60m -tags kubernetes -run TestRefresh ./kubernetes -args -refresh $(or $(MINIONS),6)

# The shortest configurable wait before a node asks to be replaced is ten minutes. This test builds an agent that accepts one minute.
test-sick: ## check that masters with failing disks are replaced one at a time (root)
	@mkdir -p out/sick
	@sed '/ReplaceAfter /s/within:"10m /within:"1m /' agent/config/config.go >out/sick/config.txt
	@echo '{"Replace": {"$(CURDIR)/agent/config/config.go": "$(CURDIR)/out/sick/config.txt"}}' >out/sick/overlay.json
	@$(GO) build -overlay out/sick/overlay.json -ldflags '$(LDFLAGS)' -o out/sick/rekindle ./cmd/rekindle
	cd test && $(GO) test -count=1 -v -timeout 60m -tags kubernetes -run TestSick ./kubernetes -args -sick -binary $(CURDIR)/out/sick/rekindle

conformance: build ## run a ten-minute sample of the Kubernetes conformance suite (root; SEED=7, ALL=1, BUDGET=20m, FOCUS=regexp)
	cd test && $(GO) run ./kubernetes/conformance $(if $(KUBERNETES),--kubernetes $(KUBERNETES)) $(if $(SEED),--seed $(SEED)) $(if $(ALL),--all) \
	  $(if $(BUDGET),--budget $(BUDGET)) $(if $(FOCUS),--focus '$(FOCUS)') $(CLUSTERFLAGS)

##@ Measure it

bench-boot: build ## measure time, requests and memory for the first boot of a baked image
	cd test && $(GO) run ./bench/boot --binary ../bin/rekindle $(BENCHFLAGS)

bench-node: build ## time real Kubernetes from launch to Ready, to the first pod, and to API recovery (root)
	cd test && $(GO) run ./kubernetes --bench 3 $(BENCHFLAGS)

bench-assets: ## fetch 1 GiB, and compare with awscli
	cd test && $(GO) run ./bench/assets $(BENCHFLAGS)

bench-join: ## join 2,000 nodes to one master at once, then 50
	cd test && $(GO) run ./bench/join $(BENCHFLAGS)

bench-restore: ## restore a backup of a 2 GiB database, and compare with a download plus etcdutl
	cd test && $(GO) run ./bench/restore $(BENCHFLAGS)

bench-backup: ## back up a 500 MiB etcd under write load, then stream deltas
	cd test && $(GO) run ./bench/backup $(BENCHFLAGS)

bench-rebuild: build ## time recovery of a 200 MiB etcd after the only master is terminated with its disk
	cd test && $(GO) run ./bench/rebuild --binary ../bin/rekindle $(BENCHFLAGS)

bench-gossip: ## measure gossip membership with 100 and 1,000 nodes, in virtual time
	cd test && $(GO) run ./bench/gossip $(BENCHFLAGS)

bench-fleet: build ## count EC2 and Auto Scaling requests from real nodes, and from 5,000 booting at once in virtual time
	cd test && $(GO) run ./bench/fleet --binary ../bin/rekindle $(BENCHFLAGS)

bench-failover: ## kill masters while a client uses the API proxy (root: black holes need network namespaces)
	cd test && $(GO) run ./bench/failover $(BENCHFLAGS)
