# The targets that run, install and package weir.

build-packages: ## install the Debian packages that the build needs
	@$(INSTALL) $(BUILD_PACKAGES)

DATA ?= ./data
PORT ?= 9092
run: ## install what is missing, build, and run one node on 127.0.0.1:9092 (DATA=dir PORT=n)
	@$(INSTALL) $(BUILD_PACKAGES)
	@$(BUILD) all
	@exec ./weir server --data $(DATA) --port $(PORT) --with-registry

demo: ## three nodes under load, whose leader is killed every few seconds; nothing gets lost (SECONDS=n, else until Ctrl-C)
	@$(INSTALL) $(BUILD_PACKAGES) python3-confluent-kafka
	@$(BUILD) all
	@exec tests/demo.py $(if $(filter command,$(origin SECONDS)),$(SECONDS))

docs: ## write the references of settings, commands, metrics and SQL functions, and the alerts, from the tables in the code
	@$(BUILD) all
	python3 -B deploy/generate.py $(BIN)/weir

MKDOCS ?= build/site-venv/bin/mkdocs
SITE ?= build/site
site: $(MKDOCS) ## the documents as a web site, in build/site; a broken link fails it (needs the Python of .python-version, and PyPI)
	$(MKDOCS) build --config-file deploy/site/mkdocs.yml --site-dir $(abspath $(SITE))
build/site-venv/bin/mkdocs: deploy/site/requirements.txt .python-version
	python$$(cat .python-version) -m venv --clear build/site-venv
	build/site-venv/bin/pip install --quiet --disable-pip-version-check --requirement $< || { rm -f $@; false; }

front-picture: ## take the picture of the README and of the site's front page again, from three nodes on the ports of `weir lab start`
	@$(INSTALL) $(BUILD_PACKAGES) python3-confluent-kafka python3-pytest chromium chromium-driver fonts-inter
	@$(BUILD) all
	tests/front_picture.py

PREFIX ?= /usr/local
# Not in bin, where these names could hide Kafka's own tools.
SCRIPT_DIR = $(PREFIX)/lib/weir/bin
DESTDIR ?=
SCRIPTS = $(shell sed -nE 's/^COMMAND\([^)]*"(kafka-[a-z0-9-]+\.sh)".*/\1/p' tools/cli/commands.def)
install: $(BIN)/weir $(BIN)/weir-console ## both programs, and Kafka's script names for them (DESTDIR, PREFIX=/usr/local)
	install -D -t $(DESTDIR)$(PREFIX)/bin $^
	@install -d $(DESTDIR)$(SCRIPT_DIR)
	@for name in $(SCRIPTS); do ln -sfr $(DESTDIR)$(PREFIX)/bin/weir $(DESTDIR)$(SCRIPT_DIR)/$$name; done
	@echo "The names of Kafka's scripts, such as kafka-topics.sh, are in $(DESTDIR)$(SCRIPT_DIR). Add it to PATH to use them."

uninstall: ## remove what `make install` has installed (DESTDIR, PREFIX=/usr/local)
	rm -f $(addprefix $(DESTDIR)$(PREFIX)/bin/,weir weir-console) $(DESTDIR)$(SCRIPT_DIR)/kafka-*.sh
	@rmdir $(DESTDIR)$(SCRIPT_DIR) $(DESTDIR)$(PREFIX)/lib/weir 2>/dev/null || true

# The texts of the licences, for everything that is shipped. libraft's LGPL builds on the GPL.
COMMON_LICENSES ?= /usr/share/common-licenses
build/licenses: $(RAFT_DIR)/include/raft.h
	install -D -m 644 -t $@ $(addprefix $(COMMON_LICENSES)/,Apache-2.0 LGPL-3 GPL-3)
	install -m 644 $(RAFT_DIR)/LICENSE $@/libraft
	sed -nE '/^$$/q; s,^// ?,,p' $(GOOGLE_PROTO_DIR)/any.proto >$@/protobuf

