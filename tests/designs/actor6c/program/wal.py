"""An append-only file of records. An entry replaces that of its index, and all after it."""

import os
import struct
import zlib

import raft_pb2 as pb

HEADER = struct.Struct("<II")  # length, checksum
STATE = struct.Struct("<cQq")  # b"S", term, vote
ENTRY = struct.Struct("<cQ")  # b"E", index; then the entry


class Wal:
    def __init__(self, folder):
        os.makedirs(folder, exist_ok=True)
        self.file = open(os.path.join(folder, "wal"), "a+b")  # noqa: SIM115
        fd = os.open(folder, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)
        self.buffer = []

    def replay(self):
        term, vote, log = 0, None, [pb.Entry()]
        self.file.seek(0)
        data = self.file.read()
        at = 0
        while at + HEADER.size <= len(data):
            length, checksum = HEADER.unpack_from(data, at)
            body = data[at + HEADER.size : at + HEADER.size + length]
            if not body or len(body) < length or zlib.crc32(body) != checksum:
                break
            at += HEADER.size + length
            if body[:1] == b"S":
                _, term, vote = STATE.unpack(body)
                vote = None if vote < 0 else vote
            else:
                _, index = ENTRY.unpack_from(body)
                log[index:] = [pb.Entry.FromString(body[ENTRY.size :])]
        self.file.truncate(at)  # a torn last record
        os.fsync(self.file.fileno())  # What a killed process wrote may be in the cache only.
        return term, vote, log

    def add(self, body):
        self.buffer.append(HEADER.pack(len(body), zlib.crc32(body)) + body)

    def state(self, term, vote):
        self.add(STATE.pack(b"S", term, -1 if vote is None else vote))

    def entry(self, index, entry):
        self.add(ENTRY.pack(b"E", index) + entry.SerializeToString())

    def sync(self):
        if self.buffer:
            self.file.write(b"".join(self.buffer))
            self.buffer.clear()
            self.file.flush()
            os.fdatasync(self.file.fileno())
