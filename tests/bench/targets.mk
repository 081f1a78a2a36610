# The targets that measure.

$(B)/bench_delay: tests/bench/delay.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) $< -o $@
$(B)/bench_load: tests/bench/load.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) $< -o $@ -lrdkafka
$(B)/bench_floor: tests/bench/floor.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) $< -o $@ -lisal -lssl -lcrypto
$(B)/bench_saturate: tests/bench/saturate.c
	@mkdir -p $(@D)
	$(CC) $(ALL_CFLAGS) $< -o $@
SCALE ?= 1
bench-build:
	@$(BUILD) all $(B)/bench_delay $(B)/bench_load $(B)/bench_floor $(B)/bench_saturate $(B)/slow_syncs.so
bench: bench-build ## weir beside Apache Kafka; writes the README's table (ONLY=rows|all SCALE=factor MEASURE=kafka,weir; needs Java and Maven)
	/usr/bin/python3 tests/bench/bench.py --scale $(SCALE) $(if $(ONLY),--only $(ONLY)) $(if $(MEASURE),--system $(MEASURE))
bench-faults: ## only the gaps that kills, full disks and vanished machines cause (TURNS=n of each, ONLY=faults; needs root)
	@$(BUILD) all $(B)/slow_syncs.so
	/usr/bin/python3 tests/bench/faults.py $(if $(TURNS),--turns $(TURNS)) $(if $(ONLY),--only $(ONLY))
bench-clients: ## the table in docs/troubleshooting.md: how long each client library waits for a dead leader (TURNS=n, ONLY=clients; needs root)
	@$(BUILD) all $(B)/slow_syncs.so
	/usr/bin/python3 tests/bench/client_settings.py $(if $(TURNS),--turns $(TURNS)) $(if $(ONLY),--only $(ONLY))
bench-bad-days: ## the table in docs/guarantees.md: the same faults with Kafka and with weir (TURNS=n, ONLY=days, MEASURE=kafka,weir; needs root)
	@$(BUILD) all $(B)/slow_syncs.so
	/usr/bin/python3 tests/bench/bad_days.py $(if $(TURNS),--turns $(TURNS)) $(if $(ONLY),--only $(ONLY)) $(if $(MEASURE),--system $(MEASURE))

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

.PHONY: bench bench-build bench-faults bench-clients bench-bad-days bench-metadata
