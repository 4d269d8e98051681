"""Read and write gRPC messages whose fields a student has named: by their order and their types.

That is a guess, so a teacher's lab, which can hand out its .proto, does not need it.
"""

from labtools.grading.harness.grpc_relay import serve
from labtools.grading.harness.protos import UNSIGNED, fill, flat, show, status_of, unfold

__all__ = ["UNSIGNED", "fill", "flat", "serve", "show", "status_of", "unfold"]
