# `make help` shows the comments that begin with ##. The rules that install are at the end.
PYTHON ?= python3
GIVEN_VENV := $(VENV)
VENV := .venv
# With a slash at its end, a symbolic link would pass for the folder behind it.
override VENV := $(patsubst %/,%,$(VENV))
ifneq ($(words $(VENV)),1)
$(error VENV must name one folder, without spaces)
endif
RUN := $(VENV)/bin/python
# The stamps: empty files, each dated when pip has last installed some packages without an error.
INSTALLED := $(VENV)/lib/installed

# Most targets start the same scripts hundreds of times: let Python keep them compiled.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: venv demo ring cluster watch browser wine test test-quick test-real test-changed test-slow test-release test-install test-all test-bare test-lossy test-mac test-windows copies lint sim sim-chord sim-picture mutants soak bench bench-grader bench-peers zoo pictures clean help

# In a terminal, `. .venv/bin/activate` then gives the packages and `labs`.
## Install all packages into .venv; plain `make` does this
venv: $(INSTALLED)-requirements-dev.txt
	@$(IS_CONDA) || (. $(VENV)/bin/activate && test "$$VIRTUAL_ENV" -ef $(VENV)) || \
		$(call fail,$(VENV) was moved or copied from another place. $(START_AFRESH))
	@test "$$($(VENV)/bin/labs --version 2>/dev/null)" = "$$($(RUN) -m labtools --version)" || \
		{ echo "Installing the labs command ..."; $(PIP_INSTALL) --no-deps --editable .; }
	@$(VENV)/bin/labs --version >/dev/null || $(call fail,See docs/installing.md if labs does not start.)
	@test "$$($(RUN) -I -c 'import labtools; print(labtools.__path__[0])')" -ef labtools || \
		echo "labs runs another copy and sees no edits here. To change that: $(RUN) -m pip install --editable ."

## Show each lab at work
demo: $(INSTALLED)-demo
	$(RUN) -m labtools demo

## Start lab 5 (N=6 M=5), lab 6 (N=3), or both with pages
ring cluster watch: venv
	@$(RUN) -m labtools $@$(if $(N), -n $(N))$(if $(M), -m $(M))

## Each lab's assignment on its real scripts, as plain `pytest`
test: venv
	$(RUN) -m pytest

# One for each processor. More would starve the labs' timers.
WORKERS := -n logical --maxprocesses 8 --dist worksteal
## All tests that start no process
test-quick: venv $(INSTALLED)-for-semester
	$(RUN) -m pytest tests -m "not slow" $(WORKERS)

## One real run of each command, sandbox, page and stored format
test-real: venv
	$(RUN) -m pytest @tests/real_tests.txt -m slow

SINCE := HEAD
## The slow tests of the folders that have changed: SINCE=main
test-changed: venv $(INSTALLED)-for-semester
	$(RUN) -m tests.changed $(SINCE) $(WORKERS)

FOLDERS := tests
## All slow tests, or those in FOLDERS=tests/lab05
test-slow: venv $(INSTALLED)-for-semester
	$(RUN) -m pytest $(FOLDERS) -m slow $(WORKERS)

PARTS :=
## All that .ci/run leaves out, or PARTS="labs grading"
test-release:
	@bash .ci/run release $(PARTS)

FROM ?= wheel
## Build the package and try it: FROM="wheel sdist git"
test-install: venv
	bash .ci/install $(RUN) $(FROM)

## The whole suite
test-all: venv $(INSTALLED)-for-semester
	$(RUN) -m pytest tests -m "slow or not slow" $(WORKERS)

# A new environment each time, with pytest and the labs' packages. The whole suite must load there.
# The constraints are not requirements.txt, because pip would install all that its `-r` line names.
LAB_PACKAGES := pyzmq grpcio grpcio-tools protobuf
## The tests of a commit that need only pytest and the labs' packages
test-bare:
	$(PYTHON) -m venv --clear .venv-bare
	.venv-bare/bin/python -m pip install --quiet --disable-pip-version-check --no-compile \
		$(WHEELS_ONLY) --constraint labtools/requirements.txt $(LAB_PACKAGES) pytest
	.venv-bare/bin/python -m pytest -q tests -W error::pytest.PytestWarning

