"""How many slots to ask for."""

from collections import OrderedDict

SPARE = 16  # slots for the users who arrive before the next renewal
MAX_REFUSED = 100_000  # bounds the memory in a flood
USUAL_STAY_S = 600
GONE_AFTER_S = 10


class Demand:
    """Does no I/O. The cluster reclaims only what an owner asks for, so refused users count."""

    def __init__(self) -> None:
        self.refused: OrderedDict[str, float] = OrderedDict()  # by the time of their last try
        self.arrivals = 0  # since the last renewal
        self.mean_arrivals = 0.0

    def note(self, user: str, now: float, is_admitted: bool) -> None:
        self.arrivals += self.refused.pop(user, None) is None
        if not is_admitted:
            self.refused[user] = now
            if len(self.refused) > MAX_REFUSED:
                self.refused.popitem(last=False)

    def forget(self, now: float, stay: float, has_room: bool) -> None:
        """A refused user counts for as long as they would have stayed, or until there is room."""
        if has_room and now > next(reversed(self.refused.values()), now) + GONE_AFTER_S:
            self.refused.clear()
        oldest = now - max(stay or USUAL_STAY_S, 2)
        while next(iter(self.refused.values()), now) <= oldest:
            self.refused.popitem(last=False)

    def spare(self, idle: int, free: int) -> int:
        """A spare slot can keep a user out. Takes free ones, or two for a steady flow."""
        arrivals, self.arrivals = self.arrivals, 0
        self.mean_arrivals += (arrivals - self.mean_arrivals) / 16
        steady = min(2, int(4 * self.mean_arrivals))
        return max(steady, min(SPARE, free), min(2 * arrivals, idle + free))
