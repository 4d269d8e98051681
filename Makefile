# Every target first makes .venv, if it is missing, or older than the requirements, or of another Python.
PYTHON ?= python3
VENV := .venv
REQUIREMENTS := requirements-dev.txt
RUN := $(VENV)/bin/python
INSTALL := $(RUN) -m pip install --quiet --disable-pip-version-check

# Most targets start the same scripts hundreds of times: let Python keep them compiled.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: venv demo ring cluster watch browser test test-ci test-release test-slow test-install test-all test-short test-lossy test-windows copies lint sim sim-chord sim-picture mutants soak bench bench-grader bench-peers grade zoo pictures clean

# Install all packages. In a terminal, `. .venv/bin/activate` then gives them and `labs`.
venv: $(VENV)/ready

demo: $(VENV)/demo
	$(RUN) -m labtools demo

# Start lab 5's ring, lab 6's cluster, or both with live pages, until Ctrl-C:
# make ring N=6 M=5, make cluster N=3, make watch
ring cluster watch: $(VENV)/ready
	@$(RUN) -m labtools $@$(if $(N), -n $(N))$(if $(M), -m $(M))

# All but the slow tests, as plain `pytest` does.
test: $(VENV)/ready
	$(RUN) -m pytest

# The slow tests that .ci/run runs for every commit.
test-ci: $(VENV)/ready
	$(RUN) -m pytest -m "slow and ci" -n 3

# Before a release: all tests that .ci/run leaves out.
test-release:
	@bash .ci/run release

# What `make test` leaves out. Many of these compute, so six at once would starve the labs' timers.
MARKS := slow
test-slow: $(VENV)/dask
	$(RUN) -m pytest -m "$(MARKS)" -n 3

$(VENV)/dask: $(VENV)/ready tests/grading/requirements.txt
	$(INSTALL) -r tests/grading/requirements.txt
	touch $@

# Build the package, and try it in a new environment: make test-install FROM="wheel sdist git"
FROM ?= wheel
test-install: $(VENV)/ready
	bash .ci/install $(RUN) $(FROM)

# The whole suite, with as few workers as test-slow.
test-all: $(VENV)/dask
	$(RUN) -m pytest -m "slow or not slow" -n 3

# The cores and one script of each lab: a short suite for each further version of Python.
SHORT := tests/lab0*/test_core.py \
	$(addprefix tests/lab01/test_,messages.py sessions.py) \
	$(addprefix tests/lab05/test_,registry.py registry_restarts.py place.py rules.py node.py) \
	$(addprefix tests/lab06/test_,replication.py storage.py) \
	tests/all_labs/test_folders.py::test_a_copy_of_the_folder_elsewhere_runs_from_anywhere \
	tests/lab01/test_assignment.py::test_a_file_survives_a_network_that_loses_doubles_and_reorders \
	tests/lab02/test_assignment.py::test_the_client_prints_every_answer_in_the_order_of_its_list \
	tests/lab03/test_assignment.py::test_a_command_from_the_terminal_is_answered \
	tests/lab04/test_assignment.py::test_the_client_runs_commands_until_exit \
	tests/lab05/test_assignment.py \
	tests/lab06/test_assignment.py::test_every_server_names_the_same_leader_to_a_client
test-short: $(VENV)/ready
	$(RUN) -m pytest -q $(SHORT)

# The labs with timers of their own, while loopback loses LOSS % of all packets (Linux).
LOSS ?= 2
LOSSY ?= tests/lab01 tests/lab05 tests/lab06
OWN_NETWORK := unshare --net $(if $(filter-out 0,$(shell id -u)),--map-root-user)
test-lossy: $(VENV)/ready
	$(OWN_NETWORK) $(RUN) -m tests.support.namespaces $(LOSS) $(RUN) -m pytest $(LOSSY)

# Simulate lab 6 in virtual time: its core, then whole servers. A failure names its seed.
SEEDS ?= 10000
SERVER_SEEDS ?= 1000
sim: $(VENV)/ready
	$(RUN) -m tests.lab06.sim_core $(SEEDS)
	$(RUN) -m tests.lab06.sim_servers $(SERVER_SEEDS)

# Draw one simulated run as a page: make sim-picture SEED=7, make sim-picture LAB=5 SCENARIO=storm
# SEED=elections and SEED=log draw a sequence of events that breaks lab 6's rules, if there is one.
SEED ?= 0
sim-picture: $(VENV)/ready
	$(RUN) -m tests.sim_picture $(or $(LAB),6) $(SEED)$(if $(SCENARIO), --only "$(SCENARIO)")

# Simulate lab 5 in virtual time: CHORD_SEEDS seeds of every scenario.
CHORD_SEEDS ?= 100
sim-chord: $(VENV)/ready
	$(RUN) -m tests.lab05.sim $(CHORD_SEEDS)

# Make random changes to a lab with cosmic-ray, and print those that no test finds:
# make mutants LAB=1 SAMPLE=100 SEED=0
SAMPLE ?= 100
mutants: $(VENV)/mutants
	$(RUN) -m tests.mutants $(word $(or $(LAB),1),udp tcp zeromq grpc_service chord raft) \
		--sample $(SAMPLE) --seed $(SEED)

$(VENV)/mutants: $(VENV)/ready tests/mutants/requirements.txt
	$(INSTALL) -r tests/mutants/requirements.txt
	touch $@

# Plant the listed faults in a lab, one at a time; a test must find each: make mutants-raft
mutants-%: $(VENV)/ready
	$(RUN) -m tests.mutants $* $(if $(ONLY),--only "$(ONLY)")

