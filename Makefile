# `make start` runs a node on localhost:9092, `make test` runs the tests. Both install what they need.
PYTHON ?= python3
VENV := .venv
RUN := $(VENV)/bin/python
UV := $(shell command -v uv 2>/dev/null)
KAFKA := build/kafka/4.4.0
KAFKA_PREVIOUS := build/kafka/4.3.1
KAFKA_OLDEST := build/kafka/4.0.2
NODE_MODULES := tests/system/clients/node/node_modules
GO_CLIENTS := tests/system/clients/go
FRAMEWORKS := build/frameworks
JAVA_PEERS := $(patsubst tools/%/pom.xml,build/%/complete,$(wildcard tools/peers/*/pom.xml))
COMPILED := build/compiled/$(shell PYTHONPATH=src $(PYTHON) -c "import ottla; print(ottla.compiled.build_name())").tried
PYTEST := -m pytest --dist worksteal -q
export PYTHONPATH := src
# If the environment disables Python's bytecode cache, half of each start would be spent on compilation.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: start test integration coverage check lint types wheel messages docs diagrams site bench budgets simulate chaos fuzz
.PHONY: screenshots hospital buttons nightly oracle peers lock clean

start: $(VENV)/run $(COMPILED)
	@$(RUN) -m ottla start $(ARGS)

# The example in examples/hospital/. `make hospital ARGS=--help` lists its commands.
hospital: $(VENV)/hospital $(COMPILED)
	@PYTHONPATH=src:examples/hospital exec $(RUN) -m hospital $(ARGS)

test: $(VENV)/test $(COMPILED)
	$(RUN) $(PYTEST) -n 3 $(ARGS)

# Tests that compare with Apache Kafka, use clients in other languages or kill nodes of clusters. They often wait
# for other processes, so more of them run at once.
integration: $(VENV)/test $(COMPILED) $(VENV)/kerberos peers
	$(RUN) $(PYTEST) -n 4 --integration $(ARGS)

# Branch coverage of the quick tests by folder. After `make integration`, ARGS=--integration measures those tests.
coverage: $(VENV)/test
	rm -rf build/coverage
	OTTLA_INTERPRETED=1 $(RUN) -m coverage run $(PYTEST) -n 3 --timeout-factor 5 $(ARGS)
	@$(RUN) -m tools.coverage_by_folder

check: lint types

lint: $(VENV)/test
	$(RUN) -m ruff check .
	$(RUN) -m ruff format --check .
	$(VENV)/bin/lint-imports

types: $(VENV)/test
	$(RUN) -m mypy

wheel: $(VENV)/test
	$(RUN) -m build --outdir dist

messages: $(VENV)/test $(KAFKA)/complete
	$(RUN) -m tools.messages --jars $(KAFKA) --out src/ottla/protocol/wire

# Generate the pages of docs/ that describe the code.
docs: $(VENV)/test
	$(RUN) -m tools.docs

# Draw the site's pictures of new or changed `mermaid` blocks. Needs npm and Chromium.
diagrams: $(VENV)/test
	mkdir -p build/mermaid && cd build/mermaid && tar xzf "$$(npm pack --silent mermaid@11.12.0)"
	$(RUN) -m tools.docs.draw build/mermaid/package/dist/mermaid.min.js

# Build the documentation site in site/. `make site ARGS=serve` serves it and updates it on changes.
site: $(VENV)/test
	PYTHONPATH=. $(VENV)/bin/zensical $(or $(ARGS),build --strict)

# Take the pictures in docs/images/ from the running hospital. Needs Chromium.
screenshots: $(VENV)/test $(COMPILED)
	$(RUN) -m tests.system.hospital.screenshots $(ARGS)

simulate: $(VENV)/test
	$(RUN) -m ottla.sim $(if $(SECONDS),--last $(SECONDS)) $(ARGS)

# Kill, pause and disconnect nodes and let their disks fail, while clients write and read.
chaos: $(VENV)/test $(COMPILED) $(KAFKA)/complete
	$(RUN) -m tests.system.chaos $(ARGS)

# Press random buttons of the hospital for an hour, or for SECONDS.
buttons: $(VENV)/test $(COMPILED)
	$(RUN) -m tests.system.hospital $(if $(SECONDS),--seconds $(SECONDS)) $(ARGS)

# Send valid and damaged requests of every API and version. `make fuzz SECONDS=3600` runs for an hour.
fuzz: $(VENV)/test $(COMPILED)
	$(RUN) -m tests.system.fuzz $(if $(SECONDS),--seconds $(SECONDS)) $(ARGS)

bench: $(VENV)/test $(COMPILED) $(KAFKA)/complete $(FRAMEWORKS)/frameworks $(filter-out %/hapi-fhir/complete,$(JAVA_PEERS))
	@$(RUN) -m bench $(ARGS)

# Check the performance budgets (bench/budgets.toml), in two minutes.
budgets: $(VENV)/test $(COMPILED)
	@$(RUN) -m bench.budgets $(ARGS)

nightly: $(VENV)/test $(COMPILED) $(VENV)/kerberos peers $(KAFKA_OLDEST)/complete $(FRAMEWORKS)/frameworks $(JAVA_PEERS)
	$(RUN) $(PYTEST) -n 3 --slow $(ARGS)

# Update the lock files to the latest versions of all packages, with hashes.
lock: $(VENV)/test
	cd requirements && for set in run compile hospital test kerberos frameworks; do \
	  ../$(VENV)/bin/pip-compile -q --upgrade --generate-hashes --no-emit-index-url --no-emit-find-links --strip-extras --allow-unsafe $$set.in -o $$set.lock; done

clean:
	rm -rf $(VENV) build $(NODE_MODULES)

$(VENV)/run: requirements/run.lock
	@$(call install,run)
$(VENV)/hospital: requirements/hospital.lock
	@$(call install,hospital)
$(VENV)/test: requirements/test.lock
	@$(call install,test)

# The modules that touch every record. If they can't be compiled, they run interpreted.
$(COMPILED):
	@if command -v $(CC) >/dev/null 2>&1; then \
	  { [ -x $(VENV)/bin/mypyc ] || { $(call install,compile); }; } && echo "Compiling the path of records, once …" \
	    && $(RUN) -m tools.compile $(@D) || echo "Records are processed more slowly. To try again, remove $@"; \
	  mkdir -p $(@D) && touch $@; \
	else echo "A C compiler is missing: records are processed more slowly"; fi

# This package is compiled during its installation. Without the files of the system's library, tests are skipped.
$(VENV)/kerberos: requirements/kerberos.lock | $(VENV)/test
	@if command -v krb5-config >/dev/null 2>&1; then $(call install,kerberos); \
	else echo "krb5-config is missing: tests of Kerberos are skipped"; fi

# Stream-processing frameworks need other package versions, so they have a separate environment.
$(FRAMEWORKS)/frameworks: VENV := $(FRAMEWORKS)
$(FRAMEWORKS)/frameworks: RUN := $(FRAMEWORKS)/bin/python
$(FRAMEWORKS)/frameworks: requirements/frameworks.lock
	@$(call install,frameworks)

# Create the environment if it is missing, install the packages and touch a stamp file. An environment without pip
# is the result of an interrupted installation and is created again.
define install
echo "Installing packages into $(VENV) …"; \
if [ -n "$(UV)" ]; then \
  [ -d $(VENV) ] || uv venv -q --python $(PYTHON) $(VENV); \
  uv pip install -q --python $(RUN) --require-hashes -r requirements/$(1).lock; \
else \
  [ -x $(VENV)/bin/pip ] || $(PYTHON) -m venv --clear $(VENV); \
  $(RUN) -m pip install -q --no-compile --disable-pip-version-check --require-hashes -r requirements/$(1).lock; \
fi && touch $(VENV)/$(1)
endef

# Download the jars of one version of Apache Kafka, for the message definitions and for tests that compare with it.
# Without Java and Maven nothing is downloaded, and these tests are skipped.
build/kafka/%/complete: tools/kafka/pom.xml
	@if command -v mvn >/dev/null 2>&1 && command -v java >/dev/null 2>&1; then \
	  rm -rf $(@D) && mvn -q -B -f $< dependency:copy-dependencies -Dkafka.version=$* -DoutputDirectory=$(CURDIR)/$(@D) \
	    && touch $@; \
	else echo "Maven or Java is missing: tests with Apache Kafka are skipped"; fi

# The Java programs that connectors are compared with.
build/peers/%/complete: tools/peers/%/pom.xml
	@if command -v mvn >/dev/null 2>&1 && command -v java >/dev/null 2>&1; then \
	  rm -rf $(@D) && mvn -q -B -f $< dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/$(@D) && touch $@; \
	else echo "Maven or Java is missing: tests with $* are skipped"; fi

# The test driver of Kafka Streams, to compare topologies with.
build/kafka/streams-test-utils/complete:
	@if command -v mvn >/dev/null 2>&1; then \
	  mvn -q -B dependency:copy -Dartifact=org.apache.kafka:kafka-streams-test-utils:$(notdir $(KAFKA)) \
	    -DoutputDirectory=$(CURDIR)/$(@D) && touch $@; \
	else echo "Maven is missing: tests with Kafka Streams are skipped"; fi

# Install the JavaScript clients. Without npm their tests are skipped.
$(NODE_MODULES)/complete: tests/system/clients/node/package-lock.json
	@if command -v npm >/dev/null 2>&1; then npm ci --silent --prefix $(dir $<) && touch $@; \
	else echo "npm is missing: tests of JavaScript clients are skipped"; fi

oracle: $(KAFKA)/complete $(KAFKA_PREVIOUS)/complete build/kafka/streams-test-utils/complete

# Download and compile the Go clients, so that no test has to. Without Go their tests are skipped.
build/go/complete: $(GO_CLIENTS)/go.sum
	@if command -v go >/dev/null 2>&1; then (cd $(GO_CLIENTS) && go build ./...) && mkdir -p $(@D) && touch $@; \
	else echo "Go is missing: tests of Go clients are skipped"; fi

# The other systems that integration tests run.
peers: oracle $(NODE_MODULES)/complete build/go/complete
