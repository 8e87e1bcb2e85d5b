# rekindle: `make help` lists the targets. VERSION is stamped into the binary.
VERSION ?= $(shell release/version.sh)
GO      ?= go
LDFLAGS := -s -w -X main.version=$(VERSION)
# The compiler and the linters run faster when they collect garbage less often.
LESS_GC := GOGC=400 GOMEMLIMIT=6GiB
TOOL    := $(GO) tool -modfile=$(CURDIR)/test/tools/pinned/go.mod
LINT    := $(LESS_GC) $(TOOL) golangci-lint run --allow-parallel-runners -c $(CURDIR)/.golangci.yml
VULN    := $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 $(if $(VULNDB),-db $(VULNDB))
NODE_MODULES := github.com/containerd/containerd/v2@v\1 github.com/opencontainers/runc@v\2 github.com/containernetworking/plugins@v\3
APT     := awscli e2fsprogs fdisk mount openssl spin strace xfsprogs
# Extra dependencies for building packages and images, and for running machines.
MACHINES_APT := debootstrap dnsmasq-base dosfstools iproute2 libseccomp-dev lintian mtools openssh-client packer pkg-config qemu-system-x86 \
                qemu-utils rpm syslinux syslinux-common systemd-container tinyproxy-bin
# test-minion-arm64 needs these too.
ARM64_APT := gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-efi-aarch64 qemu-system-arm qemu-user-static
# Tests that need root and machines. Each has its own target and build tag.
TAGGED  := machine image vm kubernetes containerd terraform
# All targets compile with the same settings as `make build`, so they share the build cache.
export CGO_ENABLED := 0
# Tests skip go vet, which would analyse every dependency. `make lint` runs it.
export GOFLAGS := -trimpath -vet=off $(GOFLAGS)
# Tests add the permissions that their agents use to this file, for test-rights.
export REKINDLE_AWS_CALLS ?= $(CURDIR)/bin/aws-calls.txt
# A test pod uses the AWS SDK for Python. Debian's is too old, so .ci/run installs one here.
BOTO3 := $(if $(wildcard /opt/boto3/bin),/opt/boto3/bin:)
# Simulated nodes flush every file they write. Their tests keep temporary files in memory if it has 6 GiB free and can run programs.
SCRATCH := $(shell findmnt -nb -o AVAIL,OPTIONS /dev/shm 2>/dev/null | awk '$$1 > 6 * 2^30 && $$2 !~ /noexec/ {print "TMPDIR=/dev/shm"; exit}')
# gotestsum prints a line a package, then each test that failed or was skipped, with its reason.
GOTEST = $(SCRATCH) $(TOOL) gotestsum --format pkgname --format-hide-empty-pkg --format-icons text $(SUMMARY) --
PLAIN  = $(GOTEST) -timeout 20m
TESTFLAGS ?= -race -timeout 20m
# The race detector would sleep for a second at the end of each process.
RACE   = CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GOTEST) $(TESTFLAGS)
# Runs a command in a copy of the tree that Go's test cache recognises in any clone.
SAME_PATH := test/tools/tiers/samepath.sh env
# The directory with Kubernetes' and containerd's programs, which the first use builds.
PROGRAMS = $$(cd $(CURDIR)/test && $(GO) run ./machine/kubernetes/build)
# Where deps-release installs the programs of test-terraform, test-charts and docs.
TERRAFORM ?= /opt/terraform
HELM      ?= /opt/helm
MDBOOK    ?= /opt/mdbook
PACKER    ?= /opt/packer
# bench-images compares with Debian's docker-registry. It is only unpacked, because the package would start a server.
PEER      := /opt/docker-registry
# The commit that the storm's released-ami boots.
LAST_RELEASE = $(shell sed -n 's/^\tLast *= "\(.*\)"/\1/p' internal/released/versions.go)
# The gate fails if bin/rekindle has more bytes. docs/decisions/005 says what makes it grow.
SIZE_LIMIT := 80000000

# The scenarios on real Kubernetes, as targets and as groups of the release tier.
SCENARIO_TABLE  := test/machine/kubernetes/scenarios.txt
SCENARIOS       := $(shell awk '/^[a-z]/ {name = $$1} /^ / {print "test-" name}' $(SCENARIO_TABLE))
SCENARIO_GROUPS := $(shell awk '/^[a-z]/ && $$2 != "-" {print "test-" $$1 ($$3 == "-" ? "" : "+" $$3) ":" $$2}' $(SCENARIO_TABLE))

