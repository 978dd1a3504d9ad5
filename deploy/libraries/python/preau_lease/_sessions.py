"""The users who are in, and when the pool's limits end their sessions."""

import math
from dataclasses import dataclass
from typing import Any

IDLE_WARNING_S = 60


@dataclass(slots=True)
class Session:
    began: float
    seen: float
    ends: float = math.inf  # set once the pool's limit is near
    loses_slot: float = math.inf  # set while its slot is a reclaimed one


class Sessions:
    """Does no I/O. `rules` are the protocol's SessionRules."""

    def __init__(self) -> None:
        self.open: dict[str, Session] = {}  # the oldest first
        # These users keep their slots until the portal has logged them out.
        self.ending: dict[str, None] = {}
        self.stay = 0.0  # mean length of a session; 0 until one has ended

    def in_use(self) -> int:
        return len(self.open) + len(self.ending)

    def begin(self, user: str, now: float) -> None:
        self.open[user] = Session(now, now)

    def leave(self, user: str, now: float) -> None:
        self.ending.pop(user, None)
        if session := self.open.pop(user, None):
            length = now - session.began
            self.stay += (length - self.stay) / 16 if self.stay else length

    def end_newest(self, covered: int) -> None:
        while len(self.open) > covered:
            self.ending[self.open.popitem()[0]] = None

    def apply_limits(self, now: float, rules: Any, whole: range, loss: tuple[int, float]) -> None:
        """Ends sessions. Counted from the oldest, those outside `whole` get `when_waiting_s`.

        `loss` says how many have a slot of the lease, and when the others lose theirs.
        """
        warning, idle = rules.warning_s, rules.idle_s or math.inf
        longest = rules.max_s or math.inf
        shortened = rules.when_waiting_s or longest
        over = []
        for older, (user, session) in enumerate(self.open.items()):
            session.loses_slot = loss[1] if older >= loss[0] else math.inf
            limit = longest if older in whole else shortened
            if now + warning >= session.began + limit:
                session.ends = min(session.ends, now + min(warning, limit))
            if now >= session.ends or now >= session.seen + idle:
                over.append(user)
        for user in over:
            self.leave(user, now)
            self.ending[user] = None

    def ends(self, user: str, now: float, rules: Any) -> float:
        """Returns the end of a session once it is time to warn its user, and before it infinity."""
        session = self.open.get(user)
        if not session:
            return now
        idle = session.seen + (rules.idle_s or math.inf)
        is_near = idle - now <= min(max(rules.warning_s, IDLE_WARNING_S), rules.idle_s / 2)
        return min(session.ends, session.loses_slot, idle if is_near else math.inf)
