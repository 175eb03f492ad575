# Targets of this repository. `make` alone lists them.
.DEFAULT_GOAL := help
SHELL := /bin/bash

SEEDS  ?= 200
SEED   ?=
ROUNDS ?= 20
FUZZTIME ?= 10m
FUZZ   ?=
SCENARIO ?= broker-scaling
VERSION ?= $(shell git describe --tags --exact-match --dirty 2>/dev/null)
# The toolchain does not always stamp the commit, and two builds have to be told apart.
COMMIT := $(shell git describe --always --dirty --exclude '*' 2>/dev/null)
LDFLAGS := -s -w -X $(if $(VERSION),main.version=$(VERSION),github.com/ister-mq/ister/cmd/internal/brokercmd.commit=$(COMMIT))
# Each set of build settings costs a compilation of everything, so the targets share one: that of the binaries, without
# the debug information that the linker drops anyway. Settings in the environment take its place.
NO_DWARF := -gcflags=all=-dwarf=false
ifeq ($(origin GOFLAGS),undefined)
GOFLAGS := $(strip $(shell go env GOFLAGS) -trimpath $(NO_DWARF))
endif
CGO_ENABLED ?= 0
export GOFLAGS CGO_ENABLED
# The compiler collects garbage rarely. That changes neither its output nor the settings of the program that it builds.
RARE_GC := -toolexec 'env GOGC=400 GOMEMLIMIT=1GiB'
SIMULATE := go run -trimpath ./broker/internal/sim/realnode/cmd

EVERYDAY := run check check-long lint build install scenarios sim-node stress byhand clean
# describe PATTERN: prints the targets whose names match, each with the text behind its ##.
describe = grep -hE "^($(1)):.*\#\# " $(MAKEFILE_LIST) | sort | awk -F ':.*\#\# ' '{printf "  %-17s %s\n", $$1, $$2}'

.PHONY: help
help: ## list the targets
	@echo 'Every day:'; for target in $(EVERYDAY); do $(call describe,$$target); done
	@echo; echo 'The others:'; $(call describe,[a-z0-9-]+) | grep -v $(foreach target,$(EVERYDAY),-e '^  $(target) ')

.PHONY: run
run: ## run SCENARIO=broker-scaling from the source, and give its verdict; FLAGS go to the run
	go run $(RARE_GC) ./cmd/scenario run $(SCENARIO) $(FLAGS)

.PHONY: build
build: ## build bin/ister and bin/scenario, static
	go build $(RARE_GC) -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/ister ./cmd/scenario

.PHONY: install
install: ## go install both binaries, with the packages that make run and make check have compiled
	go install $(RARE_GC) -ldflags '$(LDFLAGS)' ./cmd/ister ./cmd/scenario

# A binary names the compiler's flags, so a package would differ from one that was built without make.
.PHONY: dist
dist: GOFLAGS := $(filter-out $(NO_DWARF),$(GOFLAGS))
dist: ## reproducible packages in dist/: archives, wheels, npm, jars, deb, rpm, image; PLATFORMS=host or 'darwin/arm64 ...', PACKAGES=wheel, VERSION=1.2.0
	go run ./cmd/internal/dist -platforms '$(or $(PLATFORMS),$(if $(ARCH),linux/$(ARCH),all))' -packages '$(or $(PACKAGES),all)' $(if $(filter command line environment,$(origin VERSION)),-version $(VERSION))

.PHONY: check
check: fmt ## what every change must pass first: the format, the rules of archtest, and all tests but the long ones
	./cmd/internal/test.sh quick

.PHONY: check-long
check-long: ## the rest: the tests of cmd/internal/long-tests.txt, and simulated clusters on the seeded runtime
	status=0; ./cmd/internal/test.sh long || status=$$?; $(MAKE) sim && exit $$status

.PHONY: stress
stress: ## repeat the quick tests of PACKAGES=./... COUNT=3 times beside HOGS=2 busy programs, and stop them for 0.4 s every 6 s
	HOGS=$(or $(HOGS),2) ./.ci/busy ./cmd/internal/test.sh quick -count=$(or $(COUNT),3) -timeout 0 -exec "'$(CURDIR)/.ci/stall'"

