import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import counter_pb2
import counter_pb2_grpc
import grpc


class Counter(counter_pb2_grpc.CounterServicer):
    total, lock = 0, threading.Lock()

    def Add(self, request, context):
        # Milestone 2: refuse a negative amount (R2).
        if request.n < 0:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "n is negative")
        # End. Starter: pass
        # Milestone 1: add, and return the total (R1, R3).
        with self.lock:
            self.total += request.n
            return counter_pb2.Sum(total=self.total)
        # End.


if __name__ == "__main__":
    server = grpc.server(ThreadPoolExecutor(8))
    counter_pb2_grpc.add_CounterServicer_to_server(Counter(), server)
    server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
    server.start()
    server.wait_for_termination()
