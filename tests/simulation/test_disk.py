"""What a kill and a power cut leave of the files of a simulated process."""

import pytest

from tests.simulation.simulated import simulate, started


def test_a_killed_process_runs_no_finally_and_flushes_no_buffer(script):
    main, folder = script("""
        import time
        with open("data/file", "w") as file:
            file.write("flushed")
            file.flush()
            file.write(" and buffered")
            while True:
                try:
                    time.sleep(9)
                except:
                    pass
                finally:
                    open("finally", "w")
    """)
    with started(main, folder) as (world, process, _):
        world.scheduler.run(1)
        process.kill()
        process.disk.after_crash(folder / "after", loses_power=False)
        world.scheduler.run(2)
        assert not process.tasks
    assert (folder / "after/file").read_text() == "flushed"
    assert not (folder / "finally").exists()


SAVE = """
    import os, pathlib, sqlite3, tempfile, time
    def save(name, text, syncs):
        with open(name, "w") as file:
            file.write(text)
            file.flush()
            if syncs:
                os.fsync(file.fileno())
    def sync_folder():
        os.fsync(os.open(".", os.O_RDONLY))
    os.chdir("data")
    save("state", "old", True)
    {}
    time.sleep(9)
"""


def after_power_cut(script, statements, kept_share=0.0):
    main, folder = script(SAVE.format(statements))
    with started(main, folder) as (world, process, _):
        world.scheduler.run(1)
        assert not process.is_dead
        process.kill()
        process.disk.after_crash(folder / "after", loses_power=True, kept_share=kept_share)
    return folder / "after"


@pytest.mark.linux
@pytest.mark.parametrize(
    ("statements", "files"),
    [
        ("save('state', 'new', False)", {"state": "old"}),
        ("save('state', 'new', True)", {"state": "new"}),
        ("pathlib.Path('other').write_text('new')", {"state": "old"}),
        ("os.remove('state')", {"state": "old"}),
        ("os.remove('state'); sync_folder()", {}),
        ("save('b', 'new', True); os.replace('b', 'state')", {"state": "old", "b": "new"}),
        ("save('b', 'new', True); os.replace('b', 'state'); sync_folder()", {"state": "new"}),
        ("save('b', 'new', False); os.replace('b', 'state'); sync_folder()", {"state": ""}),
        ("os.write(os.open('state', os.O_WRONLY | os.O_SYNC), b'new')", {"state": "new"}),
        ("tempfile.NamedTemporaryFile(dir='.').close(); sync_folder()", {"state": "old"}),
        ("save('../b', 'new', False); os.replace('../b', 'state'); sync_folder()", {"state": ""}),
        ("save('../b', 'new', True); os.replace('../b', 'state'); sync_folder()", {"state": "new"}),
        ("save('../b', 'new', True); os.replace('../b', 'state')", {"state": "old"}),
        ("save('state', 'new', False); os.replace('state', '../b')", {"state": "old"}),
        (
            "save('../b', 'new', False); os.link('../b', 'c'); sync_folder()",
            {"state": "old", "c": ""},
        ),
        (
            "save('state', 'new', False); os.mkdir('../a'); os.rename('../a', '../b')",
            {"state": "old"},
        ),
        ("save('state', 'new', False); os.sync()", {"state": "new"}),
    ],
)
def test_a_power_cut_takes_just_what_was_not_synced(script, statements, files):
    left = after_power_cut(script, statements)
    assert {path.name: path.read_text() for path in left.iterdir()} == files


@pytest.mark.parametrize(("syncs", "content"), [(True, "new"), (False, "")])
def test_a_folder_that_is_moved_in_keeps_its_names_and_what_was_synced(script, syncs, content):
    statements = f"os.mkdir('../a'); save('../a/b', 'new', {syncs}); os.rename('../a', 'c')"
    assert (after_power_cut(script, statements) / "c/b").read_text() == content


