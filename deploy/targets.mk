# The targets that run, install and package weir.

build-packages: ## install the Debian packages that the build needs
	@$(INSTALL) $(BUILD_PACKAGES)

DATA ?= ./data
PORT ?= 9092
run: ## install what is missing, build, and run one node on 127.0.0.1:9092 (DATA=dir PORT=n)
	@$(INSTALL) $(BUILD_PACKAGES)
	@$(BUILD) all
	@exec ./$(B)/weir server --data $(DATA) --port $(PORT)

demo: ## three nodes under load, whose leader is killed every few seconds; nothing gets lost (SECONDS=n, else until Ctrl-C)
	@$(INSTALL) $(BUILD_PACKAGES) python3-confluent-kafka
	@$(BUILD) all
	@exec tests/demo.py $(if $(filter command,$(origin SECONDS)),$(SECONDS))

docs: ## write the references of settings, commands and metrics, and the alerts, from the tables in the code
	@$(BUILD) all
	python3 -B deploy/generate.py $(B)/weir

PREFIX ?= /usr/local
SCRIPT_DIR ?= $(PREFIX)/bin
DESTDIR ?=
SCRIPTS = $(shell sed -nE 's/^COMMAND\([^)]*"(kafka-[a-z0-9-]+\.sh)".*/\1/p' tools/cli/commands.def)
install: $(B)/weir $(B)/weir-console ## both programs, and Kafka's script names for them (DESTDIR, PREFIX=/usr/local)
	install -D -t $(DESTDIR)$(PREFIX)/bin $^
	@install -d $(DESTDIR)$(SCRIPT_DIR)
	@for name in $(SCRIPTS); do ln -sfr $(DESTDIR)$(PREFIX)/bin/weir $(DESTDIR)$(SCRIPT_DIR)/$$name; done

DEB_PACKAGES := debhelper dpkg-dev lintian
deb: ## a package for this Debian, in build/package (deploy/debian)
	@$(INSTALL) $(BUILD_PACKAGES) $(DEB_PACKAGES)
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
	@$(INSTALL) buildah mmdebstrap
	deploy/image/build.sh

.PHONY: build-packages run demo docs install deb image