.PHONY: stress-quorum
stress-quorum: ## raft's rules under drawn faults, on real threads, FOR=10m; FIRST=1 is the first seed
	go test ./broker/internal/quorum -run '^TestStress$$' -count=1 -v -timeout 0 -stress-for $(or $(FOR),10m) -stress-first $(or $(FIRST),1)

.PHONY: fmt
fmt: ## fail on files that gofmt would change
	@out=$$(find . \( -name '.?*' -o -name node_modules -o -path ./runs \) -prune -o -name '*.go' -exec "$$(go env GOROOT)/bin/gofmt" -l {} +) || exit; \
	  if [ -n "$$out" ]; then echo "not gofmt-clean:"; echo "$$out"; exit 1; fi

.PHONY: vet
vet: ## go vet
	go vet ./...

.PHONY: words
words: ## fail on words that the vocabulary bans
	go test -count=1 -run TestVocabulary ./cmd/internal/archtest

.PHONY: test
test: ## all tests, the long ones too
	./cmd/internal/test.sh all

.PHONY: race
race: ## all tests with the race detector, or those of PACKAGES; PART=2/3 takes a third of the packages (needs a C compiler)
	CGO_ENABLED=1 ./cmd/internal/test.sh all -race -timeout 40m -p 2

.PHONY: race-core
race-core: ## the race detector on the quick tests of replication, the quorum and the coordinators (needs a C compiler)
	CGO_ENABLED=1 PACKAGES='$(addprefix ./broker/internal/,dataplane replica peer quorum group/coordinator txn/coordinator)' \
	  ./cmd/internal/test.sh quick -race -p 2

.PHONY: deep
deep: ## every slice of .ci/deep: hours of simulations, scenarios, clients, fuzzing, mutants and the race detector (needs root)
	./.ci/deep all

.PHONY: mutants
mutants: ## change 150 operators of the code that deletes, copies and deduplicates, and list what no check notices; FLAGS=-help
	go -C cmd/internal/mutants test .
	GOFLAGS='$(GOFLAGS) -trimpath' go -C cmd/internal/mutants run . $(FLAGS)

.PHONY: sim
sim: ## simulate clusters: SEEDS=200 for seeds 1..200 (a tenth with whole nodes, a twentieth as operators' histories), SEED=7 for one with its trace
	go run ./broker/internal/sim/cmd $(if $(SEED),-seed $(SEED) -trace,-seeds $(SEEDS))
	$(if $(SEED),,$(SIMULATE) -seeds $(shell expr $(SEEDS) / 10 + 1))
	$(if $(SEED),,$(SIMULATE) -histories -seeds $(shell expr $(SEEDS) / 20 + 1))

.PHONY: bench-partitions
bench-partitions: ## times of a cluster's life with 100,000 partitions (PARTITIONS=n): create, restart, fence, failover; metadata only
	go test ./broker/internal/controlplane -run '^$$' -bench ManyPartitions -benchtime 1x -v $(if $(PARTITIONS),-partitions $(PARTITIONS))

.PHONY: sim-large
sim-large: ## count what a join and a removal cost the controller at BROKERS=200 PARTITIONS=100000 PER_TOPIC=100
	go run ./broker/internal/sim/cmd -brokers $(or $(BROKERS),200) -partitions $(or $(PARTITIONS),100000) -per-topic $(or $(PER_TOPIC),100)

.PHONY: plan-clusters
plan-clusters: ## compare the plans for CLUSTERS=1000 skewed clusters with lower bounds
	go test ./broker/internal/placement -v -run 'JoinsRelieve|UnaskedPlans' -clusters $(or $(CLUSTERS),1000)

.PHONY: sim-weeks
sim-weeks: ## judge the wanted number of brokers on WEEKS=300 drawn weeks (2 s of CPU each); FIRST=1 is the first seed
	GOGC=800 go test ./broker/internal/sizing -count=1 -v -timeout 0 -run DrawnWeeks -weeks $(or $(WEEKS),300) -first $(or $(FIRST),1)

