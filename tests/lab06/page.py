"""Lab 6's watch.py as its pages see it."""


def watch(spawn, folder, port=0):
    script = spawn("lab06_raft/watch.py", "--port", port, cwd=folder)
    return script, int(script.expect(r"^Open http://127\.0\.0\.1:(\d+)$")[1])