LOSS ?= 2
LOSSY ?= tests/lab01 tests/lab05 tests/lab06
OWN_NETWORK := unshare --net $(if $(filter-out 0,$(shell id -u)),--map-root-user)
## Labs 1, 5 and 6 with LOSS=2 % of packets lost (Linux)
test-lossy: venv
	$(OWN_NETWORK) $(RUN) -m tests.support.namespaces $(LOSS) $(RUN) -m pytest $(LOSSY) -m slow $(WORKERS)

MAC_LABS ?= 1 2 3 4 5 6 6b 6c
ON_A_MAC := $(RUN) -m tests.mac
PRINT_PLAIN_FOLDER := $(RUN) -c 'import sys, labtools.catalog; print(labtools.catalog.plain_folder(sys.argv[1]))'
## The tests of a commit, and each lab's checks, on an imitated Mac (Linux)
test-mac: venv
	$(ON_A_MAC) -m pytest -q -p no:cacheprovider tests
	for lab in $(MAC_LABS); do $(ON_A_MAC) -m labtools check $$lab "$$($(PRINT_PLAIN_FOLDER) $$lab)" || exit; done

SEEDS ?= 10000
SERVER_SEEDS ?= 1000
## Simulate lab 6 in virtual time: SEEDS=100 SERVER_SEEDS=10
sim: venv
	$(RUN) -m tests.lab06.sim_core $(SEEDS)
	$(RUN) -m tests.lab06.sim_servers $(SERVER_SEEDS)
	$(RUN) -m tests.lab06.sim_servers.restarts $(SERVER_SEEDS)

# SEED=elections and SEED=log draw a sequence of events that breaks lab 6's rules, if there is one.
SEED ?= 0
## Draw one simulated run: SEED=7, or LAB=5 SCENARIO=storm
sim-picture: venv
	$(RUN) -m tests.sim_picture $(or $(LAB),6) $(SEED)$(if $(SCENARIO), --only "$(SCENARIO)")

CHORD_SEEDS ?= 100
## Simulate each scenario of lab 5: CHORD_SEEDS=100
sim-chord: venv
	$(RUN) -m tests.lab05.sim $(CHORD_SEEDS)

SAMPLE ?= 100
MUTANTS = --sample $(SAMPLE) --seed $(SEED)$(if $(ONLY), --only "$(ONLY)")
## Random faults that tests must find: LAB=1 SAMPLE=100 SEED=0
mutants: venv $(INSTALLED)-for-mutants
	$(RUN) -m tests.mutants $(word $(or $(LAB),1),udp tcp zeromq grpc_service chord raft) $(MUTANTS)

## The same for udp, tcp, zeromq, grpc_service, chord or raft
mutants-%: venv $(INSTALLED)-for-mutants
	$(RUN) -m tests.mutants $* $(MUTANTS)

SCALE ?= 1
## Hours of stress: ATTACKS="lab05 lab06.chaos" SCALE=0.1
soak: venv
	$(RUN) -m tests.soak $(ATTACKS) --scale $(SCALE)

## Measure the labs, into bench-results/: BENCH="1 3"
bench: venv _bench-packages
	$(RUN) -m tests.benchmarks $(BENCH)

## Measure only the grader: BENCH=class CLASS=6
bench-grader: venv
	$(RUN) -m tests.benchmarks grader --only "$(BENCH)"

SUDO := $(if $(filter-out 0,$(shell id -u)),sudo)
define apt_install
@command -v apt-get >/dev/null || { echo "There is no apt-get here; install yourself: $(1)" >&2; exit 1; }
$(SUDO) apt-get update --quiet
$(SUDO) apt-get install --yes --no-install-recommends $(1)
endef

DEBIAN_PEERS := tftpd-hpa atftp curl etcd-server
## Install the programs to compare with that are not on PyPI
bench-peers: venv _bench-packages
	$(call apt_install,$(DEBIAN_PEERS))

## Install the browser for the tests of the pages
browser:
	$(call apt_install,chromium chromium-driver)

