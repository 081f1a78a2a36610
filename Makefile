# weir. `make help` says what there is. CC, AR, CPPFLAGS, CFLAGS, LDFLAGS, LDLIBS and PKG_CONFIG have their
# usual meaning; run `make clean` after changing one of them.
SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -c
MAKEFLAGS += --no-builtin-rules
.DEFAULT_GOAL := all

V ?= opt
B := build/$(V)
# linux, or posix: a variant for development, for macOS and for sandboxes that lack Linux's newer calls. It selects a folder of base/system.
# The variants share all other objects, so each has only its own folder of programs.
SYSTEM := $(if $(filter Linux,$(shell uname -s)),linux,posix)
BIN := $(B)$(if $(filter linux,$(SYSTEM)),,/$(SYSTEM))
GEN := build/gen
BUILD = $(MAKE) --silent --no-print-directory -j$$(nproc)

# weir is written in C23, and developed with GCC 16. If cc is too old for C23, as Debian 12's is, Debian's newest clang takes its place.
STANDARD := -std=gnu23
CLANG := clang-22
ifeq ($(origin CC),default)
CC := $(shell cc $(STANDARD) -E -x c /dev/null >/dev/null 2>&1 && echo cc || echo $(CLANG))
endif

# The libraries, by their names in pkg-config. Kerberos and libcurl aren't linked: they are loaded when they are needed.
PKG_CONFIG ?= pkg-config
MODULES := libuv libzstd liblz4 snappy zlib libisal libxxhash libprotobuf-c libpcre2-8 libssl libcrypto
CONSOLE_MODULES := rdkafka libedit sqlite3 libnghttp2
ALL_MODULES := $(MODULES) $(CONSOLE_MODULES) krb5-gssapi libcurl
pkg_config = $(shell $(PKG_CONFIG) $(1) 2>/dev/null)
# Nothing of this one is linked. Its files google/protobuf/*.proto are built in.
DATA_MODULES := protobuf
GOOGLE_PROTO_DIR ?= $(call pkg_config,--variable=includedir protobuf)/google/protobuf
GOOGLE_PROTOS := any api descriptor duration empty field_mask source_context struct timestamp type wrappers
# The HTTP parser is llhttp if the system has it. Otherwise it is http-parser, which pkg-config doesn't know.
LLHTTP_LIBS := $(call pkg_config,--libs libllhttp)
HTTP_CFLAGS := $(if $(LLHTTP_LIBS),-DHAVE_LLHTTP $(call pkg_config,--cflags libllhttp))
HTTP_LIBS := $(or $(LLHTTP_LIBS),-lhttp_parser)
include deploy/libraft.mk

REQUIRE = CC='$(CC)' STANDARD=$(STANDARD) CPPFLAGS='$(CPPFLAGS)' AR='$(AR)' PKG_CONFIG='$(PKG_CONFIG)' deploy/requirements.sh $(ALL_MODULES) $(DATA_MODULES)
INSTALL := deploy/packages.sh
DEBIAN_PACKAGES := gcc libc6-dev python3 pkg-config lemon libuv1-dev libzstd-dev liblz4-dev libsnappy-dev \
	zlib1g-dev libisal-dev libprotobuf-dev libprotobuf-c-dev protobuf-c-compiler libpcre2-dev libssl-dev \
	librdkafka-dev libedit-dev libsqlite3-dev libkrb5-dev libxxhash-dev libhttp-parser-dev libnghttp2-dev libcurl4-openssl-dev \
	$(filter $(CLANG),$(CC))
# Empty if the system has everything, from whatever source.
BUILD_PACKAGES = $(shell $(REQUIRE) 2>/dev/null || echo $(DEBIAN_PACKAGES))

WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wvla -Wundef -Wno-unused-parameter
# .ci/run and `make soak` set this to -Werror. A user's newer compiler may warn, and still builds weir.
WERROR ?=
# Every build has these. _FORTIFY_SOURCE is undefined first, because some compilers define it themselves.
HARDEN := -fstack-protector-strong -fstack-clash-protection \
	$(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
# V names the folder of a build, and selects one of these. Any other name gets the flags of opt.
CFLAGS.opt := -O2 -g1 -fno-omit-frame-pointer
CFLAGS.asan := -O1 -g1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
CFLAGS.tsan := -O1 -g -fno-omit-frame-pointer -fsanitize=thread
# clang's check of pointers also refuses NULL + 0, which is harmless; gcc's, in `make test`, doesn't.
CFLAGS.fuzz := -O1 -g -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -fno-sanitize=pointer-overflow
LDFLAGS.asan := -fsanitize=address,undefined
LDFLAGS.tsan := -fsanitize=thread

# The user's CPPFLAGS, CFLAGS and LDFLAGS come last, so they override ours.
CODE_FLAGS := $(or $(CFLAGS.$(V)),$(CFLAGS.opt)) -fno-common -pthread -ffunction-sections -fdata-sections \
	$(HARDEN) $(CPPFLAGS) $(CFLAGS)
INCLUDES := -I. -isystem $(GEN) $(patsubst -I%,-isystem %,$(RAFT_CFLAGS) $(HTTP_CFLAGS) $(call pkg_config,--cflags $(ALL_MODULES)))
ALL_CFLAGS := $(STANDARD) -D_GNU_SOURCE $(INCLUDES) $(WARN) $(WERROR) $(CODE_FLAGS)
# Without --exclude-libs, a shared library that has a function of the same name as ours would call ours: sasl_client_step().
LINKER_FLAGS := -Wl,--gc-sections -Wl,-z,relro,-z,now -Wl,--exclude-libs,libweir.a
ALL_LDFLAGS := $(LDFLAGS.$(V)) -pthread $(LINKER_FLAGS) $(CFLAGS) $(LDFLAGS)
LIBS := $(RAFT_LIBS) $(call pkg_config,--libs $(MODULES)) $(HTTP_LIBS) -lm $(LDLIBS)
CONSOLE_LIBS := $(call pkg_config,--libs $(CONSOLE_MODULES))
SQL_LIBS := $(call pkg_config,--libs sqlite3 libnghttp2)

# Sources: what lies in a product folder is built; nothing else needs to know. A folder may be missing, because each step
# of the Dockerfile has only those that it needs.
sources = $(sort $(shell find $(1) -name '*.c' 2>/dev/null))
PRODUCT := base proto schema log metadata quorum config net cluster bucket broker sql tools
LIB_SRC := $(call sources,$(PRODUCT) ! -path 'base/system/*' ! -path tools/weir.c ! -path 'tools/console/program/*') \
	base/system/threads.c base/system/$(SYSTEM)/system.c
UV_SRC := $(sort $(wildcard base/system/io_uv*.c base/system/$(SYSTEM)/io_uv*.c))
SIM_SRC := $(call sources,tests/sim tests/wire ! -path tests/sim/main.c)
UNIT_SRC := $(call sources,tests/unit) $(GEN)/newer.pb-c.c
UNIT_UV_SRC := $(call sources,tests/unit_uv)
CONSOLE_SRC := $(sort $(wildcard tools/console/program/*.c))
GEN_SRC := $(GEN)/proto/tables.c $(GEN)/quorum.pb-c.c $(GEN)/otlp.pb-c.c $(GEN)/file_descriptor.pb-c.c $(GEN)/grammar.c
# What must exist before anything is compiled.
GENERATED = $(addprefix $(GEN)/,proto.stamp config.stamp quorum.pb-c.h otlp.pb-c.h file_descriptor.pb-c.h) $(RAFT_HEADER)

obj = $(patsubst %.c,$(B)/%.o,$(1))
LIB := $(BIN)/libweir.a

all: $(BIN)/weir $(BIN)/weir-console ## build both programs (into build/opt; with SYSTEM=posix, into build/opt/posix)
	@ln -sf $(BIN)/weir weir

TARGET_FILES := deploy/targets.mk $(wildcard packages/targets.mk tests/targets.mk tests/bench/targets.mk)
include $(TARGET_FILES)

requirements:
	@$(REQUIRE)

# These generators run after each edit of their input, but rewrite only the files whose contents change. A stamp says when a generator
# has run, and the empty recipe makes make look at a file's time again. So an edit recompiles only what includes a changed file.
$(GEN)/proto.stamp: proto/gen.py $(wildcard proto/schema/*.msg proto/records/*.msg) | requirements
	python3 proto/gen.py --out $(GEN) proto/schema proto/records
	@touch $@
$(GEN)/proto/%: $(GEN)/proto.stamp ;
# The names of the settings without the rest of their rows, which only config/rows.c needs.
$(GEN)/config.stamp: config/config.def
	@mkdir -p $(GEN)/config
	@sed -nE 's/^BROKER\((\w+),.*/C_\1,/p; s/^(T|G|M)(OPIC|ROUP|ETRICS)\((\w+),.*/\1_\3,/p' $< >$@
	@cmp -s $@ $(GEN)/config/ids.inc || cp $@ $(GEN)/config/ids.inc
$(GEN)/config/ids.inc: $(GEN)/config.stamp ;
vpath %.proto proto schema/protobuf tests/unit/quorum
$(GEN)/%.pb-c.c $(GEN)/%.pb-c.h: %.proto | requirements
	@mkdir -p $(GEN)
	protoc-c --proto_path=$(<D) --c_out=$(GEN) $<
.SECONDARY: $(GEN)/proto/tables.c $(GEN)/quorum.pb-c.c $(GEN)/otlp.pb-c.c $(GEN)/file_descriptor.pb-c.c $(GEN)/newer.pb-c.c
$(B)/tests/unit/quorum/test_message_format.o: $(GEN)/newer.pb-c.h
# lemon also writes grammar.h, and writes both even if the grammar has conflicts.
$(GEN)/grammar.c: sql/syntax/grammar.y | requirements
	@mkdir -p $(GEN)
	lemon -q -d$(GEN) $< || { rm -f $@; false; }
$(B)/sql/syntax/parse.o: $(GEN)/grammar.c
# In the form of schema/protobuf/built_in.txt, and without comments.
$(GEN)/google_protobuf.txt: | requirements
	@mkdir -p $(GEN)
	@for name in $(GOOGLE_PROTOS); do echo "# google/protobuf/$$name.proto"; \
		sed -E 's,(^| +)//.*,,; /^$$/d' $(GOOGLE_PROTO_DIR)/$$name.proto || exit 1; done >$@.new
	@mv $@.new $@
$(B)/schema/protobuf/format.o: $(GEN)/google_protobuf.txt schema/protobuf/built_in.txt schema/protobuf/standard_options.proto

$(B)/%.o: %.c | $(GENERATED)
	@mkdir -p $(@D)
	@echo "  cc $<"; $(CC) $(ALL_CFLAGS) -MD -MP -c $< -o $@
# These compute with numbers that come from brokers. An absurd number may give an absurd result, but no undefined behaviour.
$(B)/tools/%.o $(B)/sql/%.o $(B)/cluster/%.o: ALL_CFLAGS += -fwrapv
# The unit tests spend their time in the product and the simulator. Optimizing their own code would take longer than it saves.
$(B)/tests/unit/%.o $(B)/tests/unit_uv/%.o: ALL_CFLAGS += -O0 -U_FORTIFY_SOURCE
$(B)/broker/monitor/page.o: $(wildcard broker/monitor/page.*)
$(B)/net/http/page_files.o: $(wildcard net/http/pages/*)
$(B)/tools/ui/files.o: $(wildcard tools/ui/page/*)
$(B)/build/gen/%.o: $(GEN)/%.c | $(GENERATED)
	@mkdir -p $(@D)
	@echo "  cc $<"; $(CC) $(ALL_CFLAGS) -Wno-error -w -MD -MP -c $< -o $@

$(LIB): $(call obj,$(LIB_SRC) $(GEN_SRC)) $(RAFT_OBJ)
	@mkdir -p $(@D) && rm -f $@
	@$(AR) rcs $@ $^
$(BIN)/weir: $(B)/tools/weir.o $(call obj,$(UV_SRC)) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)
$(BIN)/weir-console: $(call obj,$(CONSOLE_SRC) $(UV_SRC)) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) $^ -o $@ $(CONSOLE_LIBS) $(LIBS)
$(BIN)/unit: $(call obj,$(UNIT_SRC) $(SIM_SRC) tests/check.c) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)
# tests/unit/config/setting_reads.c sees the calls of these functions.
WRAPPED := config_int config_bool config_double config_str config_list config_listener_value image_config \
	setting_int setting_bool setting_double setting_str setting_list
WRAP_FLAGS = $(WRAPPED:%=-Wl,--wrap=%)
$(BIN)/unit: LIBS += $(SQL_LIBS) $(WRAP_FLAGS)
$(BIN)/unit_uv: $(call obj,$(UNIT_UV_SRC) $(UV_SRC) tests/check.c) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)
$(BIN)/sim: $(call obj,tests/sim/main.c $(SIM_SRC)) $(LIB)
	@echo "  ld $@"; $(CC) $(ALL_LDFLAGS) $^ -o $@ $(LIBS)

-include $(shell find $(B) -type f -name '*.d' 2>/dev/null)

ALL_SRC = $(call sources,$(PRODUCT) tests)
compile_commands.json: $(GENERATED) $(GEN)/grammar.c $(GEN)/google_protobuf.txt $(GEN)/newer.pb-c.h ## how each file is compiled, for editors
	@printf '%s\n' $(ALL_SRC) | python3 -c 'import json, os, sys; json.dump([{"directory": os.getcwd(), "file": file, \
		"arguments": [*sys.argv[1:], "-c", file]} for file in sys.stdin.read().split()], sys.stdout, indent=1)' $(CC) $(ALL_CFLAGS) >$@

clean: ## remove what was built
	rm -rf $(filter-out $(RAFT_DIR),$(wildcard build/*)) weir compile_commands.json
help: ## this list
	@grep -hE '^[a-z0-9_.-]+:.*##' Makefile $(TARGET_FILES) | sed -E 's/:.*## /\t/' | expand -t 23
.PHONY: all requirements compile_commands.json clean help
