# The targets that people type, beyond `all`.

BUILD = $(MAKE) --no-print-directory -j$$(nproc)

help: ## this list
	@grep -hE '^[a-z0-9-]+:.*##' Makefile tests/targets.mk | sed -E 's/:.*## /\t/' | expand -t 16

unit: ## every unit test, with sanitizers (ONLY=pattern for some)
	@$(BUILD) V=asan build/asan/unit build/asan/unit_uv
	build/asan/unit -j $(ONLY)
	build/asan/unit_uv $(ONLY)

.PHONY: help unit

SEEDS ?= 200
sim: ## SEEDS=n seeds of every scenario, and one seed twice in different processes (FIRST=n)
	@$(BUILD) V=asan build/asan/sim build/asan/unit
	tests/sim/test_repeat.sh build/asan/sim
	tests/sim/canaries.sh
	build/asan/sim $(SEEDS) $(FIRST)

sim-full: ## thousands of seeds without sanitizers, then every canary (SEEDS=5000 FIRST=n SCENARIO=name)
	@$(BUILD) V=opt build/opt/sim build/opt/unit
	build/opt/sim $(if $(filter file,$(origin SEEDS)),5000,$(SEEDS)) $(or $(FIRST),1) $(SCENARIO)
	V=opt tests/sim/canaries.sh

.PHONY: sim sim-full

$(B)/wire_gen: $(call obj,tests/interop/wire/wire_gen.c tests/wire/random.c) $(LIB)
	$(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)

# Every tests/fuzz/fuzz_NAME.c is a target, and built a second time with its planted bug.
FUZZ := $(patsubst tests/fuzz/fuzz_%.c,%,$(wildcard tests/fuzz/fuzz_*.c))
FUZZ_WITH = $(call obj,$(SIM_SRC)) $(LIB)
SECONDS ?= 60
fuzz: ## SECONDS=n of fuzzing, shared by every target (ONLY=name for one); the planted bug must be found first
	@$(BUILD) V=fuzz CC=clang WERROR= fuzz-build
	tests/fuzz/run.sh build/fuzz $(SECONDS) $(or $(ONLY),$(FUZZ))
fuzz-canaries: ## plant three crashes that weir once had; the fuzzer of requests must find each
	@$(BUILD) V=fuzz CC=clang WERROR= build/fuzz/fuzz_requests
	V=fuzz WERROR= tests/sim/canaries.sh $(ONLY)