## Install Wine for test-windows
wine:
	$(call apt_install,wine wine64)

JOBS ?=
## Test the grader with right and wrong programs: ZOO="1 6"
zoo: venv
	$(RUN) -m tests.checks.zoo $(ZOO)$(if $(JOBS), --jobs $(JOBS))

## Draw the pictures of the docs; needs the browser
pictures: venv
	$(RUN) -m tests.pictures

## Refresh the files that several labs share
copies: venv
	$(RUN) -m tests.copies

## Labs and tools with Windows Python under Wine (Debian)
test-windows: venv
	$(RUN) -m tests.windows

# Each folder of scripts is a program of its own for mypy, since their modules have the same names.
TYPED = $(filter-out $(shell grep -v '^[^a-z]' .ci/mypy-exempt.txt),$(shell find lab0* labtools -name '*.py' ! -name '*_pb2*'))
define mypy
$(if $(1),$(RUN) -m mypy $(MYPY_OPTIONS) $(sort $(1)))

endef
# mypy judges for this system and this Python, unless told: MYPY_OPTIONS="--platform darwin".
## Check the code's style, imports and types
lint: venv
	$(RUN) -m ruff check .
	$(RUN) -m ruff format --check .
	$(VENV)/bin/lint-imports --no-cache --no-logo
	$(RUN) -m pytest -q tests/all_labs/test_imports.py
	@$(call mypy,$(filter-out lab0% labtools/course/examples/%,$(TYPED)))
	@$(foreach folder,$(wildcard lab0*),$(call mypy,$(filter-out $(folder)/plain%,$(filter $(folder)/%,$(TYPED)))))
	@$(foreach folder,$(wildcard lab0*/plain* labtools/course/examples/*),$(call mypy,$(filter $(folder)/%,$(TYPED))))

# What venv, uv and pip put at the top of an environment.
OF_AN_ENVIRONMENT := bin include lib lib64 share etc man Scripts Include Lib .gitignore .lock CACHEDIR.TAG
LIST_OTHER_FILES = $(LIST_FILES) | grep -vxF $(addprefix -e ,pyvenv.cfg $(OF_AN_ENVIRONMENT))
# pyvenv.cfg goes last, so that an interrupted run can go on. A mount point stays, empty.
## Delete .venv, if it is a virtual environment
clean:
	$(if $(filter-out $(VENV),$(GIVEN_VENV:/=)),$(error Your shell sets VENV, which make ignores. Say what to delete: make clean VENV=FOLDER))
	@$(IS_EMPTY) || $(IS_VENV) || $(call fail,Nothing is deleted: $(VENV) is no virtual environment.)
	@if test -L $(VENV); then \
		rm $(VENV) && echo "Deleted the link $(VENV)"; \
	elif $(IS_VENV); then \
		others=$$($(LIST_OTHER_FILES)); \
		test -z "$$others" || $(call fail,Nothing is deleted. First move these out of $(VENV): $$(echo $$others)); \
		rm -rf $(addprefix $(VENV)/,$(OF_AN_ENVIRONMENT) .DS_Store) && rm $(VENV)/pyvenv.cfg || exit; \
		rmdir $(VENV) 2>/dev/null; \
		echo "Deleted $(VENV)"; \
	fi

help:
	@awk -F: 'text { printf "%-18s  %s\n", $$1, text; text = "" } /^## / { text = substr($$0, 4) }' $(MAKEFILE_LIST)

# The message must have no comma, which would end the argument.
fail = { echo "$(1)" >&2; exit 1; }
START_AFRESH := To replace it (this needs a network and drops the packages that you have added): \
	make clean venv$(if $(filter-out .venv,$(VENV)), VENV=$(VENV))

# The system puts these two into a folder that the user takes for empty.
LIST_FILES := ls -A $(VENV)/ 2>/dev/null | grep -vxF -e .DS_Store -e lost+found
IS_EMPTY := test -z "$$($(LIST_FILES))"
IS_VENV := test -f $(VENV)/pyvenv.cfg
IS_CONDA := test -d $(VENV)/conda-meta
REQUIRE_PYTHON := command -v $(firstword $(PYTHON)) >/dev/null || \
	$(call fail,There is no $(PYTHON): install Python or name it as in make PYTHON=python3.15)
IS_NEW_ENOUGH := -c 'import sys; sys.exit(sys.version_info < (3, 15))'
PRINT_VERSION := -c 'import sys; print("%d.%d" % sys.version_info[:2] + sys.abiflags)'
PRINT_REAL_PATH := -c 'import os, sys; print(os.path.realpath(sys.argv[1]))'

.PHONY: _environment _bench-packages
# Two runs of pip must not write to the environment at once.
.NOTPARALLEL:

# venv refuses a symbolic link, so it gets the real path. pip comes later: that takes seconds, and a
# Ctrl-C in these would leave no `activate`.
_environment:
	@if $(IS_EMPTY); then \
		$(REQUIRE_PYTHON); \
		$(PYTHON) $(IS_NEW_ENOUGH) || \
			$(call fail,Needs Python 3.15 or later but has $$($(PYTHON) --version 2>&1): make PYTHON=python3.15); \
		echo "Making $(VENV) ..."; \
		$(PYTHON) -m venv --without-pip "$$($(PYTHON) $(PRINT_REAL_PATH) $(VENV))"; \
	fi
	@$(IS_VENV) || $(IS_CONDA) || \
		$(call fail,$(VENV) has files but is no virtual environment. Name a new folder with VENV=FOLDER.)
	@$(RUN) $(IS_NEW_ENOUGH) || $(call fail,$(VENV) has no working Python 3.15 or later. $(START_AFRESH))
ifneq ($(origin PYTHON),file)
	@$(REQUIRE_PYTHON)
	@wanted=$$($(PYTHON) $(PRINT_VERSION)) && found=$$($(RUN) $(PRINT_VERSION)) || exit; \
	test $$found = $$wanted || \
		$(call fail,$(VENV) has Python $$found but PYTHON names $$wanted. Add VENV=.venv-$$wanted to have both. $(START_AFRESH) PYTHON=$(PYTHON))
endif

WHEELS_ONLY := $(if $(COMPILE),,--only-binary grpcio --only-binary grpcio-tools)
# -I, because a package on PYTHONPATH would seem to be installed.
PIP_INSTALL := PIP_USER=0 $(RUN) -I -m pip install --quiet --disable-pip-version-check $(WHEELS_ONLY)

# Only what the demo needs, so that it starts soon. The file is not given as a constraint, because
# pip would then report a missing network as a conflict of versions.
$(INSTALLED)-demo: labtools/requirements.txt | _environment
	@echo "Installing what the demo needs ..."
	@$(RUN) -I -m pip --version >/dev/null 2>&1 || $(RUN) -I -m ensurepip --default-pip >/dev/null || \
		$(call fail,$(VENV) cannot get pip. On Debian and Ubuntu: apt install python3-venv)
	@$(PIP_INSTALL) $$(grep $(addprefix -e ^,$(LAB_PACKAGES) psutil) $<) || \
		$(call fail,If the network works but pip finds no grpcio: choose another Python or compile it with make COMPILE=yes.)
	@$(RUN) -I -c 'import zmq, grpc, grpc_tools.protoc, psutil' || \
		$(call fail,$(VENV) lacks a package. Does a setting of yours for pip name another target?)
	-@touch $@

# Compiling would take most of the time, and few of these modules are ever imported.
$(INSTALLED)-requirements-dev.txt: requirements-dev.txt requirements.txt labtools/semester/similarity/requirements.txt $(INSTALLED)-demo
	@echo "Installing the packages of $< ..."
	@$(PIP_INSTALL) --no-compile --requirement $<
	-@touch $@

$(INSTALLED)-for-%: tests/%/requirements.txt
	@echo "Installing the packages of $< ..."
	@$(PIP_INSTALL) --requirement $<
	-@touch $@

# One by one: a package that this Python cannot install must not stop the others.
_bench-packages:
	-@grep -v '^#' tests/benchmarks/requirements.txt | xargs -n 1 env $(PIP_INSTALL)