@pytest.mark.parametrize("name", ["'db'", "pathlib.Path('db').absolute().as_uri(), uri=True"])
def test_a_power_cut_takes_nothing_from_sqlite(script, name):
    statements = f"open('db', 'w').close(); db = sqlite3.connect({name})"
    statements += "; db.execute('create table votes (term)'); db.close()"
    assert b"votes" in (after_power_cut(script, statements) / "db").read_bytes()


APPEND = "log = os.open('state', os.O_WRONLY | os.O_APPEND); os.write(log, b'-new')"


@pytest.mark.parametrize(
    ("statements", "content"),
    [
        (APPEND, "old-n"),
        (f"{APPEND}; os.fsync(log)", "old-new"),
        ("save('state', 'other text', False)", "old"),
        ("save('b', 'old-new', False); os.replace('b', 'state')", "old"),
    ],
)
@pytest.mark.linux
def test_a_torn_write_keeps_the_start_of_what_was_only_appended(script, statements, content):
    assert (after_power_cut(script, statements, kept_share=0.5) / "state").read_text() == content


@pytest.mark.parametrize(
    ("statements", "saves", "changes"),
    [
        ("db.execute('select * from log'); db.commit()", 0, 0),
        ("db.execute('delete from log where 0'); db.commit()", 1, 0),
        ("db.execute(ADD); db.execute(ADD); db.commit()", 1, 1),
        ("db.execute(ADD); db.commit(); db.cursor().execute(ADD); db.commit()", 2, 2),
        ("with db: db.executemany(ADD, [(), ()])", 1, 1),
        ("db.isolation_level = None; db.execute(ADD); db.execute(ADD)", 2, 2),
        ("db.execute('begin'); db.execute(ADD); db.execute('commit')", 1, 1),
        ("db.autocommit = True; db.execute(ADD); db.execute(ADD)", 2, 2),
        ("db.autocommit = False; db.execute(ADD); db.execute(ADD); db.commit()", 1, 1),
        ("db.autocommit = False; db.execute(ADD); db.rollback(); db.execute(ADD)", 2, 0),
    ],
)
def test_each_transaction_of_sqlite_is_one_save(script, statements, saves, changes):
    main, folder = script(f"""
        import sqlite3, time
        ADD = "insert into log values (1)"
        db = sqlite3.connect("data/db")
        db.execute("create table log (term)")
        assert isinstance(db, sqlite3.Connection) and isinstance(db.cursor(), sqlite3.Cursor)
        time.sleep(1)
        {statements}
        db.close()
        time.sleep(9)
    """)
    with started(main, folder) as (world, process, terminal):
        world.scheduler.run(0.5)
        before = process.disk.operations
        world.scheduler.run(2)
        assert not terminal.lines
        assert (terminal.save_count, process.disk.operations - before) == (saves, changes)


@pytest.mark.linux
def test_a_file_lock_makes_a_thread_wait_in_virtual_time(script):
    main, folder = script("""
        import fcntl, threading, time
        first, second = open("lock", "w"), open("lock", "w")
        fcntl.flock(first, fcntl.LOCK_EX)
        try:
            fcntl.flock(second.fileno(), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print("taken")
        began = time.monotonic()
        threading.Timer(60, first.close).start()
        fcntl.flock(second, fcntl.LOCK_EX)
        print(round(time.monotonic() - began))
        second.close()
    """)
    assert simulate(main, folder) == ["taken", "60"]


@pytest.mark.linux
def test_a_killed_process_loses_its_file_lock(script):
    main, folder = script("""
        import fcntl, os, time
        fcntl.flock(os.open("lock", os.O_CREAT | os.O_RDWR), fcntl.LOCK_EX)
        print("locked")
        time.sleep(9)
    """)
    with started(main, folder) as (world, first, terminal):
        world.scheduler.run(1)
        world.start(world.add("second", "", []))
        world.scheduler.run(2)
        assert terminal.lines == ["locked"]
        first.kill()
        world.scheduler.run(3)
        assert terminal.lines == ["locked", "locked"]
