"""What a leader knows about one peer's log, and how much it may send ahead."""

import collections
import enum

WINDOW = 8  # requests with entries that may be in flight to one peer


class Mode(enum.Enum):
    PROBE = "probe"  # The next index is a guess: send one request, and await its reply.
    REPLICATE = "replicate"  # The logs agree: the next index moves on with each request.


class Progress:
    def __init__(self, next_index):
        self.mode = Mode.PROBE
        self.next_index = next_index
        self.match_index = 0
        self.in_flight = collections.deque()  # the last index of each unconfirmed request
        self.probe_sent = False
        self.step_back = 1
        # One loss makes the whole window fail. Only the first failure of an epoch is news.
        self.epoch = 0
        self.answered_round = 0  # the latest round of reads in which the peer has answered

    def restart(self, mode, next_index):
        self.mode = mode
        self.next_index = next_index
        self.in_flight.clear()
        self.probe_sent = False
        self.epoch += 1

    def is_window_full(self):
        return len(self.in_flight) >= WINDOW

    def wants_request(self, last_index):
        """Tell whether a request should go out now, ahead of the next heartbeat."""
        if self.mode is Mode.PROBE:
            return not self.probe_sent
        return self.next_index <= last_index and not self.is_window_full()

    def note_sent(self, entry_count):
        if self.mode is Mode.PROBE:
            self.probe_sent = True
        elif entry_count > 0:
            self.next_index += entry_count
            self.in_flight.append(self.next_index - 1)

    def note_accepted(self, confirmed_index):
        # Replies come in any order.
        self.match_index = max(self.match_index, confirmed_index)
        if self.mode is Mode.REPLICATE:
            self.next_index = max(self.next_index, self.match_index + 1)
            while self.in_flight and self.in_flight[0] <= self.match_index:
                self.in_flight.popleft()
        elif confirmed_index >= self.next_index - 1:
            self.step_back = 1
            self.restart(Mode.REPLICATE, self.match_index + 1)

    def note_refused(self, epoch):
        if epoch != self.epoch:
            return
        if self.mode is Mode.REPLICATE:
            self.restart(Mode.PROBE, self.match_index + 1)
        elif self.next_index > 1:
            self.probe_further_back()

    def probe_further_back(self):
        if self.next_index - 1 <= self.match_index:
            # The peer lacks what it had confirmed before this probe: it has lost its log.
            self.match_index = 0
        # A refusal has no hint. Doubling the step keeps the search short.
        next_index = max(self.match_index + 1, self.next_index - self.step_back)
        self.step_back *= 2
        self.restart(Mode.PROBE, next_index)

    def note_lost(self, epoch):
        if epoch == self.epoch and self.mode is Mode.REPLICATE:
            self.restart(Mode.PROBE, self.match_index + 1)
            self.probe_sent = True  # The peer may be down, so leave the probe to the heartbeat.