VERSION = $(shell sed -n 's/.*WEIR_VERSION_TEXT "\(.*\)"/\1/p' base/version.h)
DEB_PACKAGES := debhelper dpkg-dev lintian
deb: ## a package for this Debian, in build/package (deploy/debian)
	@$(INSTALL) $(BUILD_PACKAGES) $(DEB_PACKAGES)
	@grep -q "^## $(VERSION)\b" CHANGELOG.md || \
		{ echo "CHANGELOG.md has no heading for the version of base/version.h"; exit 1; }
	rm -rf build/package
	mkdir -p build/package/weir
	cp -r deploy/debian CHANGELOG.md build/package/weir
	printf 'weir (%s) unstable; urgency=medium\n\n  * /usr/share/doc/weir/changelog.gz says what changed.\n\n -- %s  %s\n' \
		"$(VERSION)" \
		"$$(sed -n 's/^Maintainer: //p' deploy/debian/control)" "$$(date -R -r base/version.h)" \
		>build/package/weir/debian/changelog
	cd build/package/weir && dpkg-buildpackage -b -us -uc -d
	lintian --fail-on error,warning build/package/*.changes

image: ## build the Dockerfile into build/weir-image.tar, without an engine or a registry (needs root)
	@$(INSTALL) buildah mmdebstrap python3
	deploy/image/base.sh build/base-image.tar
	deploy/image/build.sh build/base-image.tar $(VERSION)

# The programs with their libraries linked in, and the packages that wrap them. deploy/portable/README.md explains them.
HOST_PLATFORM = $(subst Linux,linux,$(subst Darwin,macos,$(shell uname -s)))-$(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))
PLATFORM ?= $(HOST_PLATFORM)
PORTABLE = build/portable/$(PLATFORM)
PORTABLE_PREFIX = $(CURDIR)/build/portable/prefix/$(PLATFORM)
PORTABLE_PROGRAMS = $(addprefix build/portable-$(PLATFORM)/,weir weir-console)
PORTABLE_PACKAGES := cmake make nasm patch perl python3-pip tcl xz-utils
# A library has a function of each of these names too, so ours get a prefix.
PORTABLE_RENAMED := map_init pb_decode pb_encode pb_read tls_free
PORTABLE_CPPFLAGS := -UNDEBUG $(foreach name,$(PORTABLE_RENAMED),-D$(name)=weir_$(name))
# zig warns of fields that a table leaves out on purpose, and that macOS has no -fstack-clash-protection.
PORTABLE_CFLAGS := -g0 -Wno-missing-field-initializers -Wno-unused-command-line-argument
PORTABLE_SETTINGS.linux := SYSTEM=linux LINKER_FLAGS='-pie -Wl,--gc-sections -Wl,-z,relro,-z,now'
PORTABLE_SETTINGS.macos := SYSTEM=posix LINKER_FLAGS=-Wl,-dead_strip
portable: ## both programs with their libraries linked in, in build/portable (PLATFORM=linux-amd64, linux-arm64, macos-arm64, macos-amd64)
	@$(INSTALL) $(BUILD_PACKAGES) $(PORTABLE_PACKAGES)
	@python3 -B deploy/portable/build.py $(PLATFORM) $(PORTABLE_PREFIX)
	@PKG_CONFIG_LIBDIR=$(PORTABLE_PREFIX)/lib/pkgconfig PKG_CONFIG_PATH= $(BUILD) V=portable-$(PLATFORM) PLATFORM=$(PLATFORM) \
		CC=$(PORTABLE_PREFIX)/bin/cc AR=$(PORTABLE_PREFIX)/bin/ar CPPFLAGS='$(PORTABLE_CPPFLAGS)' \
		BIN=build/portable-$(PLATFORM) CFLAGS='$(PORTABLE_CFLAGS)' LDFLAGS=-rtlib=none LDLIBS=-larithmetic \
		$(PORTABLE_SETTINGS.$(firstword $(subst -, ,$(PLATFORM)))) $(PORTABLE_PROGRAMS) build/licenses
	@rm -rf $(PORTABLE)
	@install -D -t $(PORTABLE)/bin $(PORTABLE_PROGRAMS)
	@install -D -m 644 -t $(PORTABLE)/licenses LICENSE NOTICE build/licenses/* $(PORTABLE_PREFIX)/licenses/*
	@python3 -B deploy/portable/sbom.py $(PORTABLE) $(VERSION) $(RAFT_VERSION) >$(PORTABLE)/sbom.spdx.json
	@echo "The programs are in $(PORTABLE)/bin."
ifneq ($(filter portable-%,$(V)),)
$(PORTABLE_PROGRAMS): $(B)/deploy/portable/certificates.o $(B)/deploy/portable/cxx_runtime.o
# A library that was built again must be linked again. These files are no input of the linker.
$(PORTABLE_PROGRAMS): .EXTRA_PREREQS := $(wildcard $(PORTABLE_PREFIX)/stamps/*)
endif

# A weir that runs on this computer writes the man pages, from its tables.
MAN_PAGES = build/portable/man/$(PLATFORM)
IS_NATIVE = $(filter $(HOST_PLATFORM),$(PLATFORM))
portable-man-pages: portable
	@$(if $(IS_NATIVE),,$(BUILD) all)
	@mkdir -p $(MAN_PAGES)
	@python3 -B deploy/generate.py $(if $(IS_NATIVE),$(PORTABLE)/bin,$(BIN))/weir --man $(MAN_PAGES)

archive: portable-man-pages ## the portable programs and the documents as a .tar.gz, in build/packages (PLATFORM)
	@mkdir -p build/packages
	@deploy/dist/archive.sh build/packages/weir-$(VERSION)-$(PLATFORM).tar.gz $(PORTABLE) $(MAN_PAGES) $(SCRIPTS)

RPM_TARGET.linux-amd64 := x86_64-linux
RPM_TARGET.linux-arm64 := aarch64-linux
rpm: portable-man-pages ## the portable programs as a service for Red Hat and its relatives, in build/packages (PLATFORM)
	@$(INSTALL) rpm
	@rpmbuild --quiet -bb --target $(or $(RPM_TARGET.$(PLATFORM)),$(error an RPM is only for Linux)) \
		--define '_topdir $(CURDIR)/build/rpm' --define '_rpmdir $(CURDIR)/build/packages' --define '_buildhost weir.invalid' \
		--define '_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' --define 'weir_version $(VERSION)' \
		--define 'root $(CURDIR)' --define 'folder $(PORTABLE)' --define 'man_pages $(MAN_PAGES)' --define 'scripts $(SCRIPTS)' \
		deploy/rpm/weir.spec

linux-packages:
	@$(MAKE) --no-print-directory archive rpm PLATFORM=linux-amd64
	@$(MAKE) --no-print-directory archive rpm PLATFORM=linux-arm64

# The files of a release. `make dist` builds them on one machine, and the release workflow on several: docs/publishing.md.
DIST = build/packages/weir-$(VERSION)
debian-files: deb image ## the .deb and the image for this processor, in build/packages (needs root)
	install -D -m 644 -t build/packages build/package/weir_*.deb
	cp build/weir-image.tar $(DIST)-image-$$(dpkg --print-architecture).tar

# Once the image is published, the chart names it.
source-files: build/licenses ## the archives of the source and of the chart, in build/packages
	@$(INSTALL) git
	rm -rf build/chart && mkdir -p build/chart build/packages
	deploy/dist/source.sh $(DIST).tar.gz $(RAFT_DIR)
	cp -rL deploy/kubernetes build/chart/weir && cp LICENSE build/chart/weir
	source packages/names; [[ $$PUBLISH != *image* ]] || sed -i "s|^  repository: weir$$|  repository: $$IMAGE|" build/chart/weir/values.yaml
	deploy/dist/pack.sh build/chart/weir $(DIST)-chart.tgz

dist: ## a release in build/dist: all packages for Linux, the source, the chart, and checksums (needs root, Java and Maven)
	rm -rf build/packages
	@$(MAKE) --no-print-directory debian-files source-files linux-packages
	@$(MAKE) --no-print-directory -f packages/targets.mk release-files PLATFORM='linux-amd64 linux-arm64'
	@[ -z "$$(git status --porcelain)" ] || echo "warning: built from changes that aren't committed" >&2

.PHONY: build-packages run demo docs site front-picture install uninstall build/licenses deb image portable portable-man-pages archive rpm linux-packages \
	debian-files source-files dist
