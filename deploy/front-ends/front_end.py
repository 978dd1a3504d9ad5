"""A front-end with made-up users, on the library in deploy/libraries/python.

`main` stands for a portal, and docs/src/how-to/front-end.md says how to run it. A new portal needs
only `preau_lease.Holder`. `FrontEnd` adds one lock around the holder and the portal's sessions.
"""

import logging
import math
import os
import random
import signal
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from preau_lease import Holder

SPARE = 16  # most slots that a quiet holder keeps for users to come
log = logging.getLogger("preau")


@dataclass
class Session:
    """Times on the monotonic clock, in seconds."""

    began: float
    seen: float


class FrontEnd:
    """Keeps a lease in the background. Any thread may call `enter` and `leave`."""

    def __init__(self, holder: str, end_session: Callable[[str], None]) -> None:
        """`end_session` logs a user out whose slot or time is gone. It runs under `lock`."""
        self.holder, self.end_session = holder, end_session
        self.lock = threading.RLock()
        self.users: dict[str, Session] = {}
        self.stopping = threading.Event()
        self._holder = Holder(name=holder, on_end=self._ended)
        self.renewer = threading.Thread(target=self._await_stop, daemon=True)
        self.renewer.start()

    def enter(self, user: str) -> bool:
        """Admits a user if a slot is free. Call it for each request, or the session turns idle."""
        with self.lock:
            now = time.monotonic()
            if self._holder.enter(user):
                self.users.setdefault(user, Session(now, now)).seen = now
            return user in self.users

    def leave(self, user: str) -> None:
        """Frees a user's slot, after a logout."""
        with self.lock:
            self.users.pop(user, None)
            self._holder.leave(user)

    def ends_in(self, user: str) -> float:
        """Returns the seconds that a session has left, once it is time to warn its user."""
        left = self._holder.ends_in(user)
        return math.inf if left is None else left

    def reclaim_in(self) -> float:
        """Returns the seconds until the cluster reclaims `terms.owed` slots, or infinity."""
        left = self._holder.status().reclaim_in
        return math.inf if left is None else left

    @property
    def terms(self) -> Any:
        return self._holder.terms

    @property
    def slots(self) -> int:
        return self._holder.status().slots

    @property
    def target(self) -> int:
        return self._holder.status().target

    def close(self) -> None:
        """Ends all sessions, and returns the lease."""
        self.stopping.set()
        self.renewer.join()
        self._holder.close()

    def _ended(self, user: str) -> None:
        with self.lock:
            # The user may have left, and even come back, while this waited for the lock.
            if user in self.users and self._holder.ends_in(user) == 0:
                self.leave(user)
                self.end_session(user)

    def _await_stop(self) -> None:
        while not self.stopping.wait(0.05):
            if self._holder.status().superseded:
                self.stopping.set()


def main() -> None:
    """Stands for a portal: 20 users arrive each second, and stay for 2 to 8 s."""
    sessions: dict[str, float] = {}

    def end_session(user: str) -> None:
        del sessions[user]
        print("users", len(sessions), flush=True)

    # Each running front-end needs a name of its own, which no other machine uses.
    front_end = FrontEnd(f"{os.environ['PREAU_REGION']}-{socket.gethostname()}", end_session)
    for stop in (signal.SIGINT, signal.SIGTERM):
        signal.signal(stop, lambda *_: front_end.stopping.set())
    while front_end.renewer.is_alive():
        with front_end.lock:
            now = time.monotonic()
            for user in [user for user, end in sessions.items() if end < now]:
                end_session(user)
                front_end.leave(user)
            if front_end.enter(user := f"pupil-{now}"):
                sessions[user] = now + random.uniform(2, 8)
                print("users", len(sessions), flush=True)
        time.sleep(0.05)
    front_end.close()


if __name__ == "__main__":
    main()
