# Every target first makes .venv, or installs what it lacks: see make_venv.py.
# `make help` shows the comments that begin with ##.
PYTHON ?= python3
GIVEN_VENV := $(VENV)
VENV := .venv
REQUIREMENTS := requirements-dev.txt
RUN := $(VENV)/bin/python
ADD = $(RUN) make_venv.py $(VENV)$(if $(COMPILE), --compile) --add

# Most targets start the same scripts hundreds of times: let Python keep them compiled.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: venv demo ring cluster watch browser wine test test-ci test-release test-slow test-install test-all test-short test-bare test-lossy test-mac test-mac-all test-windows copies lint sim sim-chord sim-picture mutants soak bench bench-grader bench-peers zoo pictures clean help

# In a terminal, `. .venv/bin/activate` then gives the packages and `labs`.
## Install all packages into .venv; plain `make` does this
venv: $(VENV)/ready

## Show each lab at work
demo: $(VENV)/demo
	$(RUN) -m labtools demo

## Start lab 5 (N=6 M=5), lab 6 (N=3), or both with pages
ring cluster watch: $(VENV)/ready
	@$(RUN) -m labtools $@$(if $(N), -n $(N))$(if $(M), -m $(M))

## The labs and one run of each command, as plain `pytest`
test: $(VENV)/ready
	$(RUN) -m pytest

# Many of these tests only wait, so more run at once than in test-slow. But that load starves the
# timers of Raft, and the grader then takes several times as long for all checks of a lab. So these
# run first, one by one. That also compiles the test files once, and not in each worker.
## The tests that .ci/run adds to `make test` for every commit
test-ci: $(VENV)/dask
	$(RUN) -m pytest -m "slow and ci and alone" -n 0
	$(RUN) -m pytest -m "((further and not slow) or (slow and ci)) and not alone" -n 6

PARTS :=
## All that .ci/run leaves out, or PARTS="labs grading"
test-release:
	@bash .ci/run release $(PARTS)

# Many of these tests compute, so six at once would starve the labs' timers.
MARKS := slow
FOLDERS :=
## All slow tests, or those in FOLDERS=tests/lab05
test-slow: $(VENV)/dask
	$(RUN) -m pytest -m "$(MARKS)" -n 3 $(FOLDERS)

$(VENV)/dask: $(VENV)/ready
	@$(ADD) tests/grading/requirements.txt

FROM ?= wheel
## Build the package and try it: FROM="wheel sdist git"
test-install: $(VENV)/ready
	bash .ci/install $(RUN) $(FROM)

## The whole suite
test-all: $(VENV)/dask
	$(RUN) -m pytest -m "slow or not slow" -n 3

CORES := tests/lab0*/test_core.py \
	$(addprefix tests/lab01/test_,messages.py fuzz.py sessions.py) \
	$(addprefix tests/lab05/test_,registry.py registry_restarts.py place.py rules.py node.py) \
	$(addprefix tests/lab06/test_,replication.py storage.py) \
	tests/all_labs/test_folders.py::test_a_copy_of_the_folder_elsewhere_runs_from_anywhere
# A short suite for each further version of Python.
SHORT := $(CORES) \
	tests/lab01/test_assignment.py::test_a_file_survives_a_network_that_loses_doubles_and_reorders \
	tests/lab02/test_assignment.py::test_the_client_prints_every_answer_in_the_order_of_its_list \
	tests/lab03/test_assignment.py::test_a_command_from_the_terminal_is_answered \
	tests/lab04/test_assignment.py::test_the_client_runs_commands_until_exit \
	tests/lab05/test_assignment.py \
	tests/lab06/test_assignment.py::test_every_server_names_the_same_leader_to_a_client
## The core and one script of each lab
test-short: $(VENV)/ready
	$(RUN) -m pytest -q $(SHORT)

# A new environment each time, with pytest and the labs' packages. The whole suite must load there.
# The constraints are not requirements.txt, because pip would install all that its `-r` line names.
BARE ?= $(CORES)
LAB_PACKAGES := pyzmq grpcio grpcio-tools protobuf
## The cores, or BARE=tests, with only five packages
test-bare:
	$(PYTHON) -m venv --clear .venv-bare
	.venv-bare/bin/python -m pip install --quiet --disable-pip-version-check --no-compile \
		$(if $(COMPILE),,--only-binary grpcio --only-binary grpcio-tools) --constraint labtools/requirements.txt $(LAB_PACKAGES) pytest
	.venv-bare/bin/python -m pytest -qq --collect-only -m "slow or not slow" -W error::pytest.PytestWarning
	.venv-bare/bin/python -m pytest -q $(BARE)