# The tiers. test/tools/tiers/run.sh runs their targets in order. Those joined by + mostly wait, and run side by side.
GATE        := test-size lint test-portable programs test-thorough test-simulations test-network test-storm+demo-fresh test-kubernetes
IN_THE_LAB  := test-survival+test-boots+test-clusters
NO_MACHINES := lint test-thorough test-long test-network test-bench $(IN_THE_LAB)
# SHARD balances by the minutes after a colon. They were measured on two cores, or are estimates (~), and the first are those of the whole gate.
# test-long includes test-simulations. The scenarios bring their own minutes, and the targets that run beside them.
RELEASE     := $(filter-out test-simulations,$(GATE)):27 test-fresh:4 test-scripts-realistic:~12 test-golden:~2 test-long:15 test-versions:~5 test-bench:~3 test-benchmarks:~8 \
               $(IN_THE_LAB):33 test-addons:~2 test-starts:2 test-containerd:1 test-machine+test-image:4 test-packages+docs+ami-check+test-oci:~4 test-files:42 \
               test-power-cut:10 test-guest:7 test-minion:10 test-minion-arm64:26 conformance:13 test-closing:~6 test-storms:~12 storm:~36 \
               test-fips:~5 test-terraform:48 test-publications:25 $(SCENARIO_GROUPS) test-rights
# The release tier repeats these targets only when their inputs change. All others repeat on every commit.
INPUTS.test-model       := test/model docs/reference/etcd-decisions.md
INPUTS.test-simulations := agent/etcd docs/reference/etcd-decisions.md
INPUTS.test-crashes     := agent/etcd
INPUTS.test-rules       := agent/rollout
INPUTS.test-oci         := agent/images/registry
INPUTS.test-containerd  := agent/images test/machine/kubernetes/build
INPUTS.test-addons      := test/machine/addons test/machine/kubernetes/build test/machine/kubernetes/programs/main.go
INPUTS.ami-check        := packer
# The quick packages of the test module that read files outside it, which Go's test cache does not track.
BESIDE_UNITS := -count=1 ./tools/tiers ./machine/nspawn
# These packages only compute, and the race detector would make their tests ten times slower.
PURE := agent/config agent/plan agent/rollout/simulation internal/doctest operator/iam operator/move/convert
# Benchmark flags, for example: make bench-gossip BENCHFLAGS='--nodes 100,300'
BENCHFLAGS ?=

.PHONY: help help-all release vuln fuzz demo cluster cluster-down deps deps-machines deps-release build build-fips packages image clean golden test test-all test-gate test-release test-vm \
        stress test-race test-scripts sick-agent quick-agent test-simulations $(SCENARIOS) $(foreach group,$(RELEASE),$(subst +, ,$(firstword $(subst :, ,$(group)))))

# `make help` shows these.
COMMON := demo|cluster|cluster-down|build|release|docs|deps|test|lint|golden|test-gate|help-all
LIST    = awk -F ':.*\#\# ' '/^\#\#@/ {title = "\n" substr($$0, 5) "\n"} /^($(1)):.*\#\# / {printf "%s  %-16s %s\n", title, $$1, $$2; title = ""}' $(MAKEFILE_LIST)

help:
	@$(call LIST,$(COMMON))

help-all: ## list all targets: the parts of the test tiers, and the benchmarks
	@$(call LIST,[a-z0-9-]+)
	@printf '\nScenarios on real Kubernetes, as root\n'
	@awk '/^[a-z]/ {name = $$1} sub(/^ +/, "") {printf "  %-16s %s\n", "test-" name, $$0}' $(SCENARIO_TABLE)

##@ Try it

demo: build ## boot a cluster on an embedded AWS, then kill one master and all masters (no root, no network; VERBOSE=1)
	@echo "building the demo; the first time takes minutes"
	@cd test && $(GO) run ./lab --binary ../bin/rekindle --dir ../out/demo $(if $(VERBOSE),--verbose)

cluster: build ## boot a real Kubernetes cluster and leave it running, with out/cluster/kubectl (root; PREBUILT=DIR CLUSTERFLAGS='--masters 3')
	test/machine/kubernetes/up.sh $(if $(PREBUILT),--prebuilt "$$(realpath -m '$(PREBUILT)')") $(if $(KUBERNETES),--kubernetes $(KUBERNETES)) $(CLUSTERFLAGS)

cluster-down: ## shut that cluster down
	test/machine/kubernetes/down.sh

##@ Build

