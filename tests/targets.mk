# The targets that test. Each exits with an error if a test has failed, or if none has passed.

# `make test` needs the first list, .ci/run the first two, and `make soak` all three. languages.sh names what doesn't come from Debian.
TEST_PACKAGES := python3-pytest python3-pytest-xdist python3-pytest-timeout python3-confluent-kafka python3-yaml \
	kcat procps openssl tzdata
unless_found = $(if $(shell command -v $(1)),,$(2))
CI_PACKAGES = git curl gpg gpg-agent clang-format spin iproute2 e2fsprogs xfsprogs mount krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit \
	$(DEB_PACKAGES) mmdebstrap systemd-container chromium chromium-driver $(call unless_found,prometheus,prometheus)
ENGINE_PACKAGES = iptables slirp4netns $(call unless_found,runc,runc)
CLANG_RUNTIME := $(CLANG:clang-%=libclang-rt-%-dev)
SOAK_PACKAGES = $(CLANG) $(CLANG_RUNTIME) gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user qemu-user-static postgresql $(ENGINE_PACKAGES)

# $(call pytest,PROCESSES,MARKERS) PATHS. Of these tests, ONLY=word selects some by name, and EXCEPT=marker leaves some out.
PYTEST := /usr/bin/python3 -m pytest
pytest = $(PYTEST) -q -n $(1) --dist=loadgroup -m '$(2)$(if $(EXCEPT), and not ($(EXCEPT)))' $(if $(ONLY),-k '$(ONLY)')
# Tests of real processes wait most of the time, so more of them run at once than there are cores.
CORES := $(shell nproc)
JOBS ?= $(shell expr $(CORES) + 3)
INTEGRATION_TESTS := tests $(addprefix --ignore=tests/,sim tidy deploy posix)

test: ## unit tests, simulation, and a real cluster with real clients and kills; four minutes after `make`
	@$(INSTALL) $(BUILD_PACKAGES) $(TEST_PACKAGES)
	@$(call programs,$(V),unit unit_uv sim)
	$(B)/unit -j -q
	$(B)/unit_uv
	$(call pytest,$(JOBS),basic and not soak) tests

MINUTES ?= inf
soak: packages ## what is too long for .ci/run; continues where it stopped (MINUTES=n, ONLY=part,… and KEEP=commit as in tests/soak.py; needs root)
	@$(INSTALL) $(SOAK_PACKAGES)
	WERROR=-Werror tests/soak.py $(MINUTES) $(ONLY)

# It reports even if a test has failed. tests/coverage/counters.c explains the folders of counters, and WRITE_COVERAGE.
MEASURED := weir weir-console unit unit_uv sim wire_gen schema_probe sql_probe
coverage: ## which lines the tests of `make test` run, for each folder (LONG=yes; ONLY=word: these integration tests in place of the basic ones)
	@$(INSTALL) $(BUILD_PACKAGES) $(TEST_PACKAGES)
	@$(call programs,coverage,$(MEASURED))
	@find build/coverage -name '*.gcda' -delete
	@for name in $(MEASURED); do rm -rf build/coverage/$$name.counters; mkdir build/coverage/$$name.counters; done
	@failed=0; \
	build/coverage/unit -j $(QUICK) || failed=1; \
	build/coverage/unit_uv || failed=1; \
	build/coverage/sim $(or $(SEEDS),2) || failed=1; \
	V=coverage $(call pytest,$(JOBS),$(if $(ONLY),not quiet,basic) and not soak) $(INTEGRATION_TESTS) || failed=1; \
	for name in $(MEASURED); do WRITE_COVERAGE=1 build/coverage/$$name || failed=1; done; \
	python3 tests/coverage/report.py build/coverage && exit $$failed
ifeq ($(V),coverage)
# Only the product is measured. gcc would replace fork() and execv() by functions that reset the counters.
$(call obj,$(LIB_SRC) $(UV_SRC) $(CONSOLE_SRC) tools/weir.c): ALL_CFLAGS += -O0 -U_FORTIFY_SOURCE --coverage -fprofile-update=single \
	-fno-builtin-fork -fno-builtin-execv
