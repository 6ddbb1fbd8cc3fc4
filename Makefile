export GOTOOLCHAIN := go1.27.3

# As streamrun builds packages of jobs: what tests and checks compile is then compiled once, and their packages find it.
# The race detector needs cgo.
AS_PACKAGED := CGO_ENABLED=0 GOFLAGS=-trimpath

CHAOS_SECONDS ?= 300
CHAOS_NODES ?= 3
CHAOS_CASES ?= 20000
MUTANTS ?= 200
FUZZ_TIME ?= 10s
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2

# The compiler and the analyzers are faster when they rarely collect garbage.
GO := $(AS_PACKAGED) GOGC=400 GOMEMLIMIT=3GiB go
MODULES = $(sort $(dir $(shell find . -name go.mod -not -path '*/testdata/*' -not -path './.*')))
RUNNER := .build/runner

# What a real Kafka broker needs and this machine lacks; kafkatest.Missing says the same to the tests.
kafka_lacks = $(shell for p in bash flock $${JAVA_HOME:+$$JAVA_HOME/bin/}java mvn; do command -v $$p >/dev/null || echo $$p; done)
kafka_notice = $(if $(kafka_lacks),@echo "NOTE: tests against a real Kafka broker are SKIPPED: $(kafka_lacks) not found (Java 17+ and Maven)." >&2)

.PHONY: help demo test test-integration $(RUNNER) check fuzz mutate chaos pauses bench nexmark peers-diff
.DEFAULT_GOAL := help

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## /  make \1@/p' $(MAKEFILE_LIST) | column -t -s @

demo: ## run the demonstration: an embedded broker, sample data and a topology (ARGS=... passes arguments on)
	@# Where nothing is compiled yet that takes a minute or two, of which go run says nothing. Compilers that keep their garbage,
	@# up to 1 GiB, are faster; the demonstration itself must not.
	@export $(AS_PACKAGED); n=0; GOGC=off GOMEMLIMIT=1GiB go build -v ./cmd/streamrun/internal/... 2>&1 | while IFS= read -r line; do \
	  case $$line in *[\ :]*) echo "$$line"; continue;; esac; \
	  [ $$n -gt 0 ] || { echo "compiling, which takes a minute or two the first time ..."; \
	    all=$$(go list -deps ./cmd/streamrun/internal/... | wc -l); }; \
	  n=$$((n + 1)); [ $$((n % 50)) -gt 0 ] || echo "  $$n of up to $$((all)) packages"; done >&2
	@$(AS_PACKAGED) go run ./cmd/streamrun dev $(ARGS)

$(RUNNER):
	$(GO) build -o $@ ./internal/test/runner

# go env GOROOT puts the selected toolchain first, as go test does for the programs that tests build.
RUN_TESTS = PATH="$$(go env GOROOT)/bin:$$PATH" $(AS_PACKAGED) $(RUNNER)

test: $(RUNNER) ## run the quick tests of all modules; needs only Go (ARGS="state stream" selects directories)
	@$(RUN_TESTS) $(ARGS)

test-integration: $(RUNNER) ## run the tests that need Kafka, PostgreSQL or the race detector, and the slow ones (ARGS as for test)
	@# Test brokers are too short-lived to benefit from the JVM's optimizing compiler.
	@KAFKA_JVM_OPTS="-XX:TieredStopAtLevel=1 $$KAFKA_JVM_OPTS" KAFKA_START_TIMEOUT=180 $(RUN_TESTS) -integration $(ARGS)
	$(kafka_notice)

check: ## format, vet, staticcheck, and the project's own rules of style and layering
	@unformatted=$$("$$(go env GOROOT)/bin/gofmt" -l .) && \
	  if [ -n "$$unformatted" ]; then echo "not formatted (run go fmt ./...):"; echo "$$unformatted"; exit 1; fi
	for module in $(MODULES); do (cd $$module && $(GO) vet ./...) || exit; done
	for module in $(filter-out ./internal/%,$(MODULES)); do (cd $$module && $(GO) run $(STATICCHECK) ./...) || exit; done
	WEIR_TESTS=quick $(GO) test -count=1 ./internal/test/tidy

fuzz: ## fuzz every decoder for FUZZ_TIME (10s) each (ARGS="state registry" selects directories); make test runs only the seeds
	@grep -rHo --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*' $(or $(ARGS),*) | sed 's/:func / /' | while read -r file target; do \
	  echo "$$file: $$target"; \
	  $(AS_PACKAGED) go -C "$$(dirname $$file)" test -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZ_TIME) \
	    -fuzzminimizetime 100x . || exit; done

mutate: ## make MUTANTS (200) small mistakes in windows, watermarks, joins and operators, and see which the tests find
	@go run ./internal/test/mutate -n $(MUTANTS) $(ARGS)

chaos: ## kill, pause, cut off and rescale three running applications and the brokers of a cluster (CHAOS_NODES=1 for a single one), in all for CHAOS_SECONDS (300), and verify every result; then CHAOS_CASES (20000) random cases and all those of which make test plays some
	@go run ./internal/test/chaos -job views,smoke,relational,wallets -nodes $(CHAOS_NODES) -seconds $(CHAOS_SECONDS)
	go test -timeout 2h -count=1 -run '^TestModelOf' ./streamtest -random.cases $(CHAOS_CASES)
	WEIR_TESTS=thorough go test -timeout 1h -count=1 ./state ./streamtest ./internal/test/faults ./examples/...
	WEIR_TESTS=thorough go test -timeout 2h -count=1 ./internal/test/faultmatrix
	cd postgres && WEIR_TESTS=thorough go test -timeout 1h -count=1 -run 'Into|Relay' . ./outbox
	WEIR_TESTS=thorough go test -timeout 30m -count=1 -run '^TestKilledWhileItCalls$$' ./internal/test/brokers
	WEIR_TESTS=thorough go test -timeout 30m -count=1 -v -run '^TestAskedAllTheTime$$' ./internal/test/queries

pauses: ## measure for how long tasks make no progress when instances are stopped, killed or added (ARGS="-state 1g" for large ones)
	@go run ./internal/test/downtime $(ARGS)

bench: ## run the benchmarks, which takes an hour, those of databases last; standard output is JSON lines only
	@go run ./benchmarks
	@$(AS_PACKAGED) go run ./benchmarks -limits
	@$(AS_PACKAGED) go run ./benchmarks -nexmark -n 1000000 -only q3,q4,q8
	@cd postgres && go run ./benchmarks

nexmark: ## run the queries of Nexmark beside Kafka Streams, and check their answers; standard output is JSON lines only
	@$(AS_PACKAGED) go run ./benchmarks -nexmark $(ARGS)

peers-diff: ## play random inputs to Kafka Streams and to Weir, and show what differs and is not declared (ARGS="-n 200 -t 'table*'")
	@$(AS_PACKAGED) go run ./internal/test/differential $(ARGS)