deps: ## install the Debian packages for tests and benchmarks, and fetch the Go modules (root, apt)
	$(call install,$(APT))
	@$(GO) mod download && cd test && $(GO) mod download && for module in tools/alerts tools/pinned lab/etcd/v3.6; do $(GO) -C $$module mod download || exit 1; done

deps-machines: ## install the extra Debian packages for packaging, images and machines (root, apt)
	$(call install,$(MACHINES_APT))

deps-release: deps deps-machines ## install the programs that only test-release needs, from Debian and conda-forge (root, micromamba)
	@command -v micromamba >/dev/null || { echo "install micromamba, and put it in PATH"; exit 1; }
	$(call install,$(ARM64_APT))
	[ -x $(PEER)/usr/bin/docker-registry ] || { mkdir -p $(PEER) && cd $(PEER) && apt-get download -qq docker-registry && dpkg -x *.deb .; }
	[ -x $(TERRAFORM)/bin/moto_server ] || micromamba create -y -q -p $(TERRAFORM) -c conda-forge opentofu terraform terraform-provider-aws moto
	[ -x $(HELM)/bin/helm ] || micromamba create -y -q -p $(HELM) -c conda-forge kubernetes-helm
	[ -x $(MDBOOK)/bin/mdbook ] || micromamba create -y -q -p $(MDBOOK) -c conda-forge mdbook
	[ -x $(PACKER)/bin/packer ] || micromamba create -y -q -p $(PACKER) -c conda-forge packer=1.9.5 # the last with the plugins built in

# install installs any of the given Debian packages that are missing.
define install
@missing=$$(for p in $(1); do dpkg -s $$p >/dev/null 2>&1 || echo $$p; done); \
 if [ -n "$$missing" ]; then echo "apt-get install" $$missing; \
   apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $$missing >/dev/null; fi
endef

build: ## build bin/rekindle, static and stripped, and print its size
	@[ -e bin/rekindle ] || echo "building bin/rekindle; the first time takes minutes"
	@$(LESS_GC) $(GO) build -ldflags '$(LDFLAGS)' -o bin/rekindle ./cmd/rekindle
	@stat -c '%s' bin/rekindle | awk '{printf "bin/rekindle %.1f MB\n", $$1/1e6}'

build-fips: ## build bin/fips/rekindle with Go's validated cryptographic module
	GOFIPS140=v1.0.0 $(LESS_GC) $(GO) build -ldflags '$(LDFLAGS)' -o bin/fips/rekindle ./cmd/rekindle

packages: build ## package bin/rekindle as a deb and an rpm in out/packages
	systemd/package/build.sh bin/rekindle "$(VERSION)" $$($(GO) env GOARCH) out/packages

release: ## build the archives and packages of all platforms in out/release, with checksums (PLATFORMS='linux/amd64 linux/amd64/fips')
	rm -rf out/release
	$(LESS_GC) release/build.sh out/release $(PLATFORMS)

docs: ## build the manual as a site in out/site, with a search that works offline (mdBook)
	@PATH="$$PATH:$(MDBOOK)/bin" release/site.sh out/site

test-packages: packages ## check that builds are reproducible, and that installs from a clone, deb or rpm work anywhere
	systemd/package/check.sh

image: build ## build a disk image for QEMU from a debootstrap base, with the real Kubernetes (root)
	cd test && $(GO) run ./machine/image

ami-check: ## validate the templates in packer/ with Debian's Packer, and with a newer one that has the Amazon plugin
	packer/check.sh $(PACKER)/bin/packer

clean: ## remove build output
	rm -rf bin out

##@ Change it

test: SUMMARY := --hide-summary skipped
test: build ## run the unit tests, and test every command on simulated nodes (needs only Go, make, git and gcc)
ifdef THOROUGH
	@$(MAKE) --no-print-directory -o build --keep-going test-race test-scripts
else
	@echo "building and running the unit tests; the first time takes minutes"
	@$(PLAIN) -short ./...
	@echo "testing the store against an S3-compatible server"
	@cd test && $(PLAIN) -short $(BESIDE_UNITS) ./lab/store ./desk
	@echo "testing the commands on simulated nodes"
	@cd test && $(PLAIN) -short -count=1 -parallel 4 ./scripts # these run the built agent, which Go's test cache does not track
	@echo "The skipped tests are slow, or need root or more programs. make test-all runs them."
endif

stress: ## repeat tests 50 times beside busy loops, as each new test that waits should be (PKG=agent/etcd/peers ONLY=TestRollCall)
	@$(SCRATCH) test/tools/tiers/stress.sh '$(PKG)' '$(ONLY)'

