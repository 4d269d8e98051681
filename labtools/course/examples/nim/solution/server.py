"""A Nim server: python server.py PORT."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
import nim_pb2_grpc
from nim_pb2 import Game, Heap, Move

OPTIONS = [("grpc.so_reuseport", 0)]  # By default a second server would share the port.


class Nim(nim_pb2_grpc.NimServicer):
    def __init__(self) -> None:
        self.games: dict[int, Game] = {}

    def Start(self, request: Heap, context: grpc.ServicerContext) -> Game:
        # Milestone 1: store a new game, and return it (R1).
        game = Game(id=len(self.games) + 1, stones=request.stones, turn=1)
        self.games[game.id] = game
        return game
        # End.

    def Take(self, request: Move, context: grpc.ServicerContext) -> Game:
        self.refuse_if_wrong(request, context)
        # Milestone 1: make the move, and return the game (R2).
        game = self.games[request.game]
        game.stones -= request.count
        if game.stones == 0:
            game.turn = 0
            game.winner = request.player
        else:
            game.turn = 3 - request.player
        return game
        # End.

    def refuse_if_wrong(self, move: Move, context: grpc.ServicerContext) -> None:
        # Milestone 2: end a wrong move with context.abort(status, reason) (R3).
        if move.game not in self.games:
            context.abort(grpc.StatusCode.NOT_FOUND, "there is no such game")
        game = self.games[move.game]
        if game.winner or move.player != game.turn:
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, "it is not your turn")
        if not 1 <= move.count <= 3:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "take 1, 2 or 3 stones")
        if move.count > game.stones:
            context.abort(grpc.StatusCode.OUT_OF_RANGE, "the heap is too small")
        # End. Starter: pass


if __name__ == "__main__":
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # This turns off the log of gRPC's C core.
    server = grpc.server(ThreadPoolExecutor(1), options=OPTIONS)  # One thread needs no lock.
    nim_pb2_grpc.add_NimServicer_to_server(Nim(), server)
    try:
        server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
    except RuntimeError:
        sys.exit(f"Cannot listen on 127.0.0.1:{sys.argv[1]}. Is the port taken?")
    server.start()
    server.wait_for_termination()
