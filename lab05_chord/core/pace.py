"""How much goes into one piece of a transfer: what the link to a peer carries in PIECE_TIME.

A transfer begins with a small piece, as in TCP's slow start. On a fast link the pieces soon have
their full size. On a slow one they stay small: each arrives in time, and no heartbeat waits long
behind it.
"""

PIECE_TIME = 0.4  # s
SMALLEST_PIECE = 4_000  # bytes; a link of 100 kbit/s carries them in PIECE_TIME
LARGEST_PIECE = 500_000  # bytes; a node serves no client while it encodes or decodes a piece
GROWTH = 4  # from one piece to the next, at most


class Pace:
    """The size of the next piece, in bytes as store.weight() counts them."""

    def __init__(self) -> None:
        self.size = SMALLEST_PIECE

    def arrived(self, size: int, seconds: float) -> None:
        """Learn from the time that a piece has taken."""
        fitting = size * PIECE_TIME / max(seconds, PIECE_TIME / GROWTH)
        if seconds < PIECE_TIME:  # It may be a short last piece, which must not shrink the size.
            fitting = max(fitting, self.size)
        self.size = int(min(max(fitting, SMALLEST_PIECE), LARGEST_PIECE))

    def failed(self) -> None:
        """Begin again with the smallest piece."""
        self.size = SMALLEST_PIECE