lint: ## run gofmt and golangci-lint, including go vet (depguard keeps agent/plan pure)
	@out=$$($$($(GO) env GOROOT)/bin/gofmt -l agent cmd internal operator roles terraform test) || exit 1; \
	 if [ -n "$$out" ]; then echo "gofmt -w needed:" $$out; exit 1; fi
	@out=$$(grep -rn 'time\.Sleep(' --include='*.go' agent cmd internal operator roles | grep -v _test.go); if [ -n "$$out" ]; then \
	  echo "$$out"; echo "wait on a context, a timer or an event, under a deadline"; exit 1; fi
	$(LINT) --build-tags "$(TAGGED)" ./...
	cd test && $(LINT) --build-tags "$(TAGGED)" ./...
	cd test/tools/alerts && $(LINT) ./...

vuln: vuln-nodes ## look for known vulnerabilities in the code that rekindle calls, and in the nodes' default containerd, runc and CNI plugins (VULNDB=file:///DIR)
	$(VULN) ./cmd/rekindle

# A query also returns the reports that were withdrawn.
vuln-nodes:
	@modules=$$(sed -nE 's,^var Versions.*"containerd": "([^"]+)"\, "runc": "([^"]+)"\, "cni-plugins": "([^"]+)".*,$(NODE_MODULES),p' operator/mirror/catalog.go); \
	 [ -n "$$modules" ] && found=$$($(VULN) -mode query -format json $$modules) || exit 1; \
	 ids=$$(echo "$$found" | awk -F'"' '$$2 == "id" {id = $$4; ids[id]} $$2 == "withdrawn" {delete ids[id]} END {for (id in ids) print id}'); \
	 [ -z "$$ids" ] || { echo $$ids "affect $$modules: raise Versions in operator/mirror/catalog.go"; exit 1; }; \
	 echo "no known vulnerability in $$modules"

