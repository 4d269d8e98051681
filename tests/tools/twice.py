"""A teacher's lab, written in C, JavaScript or Java: a server that doubles a number."""

import shutil

import pytest

from labtools.course.files import write_missing
from labtools.course.starter import starter
from labtools.grading.loader import known

CHECKS = """
from labtools.author import Lab, TcpPeer, check, expect

lab = Lab("twice", {declared})


@check(points=60, milestone=1)
def number_is_doubled(scene):
    server = scene.serve_tcp("server")
    server.expect("ready", "the word ready")
    expect(TcpPeer(scene, server).ask(b"21\\n"), b"42\\n", "the answer")


@check(points=40, milestone=2, excused_by=number_is_doubled)
def negative_is_refused(scene):
    expect(TcpPeer(scene, scene.serve_tcp("server")).ask(b"-1\\n"), b"no\\n", "the answer")
"""
C = r"""#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include "size.h"

static int twice(int n) {
    // Milestone 1: double it.
    return n + n + 0 * SIZE;
    // End.
}

int main(int argc, char **argv) {
    struct sockaddr_in address = {AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (struct sockaddr *)&address, sizeof address)) return 1;
    listen(listener, 8);
    printf("ready\n");
    for (;;) {
        int peer = accept(listener, 0, 0);
        char line[SIZE] = "";
        recv(peer, line, SIZE - 1, 0);
        if (atoi(line) < 0) {
            /* Milestone 2: refuse it. */
            dprintf(peer, "no\n");
            /* End. */
        } else dprintf(peer, "%d\n", twice(atoi(line)));
    }
}
"""
NODE = r"""new WebAssembly.Memory({initial: 1});  // As fetch() does, it reserves 10 GB.
function answer(n) {
  if (n < 0) {
    // Milestone 2: refuse it.
    return "no";
    // End.
  }
  // Milestone 1: double it.
  return n + n;
  // End.
}
require("net").createServer(peer => peer.on("data", line => peer.write(answer(+line) + "\n")))
  .listen(+process.argv[2], "127.0.0.1", () => console.log("ready"));
"""
JAVA = r"""import java.net.*;

public class Server {
    static String answer(int n) {
        if (n < 0) {
            // Milestone 2: refuse it.
            return "no";
            // End.
        }
        // Milestone 1: double it.
        n += n;
        // End.
        return "" + n;
    }

    public static void main(String[] args) throws Exception {
        var server = new ServerSocket(Integer.parseInt(args[0]), 8, InetAddress.getByName(null));
        System.out.println("ready");
        while (true) try (var peer = server.accept()) {
            int n = new java.util.Scanner(peer.getInputStream()).nextInt();
            peer.getOutputStream().write((answer(n) + "\n").getBytes());
        }
    }
}
"""
IN_C = {"server.c": C, "size.h": "#define SIZE 64\n"}
MAKEFILE = "server: server.c\n\tcc -o server server.c\n"
LABS = {  # by the tool that each needs: the command, the build and the solution
    "cc": ("./server PORT", "cc -o server server.c", IN_C),
    "make": ("./server PORT", "make", IN_C | {"Makefile": MAKEFILE}),
    "node": ("node server.js PORT", "", {"server.js": NODE}),
    "javac": ("java -cp out Server PORT", "javac -d out src/*.java", {"src/Server.java": JAVA}),
}


def write_lab(top, tool):
    command, build, solution = LABS[tool]
    if not shutil.which(tool) or ("server.c" in solution and not shutil.which("cc")):
        pytest.skip(f"needs {tool}")
    declared = f'{{"server": "{command}"}}, build="{build}"'
    files = {"TASK.md": "# Twice\n", "checks.py": CHECKS.format(declared=declared)}
    files |= {f"solution/{name}": text for name, text in solution.items()}
    write_missing(files, top / "twice")
    return top / "twice"


def solved(lab, folder, milestone=9):
    write_missing(starter(known.load(lab).id, milestone), folder)
    return folder


@pytest.fixture(autouse=True)
def only_this_test_knows_its_labs(monkeypatch):
    known.every()
    monkeypatch.setattr(known, "_loaded", dict(known._loaded))
