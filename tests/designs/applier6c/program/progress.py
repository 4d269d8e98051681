"""What a leader knows about one follower."""

MAX_BATCH_ENTRIES = 256
MAX_BATCH_BYTES = 1_000_000


class Progress:
    def __init__(self, next_index):
        self.next_index = next_index
        self.match_index = 0
        self.answered_round = 0  # The latest read round of which it has answered a request.
        self._step_back = 1

    def next_batch(self, log):
        """The entries to send. A large one goes alone."""
        last_index = min(log.last_index, self.next_index + MAX_BATCH_ENTRIES - 1)
        batch = []
        size = 0
        for index in range(self.next_index, last_index + 1):
            entry = log.entry_at(index)
            size += entry.ByteSize()
            if batch and size > MAX_BATCH_BYTES:
                break
            batch.append(entry)
        return batch

    def note_success(self, request):
        """Return whether the reply was news."""
        confirmed_index = request.prev_log_index + len(request.entries)
        if confirmed_index <= self.match_index:
            return False
        self.match_index = confirmed_index
        self.next_index = confirmed_index + 1
        self._step_back = 1
        return True

    def note_refusal(self, request):
        """Return whether the reply was news."""
        is_current_guess = request.prev_log_index == self.next_index - 1
        if not is_current_guess or self.next_index == 1:
            return False
        self.next_index = max(1, self.next_index - self._step_back)
        self.match_index = min(self.match_index, self.next_index - 1)
        # Growing steps find the end of a much shorter log in few calls.
        self._step_back *= 2
        return True
