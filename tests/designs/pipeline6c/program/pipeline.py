"""The sending side of one term of leadership."""

import collections
import functools

import raft_pb2
from progress import Progress

# What the leader remembers about a request until its reply comes.
Sent = collections.namedtuple("Sent", "term peer_id last_index epoch read_round")


class Pipeline:
    """The node's lock guards this object. A new leader makes a new one."""

    def __init__(self, node):
        self.node = node
        self.journal = node.journal
        self.term = node.journal.term
        self.read_round = 0
        next_index = self.journal.last_index + 1
        self.progress = {peer_id: Progress(next_index) for peer_id in node.peers.ids}

    def send(self, peer_id):
        progress = self.progress[peer_id]
        previous_index = progress.next_index - 1
        entries = []
        if not progress.is_window_full():
            entries = self.journal.batch_from(progress.next_index)
        request = raft_pb2.AppendEntriesRequest(
            term=self.term,
            leader_id=self.node.id,
            prev_log_index=previous_index,
            prev_log_term=self.journal.term_at(previous_index),
            entries=entries,
            leader_commit=self.node.commit_index,
        )
        last_index = previous_index + len(entries)
        sent = Sent(self.term, peer_id, last_index, progress.epoch, self.read_round)
        progress.note_sent(len(entries))
        on_reply = functools.partial(self.node.on_append_reply, sent)
        self.node.peers.send(peer_id, "AppendEntries", request, on_reply)

    def fill_window(self, peer_id):
        while self.progress[peer_id].wants_request(self.journal.last_index):
            self.send(peer_id)

    def fill_windows(self):
        for peer_id in self.progress:
            self.fill_window(peer_id)

    def send_heartbeats(self):
        """Send to all, whatever is in flight. A peer that has missed a request will refuse."""
        for peer_id in self.progress:
            self.send(peer_id)

    def note_lost(self, sent):
        self.progress[sent.peer_id].note_lost(sent.epoch)

    def note_reply(self, sent, success):
        progress = self.progress[sent.peer_id]
        progress.answered_round = max(progress.answered_round, sent.read_round)
        if success:
            progress.note_accepted(sent.last_index)
        else:
            progress.note_refused(sent.epoch)

    def committable_index(self):
        """Return the highest index of this term that a majority has on disk, or 0."""
        indexes = [progress.match_index for progress in self.progress.values()]
        # The peers get an entry while it is still on its way to this server's disk.
        indexes.append(self.journal.durable_index)
        indexes.sort(reverse=True)
        index = indexes[self.node.majority - 1]
        return index if self.journal.term_at(index) == self.term else 0

    def begin_read_round(self):
        self.read_round += 1
        self.send_heartbeats()
        return self.read_round

    def confirms(self, read_round):
        """Tell whether the store is fresh for the read that began this round."""
        if self.journal.term_at(self.node.commit_index) != self.term:
            return False
        answers = sum(progress.answered_round >= read_round for progress in self.progress.values())
        return answers + 1 >= self.node.majority