LOSS ?= 2
LOSSY ?= tests/lab01 tests/lab05 tests/lab06
OWN_NETWORK := unshare --net $(if $(filter-out 0,$(shell id -u)),--map-root-user)
## Labs 1, 5 and 6 with LOSS=2 % of packets lost (Linux)
test-lossy: $(VENV)/ready
	$(OWN_NETWORK) $(RUN) -m tests.support.namespaces $(LOSS) $(RUN) -m pytest $(LOSSY)

# One run of each command, and tests that need addresses, /proc or stubs.
MAC_TESTS ?= tests/commands tests/grading/test_scene.py \
	tests/all_labs/test_addresses.py tests/all_labs/test_stubs.py
MAC_LABS ?= 2
ON_A_MAC := $(RUN) -m tests.mac
PRINT_PLAIN_FOLDER := $(RUN) -c 'import sys, labtools.catalog; print(labtools.catalog.plain_folder(sys.argv[1]))'
## A short suite and lab 2's checks on an imitated Mac (Linux)
test-mac: $(VENV)/ready
	$(ON_A_MAC) -m pytest -q -m "not slow" -p no:cacheprovider $(MAC_TESTS)
	for lab in $(MAC_LABS); do $(ON_A_MAC) -m labtools check $$lab "$$($(PRINT_PLAIN_FOLDER) $$lab)" || exit; done

## The same with all but the slow tests, and every lab's checks
test-mac-all:
	@$(MAKE) --no-print-directory test-mac MAC_TESTS=tests MAC_LABS="1 2 3 4 5 6 6b 6c"

SEEDS ?= 10000
SERVER_SEEDS ?= 1000
## Simulate lab 6 in virtual time: SEEDS=100 SERVER_SEEDS=10
sim: $(VENV)/ready
	$(RUN) -m tests.lab06.sim_core $(SEEDS)
	$(RUN) -m tests.lab06.sim_servers $(SERVER_SEEDS)

# SEED=elections and SEED=log draw a sequence of events that breaks lab 6's rules, if there is one.
SEED ?= 0
## Draw one simulated run: SEED=7, or LAB=5 SCENARIO=storm
sim-picture: $(VENV)/ready
	$(RUN) -m tests.sim_picture $(or $(LAB),6) $(SEED)$(if $(SCENARIO), --only "$(SCENARIO)")

CHORD_SEEDS ?= 100
## Simulate each scenario of lab 5: CHORD_SEEDS=100
sim-chord: $(VENV)/ready
	$(RUN) -m tests.lab05.sim $(CHORD_SEEDS)

SAMPLE ?= 100
MUTANTS = --sample $(SAMPLE) --seed $(SEED)$(if $(ONLY), --only "$(ONLY)")
## Random faults that tests must find: LAB=1 SAMPLE=100 SEED=0
mutants: $(VENV)/mutants
	$(RUN) -m tests.mutants $(word $(or $(LAB),1),udp tcp zeromq grpc_service chord raft) $(MUTANTS)

## The same for udp, tcp, zeromq, grpc_service, chord or raft
mutants-%: $(VENV)/mutants
	$(RUN) -m tests.mutants $* $(MUTANTS)

$(VENV)/mutants: $(VENV)/ready
	@$(ADD) tests/mutants/requirements.txt

SCALE ?= 1
## Hours of stress: ATTACKS="lab05 lab06.chaos" SCALE=0.1
soak: $(VENV)/ready
	$(RUN) -m tests.soak $(ATTACKS) --scale $(SCALE)

## Measure the labs, into bench-results/: BENCH="1 3"
bench: $(VENV)/bench
	$(RUN) -m tests.benchmarks $(BENCH)

## Measure only the grader: BENCH=class CLASS=6
bench-grader: $(VENV)/ready
	$(RUN) -m tests.benchmarks grader --only "$(BENCH)"

SUDO := $(if $(filter-out 0,$(shell id -u)),sudo)
define apt_install
@command -v apt-get >/dev/null || { echo "There is no apt-get here; install yourself: $(1)" >&2; exit 1; }
$(SUDO) apt-get update --quiet
$(SUDO) apt-get install --yes --no-install-recommends $(1)
endef