$(addprefix $(B)/,$(MEASURED)): $(B)/tests/coverage/counters.o
$(addprefix $(B)/,$(MEASURED)): private ALL_LDFLAGS += --coverage -fuse-ld=bfd -Wl,-T,tests/coverage/counters.ld -Wl,--wrap=__gcov_exit
endif

mutants: test-build ## takes terms out of conditions, by chance, and reports those that no quick test notices (COUNT=100, SEED=n, ONLY=folder or file:line, TESTS=regex)
	@$(INSTALL) $(TEST_PACKAGES)
	cd tests && V=$(V) /usr/bin/python3 -m mutants.run $(or $(COUNT),100) $(or $(SEED),$$(date +%s)) '$(TESTS)' $(ONLY)

# The other steps of .ci/run, and `make asan`.

QUICK = $(if $(LONG),,-q)
unit: ## the unit tests with sanitizers (LONG=yes; ONLY=log: folders or files of tests/unit, or else a part of a test's name)
	@$(INSTALL) $(if $(filter $(CLANG),$(CC)),$(CLANG_RUNTIME))
ifdef ONLY
	@$(BUILD) V=asan chosen-unit-tests
else
	@$(BUILD) V=asan build/asan/unit build/asan/unit_uv
	build/asan/unit -j $(QUICK)
	build/asan/unit_uv
endif

long-unit: test-build ## the unit tests that `make test` leaves out, without sanitizers
	$(B)/unit -j -s

sim: packages test-build ## simulated clusters: SEEDS=30 of each scenario, from FIRST=n (ONLY=scenario)
	$(call pytest,$(CORES),not soak and not asan) tests/sim

tidy: packages test-build ## layers, calls to the outside, globals, lengths, dead files, formatting, ruff
	$(call pytest,$(CORES),not soak) tests/tidy

integration: packages integration-build ## real faults, clients of five languages, Kafka's tools, Streams (ONLY=word)
	$(call pytest,$(JOBS),not soak and not quiet) $(INTEGRATION_TESTS)

asan: packages asan-build ## the tests of real processes that are marked `asan`, and a few seeds, with sanitizers (ONLY=word)
	V=asan $(call pytest,$(JOBS),asan and not soak) tests

posix-test: packages integration-build posix-build ## the POSIX variant: I/O, a fixture, three nodes with kills, its imported names (needs root)
	V=$(V)/posix $(call pytest,$(JOBS),not soak) tests/posix tests/tools/test_lab_run.py tests/tools/test_exit_with.py \
		'tests/packages/test_fixtures.py::test_the_example_with_three_nodes_passes[python]'

quiet: packages integration-build ## the tests that measure processor time or need all of it; run nothing beside them
	$(call pytest,0,quiet and not soak) tests

deploy-test: packages integration-build deb ## the package, the manual and an upgrade, on machines with systemd (needs root)
	$(call pytest,3,not soak) tests/deploy

# One file of tests/deploy, with its long tests.
package-test manual-test upgrade-test: deb
dist-test: dist
portable-test: deb linux-packages
package-test manual-test upgrade-test dist-test portable-test: packages integration-build
	$(call pytest,0,root) tests/deploy/test_$(@:-test=).py

image-test: packages integration-build image
	@$(INSTALL) $(ENGINE_PACKAGES)
	$(call pytest,0,root) $(patsubst %,tests/deploy/test_%.py,image compose testcontainers)

packages: ## install the Debian packages that .ci/run needs, and check the versions of the other languages
	@tests/languages.sh
	@$(INSTALL) $(BUILD_PACKAGES) $(TEST_PACKAGES) $(CI_PACKAGES)

fmt: ## format every source as `make tidy` wants it
	git ls-files '*.[ch]' | xargs clang-format -i

