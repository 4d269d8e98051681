from labtools.author import Lab, check, expect

lab = Lab("counter", programs={"server": "server.py PORT"})


@check(points=50, requirement="R1", milestone=1)
def add_is_counted(scene):
    """Add returns the new total."""
    server, n = scene.serve_grpc("server"), scene.random.randint(1, 99)
    expect(server.call("Add", n).total, n, "the first total")
    expect(server.call("Add", n=2).total, n + 2, "the second total")


@check(points=30, requirement="R3", milestone=1, excused_by=add_is_counted)
def concurrent_adds_all_count(scene):
    """No Add is lost when eight clients call at once."""
    server = scene.serve_grpc("server")
    with scene.essential():
        first = server.call("Add", 1).total
        expect(first > 0, True, "a total above 0")
    clients = [server.client(f"client {k}") for k in range(8)]
    scene.concurrently(*(lambda client=client: client.call("Add", 1) for client in clients))
    expect(server.call("Add", 0).total, first + 8, "the total")


@check(points=20, requirement="R2", milestone=2)
def negative_amount_is_refused(scene):
    """A negative amount is an invalid argument."""
    expect(scene.serve_grpc("server").status("Add", -1), "INVALID_ARGUMENT", "the status")
