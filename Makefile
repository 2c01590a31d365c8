# "make help" lists the targets. README.md says which ones to start with.

SHELL := /bin/bash
GO    ?= go
BIN   := bin/headroom
PREFIX ?= /usr/local
BUILD_PROGRAM = $(GO) build -ldflags="$(LINK_FLAGS) -X main.packageVersion=$$(.ci/version)" -o $(BIN) ./cmd/headroom

# With this tag the program loads libvirt when it starts. It then builds without the
# headers of libvirt, and also runs on machines without libvirt.
# Packages are built with -trimpath. With the same flag here, everything is compiled only once.
export GOFLAGS := -tags=libvirt_dlopen -trimpath

.PHONY: all help deps build install release deb rpm dist clean play demo check quick test test-machines test-release test-newest test-proxmox newest-hypervisor machine-images unit lint fmt tidy generate openapi examples verify-generate fuzz \
        promises reference lab-up lab-down bench-faults bench-tunnel bench-slots bench-replay bench-interfaces bench-assess bench-footprint bench-runway

all: build

help: ## list the targets
	@awk -F ':.*## ' '/^## / { printf "\n%s\n", substr($$0, 4) } /^[a-z-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' Makefile

## Build and install

deps: ## install missing Debian packages for building and testing
	@.ci/deps

build: ## build bin/headroom, bin/lab and bin/play (the default)
	$(BUILD_PROGRAM)
	$(GO) build -o bin/lab ./tests/cmd/lab
	$(GO) build -o bin/play ./tests/cmd/play

install: ## install the program alone in PREFIX/bin (PREFIX=/usr/local)
	$(BUILD_PROGRAM)
	install -D $(BIN) $(DESTDIR)$(PREFIX)/bin/headroom

release: ## write the release archive and its checksum to dist
	@.ci/release

deb: ## write the Debian package dist/headroom.deb (ARCH=arm64: dist/headroom-arm64.deb)
	@.ci/package deb

rpm: ## write the RPM package dist/headroom.rpm
	@.ci/package rpm

dist: deb rpm release ## collect both packages and the archive in dist/publish, named by version, with their checksums
	@.ci/dist

clean: ## remove everything that was built
	rm -rf bin dist

## Try it

play: $(BIN) $(if $(HOSTS),bin/play) ## show three simulated hosts in the web UI until Ctrl-C (HOSTS=12 runs more, without it); needs no root and no libvirt
	@$(if $(HOSTS),bin/play -hosts $(HOSTS),$(BIN) ui --demo)

# After "make build" these targets need neither Go nor write access. Without debug information, they link faster.
SOURCES := $(shell find agent bpf cmd internal mesh planner predict -name '*.go') $(wildcard cmd/headroom/ui/pages/*)
$(BIN): LINK_FLAGS = -s
$(BIN): $(SOURCES)
	$(BUILD_PROGRAM)

bin/play: $(SOURCES) $(wildcard tests/cmd/play/*.go)
	$(GO) build -ldflags=-s -o $@ ./tests/cmd/play

demo: ## install QEMU and libvirt, run three real hypervisors, and show what headroom does; needs root, takes 5 minutes
	@.ci/deps demo
	@$(BUILD_PROGRAM)
	@$(GO) run ./tests/cmd/demo -bin $(BIN)

lab-up: build ## create a lab of N hypervisors to use by hand (N=3)
	bin/lab up $${N:-3}

lab-down: build ## remove all labs, also after a crash
	bin/lab down --all

## Test

check: ## check the changed packages and all hygiene rules (BASE=COMMIT)
	@.ci/check

quick: ## run the short tests of the planner, the forecasts, the mesh and other packages that build quickly
	@.ci/test quick

test: deps build deb ## run all tests but those on whole machines; needs root
	@.ci/test all

test-machines: deps deb machine-images ## test the package on whole Debian machines with KVM; needs root
	HEADROOM_REQUIRE=machines $(GO) test -v -timeout 60m -skip 'Sampler|Xen|Incus|PackageOnDebian' ./tests/machines

test-release: deps build ## run the tests that CI leaves out; needs root and the git history, takes hours (PARTS='xen incus' for some)
	@.ci/test-release $(PARTS)

# This is the group of the tests that CI runs. The first run on a machine takes some minutes.
machine-images: deps
	@.ci/deps machines
	$(GO) run ./tests/cmd/machines build bookworm,bookworm

# Delete the directory to get the present packages.
NEWEST_SUITE := trixie-backports
NEWEST_ROOT := /var/cache/headroom-lab/$(NEWEST_SUITE)
newest-hypervisor:
	@.ci/deps machines
	@test -d $(NEWEST_ROOT) || tests/lab/release.sh $(NEWEST_SUITE) $(NEWEST_ROOT)

NEWEST_TESTS := OperatorsMigration|DisksMoveWithTheirVM|FailedCopyOfDisk|PermittedDiskCopies|CancelledThrottledCopy|Compressed
test-newest: deps newest-hypervisor
	HEADROOM_REQUIRE=all HEADROOM_LAB_ROOT=$(NEWEST_ROOT) $(GO) test -count 1 -v -timeout 30m -run '$(NEWEST_TESTS)' ./tests/e2e

test-proxmox: ## run the scenarios on a spare cluster of Proxmox VE, and cut its power (NODES='A B C' POWER=COMMAND STORAGE=NAME)
	@test -n "$$NODES" -a -n "$$POWER" -a -n "$$STORAGE" || { echo "set NODES, POWER and STORAGE: see tests/proxmox/suite/README.md"; exit 1; }
	@$(MAKE) deb
	HEADROOM_REQUIRE=proxmox $(GO) test -count 1 -v -timeout 2h -run "TestRealCluster/$$MATCH" ./tests/proxmox/suite \
	  -nodes "$$NODES" -power "$$POWER" -storage "$$STORAGE" -bridge "$${BRIDGE:-vmbr0}" -ssh-config "$(abspath $(SSH_CONFIG))"

unit: ## run all tests outside the lab, also with the race detector
	@.ci/test unit

lint: ## check format, go vet, the layout of new files, staticcheck, go.mod and known vulnerabilities
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "run make fmt:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	$(GO) vet ./...
	$(GO) vet -tags=libvirt_dlopen,replies $$(git grep -l "^//go:build replies" -- "*.go" | xargs dirname | sort -u | sed "s,^,./,")
	.ci/style
	$(GO) tool staticcheck ./...
	$(GO) mod tidy -diff
	.ci/vulncheck

fuzz: ## run each fuzz test for some time (FUZZTIME=30s)
	@for pkg in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz'); do \
	    echo "$$pkg $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $${FUZZTIME:-30s} $$pkg || exit 1; \
	  done; done

## Maintain

fmt: ## format the Go files
	gofmt -w $$(git ls-files '*.go')
	.ci/style --fix

tidy: ## update go.mod and go.sum
	$(GO) mod tidy

generate: ## compile the eBPF programs; needs clang 14
	$(GO) generate ./bpf/...

openapi: ## generate agent/api/openapi.yaml from the routes and types
	$(GO) test ./agent/api -run TestOpenAPIIsCurrent -update

examples: ## run the examples of the manual on simulated hosts, and rewrite their output
	TZ=UTC $(GO) test -count 1 ./cmd/headroom -run TestExamplesOfTheManual -update

verify-generate: generate ## check that the committed eBPF objects match their sources
	@git diff --exit-code -- bpf || { echo "the eBPF objects differ from their sources: run make generate with clang 14 and commit the result"; exit 1; }

promises: ## at a release: record the current interfaces and data formats in tests/compat (RELEASE=NAME)
	@test -n "$(RELEASE)" || { echo "name the release: make promises RELEASE=1.2.3"; exit 1; }
	$(GO) test -count 1 ./tests/compat -release $(RELEASE)
	$(GO) test -count 1 $$(git grep -l '^func TestReleased' '*compat_test.go' | xargs dirname | sed 's|^|./|') -run TestReleased -release $(RELEASE)

reference: ## calculate the reference values of package predict with R; git diff shows changes
	@.ci/deps reference
	@mkdir -p bin
	@for f in arima/testdata/arima arima/testdata/fits arima/testdata/auto testdata/members; do \
	  Rscript tests/reference/$${f##*/}.R > bin/reference.json && mv bin/reference.json predict/$$f.json || exit 1; done

