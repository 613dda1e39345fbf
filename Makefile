# A newcomer only needs `make up` and `make test`. Both install what is missing.
# Options for the command go into ARGS: make up ARGS="--port-base 9000", make test ARGS="tests/users -x"

.PHONY: help up test test-quick test-expensive test-system test-long test-oldest-servers \
	test-shipped-servers stories fuzz packages check format docs reference dist

help:
	@echo "make up          run everything on this machine (ARGS=\"--help\" shows the options)"
	@echo "make test        run the main tests, with nothing but .venv (about seven minutes on two cores)"
	@echo "make test-expensive  run the other tests that need nothing but .venv: those with the mark expensive"
	@echo "make test-quick  run only the tests that need no server (about a minute)"
	@echo "make test-system run the tests with a browser, RabbitMQ, a whole installation or another program"
	@echo "make test-long   run the long tests, such as outages at full size"
	@echo "make test-oldest-servers, make test-shipped-servers  run the tests that depend on a server's version"
	@echo "make stories     play random stories against the model (ARGS=\"<count> <first seed>\")"
	@echo "make fuzz        give our parsers generated input (ARGS=\"<seconds for each> <parser>\")"
	@echo "make check       check style, format, types, imports and shell scripts"
	@echo "make format      format the code and fix what the linter can fix"
	@echo "make docs        build the manual as a website into site"
	@echo "make reference   generate the pages of the API, the commands and the settings, and each schema.sql"
	@echo "make dist        build both wheels and both npm packages into dist"

up: set-up
	@exec $(BIN)/tidings up $(ARGS)

# Each test belongs to exactly one of `test`, `test-expensive`, `test-system` and `test-long`.
test: set-up-for-tests typescript
	@exec $(PYTEST) -m "not system and not long$(call UNLESS_NAMED, and not expensive)" $(ARGS)

test-expensive: set-up-for-tests typescript
	@exec $(PYTEST) -m "not system and not long$(call UNLESS_NAMED, and expensive)" $(ARGS)

test-quick: set-up-for-tests
	@exec $(PYTEST) -m "$(QUICK)" --maxprocesses=$(PROCESSES) $(ARGS)

test-system: set-up-for-tests typescript
	@scripts/install-packages.sh $(SYSTEM_PACKAGES)
	@exec $(PYTEST) -m "system and not long" --maxprocesses=$(PROCESSES) $(ARGS)

test-long: packages
	@scripts/install-kubernetes.sh
	@exec $(PYTEST) -m long --maxprocesses=$(PROCESSES_UNDER_LOAD) $(ARGS)

test-oldest-servers test-shipped-servers: override SERVERS = $(@:test-%-servers=%)
test-oldest-servers test-shipped-servers: set-up-for-tests
	@scripts/install-packages.sh rabbitmq-server
	@exec $(PYTEST) -m "not long" --maxprocesses=$(PROCESSES) $(VERSION_TESTS) $(ARGS)

stories: set-up-for-tests
	@scripts/install-packages.sh gcc libc6-dev
	@PYTHONPATH=tests exec $(WITH_SERVERS) $(BIN)/python -m stories $(ARGS)

fuzz: set-up-for-tests
	@PYTHONPATH=tests exec $(BIN)/python -m fuzz $(ARGS)

# The Debian packages that any test needs.
packages: set-up-for-tests typescript
	@scripts/install-packages.sh $(LONG_PACKAGES)

check: set-up-for-tests typescript mermaid
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/mypy scripts/site $(wildcard scripts/ci_*.py) deploy/smoke
	MYPYPATH=deploy/server $(BIN)/mypy deploy/server
	$(BIN)/lint-imports
	$(BIN)/shellcheck $(SHELL_SCRIPTS)
	DENO_NO_UPDATE_CHECK=1 $(BIN)/deno lint --ignore=$(SHARING_NAMES) src tests
	DENO_NO_UPDATE_CHECK=1 $(BIN)/deno lint $(TYPESCRIPT)
	$(FORMAT_TYPESCRIPT) --check
	$(NPM) run --silent check
	$(BUILD_SITE)
	DENO_NO_UPDATE_CHECK=1 $(BIN)/deno run --no-config --allow-read=site scripts/site/questions.js

format: set-up-for-tests
	$(BIN)/ruff format
	$(BIN)/ruff check --fix
	$(FORMAT_TYPESCRIPT)

docs: set-up-for-docs mermaid
	@$(BUILD_SITE)
	@echo "To read the manual, run \`python3 -m http.server -b 127.0.0.1 -d site 8080\` and open http://127.0.0.1:8080"

reference: set-up-for-tests
	@PYTHONPATH=tests $(BIN)/python -m docs.generate

dist: set-up
	@scripts/dist.sh

# Variables

