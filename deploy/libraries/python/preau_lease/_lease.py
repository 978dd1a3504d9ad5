"""The slots that may be used. The numbered rules are those of the book's protocol page."""

import math
from typing import Any

BURST_S = 3  # a region saves up its rate for this long


class Lease:
    """Does no I/O. Times are seconds on the monotonic clock."""

    def __init__(self) -> None:
        self.id = self.slots = self.target = 0
        self.deadline = -math.inf
        self.reclaimed: list[tuple[int, float]] = []  # slots, and until when they are usable
        self.is_connected = False  # whether the last request got a grant
        self.pace = 0.0  # time between two new users; 0 without a rate
        # The cluster applies a rate to the slots that a lease gains, and can't see one filled
        # again. So under a rate each slot serves one user, and then goes back.
        self.unused = 0
        self.next_turn = -math.inf  # of a new user, while the cluster grants nothing

    def usable(self, now: float) -> int:
        return self.slots if now < self.deadline else 0  # rule 1

    def covered(self, now: float) -> int:
        """Returns the sessions that may go on (rule 5)."""
        self.reclaimed = [it for it in self.reclaimed if now < it[1]]
        return self.usable(now) + sum(slots for slots, _ in self.reclaimed)

    def has_room(self, now: float, in_use: int) -> bool:
        return in_use < min(self.usable(now), self.target)  # rules 2 and 4

    def take_turn(self, now: float) -> bool:
        """Counts a new user, if the rate allows one."""
        if self.pace and not self.unused and (self.is_connected or now < self.next_turn):
            return False
        self.unused = max(0, self.unused - 1)
        self.next_turn = min(max(self.next_turn, now - BURST_S), now) + self.pace
        return True

    def burst(self) -> float:
        """Returns the most users who may enter at once."""
        return BURST_S // self.pace + 1 if self.pace else math.inf

    def set_pace(self, pace: float) -> None:
        is_slower, self.pace = pace > self.pace, pace
        if is_slower:
            self.unused = int(min(self.unused, self.burst()))

    def keep(self, now: float, in_use: int, wanted: int) -> int:
        """Gives up the slots that the next request won't keep, and returns the others."""
        needed = min(self.target, wanted)
        if self.pace and self.is_connected:
            needed = min(needed, in_use + self.unused)
        kept = self.slots = min(self.usable(now), max(in_use, needed))  # rule 3
        self.unused = max(0, min(self.unused, kept - in_use))
        return kept

    def granted(self, sent: float, kept: int, grant: Any) -> float:
        """Takes on the answer to a request, and returns its time to live."""
        ttl: float = grant.ttl_ms / 1000 * (1 - grant.drift_ppm / 1_000_000)
        if grant.slots < kept:  # rule 4
            self.reclaimed.append((kept - grant.slots, self.deadline))
        self.unused += max(0, grant.slots - kept)
        self.id, self.slots, self.target = grant.lease_id, grant.slots, grant.target
        self.deadline = sent + ttl  # rule 1
        self.is_connected = True
        return ttl

    def end(self) -> None:
        self.id, self.slots, self.reclaimed = 0, 0, []