posix-build:
	@$(BUILD) SYSTEM=posix $(addprefix $(B)/posix/,weir weir-console unit_uv sandbox)
programs = $(BUILD) V=$(1) $(addprefix build/$(1)/,weir weir-console $(2))
test-build:
	@$(call programs,$(V),unit unit_uv sim)
PRELOADED := $(if $(filter linux,$(SYSTEM)),slow_syncs.so slow_closes.so count_calls.so)
$(addprefix $(B)/,$(PRELOADED)): $(B)/%.so: tests/harness/%.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) -fPIC -shared $< -o $@
integration-build:
	@$(call programs,$(V),wire_gen schema_probe sql_probe unit_uv $(PRELOADED))
asan-build:
	@$(call programs,asan,wire_gen schema_probe sql_probe unit unit_uv sim $(PRELOADED))
deploy-build: packages deb
	cd tests && /usr/bin/python3 -m deploy.debian
tsan-build:
	@$(call programs,tsan,wire_gen unit_uv)
# Every tests/fuzz/fuzz_NAME.c is built twice: as it is, and with its planted bug.
FUZZ := $(patsubst tests/fuzz/fuzz_%.c,%,$(wildcard tests/fuzz/fuzz_*.c))
fuzz-build:
	@$(BUILD) V=fuzz CC=$(CLANG) WERROR= $(foreach name,$(FUZZ),build/fuzz/fuzz_$(name) build/fuzz/canary_$(name))

# `make unit ONLY=…` compiles the chosen files of tests, and the code that their folder of tests/unit needs. A folder without a row here
# needs all code, because some of its tests run whole nodes.
SIM_IO := tests/sim/io tests/sim/scenario.c tests/sim/tally.c
NEEDS.proto := base proto $(GEN)/proto $(SIM_IO) tests/wire
NEEDS.schema := base proto schema $(GEN)/file_descriptor.pb-c.c $(SIM_IO)
NEEDS.metadata := $(NEEDS.proto) metadata
NEEDS.log := base proto log $(GEN)/proto $(SIM_IO) metadata/batches.c broker/data/replica/repair/repair_rules.c
NEEDS.sql := $(NEEDS.metadata) $(NEEDS.schema) sql $(GEN)/grammar.c tools/console/sql_format.c tools/cli/table.c tools/cli/moment.c
ifneq ($(filter chosen-unit-tests %/chosen_unit,$(MAKECMDGOALS)),)
ALL_TEST_FILES := $(filter $(shell find tests/unit tests/unit_uv -name 'test_*.c'),$(UNIT_SRC) $(UNIT_UV_SRC))
FILES_BY_PATH := $(filter $(foreach path,$(ONLY:%=tests/unit/%),$(path)/% $(path) $(path).c),$(ALL_TEST_FILES))
CHOSEN := $(or $(FILES_BY_PATH),$(shell awk -F '[(), ]+' '/^TEST/ && index($$2 "/" $$3, "$(ONLY)") { print FILENAME; nextfile }' $(ALL_TEST_FILES)))
CHOSEN_PATTERN := $(if $(FILES_BY_PATH),,$(ONLY))
CHOSEN_FOLDERS := $(sort $(foreach file,$(filter tests/unit/%,$(CHOSEN)),$(word 3,$(subst /, ,$(file)))))
NEEDED := $(foreach folder,$(CHOSEN_FOLDERS),$(if $(NEEDS.$(folder)),$(NEEDS.$(folder)) tests/unit/$(folder),everything))
NEEDS_ALL := $(filter everything,$(NEEDED))
NEEDED_SRC := $(filter $(if $(NEEDS_ALL),%,$(NEEDED) $(NEEDED:=/%)), \
	$(filter-out $(ALL_TEST_FILES),$(UNIT_SRC)) $(SIM_SRC) $(LIB_SRC) $(GEN_SRC))
