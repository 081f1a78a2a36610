# libraft. quorum/core.c depends on the details of one version, so no other version will do. If pkg-config
# doesn't find that version, or with `make SYSTEM_RAFT=`, it is compiled from its source with weir's own flags,
# and so with the sanitizers. RAFT_ARCHIVE names a file or an address that has the source: see libraft.sh.
RAFT_VERSION := 0.22.1
# The authors' archive, and Debian's, which has the same files but is compressed differently.
RAFT_SHA256 := 385f91a0b542ebe8b81c8f8500310dcd575fd028ea0cd2ede8807fa920dcf604 \
	7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a
RAFT_DIR := build/raft-$(RAFT_VERSION)
SYSTEM_RAFT ?= $(filter $(RAFT_VERSION),$(call pkg_config,--modversion raft))

ifneq ($(SYSTEM_RAFT),)
RAFT_CFLAGS := $(call pkg_config,--cflags raft)
# The static library if there is one, so that an update of the system can't replace it with another version.
RAFT_LIBS := $(or $(wildcard $(call pkg_config,--variable=libdir raft)/libraft.a),$(call pkg_config,--libs raft))
else
RAFT_HEADER := $(RAFT_DIR)/include/raft.h
RAFT_CFLAGS := -I$(RAFT_DIR)/include
# The algorithm only. weir doesn't use the library's files and network.
RAFT_OBJ := $(patsubst %,$(B)/libraft/%.o,byte client configuration convert election entry err heap legacy log \
	membership message progress raft random recv recv_append_entries recv_append_entries_result \
	recv_install_snapshot recv_request_vote recv_request_vote_result recv_timeout_now replication restore \
	snapshot state timeout tracing trail)
$(RAFT_OBJ): $(B)/libraft/%.o: $(RAFT_HEADER)
	@mkdir -p $(@D)
	@echo "  cc $(RAFT_DIR)/src/$*.c"; $(CC) -std=c11 -D_GNU_SOURCE -w $(CODE_FLAGS) -c $(RAFT_DIR)/src/$*.c -o $@
endif

$(RAFT_DIR)/include/raft.h: | requirements
	@deploy/libraft.sh $(RAFT_VERSION) $(RAFT_DIR) $(RAFT_SHA256)
