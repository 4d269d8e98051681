"""meta.json has the term and the vote. log.jsonl has one line for each entry."""

import json
import os

from model import Record


def sync_dir(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def make_dirs(path):
    parent = os.path.dirname(path)
    if not os.path.isdir(parent):
        make_dirs(parent)
    os.makedirs(path, exist_ok=True)
    sync_dir(parent)


def write_atomically(path, text):
    with open(path + ".tmp", "w") as f:
        f.write(text)
        f.flush()
        os.fsync(f.fileno())
    os.replace(path + ".tmp", path)
    sync_dir(os.path.dirname(path))


def encode(records):
    return "".join(json.dumps(r.to_json()) + "\n" for r in records)


class Meta:
    def __init__(self, folder):
        self.path = os.path.join(folder, "meta.json")
        self.term, self.vote = 0, None
        if os.path.exists(self.path):
            with open(self.path) as f:
                self.term, self.vote = json.load(f)

    def update(self, term, vote):
        if (term, vote) != (self.term, self.vote):
            write_atomically(self.path, json.dumps([term, vote]))
            self.term, self.vote = term, vote


class Log:
    def __init__(self, folder):
        self.path = os.path.join(folder, "log.jsonl")
        self.records = []
        if os.path.exists(self.path):
            with open(self.path) as f:
                for line in f:
                    try:
                        self.records.append(Record(**json.loads(line)))
                    except ValueError:
                        break  # half a line, from a crash
        write_atomically(self.path, encode(self.records))
        self.file = open(self.path, "a")  # noqa: SIM115

    def __len__(self):
        return len(self.records)

    def at(self, index):
        return self.records[index - 1] if index else Record()

    def append(self, records):
        self.file.write(encode(records))
        self.file.flush()
        os.fsync(self.file.fileno())
        self.records.extend(records)

    def replace_from(self, index, records):
        self.records[index - 1 :] = records
        write_atomically(self.path, encode(self.records))
        self.file.close()
        self.file = open(self.path, "a")  # noqa: SIM115

    def merge(self, prev, records):
        for offset, record in enumerate(records):
            index = prev + 1 + offset
            if index > len(self):
                return self.append(records[offset:])
            if self.at(index).term != record.term:
                return self.replace_from(index, records[offset:])