# A thin archive, from which the linker takes only what the tests call.
$(B)/chosen_unit: $(call obj,$(filter tests/unit/%,$(CHOSEN)) tests/check.c $(NEEDED_SRC)) $(if $(NEEDS_ALL),$(RAFT_OBJ))
	@rm -f $@.a && $(AR) rcsT $@.a $(filter-out $(call obj,$(CHOSEN) tests/check.c),$^)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) $(filter $(call obj,$(CHOSEN) tests/check.c),$^) $@.a -o $@ $(LIBS) $(SQL_LIBS) \
		$(if $(NEEDS_ALL),$(WRAP_FLAGS))
chosen-unit-tests: $(if $(CHOSEN_FOLDERS),$(B)/chosen_unit) $(if $(filter tests/unit_uv/%,$(CHOSEN)),$(B)/unit_uv)
	@$(if $^,,echo 'ONLY=$(ONLY) is no folder or file of tests/unit, and no test has it in its name.' >&2; false)
	$(if $(filter %/chosen_unit,$^),$(B)/chosen_unit -j $(or $(CHOSEN_PATTERN),$(QUICK)))
	$(if $(filter %/unit_uv,$^),$(B)/unit_uv $(CHOSEN_PATTERN))
.PHONY: $(B)/chosen_unit chosen-unit-tests
endif

$(B)/posix/sandbox: $(B)/tests/posix/sandbox.o
	@mkdir -p $(@D) && $(CC) $(ALL_LDFLAGS) $^ -o $@
$(B)/schema_probe: $(call obj,tests/schemas/probe.c $(UV_SRC)) $(LIB)
	$(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)
MEMORY_CLUSTER_SRC := $(wildcard tests/unit/sql/memory_*.c)
$(B)/sql_probe: $(call obj,tests/sql/probe.c $(MEMORY_CLUSTER_SRC) $(UV_SRC)) $(LIB)
	$(CC) $(ALL_LDFLAGS) $^ -o $@ $(SQL_LIBS) $(LIBS)
$(B)/wire_gen: $(call obj,tests/interop/wire/wire_gen.c tests/wire/random.c $(UV_SRC)) $(LIB)
	$(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)

FUZZ_WITH = $(call obj,$(SIM_SRC) $(MEMORY_CLUSTER_SRC) tests/unit/broker/services/registry/registry_world.c) $(LIB)
$(B)/fuzz_sql $(B)/canary_sql $(B)/fuzz_http2 $(B)/canary_http2: LIBS += $(SQL_LIBS)
COMPARISONS := $(foreach n,1 2 4 8,__sanitizer_cov_trace_cmp$(n) __sanitizer_cov_trace_const_cmp$(n)) __sanitizer_cov_trace_switch
$(B)/fuzz_requests $(B)/canary_requests: private ALL_LDFLAGS += $(foreach f,$(COMPARISONS),-Wl,--defsym=$(f)=ignore_comparison)
$(B)/fuzz_%: tests/fuzz/fuzz_%.c $(wildcard tests/fuzz/*.h) $(FUZZ_WITH)
	$(CC) $(ALL_CFLAGS) $(ALL_LDFLAGS) -fsanitize=fuzzer,address,undefined -fno-sanitize=pointer-overflow $< $(FUZZ_WITH) -o $@ $(LIBS)
$(B)/canary_%: tests/fuzz/fuzz_%.c $(wildcard tests/fuzz/*.h) $(FUZZ_WITH)
	$(CC) $(ALL_CFLAGS) -DFUZZ_CANARY $(ALL_LDFLAGS) -fsanitize=fuzzer,address,undefined -fno-sanitize=pointer-overflow $< $(FUZZ_WITH) -o $@ $(LIBS)

.PHONY: test soak coverage mutants unit long-unit sim tidy integration asan quiet deploy-test package-test manual-test upgrade-test image-test dist-test \
	portable-test packages fmt posix-test posix-build test-build integration-build asan-build deploy-build tsan-build fuzz-build
