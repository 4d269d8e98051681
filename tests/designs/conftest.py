import pytest

from tests.designs.catalog import bugs_of, right_programs


@pytest.fixture
def does_harm(request, tmp_path):
    """Return a function that plays a scenario with a bug of the test's design, and without it.

    The scenario gets a `ScriptedCluster` of `size` servers, and returns whether it has seen the
    harm. Both programs also get `edits`, such as a sleep where a race needs a pause. For a bug that
    builds on an edit of rights.json, `right` names that edit as the program to compare with.
    """
    from tests.designs.scripted import ScriptedCluster  # It needs grpc, unlike this file.

    design = request.path.parent.name

    def play(program, scenario, size, edits):
        folder = program.plant(tmp_path / str(program), edits)
        with ScriptedCluster(folder, size) as cluster:
            return scenario(cluster)

    def check(bug_name, scenario, size=3, edits=(), right=""):
        (bug,) = [bug for bug in bugs_of(design) if bug.name == bug_name]
        (sound,) = [one for one in right_programs() if (one.design, one.name) == (design, right)]
        assert play(bug, scenario, size, edits), "the bug has done no harm"
        assert not play(sound, scenario, size, edits), "the right server does it too"

    return check