fuzz: ## run each fuzz test for a while (FOR=30s ONLY=agent/config)
	@grep -rEo --include='*_test.go' '^func Fuzz\w+' $(or $(ONLY),agent cmd internal operator roles) | while read -r file name; do \
	  echo "$$name"; $(GO) test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(or $(FOR),30s) ./$${file%/*} || exit 1; done

golden: ## rewrite the golden files and the generated reference; review the diff
	@$(GO) test -count=1 -short $$(grep -rl 'flag.Bool("update"' --include='*_test.go' agent cmd internal operator roles terraform | xargs -n1 dirname | sort -u | sed 's|^|./|') -update

storm: NAME = $(if $(SIMULATED),simulated,real)-$(if $(SCHEDULE),$(basename $(notdir $(SCHEDULE))),$(or $(SEED),1))$(if $(AGENT),-$(AGENT))
storm: build ## throw faults and planned work at a cluster, and check its promises (root; SEED=1 FOR=30m, SIMULATED=1, WORLD='masters=1', SCHEDULE=FILE, AGENT=COMMIT)
	@$(if $(SIMULATED),,test/lab/binaries/released.sh $(LAST_RELEASE) >/dev/null) # the machines have no network to fetch modules with
	@agent=$(if $(AGENT),$$(test/lab/binaries/released.sh $(AGENT))) && cd test && \
	 $(if $(SIMULATED),$(SCRATCH) $(GO) test ./storm/simulated,$(GO) test -tags kubernetes ./machine/kubernetes) -count=1 -v -timeout 0 -run TestStorm \
	  -args -storm $(CURDIR)/out/storm/$(NAME) -seed $(or $(SEED),1) -for $(or $(FOR),0) -schedule '$(abspath $(SCHEDULE))' -world '$(WORLD)' -binary "$$agent"

test-all: ## run lint, the race detector, the slow unit tests and scripts, and the simulated clusters (after make deps; root for a few)
	@test/tools/tiers/run.sh $(NO_MACHINES)

test-gate: ## run what .ci/run runs (root)
	@test/tools/tiers/run.sh $(GATE)

test-release: ## run the gate and all slower tests, but not those that passed on this commit or with the same inputs (root, after make deps-release; TARGETS='test-fleet test-sick', SHARD=1/9)
	@test/tools/tiers/run.sh --resume $(if $(SHARD),--shard $(SHARD)) $(or $(TARGETS),$(RELEASE))

inputs-%:
	@$(if $(INPUTS.$*),TAGGED='$(TAGGED)' test/tools/tiers/inputs.sh $(INPUTS.$*),:)

##@ Parts of the tiers

test-size: build ## check the size of bin/rekindle
	@size=$$(stat -c %s bin/rekindle); echo "bin/rekindle has $$size of $(SIZE_LIMIT) bytes"; \
	 [ $$size -le $(SIZE_LIMIT) ] || { echo "it is too large: docs/decisions/005-binary-size.md says how to find the cause"; exit 1; }

test-portable: ## compile the operator's commands for macOS and Windows, without optimisation to save time
	GOOS=darwin GOARCH=arm64 $(LESS_GC) $(GO) build -gcflags='all=-N -l -dwarf=false' -ldflags '-s -w' -o /dev/null ./cmd/rekindle
	GOOS=windows GOARCH=amd64 $(LESS_GC) $(GO) build -gcflags='all=-N -l -dwarf=false' -ldflags '-s -w' -o /dev/null ./cmd/rekindle

test-thorough: ## run make test with the race detector, the tests that need root or more programs, and the slow scripts
	$(MAKE) --no-print-directory -o build test THOROUGH=1

test-fresh: ## run make test with only the programs of a fresh Debian machine
	test/tools/tiers/fresh.sh $(MAKE) test

demo-fresh: ## run make demo in the same way
	test/tools/tiers/fresh.sh $(MAKE) demo

test-golden: golden ## check that rewriting the golden files changes nothing
	@out=$$(git status --porcelain -- agent cmd internal operator roles docs terraform) || exit 1; \
	 [ -z "$$out" ] || { echo "$$out"; echo "run make golden, and commit"; exit 1; }

test-race: SUMMARY := --hide-summary skipped
test-race: export REKINDLE_DEPS := installed
test-race: ## run the quick unit tests under the race detector, also those that need root or more programs
	$(SAME_PATH) $(RACE) -short -p 3 $$($(GO) list ./... | grep -vx $(PURE:%=-e rekindle/%)) # three at a time, because many tests wait
	$(SAME_PATH) $(PLAIN) -short $(addprefix ./,$(PURE))
	cd test && $(PLAIN) -short -count=1 ./desk # it is pure too
	$(SAME_PATH) -C test $(RACE) -short ./lab/store
	cd test && $(RACE) -short $(BESIDE_UNITS)

test-long: ## run the unit tests with the slow ones, the simulations, and those that need root or more programs
	$(PLAIN) ./...
	cd test/tools/alerts && $(PLAIN) ./...

test-simulations: ## run all seeds of the simulations of etcd's lineage, a part of test-long
	$(SAME_PATH) $(PLAIN) ./agent/etcd

test-crashes: ## at every point where an agent can crash in those simulations, try every fate of its machine
	$(PLAIN) -exec nice -timeout 60m -run TestCrash ./agent/etcd -args -sim.all

test-versions: build ## rescue and restore the data of each supported etcd, and start it with that etcd (ROUNDS=100)
	cd test && $(SCRATCH) $(GO) test -count=1 -v -timeout 30m -parallel 3 ./lab/versions -args -rounds $(or $(ROUNDS),100)

test-rules: ## take each rule of evidence out of the roll-outs, and see their simulation fail
	$(GO) test -count=1 -v -exec nice -timeout 60m -run TestEachRuleIsNeeded ./agent/rollout/simulation -args -rules

test-scripts: build ## test the commands on simulated nodes, with the slow scripts: roll-outs, rollbacks, older disks
	cd test && $(PLAIN) -timeout 30m -count=1 -parallel 10 ./scripts

test-scripts-realistic: build ## run those scripts with the agent's real times, and with whole programs as assets
	cd test && $(PLAIN) -timeout 40m -count=1 -parallel 8 ./scripts -args -realistic

test-network: ## send packets between pods in network namespaces (root)
	cd test && $(PLAIN) -count=1 -p 1 ./machine/overlay ./machine/podnet ./fake/vpc

test-bench: ## test the benchmarks, which need the machine to themselves
	cd test && $(PLAIN) -count=1 ./bench/...

test-benchmarks: build ## run each bench-* target once, at a small size (root)
	test/bench/small.sh

test-survival: compiled ## kill simulated masters, and break their disks and clocks
	cd test && $(PLAIN) -count=1 ./lab/survival

test-boots: compiled ## interrupt and disturb the boots of simulated nodes
	cd test && $(PLAIN) -count=1 ./lab/boots

test-clusters: compiled ## run the other packages of test/: identities, Route 53, the lab and the fakes
	cd test && $(PLAIN) -count=1 -p 1 $$($(GO) list ./... | grep -vE '/(model|survival|boots|publications|scripts|overlay|podnet|vpc|bench|bench/.*)$$')

# These three run side by side and have deadlines, so none starts until all are compiled.
.PHONY: compiled
compiled:
	@mkdir -p out
	cd test && $(LESS_GC) flock ../out/compiled.lock $(GO) list -test -deps -export ./... >/dev/null
	CGO_ENABLED=1 $(LESS_GC) flock out/compiled.lock $(GO) list -race -deps -export ./cmd/rekindle >/dev/null

test-storm: ## run two minutes of a storm on simulated nodes
	@$(MAKE) --no-print-directory storm SIMULATED=1 SCHEDULE=test/storm/gate.txt

test-storms: build ## run short storms on simulated nodes, side by side (SEEDS='1 8' FOR=3m AT_ONCE=4; WORLD and AGENT as for storm)
	cd test && $(GO) test -c -o ../out/programs/storm.test ./storm/simulated
	@cd test && mkdir -p ../out/storm && seq $(or $(SEEDS),1 8) | $(SCRATCH) REKINDLE_BUILT_SINCE=$$(date +%s) xargs -P $(or $(AT_ONCE),4) -I{} sh -c \
	 'to=$(CURDIR)/out/storm/simulated-{}; ../out/programs/storm.test -test.v -test.run TestStorm -storm $$to -seed {} -for $(or $(FOR),3m) -world "$(WORLD)" \
	  $(if $(AGENT),-binary $(shell test/lab/binaries/released.sh $(AGENT))) >$$to.log 2>&1; \
	  code=$$?; grep -HE "BROKEN|broken promises|^FAIL" $$to.log; exit $$code'; \
	 code=$$?; storm/tally.sh $$(seq -f '../out/storm/simulated-%.0f.log' $(or $(SEEDS),1 8)) >../out/storm/tally.txt; exit $$code

test-closing: build ## end the only master in order 100 times while clients write, on ten simulated clusters
	cd test && $(GO) test -c -o ../out/programs/closing.test ./storm/simulated
	cd test && seq 10 | $(SCRATCH) xargs -P 10 -I{} ../out/programs/closing.test -test.v -test.run TestLastMaster -closings 10

test-publications: ## publish a table of mistakes to simulated nodes, and lose nodes meanwhile (ONLY=kube-proxy)
	cd test && $(SCRATCH) $(GO) test -count=1 -v -timeout 70m -parallel 5 ./lab/publications -args -only '$(ONLY)'

test-model: ## model-check how masters agree on which etcd data is authoritative
	cd test && $(RACE) -exec nice -timeout 80m ./model

programs: ## build the programs of test-kubernetes ahead of it, unless they are cached (root)
	cd test && $(GO) run ./machine/kubernetes/build --cloud-controller

test-addons: ## apply add-ons to a real API server (root)
	programs=$(PROGRAMS) && cd test && REKINDLE_KUBERNETES=$$programs/kubernetes $(PLAIN) -count=1 -tags kubernetes ./machine/addons

test-starts: ## draw settings, and check that the real kubelet and API server start exactly when `rekindle check` says ok (root; SEED=1 DRAWS=60)
	programs=$(PROGRAMS) && cd test && REKINDLE_KUBERNETES=$$programs $(GO) test -count=1 -v -timeout 30m -tags kubernetes ./machine/starts \
	  -args -seed $(or $(SEED),1) -draws $(or $(DRAWS),60)

test-containerd: ## import images into a real containerd (root)
	programs=$(PROGRAMS) && REKINDLE_PROGRAMS=$$programs $(PLAIN) -count=1 -tags containerd ./agent/images

test-terraform: build ## apply the module's examples to Moto in three partitions, and boot agents from them (root; ONLY=small/aws-cn)
	@[ -x $(TERRAFORM)/bin/moto_server ] || { echo "$(TERRAFORM) has no Moto: run make deps-release"; exit 1; }
	cd test && $(GO) build -o /dev/null ./lab/... && $(GO) -C lab/etcd/v3.6 mod download # the test has no network to fetch modules with
	cd test && $(SCRATCH) $(GO) test -count=1 -v -timeout 60m -parallel 4 -tags terraform $(if $(ONLY),-run 'TestExamples/$(ONLY)$$') ./lab/terraform \
	  -args -tools $(TERRAFORM)

##@ Tests on machines, as root

test-machine: build ## test the units, sandbox and packages on machines with systemd as PID 1 (root)
	cd test && $(GO) test -count=1 -v -timeout 20m -tags machine -p 1 ./machine ./machine/networkd

test-image: build ## test image builds, on a busy machine and with Packer (root)
	cd test && $(GO) test -count=1 -v -timeout 30m -tags image ./machine/image

test-files: build ## publish damaged files of the image and of the agent's start, and take them back (root; SEED=1 DRAWS=200 AT_ONCE=16, ONLY='7 9/2', AGENT=COMMIT)
	cd test && $(GO) test -count=1 -v -timeout 0 -tags machine ./machine/files \
	  -args -seed $(or $(SEED),1) -draws $(or $(DRAWS),200) -at-once $(or $(AT_ONCE),16) -only '$(ONLY)' -agent '$(AGENT)'

test-vm: build ## cut the power to VMs with real Kubernetes while they boot and restore (root; CUTS=1, ETCD_ONLY=1)
	cd test && $(GO) test -count=1 -v -timeout 2h -tags vm $(if $(SKIP),-skip '$(SKIP)') ./machine/vm -args $(if $(CUTS),-cuts $(CUTS)) $(if $(ETCD_ONLY),-etcd-only)

test-power-cut: build ## cut the power once, to a VM that runs only etcd: slow hosts cannot emulate an API server (root)
	$(MAKE) -o build test-vm CUTS=1 ETCD_ONLY=1

test-guest: build ## run the machines of make cluster inside a VM that has only cgroup v2 (root)
	cd test && $(GO) test -count=1 -v -timeout 60m -tags kubernetes -run TestGuest ./machine/emulated/guest

test-minion: ## join a VM from Packer's image, with nothing overridden, to a native master (root; DEBIAN=13; IMAGE=FILE keeps the image)
test-minion-arm64: ## the same on arm64, with cross-compiled programs (root)
test-minion test-minion-arm64: build
	cd test && $(GO) test -count=1 -v -timeout 2h -tags kubernetes ./machine/emulated/minion -args -image '$(abspath $(IMAGE))' \
	  $(if $(DEBIAN),-debian-$(DEBIAN)) $(if $(findstring arm64,$@),-arm64)

test-rights: ## as a part of test-release, check that agents used every permission `rekindle iam` prints
	cd test && $(GO) run ./tools/rights/unused

test-fips: build-fips ## run the demo with the FIPS build, in the mode in which Go refuses every other algorithm
	cd test && REKINDLE_AGENT_GODEBUG=fips140=only $(GO) run ./lab --binary ../bin/fips/rekindle --dir ../out/demo-fips

test-oci: ## run the pull tests of the OCI distribution specification against the agent's registry
	REKINDLE_OCI_SUITE=$$($(TOOL) -n conformance) $(GO) test -count=1 -v -timeout 5m -run TestConformance ./agent/images/registry

conformance: build ## run a ten-minute sample of the Kubernetes conformance suite (root; SEED=7, ALL=1, BUDGET=20m, FOCUS=regexp)
	cd test && $(GO) run ./machine/kubernetes/conformance $(if $(KUBERNETES),--kubernetes $(KUBERNETES)) $(if $(SEED),--seed $(SEED)) $(if $(ALL),--all) \
	  $(if $(BUDGET),--budget $(BUDGET)) $(if $(FOCUS),--focus '$(FOCUS)') $(CLUSTERFLAGS)

# The options of the scenarios on real Kubernetes. RUN narrows the tests, and WITH are their flags.
test-kubernetes: WITH = -binary $(CURDIR)/out/quick/rekindle $(if $(KUBERNETES),-kubernetes $(KUBERNETES))
test-amis:       RUN  = TestAMIs/$(ONLY)
test-ecosystem:  WITH = -with '$(ONLY)'
test-heal:       RUN  = TestHeal/$(if $(ONLY),^($(ONLY))$$)
test-heal:       WITH = -binary $(CURDIR)/out/sick/rekindle -deaths '$(DEATHS)' $(BENCHFLAGS)
test-history:    WITH = -mib $(or $(MIB),0)
test-move:       WITH = -etcd '$(ETCD)'
test-move:       RUN  = TestMove$(ONLY)
test-planned:    RUN  = TestPlannedWork/(Ready|$(ONLY))
test-refresh:    WITH = -refreshed $(or $(MINIONS),6)
test-rollback:   WITH = -etcd $(or $(ETCD),3.7.3)
test-sick:       WITH = -binary $(CURDIR)/out/sick/rekindle
test-upgrade:    WITH = -from $(or $(FROM),1.37.3) -from-etcd $(or $(FROM_ETCD),3.5.36) -kubernetes $(or $(TO),1.38.0) -to-etcd $(or $(TO_ETCD),3.6.17)
test-downgrade:  WITH = -from $(or $(FROM),1.37.3) -kubernetes $(or $(TO),1.38.0) -from-etcd 3.6.17 -budget $(or $(BUDGET),4m)
test-downgrade:  RUN  = TestDowngrade$(ONLY)
test-way-back:   WITH = -from 1.36.8 -from-etcd 3.6.17 -to-etcd 3.7.3
test-kubernetes: MORE_PATH = $(BOTO3)
test-charts:     MORE_PATH = $(PROGRAMS):
test-charts test-air-gap test-ecosystem: needs-helm
test-proxy: needs-tinyproxy

$(SCENARIOS): test-%: build
	cd test && PATH="$(MORE_PATH)$$PATH:$(HELM)/bin" $(GO) test -count=1 -v -timeout 2h -tags kubernetes -ldflags '$(LINKED)' -run '$(RUN)' \
	  ./machine/kubernetes -args -scenario $* $(WITH)

needs-%:
	@PATH="$$PATH:$(HELM)/bin" command -v $* >/dev/null || { echo "$* is missing: run make deps-release"; exit 1; }

# A node waits at least ten minutes before it asks to be replaced. These tests link an agent that accepts one minute. The tests themselves
# must accept it too, because they read the configuration to check the agents' permissions.
test-sick test-heal: LINKED := -X rekindle/agent/config.shortestReplaceAfter=1m
test-sick test-heal: sick-agent
# The gate's clusters get the agent with short times, as the scripts do. All other scenarios have the real ones.
test-kubernetes: quick-agent
quick-agent:
	$(GO) build -ldflags '$(LDFLAGS) -X rekindle/internal/pace.divisor=4' -o out/quick/rekindle ./cmd/rekindle
sick-agent:
	$(GO) build -ldflags '$(LDFLAGS) $(LINKED)' -o out/sick/rekindle ./cmd/rekindle

##@ Measure it

bench-boot: build ## measure time, requests and memory for the first boot of a baked image
bench-node: build ## time real Kubernetes from launch to Ready against kubeadm, to the first pod, and to API recovery (root)
bench-heal: ## time the return from every death of a machine, with the writes lost: the figures of test-heal (root; ONLY=minion DEATHS=stopped)
	@mkdir -p out; $(MAKE) --no-print-directory test-heal >out/heal.log 2>&1; code=$$?; grep '^heal/' out/heal.log; \
	 [ $$code = 0 ] || { echo "test-heal has failed: read out/heal.log"; exit 1; }
bench-images: build ## time a launch with 200 images in the store, and compare a pull of 1 GiB with docker-registry (root)
bench-cold: build ## boot a real master from a disk whose blocks load on first use, with and without reading ahead (root)
bench-assets: ## fetch 1 GiB, and compare with awscli
bench-join: ## join 2,000 nodes to one master at once, then 50
bench-restore: ## restore a backup of a 2 GiB database, and compare with a download plus etcdutl
bench-deltas: ## restore a backup with the most deltas that can accrue, and without
bench-backup: ## back up a 500 MiB etcd under write load, then stream deltas
bench-rebuild: build ## time recovery of a 200 MiB etcd after the only master is terminated with its disk
bench-gossip: ## measure gossip membership with 100 and 1,000 nodes, in virtual time
bench-fleet: build ## count EC2 and Auto Scaling requests from real nodes, and from 5,000 booting at once in virtual time
bench-cost: build ## count the S3 requests of an idle cluster for 15 minutes, and price a month of them
bench-rollout: ## time a harmless change on its way to 1,000 minions, in virtual time, and count its requests
bench-status: build ## time rekindle status STORE with one master, and with 1,000 minions in trouble
bench-desk: build ## measure check, diff, mirror and prune on large inputs, and with a store that fails
bench-history: build ## list one object's history in a day of 100 writes a second
bench-failover: ## kill masters while a client uses the API proxy (root: black holes need network namespaces)

BENCHMARKS := boot cold assets join restore deltas backup rebuild gossip fleet cost rollout status desk history failover
bench-boot bench-rebuild bench-fleet bench-cost bench-status bench-desk: WITH = --binary ../bin/rekindle
$(addprefix bench-,$(BENCHMARKS)): bench-%:
	cd test && $(GO) run ./bench/$* $(WITH) $(BENCHFLAGS)

bench-images: WITH = --images
bench-node bench-images:
	cd test && $(GO) run ./machine/kubernetes --bench 3 $(WITH) $(BENCHFLAGS)

.PHONY: $(addprefix bench-,$(BENCHMARKS) node images heal)