.PHONY: sim-node
sim-node: ## look into SEED=7 of the clusters of whole nodes: repeat, shrink, trace; TRACE=1 HISTORY=1 LONG=1 KEEP=1,4 KINDS=power,kill PARTS=group WITHIN=5s
	$(SIMULATE) -seed $(or $(SEED),1) $(if $(TRACE),-trace) $(if $(HISTORY),-histories) $(if $(LONG),-long) $(if $(KEEP),-keep $(KEEP)) $(if $(KINDS),-kinds $(KINDS)) $(if $(PARTS),-parts $(PARTS)) $(if $(WITHIN),-writes-within $(WITHIN))

# seeds N: the flags of a simulation that has N seeds unless SEEDS is given.
seeds = $(if $(FOR),-for $(FOR)) -first $(or $(FIRST),1) -seeds $(if $(filter file,$(origin SEEDS)),$(1),$(SEEDS))

.PHONY: sim-histories
sim-histories: ## SEEDS=3000 operators' histories, judged by a model; PARTS=tiering,backups names features, LONG=1 takes 60 steps
	$(SIMULATE) -histories $(if $(PARTS),-parts $(PARTS)) $(if $(LONG),-long) $(call seeds,3000)

.PHONY: sim-long
sim-long: ## SEEDS=5000 clusters of 1 to 7 whole nodes with faults of 40 s and more; FIRST=1 is the first seed, FOR=10m ends it
	$(SIMULATE) -long $(call seeds,5000)

.PHONY: sim-backup
sim-backup: ## SEEDS=1000 clusters of whole nodes that are backed up, restored and followed by a standby (2 s of CPU each)
	$(SIMULATE) -parts backup,standby $(call seeds,1000)

.PHONY: sim-tier
sim-tier: ## SEEDS=2000 clusters of whole nodes with tiered topics, a store that fails, and recoveries; FIRST=1 is the first seed
	$(SIMULATE) -parts tier $(call seeds,2000)

# The tag gives franz-go mutexes that let virtual time pass.
.PHONY: sim-uptime
sim-uptime: ## a cluster that is never restarted holds no more after 10 N rounds of all recurring work than after N=12
	GOGC=400 go test -tags synctests ./broker/internal/sim/uptime -count=1 -v -timeout 1h -rounds $(or $(N),12)

.PHONY: growth
growth: ## judging 1,000,000 records costs at most 12 times as much as 100,000 (2 GB of memory), and backups grow alike
	go test -tags growth -count=1 -v -p 1 -run TenTimes ./scenarios/internal/effect ./broker

.PHONY: plants
plants: ## build the simulator with each planted bug; it must catch every one; PLANTS=2/3 takes a third, or names tags
	./broker/internal/sim/plants.sh $(PLANTS)

.PHONY: scenarios
scenarios: build ## run SCENARIO=broker-scaling on every setup of this machine, and print criteria by setup
	./scenarios/everywhere.sh $(SCENARIO)