# Attack the labs, minutes for each attack: make soak, or make soak ATTACKS="lab05 lab06.chaos" SCALE=0.1
SCALE ?= 1
soak: $(VENV)/ready
	$(RUN) -m tests.soak $(ATTACKS) --scale $(SCALE)

# Measure the labs beside other programs, into bench-results/: make bench, or make bench BENCH="1 3"
bench: $(VENV)/bench
	$(RUN) -m tests.benchmarks $(BENCH)

# Only the grader, beside that of the latest release: make bench-grader, or make bench-grader BENCH=class CLASS=6
bench-grader: $(VENV)/ready
	$(RUN) -m tests.benchmarks grader --only "$(BENCH)"

SUDO := $(if $(filter-out 0,$(shell id -u)),sudo)
define apt_install
@command -v apt-get >/dev/null || { echo "There is no apt-get here; install yourself: $(1)" >&2; exit 1; }
$(SUDO) apt-get update --quiet
$(SUDO) apt-get install --yes --no-install-recommends $(1)
endef

# Install the programs to compare with that are not on PyPI.
DEBIAN_PEERS := tftpd-hpa atftp curl etcd-server
bench-peers: $(VENV)/bench
	$(call apt_install,$(DEBIAN_PEERS))

# Install the browser for the tests of the pages.
browser:
	$(call apt_install,chromium chromium-driver)

# Grade a folder of submissions: make grade SUBS=submissions OUT=grades, or with JOBS=4
JOBS ?=
LABS ?= 1,2,3,4,5,6
grade: $(VENV)/ready
	$(RUN) -m labtools grade $(if $(SUBS),"$(SUBS)") $(if $(OUT),"$(OUT)")$(if $(JOBS), --jobs $(JOBS)) --labs $(LABS)

# Test the grader with right and wrong programs: make zoo, or make zoo ZOO="1 6"
zoo: $(VENV)/ready
	$(RUN) -m tests.grading.zoo $(ZOO)$(if $(JOBS), --jobs $(JOBS))

# Draw the pictures of the READMEs; needs chromium and chromedriver.
pictures: $(VENV)/ready
	$(RUN) -m tests.pictures

# Refresh the files that several labs share from their sources.
copies: $(VENV)/ready
	$(RUN) -m tests.copies

# Set up Windows Python under Wine, and run the labs and tools with it (Debian, Ubuntu).
test-windows: $(VENV)/ready
	$(RUN) -m tests.windows

# Each folder of scripts is a program of its own for mypy, since their modules have the same names.
TYPED = $(filter-out $(shell grep -v '^[^a-z]' .ci/mypy-exempt.txt),$(shell find lab0* labtools -name '*.py' ! -name '*_pb2*'))
define mypy
$(if $(1),$(RUN) -m mypy $(sort $(1)))

endef
lint: $(VENV)/ready
	$(RUN) -m ruff check .
	$(RUN) -m ruff format --check .
	@$(call mypy,$(filter-out lab0% labtools/course/examples/%,$(TYPED)))
	@$(foreach folder,$(wildcard lab0*),$(call mypy,$(filter-out $(folder)/plain%,$(filter $(folder)/%,$(TYPED)))))
	@$(foreach folder,$(wildcard lab0*/plain* labtools/course/examples/*),$(call mypy,$(filter $(folder)/%,$(TYPED))))

clean:
	rm -rf $(VENV)

# Make .venv again when its Python no longer finds the packages: Python upgraded, folder moved.
ifneq ($(shell test -x $(RUN) && $(RUN) -c 'import psutil' 2>&1 || echo no),)
.PHONY: $(VENV)/demo
endif

# The same when PYTHON is given and names another Python than that of .venv.
WHICH := 'import sys; print(sys.base_prefix, sys.version_info[:3])'
ifneq ($(origin PYTHON),file)
ifneq ($(shell $(PYTHON) -c $(WHICH) 2>&1),$(shell test -x $(RUN) && $(RUN) -c $(WHICH)))
.PHONY: $(VENV)/demo
endif
endif

# A new .venv has only what the demo needs, so that the demo starts soon.
DEMO_PACKAGES := pyzmq grpcio grpcio-tools protobuf psutil
$(VENV)/demo: requirements.txt $(wildcard labtools/requirements.txt)
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 10))' || \
		{ echo "Needs Python 3.10 or later, not $$($(PYTHON) --version 2>&1): make PYTHON=python3.12" >&2; exit 1; }
	@echo "Making $(VENV) with only what the demo needs: $(DEMO_PACKAGES) ..."
	@rm -rf $(VENV)
	@$(PYTHON) -m venv $(VENV) || { rm -rf $(VENV); echo "On Debian and Ubuntu: apt install python3-venv" >&2; exit 1; }
	@$(INSTALL) --constraint labtools/requirements.txt $(DEMO_PACKAGES)
	@touch $@

# The first stamp is away while pip works, so that an interrupted install starts over.
# Compiling the packages would take most of the time, and few of their modules are ever imported.
$(VENV)/ready: $(VENV)/demo $(wildcard $(REQUIREMENTS))
	@echo "Adding the labs command and the packages of $(REQUIREMENTS) ..."
	@rm $<
	@$(INSTALL) --no-compile -r $(REQUIREMENTS) --editable .
	@touch $< $@

# One by one: a package that this Python cannot install must not stop the others.
$(VENV)/bench: $(VENV)/ready tests/benchmarks/requirements.txt
	-grep -v '^#' tests/benchmarks/requirements.txt | xargs -n 1 $(INSTALL)
	touch $@
