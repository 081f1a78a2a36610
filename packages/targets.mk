# The targets that wrap weir for the tests of applications. Unless PLATFORM is host, they compile no C, and
# `make -f packages/targets.mk` runs them on a machine that can't read the whole Makefile.

# The platforms on the command line, or else all that `make portable` has built. A default of PLATFORM doesn't count.
CHOSEN_PLATFORMS := $(if $(filter command environment,$(origin PLATFORM)),$(PLATFORM))
WRAPPED_PLATFORMS := $(or $(CHOSEN_PLATFORMS),$(patsubst build/portable/%/bin/weir,%,$(wildcard build/portable/*/bin/weir)))
WRAPPED_FOLDERS := $(patsubst build/portable/host,build/host,$(WRAPPED_PLATFORMS:%=build/portable/%))

wheel: ## a wheel with a pytest plug-in, in build/packages (PLATFORM=linux-amd64, or host for the usual build)
npm: ## an npm package, in build/packages (PLATFORM='linux-amd64 macos-arm64'; by default all that were built)
jar: ## a jar with a JUnit extension, in build/packages (PLATFORM as for npm)
wheel npm jar: $(filter build/host,$(WRAPPED_FOLDERS))
	@python3 -B packages/wrap.py $@ build/packages $(WRAPPED_FOLDERS)

build/host: build/licenses
	@$(BUILD) all
	@rm -rf $@ && mkdir -p $@/bin && cp $(BIN)/weir $(BIN)/weir-console $@/bin && cp -R build/licenses $@

packages-test: ## install the files of build/packages into empty projects, and run their tests (PLATFORM: this machine's; ONLY=word)
	python$$(cat .python-version) -m venv --clear build/packages-test
	build/packages-test/bin/pip install -q --disable-pip-version-check pytest pytest-timeout pytest-xdist
	CI=true PACKAGES_PLATFORM='$(CHOSEN_PLATFORMS)' build/packages-test/bin/python -m pytest -q --noconftest -p harness.verdict \
		tests/packages/test_fixtures.py $(if $(ONLY),-k '$(ONLY)')

formula: ## the Homebrew formula, for the archives of macOS in build/packages
	@python3 -B packages/formula.py build/packages

# Homebrew installs a formula only from a tap.
formula-test: ## on a Mac: install the formula from the archive in build/packages, run its test, and remove it
	@python3 -B packages/formula.py build/packages 'file://$(CURDIR)/build/packages'
	brew tap-new --no-git weir/test
	cp build/packages/weir.rb "$$(brew --repository weir/test)/Formula"
	brew install weir/test/weir
	brew test weir/test/weir
	brew uninstall weir/test/weir
	brew untap weir/test

release-files: wheel npm jar formula ## those four, and what else is in build/packages, with their checksums in build/dist (PLATFORM as for npm)
	rm -rf build/dist
	cp -R build/packages build/dist
	cd build/dist && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS . && cat SHA256SUMS

docs: package-names
package-names:
	@python3 -B packages/naming.py

.PHONY: wheel npm jar build/host packages-test formula formula-test release-files package-names
