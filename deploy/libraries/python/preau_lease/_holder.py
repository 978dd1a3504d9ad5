"""The holder: asks this machine's gate about users, and follows their sessions in a thread."""

import os
import queue
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, fields
from typing import Any, Self

from ._gates import ConnectError, Gates, Json, Option, kept_during, log, user_key

LOOK_EVERY_S = 0.25
TIMEOUT_S = 2  # a gate may take 1.5 s to confirm a seat
MAX_REFUSED = 20_000
# Like a lease, it goes on while the machine sleeps, and can't be set.
CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)


@dataclass(frozen=True)
class Status:
    """The state of this machine's gate, for metrics and health checks. Times are in seconds."""

    slots: int = 0  # that it may use now
    target: int = 0  # its share by the sharing rules
    users: int = 0
    refused: int = 0  # users in its queue
    owed: int = 0  # slots that the cluster will reclaim
    reclaim_in: float | None = None
    answer_age: float | None = None  # since the cluster's last answer; None before the first
    superseded: bool = False  # another gate has its name, so it admits no user any more


@dataclass
class _Seat:
    """A gate's last answer. Its times are on CLOCK."""

    user: str
    loop: Any  # the event loop on which the user entered
    proof: str = ""
    asked: float = 0
    cache_s: float = 0
    kept_s: float = 0  # for how long the user stays in while the gate doesn't answer
    ends: float | None = None
    was_active: bool = False
    has_left: bool = False  # in another worker

    def is_fresh(self, margin_s: float) -> bool:
        age_s = time.clock_gettime(CLOCK) - self.asked
        return age_s < self.cache_s - margin_s and age_s < self.kept_s

    def is_kept(self) -> bool:
        return time.clock_gettime(CLOCK) - self.asked < self.kept_s


