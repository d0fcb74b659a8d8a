# `make start` runs a node on localhost:9092, and `make test` runs the tests. Both install whatever they need.
# `make help` lists the other targets, by printing the comments that start with two hash signs.
VENV := .venv
RUN := $(VENV)/bin/python
# $(call constant,NAME,FILE) is the value of a string constant in a Python file.
constant = $(shell sed -n 's/^$(1) = "\(.*\)"$$/\1/p' $(2))
# $(call is_at_least,COMMAND,11) succeeds if the command runs Python 3.11 or newer.
is_at_least = "$(1)" -c 'import sys; sys.exit(sys.version_info < (3, $(2)))' 2>/dev/null
ifdef PYTHON
# `make test PYTHON=python3.14` recreates the environment with that Python, and later commands keep using it.
INSTALL := "$(PYTHON)" -m tools.environment
else
# Any Python 3.9 or newer is enough to find or download a tested version.
CANDIDATES := $(RUN) python3 $(addprefix python,$(call constant,TESTED,tools/bootstrap.py) 3.15 3.10 3.9) python
ANY_PYTHON := $(shell for name in $(CANDIDATES); do $(call is_at_least,$$name,9) && echo $$name && break; done)
INSTALL := $(ANY_PYTHON) -m tools.bootstrap
endif
KAFKA := build/kafka/$(call constant,KAFKA_VERSION,src/ottla/__init__.py)
KAFKA_PREVIOUS := build/kafka/$(call constant,PREVIOUS,tests/support/oracle/apache_kafka.py)
KAFKA_OLDEST := build/kafka/$(call constant,OLDEST,tests/support/oracle/apache_kafka.py)
NODE_MODULES := tests/system/clients/node/node_modules
GO_CLIENTS := tests/system/clients/go
FRAMEWORKS := build/frameworks
JAVA_PEERS := $(patsubst tools/%/pom.xml,build/%/complete,$(wildcard tools/peers/*/pom.xml))
MINISEARCH := tools/docs/theme/assets/minisearch
JOURNAL := build/nightly$(EFFORT)$(SHARD:%=-%).jsonl
PYTEST := -m pytest --dist worksteal -q
export PYTHONPATH := src
# Without Python's bytecode cache, half of every startup would be spent compiling.
unexport PYTHONDONTWRITEBYTECODE
# These would hide tools/, disable assertions or change pytest's options. tests/support/suites.py clears the rest.
unexport PYTHONSAFEPATH PYTHONOPTIMIZE $(filter PYTEST_%,$(.VARIABLES))
# These would install packages outside the checkout, or hide pip's settings from uv.
unexport PIP_TARGET PIP_PREFIX PIP_ROOT PIP_QUIET
# `make test WIDE=1` runs the tests and their nodes on the wide build. So do the other targets that list $(BUILD).
BUILD = $(if $(WIDE),wide)
export OTTLA_WIDE = $(WIDE)

.PHONY: start test integration coverage format check lint types wheel messages docs diagrams site bench budgets simulate
.PHONY: chaos fuzz endurance screenshots hospital buttons nightly oracle peers lock clean python compiled wide
.PHONY: help generate settings json-fields usage record record-responses record-tools record-streams

## Run a node on localhost:9092
start: python
	@$(INSTALL) run --compile=background
	@exec $(RUN) -m ottla start $(ARGS)

## List these targets
help:
	@echo "Usage: make TARGET [ARGS='...'] [PYTHON=python3.13]" && echo
	@awk -F: 'text { printf "  %-12s %s\n", $$1, text; text = "" } sub(/^## /, "") { text = $$0 }' Makefile
	@echo && echo "For example: make test ARGS=tests/protocol. See CONTRIBUTING.md for details."

# The example is in examples/hospital/. Run `make hospital ARGS=--help` to list its commands.
## Run the example hospital
hospital: python
	@$(INSTALL) hospital --compile=background
	@PYTHONPATH=src:examples/hospital exec $(RUN) -m hospital $(ARGS)

# Many tests spend their time waiting for a broker, so use more workers than a small machine has cores.
# The tests don't wait for the modules to be compiled, unless you run `make compiled test`.
## Run the quick tests
test: $(VENV)/test $(BUILD)
	$(RUN) $(PYTEST) -n 3 $(ARGS)

# These tests compare Ottla with Apache Kafka, use clients in other languages, kill cluster nodes, or are slow.
## Run the integration tests, or one shard of them: SHARD=client
integration: $(VENV)/integration compiled $(BUILD) $(VENV)/kerberos peers
	$(RUN) $(PYTEST) -n 4 --integration $(SHARD:%=--shard=%) $(ARGS)

# $(call nightly_pass,VARIABLES,OPTIONS) goes on after failures, which the journal records, and if no test is selected.
nightly_pass = $(1) $(RUN) $(PYTEST) --slow $(SHARD:%=--shard=%) --journal=$(JOURNAL) $(AGAIN:%=--again=%) $(2) || case $$? in 1 | 5) ;; *) exit 2 ;; esac

# Runs every test, then generates the results page. After an interruption or failure, the next run skips the tests that
# have already passed. Use ARGS to select tests, in which case no page is generated.
# See docs/development/ci.md for more options.
## Run all tests, including the slow ones (takes hours)
nightly: export OTTLA_EFFORT = $(EFFORT)
nightly: export OTTLA_ENGINE = $(ENGINE)
nightly: export OTTLA_KUBERNETES = $(KUBERNETES)
nightly: export OTTLA_IMAGES = $(if $(ENGINE)$(KUBERNETES),$(or $(IMAGES),of unknown origin))
nightly: $(VENV)/integration $(VENV)/release compiled wide $(VENV)/kerberos peers $(KAFKA_OLDEST)/complete $(FRAMEWORKS)/frameworks $(JAVA_PEERS) build/peers/nestjs/complete build/wine/complete
ifdef ARGS
	$(RUN) $(PYTEST) --slow $(SHARD:%=--shard=%) $(ARGS)
else
	@git diff --quiet HEAD || { echo "The page names a commit, so commit your changes first."; exit 1; }
	@[ ! -e $(JOURNAL) ] || echo "Continuing the last run. To start a new one: rm $(JOURNAL)"
	@touch build/nightly-start
	$(call nightly_pass,OTTLA_WIDE=1,-m 'not alone' -n 4)
	$(call nightly_pass,OTTLA_WIDE=1,-m alone)
	$(call nightly_pass,OTTLA_WIDE= OTTLA_INTERPRETED=1,-m 'interpreted and not alone' -n 4)
	$(call nightly_pass,OTTLA_WIDE= OTTLA_INTERPRETED=1,-m 'interpreted and alone')
ifdef SHARD
	mkdir -p build/journals && mv $(JOURNAL) build/journals/$(SHARD).jsonl
	@! grep '"outcome": "failed"' build/journals/$(SHARD).jsonl
else
	$(RUN) -m tools.docs.results $(JOURNAL) build/nightly-start
	mv $(JOURNAL) build/nightly-passed.jsonl
endif
endif

# To measure the integration tests instead, run `make integration` first and then pass ARGS=--integration.
## Show the quick tests' branch coverage by folder
coverage: $(VENV)/test
	rm -rf build/coverage
	OTTLA_INTERPRETED=1 $(RUN) -m coverage run $(PYTEST) -n 3 --timeout-factor 5 $(ARGS)
	@$(RUN) -m tools.coverage_by_folder

## Format the code, and apply the linter's automatic fixes
format: $(VENV)/lint
	$(RUN) -m ruff check --fix-only --quiet .
	$(RUN) -m ruff format .

## Run the linters and the type checker
check: lint types

lint: $(VENV)/lint
	$(RUN) -m ruff check .
	$(RUN) -m ruff format --check .
	$(VENV)/bin/lint-imports
	$(RUN) -m tools.compiled_rules

types: $(VENV)/integration
	$(RUN) -m mypy

## Build the source archive and a wheel in dist/
wheel: $(VENV)/release
	$(RUN) -m build --outdir dist

## Regenerate the code that is derived from Apache Kafka's jars
generate: messages settings json-fields usage

messages: $(VENV)/run $(VENV)/lint $(KAFKA)/complete
	$(RUN) -m tools.messages --jars $(KAFKA) --out src/ottla/protocol/wire

settings: $(VENV)/run $(KAFKA)/complete
	$(RUN) -m tools.config --jars $(KAFKA)

json-fields: $(VENV)/run $(KAFKA)/complete
	$(RUN) -m tools.json --jars $(KAFKA) --out src/ottla/cli/tool_formats/record_json/fields.py

usage: $(VENV)/test $(KAFKA)/complete
	$(RUN) -m tests.cli.kafka.record --usage

## Record Apache Kafka's behaviour for the comparison tests
record: record-responses record-tools record-streams

record-responses: $(VENV)/integration oracle
	OTTLA_RECORD=1 $(RUN) $(PYTEST) --slow -k 'test_the_recorded and responses_match_kafka' $(ARGS)

# The first command writes the log files that kafka-dump-log reads.
record-tools: $(VENV)/test oracle
	$(RUN) -m tests.cli.kafka.make_data
	$(RUN) -m tests.cli.kafka.record $(ARGS)

record-streams: $(VENV)/test oracle
	$(RUN) -m tests.streams.comparison.kafka_streams

## Regenerate the reference pages in docs/
docs: $(VENV)/test
	$(RUN) -m tools.docs

## Draw new or changed diagrams (needs npm and Chromium)
diagrams: $(VENV)/integration
	mkdir -p build/mermaid && cd build/mermaid && tar xzf "$$(npm pack --silent mermaid@11.12.0)"
	$(RUN) -m tools.docs.draw build/mermaid/package/dist/mermaid.min.js

## Build the documentation site in site/, or preview it: ARGS=serve
site: $(VENV)/site $(MINISEARCH)/index.js
	PYTHONPATH=. $(VENV)/bin/zensical $(or $(ARGS),build --strict)

# The site serves its own copy of the search library, with the library's licence.
$(MINISEARCH)/index.js: tools/docs/package-lock.json
	@command -v npm >/dev/null 2>&1 || { echo "Building the site needs npm. Install Node.js first." >&2; exit 1; }
	cd $(<D) && npm ci --silent
	mkdir -p $(@D) && cp $(addprefix $(<D)/node_modules/minisearch/,LICENSE.txt dist/umd/index.js) $(@D)

## Retake the screenshots in docs/images/ (needs Chromium)
screenshots: $(VENV)/integration compiled
	$(RUN) -m tests.system.hospital.screenshots $(ARGS)

## Look for bugs in simulated clusters
simulate: $(VENV)/run $(BUILD)
	$(RUN) -m tests.sim $(if $(SECONDS),--last $(SECONDS)) $(ARGS)

## Kill, pause and disconnect real nodes while clients use them
chaos: $(VENV)/integration compiled $(BUILD) $(KAFKA)/complete
	$(RUN) -m tests.system.chaos $(ARGS)

## Check for memory and file leaks, for an hour or for SECONDS
endurance: $(VENV)/test compiled $(BUILD)
	$(RUN) -m tests.system.endurance $(if $(SECONDS),--seconds $(SECONDS)) $(ARGS)

## Press every pair of hospital buttons, then random ones for an hour or SECONDS
buttons: $(VENV)/integration compiled
	$(RUN) -m tests.system.hospital $(if $(SECONDS),--seconds $(SECONDS)) $(ARGS)

# Covers every version of every API. `make fuzz SECONDS=3600` runs for an hour.
## Send valid and malformed requests to every API
fuzz: $(VENV)/integration compiled $(BUILD)
	$(RUN) -m tests.system.fuzz $(if $(SECONDS),--seconds $(SECONDS)) $(ARGS)

# By default, `make bench` runs the cases that users ask about. Aiven's plug-in is only needed for the others.
BENCH_PEERS = debezium avro-converter apicurio $(if $(filter-out --docs --quick --again,$(ARGS)),aiven)
## Benchmark Ottla against Apache Kafka and other peers
bench: $(VENV)/integration compiled wide $(KAFKA)/complete $(KAFKA_PREVIOUS)/complete $(FRAMEWORKS)/frameworks $(BENCH_PEERS:%=build/peers/%/complete)
	@$(if $(findstring --before,$(ARGS)),$(INSTALL) compile)
	@$(RUN) -m bench $(ARGS)

# Counts calls and modules (bench/budgets/counts.toml), and checks a node's memory. Requires the image's Python version.
## Check the performance budgets
budgets: $(VENV)/test
	@OTTLA_INTERPRETED=1 $(RUN) -m bench.budgets $(ARGS)

# Pins the packages in pyproject.toml. Existing pins are kept where possible, unless you pass ARGS=--upgrade.
PIN = $(RUN) -m tools.uv compile --quiet --universal --python-version=3.11.2 --no-annotate --custom-compile-command='make lock' $(ARGS)
# Prints each "NAME>=VERSION" as NAME==VERSION. The other packages in lowest.txt start from their pins in
# constraints.txt.
LOWER_BOUNDS = grep -oE '[^" ]+>=[0-9.]+' pyproject.toml | sed 's/>=/==/'
# Later releases only have wheels for macOS 15 and newer.
MACOS_BOUND = printf '%s\n' "google-re2<1.1.20261208; sys_platform == 'darwin'" "google-re2>=1.1.20261208; sys_platform != 'darwin'"
## Update the pinned package versions after editing pyproject.toml
lock: $(VENV)/bin/uv
	$(MACOS_BOUND) | $(PIN) pyproject.toml --all-extras --group=run --group=integration --constraints=- -o constraints.txt
	$(PIN) pyproject.toml --extra=all --constraints=constraints.txt --generate-hashes -o requirements/image.txt
	$(PIN) --group=compile --constraints=constraints.txt --generate-hashes -o requirements/image-build.txt
	$(PIN) pyproject.toml --extra=server --extra=streams --extra=parquet --extra=postgres --group=frameworks -o requirements/frameworks.txt
	cp constraints.txt requirements/lowest.txt
	$(LOWER_BOUNDS) | $(PIN) pyproject.toml --all-extras --group=run --group=integration --constraints=- -o requirements/lowest.txt

$(VENV)/bin/uv:
	@$(INSTALL) run

## Delete the virtual environment, downloads and build output
clean:
	rm -rf $(VENV) build $(NODE_MODULES) $(MINISEARCH) tools/docs/node_modules

python:
ifdef PYTHON
	@$(call is_at_least,$(PYTHON),11) || { \
	  echo "PYTHON=$(PYTHON) is missing, or older than 3.11. Without PYTHON, make finds or downloads a tested version."; \
	  exit 1; } >&2
else
	@[ -n "$(ANY_PYTHON)" ] || { \
	  echo "make needs Python 3.9 or newer, but has found none."; \
	  echo "On Debian 11, Ubuntu 22.04 or newer: sudo apt install python3-venv"; \
	  echo "Elsewhere, install Python 3.13 from your package manager or python.org."; exit 1; } >&2
endif

# Installs a dependency group from pyproject.toml. For example: `make .venv/run`.
$(VENV)/%: python
	@$(INSTALL) $*

# If the modules can't be compiled, they are interpreted instead.
## Compile the modules that touch every record
compiled: python
	@$(INSTALL) run --compile=now

## Compile the wide build, which the image's nodes use. WIDE=1 then selects it
wide: $(VENV)/compile
	@$(RUN) -m tools.compile_wide build/wide

# This package is built from source, so it needs the system's Kerberos headers. Without them, its tests are skipped.
$(VENV)/kerberos: python
	@if command -v krb5-config >/dev/null 2>&1; then $(INSTALL) run --extra=kerberos; \
	else echo "krb5-config is missing: tests of Kerberos are skipped"; fi

# Stream-processing frameworks need other package versions, so they have a separate environment.
$(FRAMEWORKS)/frameworks: python
	@$(INSTALL) frameworks --into $(@D)

# Downloads the jars for one Apache Kafka version, which provide the message definitions and are used by the comparison
# tests. Without Java and Maven, nothing is downloaded and those tests are skipped.
build/kafka/%/complete: tools/kafka/pom.xml
	@if command -v mvn >/dev/null 2>&1 && command -v java >/dev/null 2>&1; then \
	  rm -rf $(@D) && echo "Downloading $(@D) …" && mvn -q -B -f $< dependency:copy-dependencies -Dkafka.version=$* -DoutputDirectory="$(CURDIR)/$(@D)" \
	    && touch $@; \
	else echo "Maven or Java is missing: tests with Apache Kafka are skipped"; fi

# Other Java programs that the tests run.
build/peers/%/complete: tools/peers/%/pom.xml
	@if command -v mvn >/dev/null 2>&1 && command -v java >/dev/null 2>&1; then \
	  rm -rf $(@D) && echo "Downloading $(@D) …" && mvn -q -B -f $< dependency:copy-dependencies -DoutputDirectory="$(CURDIR)/$(@D)" && touch $@; \
	else echo "Maven or Java is missing: tests with $* are skipped"; fi

build/peers/nestjs/complete: tools/peers/nestjs/package-lock.json
	@if command -v npm >/dev/null 2>&1; then \
	  rm -rf $(@D) && mkdir -p $(@D) && cp -R $(<D)/. $(@D) && (cd $(@D) && npm ci --silent) && touch $@; \
	else echo "npm is missing: tests with NestJS are skipped"; fi

# Wine and Python for Windows, for testing applications on Windows.
build/wine/complete: tools/wine/install constraints.txt | $(VENV)/bin/uv
	@if command -v mmdebstrap >/dev/null 2>&1 && command -v micromamba >/dev/null 2>&1; then \
	  echo "Downloading $(@D) …" && $< && touch $@; \
	else echo "mmdebstrap or micromamba is missing: tests under Wine are skipped"; fi

# The Kafka Streams test driver, for comparing topologies.
build/kafka/streams-test-utils/complete: $(KAFKA)/complete
	@if command -v mvn >/dev/null 2>&1; then \
	  rm -rf $(@D) && mvn -q -B dependency:copy -Dartifact=org.apache.kafka:kafka-streams-test-utils:$(notdir $(KAFKA)) \
	    -DoutputDirectory="$(CURDIR)/$(@D)" && touch $@; \
	else echo "Maven is missing: tests with Kafka Streams are skipped"; fi

# Installs the JavaScript clients. Without npm, their tests are skipped.
$(NODE_MODULES)/complete: tests/system/clients/node/package-lock.json
	@if command -v npm >/dev/null 2>&1; then (cd $(<D) && npm ci --silent) && touch $@; \
	else echo "npm is missing: tests of JavaScript clients are skipped"; fi

oracle: $(KAFKA)/complete $(KAFKA_PREVIOUS)/complete build/kafka/streams-test-utils/complete

# Downloads and compiles the Go clients ahead of the tests. Without Go, their tests are skipped.
build/go/complete: $(GO_CLIENTS)/go.sum
	@if command -v go >/dev/null 2>&1; then (cd $(GO_CLIENTS) && go build ./...) && mkdir -p $(@D) && touch $@; \
	else echo "Go is missing: tests of Go clients are skipped"; fi

# The external systems that the integration tests run.
peers: oracle $(NODE_MODULES)/complete build/go/complete