DEBIAN_PEERS := tftpd-hpa atftp curl etcd-server
## Install the programs to compare with that are not on PyPI
bench-peers: $(VENV)/bench
	$(call apt_install,$(DEBIAN_PEERS))

## Install the browser for the tests of the pages
browser:
	$(call apt_install,chromium chromium-driver)

## Install Wine for test-windows
wine:
	$(call apt_install,wine wine64)

JOBS ?=
## Test the grader with right and wrong programs: ZOO="1 6"
zoo: $(VENV)/ready
	$(RUN) -m tests.grading.zoo $(ZOO)$(if $(JOBS), --jobs $(JOBS))

## Draw the pictures of the docs; needs the browser
pictures: $(VENV)/ready
	$(RUN) -m tests.pictures

## Refresh the files that several labs share
copies: $(VENV)/ready
	$(RUN) -m tests.copies

## Labs and tools with Windows Python under Wine (Debian)
test-windows: $(VENV)/ready
	$(RUN) -m tests.windows

# Each folder of scripts is a program of its own for mypy, since their modules have the same names.
TYPED = $(filter-out $(shell grep -v '^[^a-z]' .ci/mypy-exempt.txt),$(shell find lab0* labtools -name '*.py' ! -name '*_pb2*'))
define mypy
$(if $(1),$(RUN) -m mypy $(MYPY_OPTIONS) $(sort $(1)))

endef
# mypy judges for this system and this Python, unless told: MYPY_OPTIONS="--platform darwin".
## Check the code with ruff, import-linter and mypy
lint: $(VENV)/ready
	$(RUN) -m ruff check .
	$(RUN) -m ruff format --check .
	$(VENV)/bin/lint-imports --no-cache --no-logo
	@$(call mypy,make_venv.py $(wildcard venv_scripts/*.py) $(filter-out lab0% labtools/course/examples/%,$(TYPED)))
	@$(foreach folder,$(wildcard lab0*),$(call mypy,$(filter-out $(folder)/plain%,$(filter $(folder)/%,$(TYPED)))))
	@$(foreach folder,$(wildcard lab0*/plain* labtools/course/examples/*),$(call mypy,$(filter $(folder)/%,$(TYPED))))

## Delete .venv, if it is a virtual environment
clean:
	$(if $(filter-out $(VENV),$(GIVEN_VENV)),$(error Your shell sets VENV, which make ignores. Say what to delete: make clean VENV=FOLDER))
	@$(PYTHON) make_venv.py $(VENV) --clean

help:
	@awk -F: 'text { printf "%-18s  %s\n", $$1, text; text = "" } /^## / { text = substr($$0, 4) }' $(MAKEFILE_LIST)

IS_NEW_ENOUGH := -c 'import sys; sys.exit(sys.version_info < (3, 10))'
# Unless PYTHON is given, a .venv whose Python still starts keeps that Python.
BASE := $(PYTHON)
ifeq ($(origin PYTHON),file)
BASE = $(shell $(RUN) $(IS_NEW_ENOUGH) >/dev/null 2>&1 && echo $(RUN) || echo $(PYTHON))
endif

define make_venv
@command -v $(firstword $(BASE)) >/dev/null || { echo "There is no $(BASE): install Python, or name it as in make PYTHON=python3.12" >&2; exit 1; }
@$(BASE) $(IS_NEW_ENOUGH) || \
	{ echo "Needs Python 3.10 or later, not $$($(BASE) --version 2>&1): make PYTHON=python3.12" >&2; exit 1; }
@$(BASE) make_venv.py $(VENV) $(1)$(if $(COMPILE), --compile)
endef

# Other tools change .venv too, so no stamp's date could say what it has: the script looks each time.
.PHONY: $(addprefix $(VENV)/,demo ready dask mutants bench)
# Two runs of pip must not write to it at once.
.NOTPARALLEL:

$(VENV)/demo:
	$(call make_venv)

$(VENV)/ready:
	$(call make_venv,$(REQUIREMENTS))

# One by one: a package that this Python cannot install must not stop the others.
$(VENV)/bench: $(VENV)/ready
	-@grep -v '^#' tests/benchmarks/requirements.txt | xargs -n 1 $(ADD)
