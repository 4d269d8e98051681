"""Make a student's lab ready to be simulated. Their own folder is only read.

The grader's code finds, copies and compiles the lab, so that `labs check` and `labs simulate` take
the same folders. The runs themselves need nothing of the grader.
"""

import ast
from pathlib import Path

from google.protobuf.descriptor import MethodDescriptor

from labtools import lab_folder
from labtools.catalog import parse_lab
from labtools.common.named_options import named_form, options_in
from labtools.common.parsing import tree_of
from labtools.common.words import listed
from labtools.datatypes.files import sources
from labtools.datatypes.jobs import Findings
from labtools.grading.runner import stray_imports
from labtools.grading.runner.stubs import compile_protos
from labtools.harness.cluster import Cluster
from labtools.harness.output import LIBRARY_LOG
from labtools.rules import startup
from labtools.rules.start_advice import with_details
from labtools.rules.task import APPEND, SIGNATURES, VOTE, Task, lack_of_6c, task_of
from labtools.simulation.cluster import client_rpcs
from labtools.simulation.cluster.lab import FIRST_PORT, SIZES, Lab
from labtools.simulation.commands.locating import find_server


def prepare(folder: Path, spare: Path, name: str | None = None, is_fitted: bool = True) -> Lab:
    """Copy a lab below `spare`; raise NotRunnable if it has no Raft server.

    Args:
        name: of the lab, such as "6b", if the user has given it.
        is_fitted: follow the program's own timers, and find its write and read by their fields.
            That changes the runs, so a seed that is not fitted, a scripted test and the grader all
            go by the task's times and names.
    """
    found = find_server(folder, parse_lab(name or "6"))
    scene = lab_folder.scene_of(found.folder, found.scripts, spare)
    stray_imports.remove(sources(scene.folder))
    compiled = Findings()
    compile_protos(scene, compiled)
    task = task_of(scene.services.methods, sources=[])  # `_possible_labs` tells 6c from 6b.
    by_fields = client_rpcs.by_fields(scene.services.methods, task.names) if is_fitted else {}
    if by_fields:
        task = Task("6b", task.names | by_fields)
    needed = [VOTE, APPEND, "SetVal"] if name == "6b" else [VOTE, APPEND]
    lacking = [rpc for rpc in needed if rpc not in task.names.values()]
    if lacking:
        lines = scene.services.complaint.strip().splitlines()
        errors = [line for line in lines if not LIBRARY_LOG.match(line)]
        said = "\n".join(errors).replace(str(scene.folder), str(found.folder))
        if said:
            raise lab_folder.NotRunnable(f"protoc cannot compile the .proto file:\n{said}")
        raise lab_folder.NotRunnable(_lack_in_words(folder, lacking, scene.services.methods))
    lack = lack_of_6c(scene.services.methods)
    if lack and name == "6c":
        raise lab_folder.NotRunnable(f"the .proto file in {folder} is not of lab 6c: {lack}")
    is_nearly_6c = any(method.name == "CompareAndSet" for method in scene.services.methods)
    copies = {size: scene.copy_folder() for size in SIZES}
    for size, copy in copies.items():
        ports = range(FIRST_PORT, FIRST_PORT + size)
        config = Cluster.config_text(startup.CONFIG_LINE, ports)
        startup.write_config(copy, found.scripts.values(), config)
    return Lab(
        names=[name] if name else _possible_labs(task, lack, scene.folder),
        is_named=bool(name),
        home=found.folder.resolve(),
        script=Path(found.scripts["server"]).as_posix(),
        copies=copies,
        protos=compiled.protos["described"],
        rpcs={method.full_name: name for method, name in task.names.items()},
        forms=_forms(scene.folder / found.scripts["server"]),
        lack=lack if is_nearly_6c and not name else "",
        is_fitted=is_fitted,
        has_rpcs_by_fields=bool(by_fields),
    )


def _lack_in_words(folder: Path, lacking: list[str], methods: list[MethodDescriptor]) -> str:
    headline = f"{folder} has no .proto file with the RPC {lacking[0]}"
    if not methods:
        return headline
    names = list(dict.fromkeys(method.name for method in methods))
    signatures = [f"`{SIGNATURES[rpc]}`" for rpc in lacking]
    return with_details(
        headline,
        f"Its RPCs are {listed(names)}.",
        f"Rename or add RPCs, in the .proto file and in your code, to have {listed(signatures)}."
        " Further fields may follow.",
    )


def _possible_labs(task: Task, lack: str, folder: Path) -> list[str]:
    """Return the labs that a program may be, the last one first."""
    if task.lab == "6":
        return ["6"]
    if lack:
        return ["6b", "6"]
    # Without the option, it may still take its directory from sys.argv[3].
    return ["6c"] if any(map(_has_data_option, sources(folder))) else ["6c", "6b", "6"]


def _has_data_option(source: Path) -> bool:
    """Tell whether code has the string "--data-dir". A comment or a usage line does not count."""
    nodes = ast.walk(tree_of(source.read_bytes()))
    return any(isinstance(node, ast.Constant) and node.value == "--data-dir" for node in nodes)


def _forms(script: Path) -> list[str]:
    """Return the arguments that a server may take, in the order in which the checks try them."""
    forms = list(startup.FORMS)
    options = options_in(script) if script.is_file() else []  # The copy leaves a huge file out.
    if with_options := named_form(options, startup.OPTIONS):
        forms.insert(1, with_options)
    return forms