fuzz-build: $(foreach name,$(or $(ONLY),$(FUZZ)),$(B)/fuzz_$(name) $(B)/canary_$(name))
COMPARISONS := $(foreach n,1 2 4 8,__sanitizer_cov_trace_cmp$(n) __sanitizer_cov_trace_const_cmp$(n)) __sanitizer_cov_trace_switch
$(B)/fuzz_requests $(B)/canary_requests: private ALL_LDFLAGS += $(foreach f,$(COMPARISONS),-Wl,--defsym=$(f)=ignore_comparison)
$(B)/fuzz_%: tests/fuzz/fuzz_%.c $(wildcard tests/fuzz/*.h) $(FUZZ_WITH)
	$(CC) $(ALL_CFLAGS) $(ALL_LDFLAGS) -fsanitize=fuzzer,address,undefined -fno-sanitize=pointer-overflow $< $(FUZZ_WITH) -o $@ $(LIBS)
$(B)/canary_%: tests/fuzz/fuzz_%.c $(wildcard tests/fuzz/*.h) $(FUZZ_WITH)
	$(CC) $(ALL_CFLAGS) -DFUZZ_CANARY $(ALL_LDFLAGS) -fsanitize=fuzzer,address,undefined -fno-sanitize=pointer-overflow $< $(FUZZ_WITH) -o $@ $(LIBS)

interop-wire: ## the codec beside Kafka's own classes, both ways (SEED=n ROUNDS=n; needs Java and Maven)
	tests/interop/wire/run.sh $(SEED) $(ROUNDS)

.PHONY: fuzz fuzz-build fuzz-canaries interop-wire

# What a newcomer and a packager type. DATA and PORT are make run's.
DATA ?= ./data
PORT ?= 9092
run: ## install what is missing, build, and run one node on 127.0.0.1:9092 (DATA=dir PORT=n)
	@deploy/packages.sh $(BUILD_PACKAGES)
	@$(BUILD) all
	@exec ./$(B)/weir server --data $(DATA) --port $(PORT)

demo: ## three nodes under load, whose leader is killed every few seconds; nothing gets lost (SECONDS=n, else until Ctrl-C)
	@deploy/packages.sh $(BUILD_PACKAGES) python3-confluent-kafka
	@$(BUILD) all
	@exec tests/real/demo.py $(if $(filter command,$(origin SECONDS)),$(SECONDS))

PREFIX ?= /usr/local
SCRIPT_DIR ?= $(PREFIX)/bin
DESTDIR ?=
SCRIPTS = $(shell sed -nE 's/^COMMAND\([^)]*"(kafka-[a-z0-9-]+\.sh)".*/\1/p' tools/commands.def)
install: $(B)/weir $(B)/weir-console ## both programs, and Kafka's script names for them (DESTDIR, PREFIX=/usr/local)
	install -D -t $(DESTDIR)$(PREFIX)/bin $^
	@install -d $(DESTDIR)$(SCRIPT_DIR)
	@for name in $(SCRIPTS); do ln -sfr $(DESTDIR)$(PREFIX)/bin/weir $(DESTDIR)$(SCRIPT_DIR)/$$name; done

deb: ## a package for this Debian, in build/package (deploy/debian)
	@deploy/packages.sh $(BUILD_PACKAGES) debhelper dpkg-dev lintian
	@grep -q "^## $$(sed -n 's/#define WEIR_VERSION_TEXT "\(.*\)"/\1/p' base/version.h)\b" CHANGELOG.md || \
		{ echo "CHANGELOG.md has no heading for the version of base/version.h"; exit 1; }
	rm -rf build/package
	mkdir -p build/package/weir
	cp -r deploy/debian CHANGELOG.md build/package/weir
	printf 'weir (%s) unstable; urgency=medium\n\n  * /usr/share/doc/weir/changelog.gz says what changed.\n\n -- %s  %s\n' \
		"$$(sed -n 's/#define WEIR_VERSION_TEXT "\(.*\)"/\1/p' base/version.h)" \
		"$$(sed -n 's/^Maintainer: //p' deploy/debian/control)" "$$(date -R -r base/version.h)" \
		>build/package/weir/debian/changelog
	cd build/package/weir && dpkg-buildpackage -b -us -uc -d
	lintian --fail-on error,warning build/package/*.changes

image: deb ## a container image for docker and podman, build/weir-image.tar (needs root)
	@deploy/packages.sh buildah mmdebstrap
	deploy/image/build.sh

.PHONY: run demo install deb image

$(B)/bench_load: tests/bench/load.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) $< -o $@ -lrdkafka
$(B)/bench_floor: tests/bench/floor.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) $< -o $@ -lisal
SCALE ?= 0.3
bench: ## weir beside Apache Kafka, figures and ratios (SCALE=gigabytes ONLY=groups SYSTEM=kafka,weir; needs Java and Maven)
	@$(BUILD) all $(B)/bench_load $(B)/bench_floor
	/usr/bin/python3 tests/bench/bench.py --scale $(SCALE) $(if $(ONLY),--only $(ONLY)) $(if $(SYSTEM),--system $(SYSTEM)) --out build/bench.json


# Rows of the product's trace go through the bench: it notes the pauses of the control loop.
$(B)/bench_metadata: $(call obj,tests/bench/metadata.c tests/bench/meta_node.c $(UV_SRC)) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) -Wl,--wrap=trace_emit $^ -o $@ $(LIBS)
$(B)/bench_commits: $(call obj,tests/bench/commits.c tests/bench/meta_node.c $(UV_SRC)) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) -Wl,--wrap=trace_emit $^ -o $@ $(LIBS)
TOPICS ?= 10000
PARTITIONS ?= 100
bench-metadata: ## one image of a million partitions: memory, snapshot, start, diff, pauses; commits (TOPICS=n PARTITIONS=n each)
	@$(BUILD) V=opt build/opt/bench_metadata build/opt/bench_commits
	@rm -rf build/bench-metadata build/bench-metadata.json && mkdir -p build/bench-metadata
	@export WEIR_BENCH_JSON=build/bench-metadata.json; \
		build/opt/bench_metadata build build/bench-metadata $(TOPICS) $(PARTITIONS) && \
		build/opt/bench_metadata start build/bench-metadata && build/opt/bench_metadata start build/bench-metadata && \
		mkdir -p build/bench-metadata/1 build/bench-metadata/3 && \
		build/opt/bench_commits build/bench-metadata/1 1 && build/opt/bench_commits build/bench-metadata/3 3 crash && \
		build/opt/bench_commits build/bench-metadata/3 3
	@rm -rf build/bench-metadata

.PHONY: bench bench-metadata

# ---- what .ci/run runs: each ends with one line `N passed, N failed` ----

OUT := build/results
packages: ## install Debian's packages that building and testing need, if any is missing
	@deploy/packages.sh $(BUILD_PACKAGES) $(TEST_PACKAGES)

TEST_SEEDS ?= 12
test: packages ## unit tests, simulation, Debian's clients, all with sanitizers
	@$(BUILD) V=asan build/asan/weir build/asan/weir-console build/asan/unit build/asan/unit_uv \
		build/asan/sim
	@$(MAKE) --no-print-directory real-build
	@mkdir -p $(OUT)
	@$(MAKE) --no-print-directory -j2 test-real test-simulated
	@cat $(OUT)/simulated
	@python3 tests/clients/tally.py $(addprefix $(OUT)/,unit unit_uv sim repeat clients real dump tools operations metadata lab)

# The tests of real processes wait most of the time. Those in simulated time get the processor whenever the others don't need it.
IDLE := chrt --idle 0
test-simulated:
	@$(IDLE) tests/results.sh unit build/asan/unit -j >$(OUT)/simulated
	@$(IDLE) tests/results.sh sim build/asan/sim $(TEST_SEEDS) >>$(OUT)/simulated
	@$(IDLE) tests/results.sh repeat tests/sim/test_repeat.sh build/asan/sim 2 >>$(OUT)/simulated
test-real:
	@tests/results.sh --repeat unit_uv build/asan/unit_uv
	@tests/results.sh --repeat clients tests/clients/run.py asan
	@tests/results.sh real tests/real/run.py
	@tests/results.sh --repeat dump tests/tools/test_dump.sh build/asan/weir
	@tests/results.sh --repeat tools tests/tools/test_tools.py build/asan
	@tests/results.sh --repeat operations tests/tools/test_operations.py build/asan
	@tests/results.sh --repeat metadata tests/tools/test_metadata.py build/asan
	@tests/results.sh --repeat lab tests/tools/test_lab.py build/asan

tidy: packages ## directions, seams, calls to the outside, globals, lengths, dead files, formatting
	@$(BUILD) V=opt build/opt/weir
	@mkdir -p $(OUT)
	@tests/results.sh tidy-test tests/tidy_test.py
	@tests/results.sh tidy tests/tidy.py --build build/opt
	@python3 tests/clients/tally.py $(addprefix $(OUT)/,tidy-test tidy)

interop: packages ## clients of other languages and Kafka's tools, beside Kafka itself (ONLY=name,…)
interop-full: packages ## the same, with older clients and whatever else takes long (ONLY=name,…)
interop interop-full:
	@$(BUILD) V=opt build/opt/weir build/opt/weir-console build/opt/wire_gen
	tests/interop/run.py $(if $(filter interop-full,$@),--full) $(if $(ONLY),--only $(ONLY))
	$(if $(filter interop-full,$@),$(if $(ONLY),,deploy/packages.sh prometheus chromium chromium-driver && tests/real/run.py --long))
	$(if $(filter interop-full,$@),$(if $(ONLY),,@$(MAKE) --no-print-directory upgrade-test image-test))

.PHONY: packages test test-simulated test-real tidy interop interop-full

debian13: deb ## build, install and use the package in a fresh Debian 13; upgrade three machines with Debian 12; the manual (needs root)
	@deploy/packages.sh git mmdebstrap systemd-container procps
	@tests/machine_files.sh build/package/weir_*.deb & tests/results.sh --repeat fresh tests/debian13.sh; wait
	@tests/results.sh --repeat package tests/package.sh 13 & \
		tests/results.sh --repeat upgrade tests/upgrade.py --short; tests/results.sh --repeat manual tests/manual.py; wait
	@python3 tests/clients/tally.py $(OUT)/package $(OUT)/fresh $(OUT)/upgrade $(OUT)/manual

package-test: deb ## the package in a machine with Debian 12 and systemd: from installing to purging (needs root)
	@deploy/packages.sh mmdebstrap systemd-container procps
	@tests/results.sh --repeat package tests/package.sh

# The first commit whose metadata log has the present format. Earlier versions can't be upgraded.
OLD ?= 87e6494
upgrade-test: ## upgrade three machines with systemd from the package of OLD=COMMIT to this one and back, under load (needs root)
	@deploy/packages.sh $(BUILD_PACKAGES) debhelper dpkg-dev lintian mmdebstrap systemd-container procps iproute2 python3-confluent-kafka
	@tests/results.sh --repeat upgrade tests/upgrade.py --old $(OLD)

manual-test: deb ## the commands of deploy/README.md, on three machines with systemd (needs root)
	@deploy/packages.sh mmdebstrap systemd-container procps iproute2
	@tests/results.sh --repeat manual tests/manual.py

image-test: image ## the container image, started as Testcontainers does, and with a Docker engine (needs root)
	@deploy/packages.sh iproute2 procps $$(command -v dockerd >/dev/null || echo docker.io)
	@tests/results.sh --repeat image tests/image.sh

.PHONY: debian13 package-test upgrade-test manual-test image-test

fmt: ## formats every source as make tidy wants it
	git ls-files '*.[ch]' | xargs clang-format -i

.PHONY: fmt

tools-test: all ## commands against a real node, and dump against Kafka's own text
	tests/tools/test_dump.sh build/opt/weir
	tests/tools/test_tools.py build/opt
	tests/tools/test_metadata.py build/opt
	tests/tools/test_lab.py build/opt

.PHONY: tools-test

real-build:
	@$(BUILD) V=opt build/opt/weir build/opt/weir-console
	@$(BUILD) V=asan build/asan/weir build/asan/wire_gen
real: real-build ## kill -9, full and dying disks, signals, hostile clients, for real (ONLY=pattern ROUNDS=n kills)
	tests/real/run.py $(if $(ONLY),--only '$(ONLY)')

asan: test ## the tests with AddressSanitizer: all of them
tsan: ## threads for real, with ThreadSanitizer: no report, no suppression
	@$(BUILD) V=tsan build/tsan/unit_uv build/tsan/weir
	@$(BUILD) V=asan build/asan/wire_gen
	build/tsan/unit_uv
	tests/real/run.py --tsan

.PHONY: real real-build asan tsan