## Benchmarks, see docs/benchmarks

# One fault takes about ten seconds, and half a minute if the reply to Finish is lost.
bench-faults: deps build ## cause faults during migrations in the lab, and measure migrations (FAULTS=n BARE=n MOVES=n FINISH=n)
	@$(GO) run ./tests/bench/faults -doc tests/bench/results/migrations.md -bin $(BIN) -out $${OUT:-bin/faults.jsonl} -faults $${FAULTS:-240} -bare $${BARE:-24} -moves $${MOVES:-15} -finish $${FINISH:-12}

# The first run on a machine installs the newest hypervisor and runs a guest with a database, which takes some minutes.
bench-tunnel: deps build newest-hypervisor ## compare migrations with virsh and release 0.9.0; measure joining, revoking, and a hostile host (ARGS='-only slow' for a part)
	@$(GO) run ./tests/bench/tunnel -newer $(NEWEST_ROOT) $(if $(ARGS),$(ARGS),-doc tests/bench/results/tunnel.md)

TRACES ?= $(HEADROOM_TRACES)
bench-replay: ## whole agents on recorded traces with bursts (TRACES=DIR); writes tests/bench/results/replay*.md (ARGS='-only tuning-1 -hours 6 -explain' for a part)
	@$(GO) run ./tests/bench/replay -traces "$(TRACES)" $(if $(ARGS),$(ARGS),-doc tests/bench/results/replay.md)

bench-slots: ## where VMs start, slots and the loss of a host on recorded traces (TRACES=DIR); writes tests/bench/results/capacity.md (ARGS='-only place' for a part)
	@$(GO) run ./tests/bench/slots -traces "$(TRACES)" $(if $(ARGS),$(ARGS),-doc tests/bench/results/capacity.md)

# Runs with ARGS='-out bin/interfaces.jsonl -only PARTS' add up until all is measured.
bench-interfaces: ## measure each read command, page, open tab and start beside release 0.10.0; writes tests/bench/results/interfaces.md (ARGS='-only long' for a part)
	@$(GO) run ./tests/bench/interfaces -doc tests/bench/results/interfaces.md $(ARGS)

bench-assess: build ## compare report --proxmox with agents on the mock, and time it beside release 0.10.0; writes tests/bench/results/assess.md (ARGS='-only cost' for a part)
	@GOGC=400 $(GO) run ./tests/bench/assess -bin $(BIN) -doc tests/bench/results/assess.md $(ARGS)

bench-footprint: deps build ## measure what the agent costs on real libvirt, with libvirtd and QEMU; writes tests/bench/results/footprint.md
	@$(GO) run ./tests/bench/footprint -bin $(BIN) -doc tests/bench/results/footprint.md $(ARGS)

bench-runway: ## score the runway on recorded growth (GROWTH=DIR); writes tests/bench/results/runway.md
	@$(GO) run ./tests/bench/runway -data "$(GROWTH)" -doc tests/bench/results/runway.md $(ARGS)
