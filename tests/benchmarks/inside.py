"""A node of lab 5 or a server of lab 6 with callers in its own process, as the peers have them.

python3 inside.py chord ARGUMENTS-OF-Node.py    takes `save FIRST COUNT` and `get FIRST COUNT`
python3 inside.py ID                            takes `COUNT CALLERS`

The lines on stdin and their answers are those of peers.py.
"""

import asyncio
import sys
import threading
import time
from pathlib import Path

ROOT = Path(__file__).parents[2]


def take_lines(servicer_class: type, answer) -> None:
    """Have a servicer, once it is made, print `await answer(servicer, *words)` for each line."""
    init = servicer_class.__init__

    def read(servicer, loop) -> None:
        for line in sys.stdin:
            work = answer(servicer, *line.split())
            result = asyncio.run_coroutine_threadsafe(work, loop).result()
            print(f"{result}\n", end="", flush=True)

    def init_and_read(servicer, *arguments) -> None:
        init(servicer, *arguments)
        loop = asyncio.get_running_loop()
        threading.Thread(target=read, args=(servicer, loop), daemon=True).start()

    servicer_class.__init__ = init_and_read


def chord(*arguments: str) -> int:
    sys.path.insert(0, str(ROOT / "lab05_chord"))
    import Node

    async def operate(servicer, command: str, first: str, count: str) -> str:
        kind = Node.Kind.SAVE if command == "save" else Node.Kind.GET
        text = "x" if command == "save" else ""
        for i in range(int(first), int(first) + int(count)):
            assert (await servicer.member.operate(kind, f"set {i}", text)).success
        return "done"

    take_lines(Node.Servicer, operate)
    return Node.cli.run(lambda: Node.main(list(arguments)))


def raft(*arguments: str) -> int:
    sys.path.insert(0, str(ROOT / "lab06_raft"))
    import server
    from core.commands import Entry

    async def write(servicer, count: str, callers: str) -> str:
        async def caller(first: int) -> bool:
            for i in range(first, int(count), int(callers)):
                entry = Entry(key=f"key{i % 100}", value=f"{i}")
                if not await servicer.node.submit([entry], 5):
                    return False
            return True

        begun = time.perf_counter()
        is_done = all(await asyncio.gather(*map(caller, range(int(callers)))))
        return f"in {time.perf_counter() - begun:.6f} s" if is_done else "not the leader"

    take_lines(server.RaftServicer, write)
    return server.cli.run(lambda: server.main(list(arguments)))


if __name__ == "__main__":
    sys.exit(chord(*sys.argv[2:]) if sys.argv[1] == "chord" else raft(sys.argv[1]))