class Holder:
    """Admits a portal's users through the gate of its machine. Any thread may call any method."""

    def __init__(self, *, on_end: Callable[[str], object] | None = None, **options: Option) -> None:
        """Starts the gate if none runs. Options default to PREAU_NODES, PREAU_POOL and so on.

        `on_end` logs out a user whose session has ended, and may be `async`. Raises ValueError for
        a wrong option, and ConnectError if the gate can't start.
        """
        if on_end is not None and not callable(on_end):
            raise ValueError(f"on_end: {on_end!r} given, expected a function of one user")
        self._on_end, self._gates = on_end, Gates(options, timeouts_s=(1, TIMEOUT_S))
        self._status: tuple[Json, float] = ({}, time.monotonic())
        self._seats: dict[str, _Seat] = {}
        self._read_status()
        self._start()

    def _start(self) -> None:
        self._seats = {}
        self._refused: dict[str, str] = {}  # their tickets outlast a crash of the gate
        self._ending: set[str] = set()
        self._ended: queue.Queue[_Seat | None] = queue.Queue()
        self._closed, self._process = threading.Event(), os.getpid()
        # A thread for each, because the gate and `on_end` may hang.
        for work in (self._follow_all, self._expire_all, self._log_out_all):
            threading.Thread(target=work, name="preau", daemon=True).start()

    @property
    def name(self) -> str:
        """The name of the gate's lease; empty before the first."""
        return str(self._status[0].get("name", ""))

    def wait(self, timeout: float = 10) -> Self:
        """Waits for the first lease. Raises ConnectError if it is refused, or comes too late."""
        until = time.monotonic() + timeout
        while not (status := self._status[0]).get("is_ready"):
            if status.get("is_refused") or time.monotonic() > until:
                why = status.get("failure") or f"no node answered within {timeout} s"
                raise ConnectError(f"{why}. `preau status` with the same options may say more")
            time.sleep(0.01)
            self._read_status()
        return self

    def enter(self, user: str) -> bool:
        """Admits a user, or keeps their place in the queue. Call it for each request."""
        if self._process != os.getpid() and not self._closed.is_set():
            self._start()  # threads don't outlive a fork
        key = user_key(user)
        if seat := self._seats.get(key):
            seat.was_active = True
            # The thread falls this far behind only after a sleep or a freeze.
            if seat.is_fresh(-TIMEOUT_S - 1) or self._follow(key, seat, may_start=False):
                return True
        if key in self._ending or self._closed.is_set() or not self.name:
            return False
        asyncio = sys.modules.get("asyncio")
        seat = _Seat(user, asyncio and asyncio._get_running_loop(), self._refused.pop(key, ""))
        with suppress(ConnectError):
            if self._ask(key, seat, None, may_start=False):
                self._seats.setdefault(key, seat)
                return True
        if len(self._refused) >= MAX_REFUSED:
            self._refused.clear()
        self._refused[key] = seat.proof
        return False

    def leave(self, user: str) -> None:
        """Frees a user's slot or place, after a logout."""
        self._seats.pop(key := user_key(user), None)
        self._refused.pop(key, None)
        with suppress(ConnectError):
            self._gates.call("Release", {"user": key}, may_start=False)

    def ends_in(self, user: str) -> float | None:
        """Returns the seconds that a session has left, once it is time to warn its user.

        Returns None before that, and 0 for a user who is not in.
        """
        seat = self._seats.get(user_key(user))
        if seat is None:
            return 0.0
        return None if seat.ends is None else max(0.0, seat.ends - time.clock_gettime(CLOCK))

    def status(self) -> Status:
        """Returns the gate's slots and users, and the age of the cluster's last answer."""
        status, read = self._status
        values = {it.name: status[it.name] for it in fields(Status) if it.name in status}
        if values.get("answer_age") is not None:
            values["answer_age"] += time.monotonic() - read
        return Status(**values)

    def close(self) -> None:
        """Stops following. The gate keeps the seats for the next process, for a minute."""
        self._closed.set()
        self._ended.put(None)
        self._seats.clear()

    def __enter__(self) -> Self:
        try:
            return self.wait()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ask(self, key: str, seat: _Seat, was_active: bool | None, may_start: bool) -> bool:
        now, unix_s = time.clock_gettime(CLOCK), int(time.time())
        request = {"user": key, "proof": seat.proof, "unix_s": unix_s, "was_active": was_active}
        verdict = self._gates.call("Check", request, may_start)
        seat.proof, seat.cache_s = verdict["proof"], verdict["cache_s"]
        seat.kept_s, seat.asked = len(kept_during(seat.proof)), now
        seat.ends = None if verdict["ends_in_s"] is None else now + verdict["ends_in_s"]
        return bool(verdict["passes"])

    def _follow(self, key: str, seat: _Seat, may_start: bool) -> bool:
        """Returns whether a user is still in. Without an answer, the last one decides."""
        was_active, seat.was_active = seat.was_active, False
        try:
            if self._ask(key, seat, was_active, may_start):
                seat.has_left = False
                return True
        except ConnectError:
            seat.was_active |= was_active
            if seat.is_kept():
                return True
        self._end(key, seat)
        return False

    def _end(self, key: str, seat: _Seat) -> None:
        if self._seats.pop(key, None) and not seat.has_left and self._on_end:
            self._ending.add(key)
            self._ended.put(seat)

    def _read_status(self) -> None:
        with suppress(ConnectError):
            request = {"last_logout": self._status[0].get("last_logout")}
            self._status = (self._gates.call("LocalStatus", request), time.monotonic())
            for key in self._status[0]["left"]:
                if seat := self._seats.get(key):
                    seat.has_left, seat.cache_s, seat.kept_s = True, 0, 0

    def _follow_all(self) -> None:
        while not self._closed.wait(LOOK_EVERY_S):
            self._read_status()
            for key, seat in list(self._seats.items()):
                # Early, so that no request has to wait for the answer.
                if not seat.is_fresh(2 * LOOK_EVERY_S) and self._seats.get(key) is seat:
                    self._follow(key, seat, may_start=True)

    def _expire_all(self) -> None:
        while not self._closed.wait(LOOK_EVERY_S):
            # A gate that answers may have renewed the lease while this process was frozen.
            if self._gates.is_down:
                for key, seat in list(self._seats.items()):
                    if not seat.is_kept():
                        self._end(key, seat)

    def _log_out_all(self) -> None:
        while (seat := self._ended.get()) and self._on_end:
            try:
                result = self._on_end(seat.user)
                if hasattr(result, "__await__"):
                    _await(result, seat.loop)
            except BaseException:  # noqa: BLE001 - a cancelled task's error is no Exception
                log.exception("on_end has failed, but the user's slot is gone")
            self._ending.discard(user_key(seat.user))


def _await(result: Any, loop: Any) -> None:
    import asyncio  # most portals would carry it for nothing

    async def wait() -> None:
        await result

    if loop and loop.is_running():
        asyncio.run_coroutine_threadsafe(wait(), loop).result()
    else:
        asyncio.run(wait())