ARGS ?=
# Other versions of the servers for the tests, from scripts/server-sets.txt: make test SERVERS=oldest
SERVERS :=
BIN := .venv/bin
READY := .venv/.set-up
# The same with the tools for checks and tests.
READY_TO_TEST := .venv/.set-up-for-tests
# Only the tools for the website.
READY_FOR_DOCS := .venv/.set-up-for-docs
# Repeats the set-up if the clone has moved, or if PYTHON names another Python.
IF_UNFIT := $(shell PYTHON="$(PYTHON)" scripts/venv-fits.sh .venv || echo unfit)
MERMAID := scripts/site/node_modules/.package-lock.json
TYPESCRIPT := clients/typescript
TYPESCRIPT_TOOLS := $(TYPESCRIPT)/node_modules/.package-lock.json
# The build writes this file last.
TYPESCRIPT_BUILT := $(TYPESCRIPT)/dist/cjs/package.json
NPM := cd $(TYPESCRIPT) && ../../scripts/npm.sh --no-update-notifier
FORMAT_TYPESCRIPT := DENO_NO_UPDATE_CHECK=1 $(BIN)/deno fmt --line-width 120 $(TYPESCRIPT)/*.js $(TYPESCRIPT)/src $(TYPESCRIPT)/test
# The variable hides a notice about MkDocs 2, which we do not use.
BUILD_SITE := NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build
CORES := $(shell getconf _NPROCESSORS_ONLN)
# tests/conftest.py fits the number of processes to the selection. These limits are for tests that wait less.
PROCESSES := $(shell echo $$((2 * $(CORES))))
# Long ones put the system under load.
PROCESSES_UNDER_LOAD := $(shell echo $$(($(CORES) + 1)))
PYTEST_OPTIONS := --numprocesses=auto --dist loadfile --no-loadscope-reorder
WITH_SERVERS = $(if $(SERVERS),scripts/with-servers.sh $(SERVERS))
# A set has no older pg_dump, and a running Redis 6.2 does not change the port that it announces.
NOT_ON_shipped := tests/cli/test_backup.py::test_old_programs_are_refused
NOT_ON_oldest := $(NOT_ON_shipped) tests/kit/test_resets.py::test_reset_connections_to_a_cluster
PYTEST = $(WITH_SERVERS) $(BIN)/pytest $(PYTEST_OPTIONS) $(addprefix --deselect=,$(NOT_ON_$(SERVERS)))
QUICK := not process and not long
# If ARGS names tests, `make test` and `make test-expensive` both run all of those. Begin such a path with `tests`,
# and join an option to its path with `=`.
UNLESS_NAMED = $(if $(filter tests%,$(ARGS)),,$(1))
# The tests that depend on a server's version: plans, migrations, the ledger, brokers, backups, the doctor and a proof.
VERSION_TESTS = tests/test_server_versions.py \
	$(sort $(shell find tests -name 'test_*plans*.py' -o -name test_growth.py)) \
	tests/gateway/upkeep/retention/test_large_weeks.py::test_week_is_not_read \
	tests/gateway/notifications/callbacks/test_leases.py \
	tests/cli/test_migrate.py tests/cli/test_database_setup.py \
	tests/kit/postgres/test_database.py tests/kit/postgres/test_indexes.py \
	tests/delivery/ledger tests/kit/redis tests/broker \
	tests/cli/test_backup.py tests/cli/test_doctor.py tests/kit/diagnosis \
	'tests/cli/test_prove.py::test_proof_of_a_broadcast[RabbitMQ]'
SYSTEM_PACKAGES := rabbitmq-server chromium chromium-headless-shell prometheus prometheus-alertmanager pgbouncer \
	nginx-light curl git systemd gcc libc6-dev
LONG_PACKAGES := $(SYSTEM_PACKAGES) buildah mmdebstrap openssh-server \
	msmtp php-cli libphp-phpmailer node-nodemailer \
	mutt libsasl2-modules git-email libauthen-sasl-perl libmailtools-perl kannel spamassassin npm \
	firefox-esr webkit2gtk-driver xvfb
SHELL_SCRIPTS := .ci/run $(filter-out %.env %.conf %.yaml,$(wildcard deploy/compose/*)) deploy/server/deploy \
	$(wildcard deploy/image/*.sh deploy/systemd/*/*.sh scripts/*.sh tests/*/*/*.sh)
# These scripts define names for other scripts, which the linter takes for unused.
SHARING_NAMES := src/tidings/console/layout/inplace.js,src/tidings/console/layout/preview.js

# With this variable, each of the many processes compiles every module again, which takes more than a second.
unexport PYTHONDONTWRITEBYTECODE

# Set-up. Each step leaves a file, and runs again if that file is older than its inputs.

.PHONY: set-up set-up-for-tests set-up-for-docs typescript mermaid unfit
set-up: $(READY)
set-up-for-tests: $(READY_TO_TEST)
set-up-for-docs: $(READY_FOR_DOCS)
typescript: $(TYPESCRIPT_BUILT)
mermaid: $(MERMAID)

# `make up` keeps the tools that `make test` has installed.
$(READY): uv.lock pyproject.toml clients/python/version.py $(IF_UNFIT)
	@scripts/setup.sh --no-dev --group up --inexact
	@touch $@

$(READY_TO_TEST): uv.lock pyproject.toml clients/python/version.py $(IF_UNFIT)
	@scripts/setup.sh
	@touch $(READY) $(READY_FOR_DOCS) $@

$(READY_FOR_DOCS): uv.lock pyproject.toml $(IF_UNFIT)
	@scripts/setup.sh --only-group docs --inexact
	@touch $@

$(MERMAID): scripts/site/package-lock.json | $(READY_FOR_DOCS)
	@cd scripts/site && ../npm.sh --no-update-notifier ci --ignore-scripts --no-audit --no-fund --loglevel error

$(TYPESCRIPT_TOOLS): $(TYPESCRIPT)/package-lock.json | $(READY_TO_TEST)
	@echo "setup: installing packages into $(TYPESCRIPT)/node_modules" >&2
	@$(NPM) ci --ignore-scripts --no-audit --no-fund --loglevel error

$(TYPESCRIPT_BUILT): $(TYPESCRIPT_TOOLS) docs/openapi.json $(TYPESCRIPT)/build.js $(wildcard $(TYPESCRIPT)/src/*)
	@$(NPM) run --silent build