.PHONY: scenarios-all
scenarios-all: build ## run every scenario on real processes, one after the other (needs Java, Maven)
	@for scenario in $$(ls -d scenarios/*/scenario.yaml | xargs -n1 dirname | xargs -n1 basename); do \
	  echo "== $$scenario"; bin/scenario run $$scenario --ister-bin bin/ister --quiet || exit; done

.PHONY: byhand
byhand: ## type the README, the docs and the skills line by line, as a user who has only the wheel; ZSH=1 in zsh (needs kcat, jq, curl, python3-venv)
	go run ./cmd/internal/dist -platforms host -packages wheel -dir bin/byhand
	./packaging/byhand.sh bin/byhand/python $(if $(filter 1,$(ZSH)),--zsh)

.PHONY: chart
chart: build ## render the Helm chart for many values and check each object; REWRITE=1 renews what the setup pods plays
	cd deploy/charttest && go test -count=1 . $(if $(REWRITE),-rewrite)

.PHONY: alerts
alerts: ## Prometheus evaluates the alert rules on made-up series (needs promtool)
	promtool test rules broker/internal/telemetry/testdata/alerts.yaml

.PHONY: kubernetes
kubernetes: build ## run kubernetes-scale on a real Kubernetes from conda-forge (root; see deploy/kubetest/README.md)
	go run ./cmd/internal/dist -platforms host -packages image -version 0.0.0-test -dir bin/kubernetes
	deploy/kubetest/cluster.sh with bin/kubernetes/ister_0.0.0-test_*.oci.tar \
	  bin/scenario run kubernetes-scale --setup kubernetes --image localhost/ister:0.0.0-test
	deploy/kubetest/cluster.sh with bin/kubernetes/ister_0.0.0-test_*.oci.tar \
	  sh -c '$(MAKE) setup-kubernetes IMAGE=localhost/ister:0.0.0-test && deploy/kubetest/size.sh'
	deploy/kubetest/cluster.sh with bin/kubernetes/ister_0.0.0-test_*.oci.tar \
	  deploy/kubetest/autoscale.sh localhost/ister:0.0.0-test

.PHONY: browser
browser: build browser-report ## the console and report.html in headless Chromium (needs chromium)
	go test -tags browser -count=1 -timeout 20m ./admin/console
	go test -tags browser -count=1 -timeout 8m -run 'TestFrontEnds.*/console' ./cmd/ister

.PHONY: browser-report
browser-report: ## report.html alone in headless Chromium (needs chromium)
	go test -tags browser -count=1 -vet=off ./scenarios/internal/report

.PHONY: pictures
pictures: build ## make the pictures in docs/operate/images again (needs chromium, and confluent-kafka for Python)
	BROWSER_SHOTS=$(CURDIR)/docs/operate/images go test -tags browser -count=1 -timeout 8m -run 'ScalingByClicks|RecordsAreRead|VersionsOfASubject|PagesRespect|LostQuorum' ./admin/console
	README_PICTURES=$(CURDIR)/docs/operate/images go test -tags browser -count=1 -run READMEPictures ./scenarios/internal/report

.PHONY: mcp-e2e
mcp-e2e: ## MCP clients on real brokers: a scenario step by step, and four tasks by what results suggest
	go test -tags e2e -count=1 -timeout 15m -v -run 'ForeignClient|AgentTasks' ./mcp

.PHONY: mcp-sdk
mcp-sdk: build ## the official TypeScript and Python SDKs against the MCP server (needs Node.js, Python)
	mcp/sdktest/run.sh bin/ister

.PHONY: containers
containers: ## conformance of every setup, with Docker and root
	CGO_ENABLED=0 go test -tags containers -count=1 -timeout 40m ./setups/setuptest ./setups/netns
	CGO_ENABLED=0 go test -tags containers -count=1 -timeout 20m -run Container ./scenarios/internal/command

.PHONY: setup-kubernetes
setup-kubernetes: ## conformance of the setup kubernetes, on the cluster of your kubeconfig, with IMAGE=REGISTRY/ister:TAG
	go test -tags kubernetes -count=1 -timeout 20m -run TestKubernetes ./setups/setuptest

.PHONY: promises
promises: ## against the last release, built from git: what its manual shows, and the upgrade; data of every format level
	./cmd/internal/compat/api.sh
	go test -tags promises -count=1 -parallel 3 -timeout 30m ./cmd/internal/promises

.PHONY: portable
portable: portable-types portable-scenario ## portable-types, portable-scenario, and the quick tests as on macOS
	./.ci/portable ./cmd/internal/test.sh quick

.PHONY: portable-scenario
portable-scenario: ## run SCENARIO=broker-scaling on Linux with the files and commands that macOS has; FLAGS go to the run
	./.ci/portable go build -trimpath -ldflags '-s -w' -o bin/portable/ ./cmd/ister
	./.ci/portable bin/portable/ister scenario run $(SCENARIO) --quiet --tries 3 $(FLAGS)

.PHONY: portable-types
portable-types: ## type-check for macOS and Windows
	go -C cmd/internal/compat run . $(CURDIR) darwin/arm64 windows/amd64

.PHONY: lint
lint: ## go vet; golangci-lint and the linters of other languages on the files that release a61aa02 did not have
	status=0; $(MAKE) vet || status=$$?; ./.ci/lint && exit $$status

.PHONY: vuln
VULNDB ?= https://vuln.go.dev
vuln: ## govulncheck on the two binaries; VULNDB=URL names another database, and VULNDB= skips the check and says so
ifeq ($(VULNDB),)
	@echo 'SKIPPED: govulncheck, since VULNDB names no vulnerability database. The workflow ci runs it.'
else
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -db '$(VULNDB)' ./cmd/ister ./cmd/scenario
endif

.PHONY: chaos
chaos: ## kill -9 and restart random brokers under load, ROUNDS=20 times
	go run ./cmd/scenario run kill-and-recover --param rounds=$(ROUNDS)

.PHONY: elastic
elastic: build ## scale with 200 MB and LARGE_MB=5000 retained, then with the store away for OUTAGE_S=60; STORES='directory s3' (needs rclone)
	trap 'bin/scenario clean --all --runs-dir runs/elastic' EXIT; for store in $(or $(STORES),directory s3); do \
	  bin/scenario run elastic-scaling --ister-bin bin/ister --runs-dir runs/elastic --tries 3 --param store=$$store \
	    --param large_mb=$(or $(LARGE_MB),5000) --param outage_s=$(or $(OUTAGE_S),60) || exit; done

.PHONY: abuse
abuse: build ## attack brokers of its own as a stranger could; an honest client must not notice; ONLY=attacks
	go run ./cmd/internal/abuse -ister-bin bin/ister $(if $(ONLY),-only $(ONLY))

.PHONY: conformance
conformance: build ## foreign Kafka, schema registry and MQTT clients use 3 brokers: client, check, result (needs a C compiler, kcat, mosquitto and its clients, Python clients)
	go run ./cmd/internal/conformance -ister-bin bin/ister
	for login in tls scram certificate; do \
		go run ./cmd/internal/conformance -ister-bin bin/ister -login $$login -checks codec-none,idempotence,group-eager || exit 1; \
	done
	go run ./cmd/internal/conformance -ister-bin bin/ister -login oauth -checks codec-none,group-eager,token
	go run ./cmd/internal/conformance -ister-bin bin/ister -suites all
	go test -tags kcat -count=1 -run Kcat ./broker/internal/kafka

.PHONY: differential
differential: build ## the same requests to Ister and to a recording of Apache Kafka; KAFKA=1 asks a live one (Java, Maven), ONLY=sequence
	go run ./cmd/internal/differential -ister-bin bin/ister -tries 3 $(if $(KAFKA),-kafka) $(if $(ONLY),-only $(ONLY))

.PHONY: conformance-jvm
conformance-jvm: build ## the Java client, Kafka's tools, Streams and Connect, while brokers join and die; QUICK=1 for less (needs a JDK, Maven)
	go run ./cmd/internal/conformance -ister-bin bin/ister -jvm $(if $(QUICK),-quick)

.PHONY: prove-kafka
prove-kafka: ## ister prove fails an Apache Kafka that loses records, and logs in to one by SASL and mTLS (needs a JDK, Maven)
	go test -tags jvm -count=1 -timeout 30m -v -p 1 -run TestRealKafka ./cmd/ister ./setups/apachekafka

.PHONY: scale-kafka
scale-kafka: build ## ister kafka takes Apache Kafka with SASL from 3 to 4 brokers and back, while it and a broker are killed; QUICK=1 for less (needs Java, Maven)
	$(if $(QUICK),,go test -count=1 -run 'Accidents|Histories' ./admin/kafkaops -everywhere -histories 2000)
	ISTER=$(CURDIR)/bin/ister go test -tags jvm -count=1 -timeout 30m -v ./setups/kafka $(if $(QUICK),-short)

.PHONY: kafka-contract
kafka-contract: ## Apache Kafka 3.9, 4.1 and 4.4 answer as the model of ister kafka does; ONLY=3.9.1, REWRITE=1 records them (needs Java, Maven)
	go test -tags jvm -count=1 -timeout 30m -v -run 'KafkaAnswersAsRecorded/$(ONLY)' ./admin/kafkaops $(if $(REWRITE),-rewrite)

.PHONY: clients
clients: build ## the examples for Rust and Node.js, as their skills say (needs Cargo, librdkafka, Node.js 26)
	./clients/try.sh bin/ister

.PHONY: client-move
client-move: build ## the reliable topic move with the Go, Python, Java and Rust libraries (needs confluent-kafka, a JDK, Maven, Cargo, librdkafka)
	./clients/move.sh bin/ister

.PHONY: corpus
corpus: build ## ister test finds the real bugs of clients in corpus/ and passes their fixes; NAMES=regex, PLAN=named (needs Python, Node.js, a JDK, Maven)
	go test -tags corpus -count=1 -timeout 0 -v ./corpus -args -plan $(or $(PLAN),default) -names '$(value NAMES)'

.PHONY: examples
examples: build ## ister test catches each bug in examples/ and passes its twin, SEEDS=10 times; QUICK=1, NAMES=regex (needs confluent-kafka, psycopg, PostgreSQL, sqlite3, a JDK, Maven)
	go test -tags examples -count=1 -timeout 0 -v ./examples -args $(if $(QUICK),-quick) -names '$(value NAMES)' -seeds $(if $(filter file,$(origin SEEDS)),10,$(SEEDS))

.PHONY: fixtures
fixtures: PLATFORMS = host
fixtures: dist ## pip, npm and Maven install from dist/ and run the fixtures and ister test; a user without root or Go runs a scenario (needs python3-venv, kcat, Node.js, a JDK, Maven)
	./clients/fixtures.sh dist

.PHONY: fuzz
fuzz: ## every fuzz target for FUZZTIME=10m each; FUZZ='Batch|Open' runs those whose name matches
	./cmd/internal/fuzz.sh $(FUZZTIME) '$(FUZZ)'

.PHONY: bench
bench: build ## figures: throughput, idle cost, gaps, a broker more and one less (prints; asserts no speed); AGAINST=binary measures that build in turns; ONLY=works, FLAGS=-help
	go run ./cmd/internal/bench -ister-bin bin/ister $(if $(AGAINST),-against $(AGAINST)) $(if $(ONLY),-only $(ONLY)) $(FLAGS)

.PHONY: bench-kafka
bench-kafka: build ## the same works on Ister and Apache Kafka, in turns, into bin/bench-kafka.md and .svg; ONLY=works, FLAGS=-help (needs Java, Maven)
	go run ./cmd/internal/bench -kafka -ister-bin bin/ister -out bin/bench-kafka $(if $(ONLY),-only $(ONLY)) $(FLAGS)

.PHONY: bench-overload
bench-overload: build ## Ister and Apache Kafka at rising rates and at twice their peak, and counts for each batch, into bin/bench-overload* (needs root, perf); FLAGS='-overload 1m'
	go run ./cmd/internal/bench -kafka -only sweep,counts,overload -ister-bin bin/ister -out bin/bench-overload $(FLAGS)

.PHONY: bench-tiering
bench-tiering: build ## tiered storage in a directory and in S3: cost to producers, cold reads, memory, requests; FLAGS=-help (S3 needs rclone)
	go run ./cmd/internal/bench -only tiering -ister-bin bin/ister $(FLAGS)

.PHONY: capacity
capacity: build ## plan a load, run it for 75 s, and fail unless disk and network are within 20 % of the plan (needs ss)
	go run ./cmd/internal/bench -only capacity -ister-bin bin/ister

.PHONY: proto
proto: ## regenerate admin/adminv1 (needs protoc, libprotobuf-dev, protoc-gen-go, protoc-gen-connect-go)
	protoc -I . --go_out=. --go_opt=paths=source_relative --connect-go_out=. --connect-go_opt=paths=source_relative,simple admin/adminv1/*.proto

.PHONY: clean
clean: ## remove what builds and runs left in this tree
	rm -rf bin dist runs ister-data
