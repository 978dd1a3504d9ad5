"""A complete front-end to copy: it leases slots from Préau, and admits users from them.

Keep the class, and replace `main` by your portal. The numbered rules are those of
docs/src/reference/protocol.md, and docs/src/how-to/front-end.md says how to run this file.
"""

import contextlib
import fcntl
import logging
import math
import os
import random
import signal
import socket
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar
from urllib.parse import quote

import grpc
from google.protobuf.message import Message
from preau.v1 import lease_pb2 as pb
from preau.v1 import restart_pb2

Answer = TypeVar("Answer", bound=Message)
SPARE = 16  # slots for the users who arrive before the next renewal
log = logging.getLogger("preau")


@dataclass
class Session:
    """Times on the monotonic clock, in seconds."""

    began: float
    seen: float
    ends: float = math.inf  # set once the pool's limit is near
    loses_slot: float = math.inf  # set while its slot is a reclaimed one


class FrontEnd:
    """Keeps a lease in the background. Any thread may call `enter` and `leave`."""

    def __init__(self, holder: str, end_session: Callable[[str], None]) -> None:
        """`end_session` logs a user out whose slot or time is gone. It runs under `lock`."""
        self.holder, self.end_session = holder, end_session
        self.pool, self.region = os.environ["PREAU_POOL"], os.environ["PREAU_REGION"]
        self.given = self.nodes = os.environ["PREAU_NODES"].split(",")
        self.channels: dict[str, grpc.Channel] = {}
        self.pems: list[bytes] = []
        self._read_certificate()
        self.node, self.timeout, self.answered = 0, 1.0, time.monotonic()
        self.epoch, self.seq = time.time_ns() // 1_000_000, 0
        self.lock = threading.RLock()
        self.users: dict[str, Session] = {}
        self.refused: dict[str, float] = {}  # when each of these users last tried
        self.stay = 0.0  # mean length of a session; 0 until one has ended
        self.rate = 0.0  # mean arrivals between two renewals
        self.lease_id = self.slots = self.target = self.demand = self.arrivals = 0
        self.reclaimed: list[tuple[int, float]] = []  # slots, and until when they are usable
        self.terms, self.terms_read = pb.GetTermsResponse(spare=1), -math.inf
        self.unshortened = math.inf  # sessions beyond this number pay a debt
        self.takes_over = self._is_only_run()
        self.deadline, self.interval = 0.0, 1.0
        self.stopping = threading.Event()
        self.renewer = threading.Thread(target=self._keep_lease, daemon=True)
        self.renewer.start()
        # A call can block the renewer past the lease's end.
        threading.Thread(target=self._watch_expiry, daemon=True).start()

    def enter(self, user: str) -> bool:
        """Admits a user if a slot is free. Call it for each request, or the session turns idle."""
        with self.lock:
            now = time.monotonic()
            if user in self.users:
                self.users[user].seen = now
                return True
            self.arrivals += self.refused.pop(user, None) is None
            if len(self.users) < min(self._usable(), self.target):  # rules 2 and 4
                self.users[user] = Session(now, now)
            else:
                self.refused[user] = now
            return user in self.users

    def leave(self, user: str) -> None:
        """Frees a user's slot, after a logout."""
        with self.lock:
            if session := self.users.pop(user, None):
                length = time.monotonic() - session.began
                self.stay += (length - self.stay) / 16 if self.stay else length

    def ends_in(self, user: str) -> float:
        """Returns the seconds that a session has left, once it is time to warn its user."""
        with self.lock:
            session = self.users.get(user)
            return min(session.ends, session.loses_slot) - time.monotonic() if session else 0.0

    def reclaim_in(self) -> float:
        """Returns the seconds until the cluster reclaims `terms.owed` slots, or infinity."""
        with self.lock:
            due = self.terms_read + self.terms.reclaim_in_ms / 1000
            return max(0.0, due - time.monotonic()) if self.terms.owed else math.inf

    def close(self) -> None:
        """Ends all sessions, and returns the lease."""
        self.stopping.set()
        self.renewer.join()
        with self.lock:
            self.slots, self.reclaimed = 0, []
            self._end_uncovered()
        request = pb.ReturnRequest(lease_id=self.lease_id, seq=self.seq + 1)
        for _ in self.nodes if self.lease_id else []:
            with contextlib.suppress(grpc.RpcError):
                self._call("Return", request, pb.ReturnResponse)
                return

    def _usable(self) -> int:
        return self.slots if time.monotonic() < self.deadline else 0

    def _is_only_run(self) -> bool:
        """Whether all earlier runs on this machine have stopped. Each run shares a lock."""
        name = quote(f"preau-{self.pool}-{self.holder}.lock", safe="")
        file, is_only = os.open(Path(tempfile.gettempdir(), name), os.O_RDONLY | os.O_CREAT), False
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            is_only = True
        fcntl.flock(file, fcntl.LOCK_SH)
        return is_only

    def _end_uncovered(self) -> None:
        self.reclaimed = [it for it in self.reclaimed if time.monotonic() < it[1]]
        covered = self._usable() + sum(slots for slots, _ in self.reclaimed)
        while len(self.users) > covered:  # rule 5
            self.end_session(self.users.popitem()[0])

    def _apply_limits(self) -> None:
        """Ends sessions by the pool's limits, so that borrowed slots go back in time."""
        rules, now = self.terms.session, time.monotonic()
        waiting = min(len(self.refused), self.demand - self.target)  # each ends one old session
        first_loss = min((until for _, until in self.reclaimed), default=math.inf)
        for older, (user, session) in enumerate(list(self.users.items())):
            session.loses_slot = first_loss if older >= self.slots else math.inf
            is_short = older < waiting or self.terms.others_wait or older >= self.unshortened
            limit = (rules.when_waiting_s if is_short else 0) or rules.max_s or math.inf
            if now + rules.warning_s >= session.began + limit:
                session.ends = min(session.ends, now + min(rules.warning_s, limit))
            if now >= min(session.ends, session.seen + (rules.idle_s or math.inf)):
                self.leave(user)
                self.end_session(user)

    def _wanted(self) -> int:
        """A refused user counts for as long as they would have stayed, or until there is room."""
        now, has_room = time.monotonic(), len(self.users) < min(self._usable(), self.target)
        if has_room and now > max(self.refused.values(), default=0.0) + 10:
            self.refused.clear()
        oldest = now - max(self.stay or 600, 2 * self.interval)
        self.refused = {user: tried for user, tried in self.refused.items() if tried > oldest}
        self.demand = len(self.users) + len(self.refused)
        arrivals, self.arrivals = self.arrivals, 0
        self.rate += (arrivals - self.rate) / 16
        # A spare slot can cost another holder's user. Ask for free ones, or two for a steady flow.
        free, idle = self.terms.spare, max(0, self.slots - self.demand)
        steady = min(2, int(4 * self.rate))
        return self.demand + max(steady, min(SPARE, free), min(arrivals, idle + free))

    def _watch_expiry(self) -> None:
        while self.renewer.is_alive() or self.users:
            with self.lock:
                self._end_uncovered()
            time.sleep(0.05)

    def _keep_lease(self) -> None:
        pause = 0.0
        while not self.stopping.wait(pause):
            with self.lock:
                self._apply_limits()
            sent, is_first = time.monotonic(), not self.deadline
            try:
                self._renew(sent)
                self._read_terms()
                pause = 0 if is_first else sent + self.interval - time.monotonic()
            except grpc.RpcError as error:
                self._failed(error)
                pause = random.uniform(0.1, 0.5)

    def _renew(self, sent: float) -> None:
        # Each try is a new request, so `sent` is always the time of its first try.
        self.seq += 1
        with self.lock:
            wanted = self._wanted()
            needed = max(len(self.users), min(self.target, wanted))
            kept = self.slots = min(self._usable(), needed)  # rule 3
        if self.lease_id:
            renew = pb.RenewRequest(lease_id=self.lease_id, seq=self.seq, kept=kept, wanted=wanted)
            answer = self._call("Renew", renew, pb.RenewResponse)
            self.nodes = list(dict.fromkeys([*self.given, *(answer.nodes or self.nodes)]))
            grant = answer.grant
        else:
            take = pb.LeaseRequest(pool=self.pool, region=self.region, holder=self.holder)
            take.epoch, take.seq, take.kept, take.wanted = self.epoch, self.seq, kept, wanted
            if self.takes_over and not self.deadline:
                over = restart_pb2.TakeOverRequest(lease=take)
                grant = self._call("TakeOver", over, restart_pb2.TakeOverResponse).grant
            else:
                grant = self._call("Lease", take, pb.LeaseResponse).grant
        ttl = grant.ttl_ms / 1000 * (1 - grant.drift_ppm / 1_000_000)
        with self.lock:
            if grant.slots < kept:  # rule 4
                self.reclaimed.append((kept - grant.slots, self.deadline))
            self.lease_id, self.slots, self.target = grant.lease_id, grant.slots, grant.target
            self.deadline = sent + ttl  # rule 1
            self.interval = min(1.0, ttl / 5)

    def _read_terms(self) -> None:
        if time.monotonic() < self.terms_read + 5:
            return
        request = pb.GetTermsRequest(lease_id=self.lease_id)
        try:
            terms = self._call("GetTerms", request, pb.GetTermsResponse)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNIMPLEMENTED:
                return
            terms = pb.GetTermsResponse(spare=SPARE)  # a node up to 0.4.0
        with self.lock:
            self.terms, self.terms_read = terms, time.monotonic()
            self.unshortened = self.slots - terms.shorten if terms.shorten else math.inf

    def _failed(self, error: grpc.RpcError) -> None:
        trailers = error.trailing_metadata() or ()
        reason = next((str(it.value) for it in trailers if it.key == "preau-reason"), "")
        log.warning("%s: %s", reason or error.code().name, error.details())
        with self.lock:
            if reason in ("LEASE_ENDED", "NOT_OWNER"):
                self.lease_id, self.slots, self.reclaimed = 0, 0, []
            elif reason in ("LEASE_CLOSING", "NO_SUCH_LEASE"):
                self.lease_id = 0
            elif reason == "STALE_EPOCH" and self.deadline:
                self.target = 0  # a newer run has this holder's name
                self.stopping.set()
            elif reason == "STALE_EPOCH":
                self.epoch += 60_000  # the wall clock was set back

    def _call(self, method: str, request: Message, kind: type[Answer]) -> Answer:
        address, began = self.nodes[self.node % len(self.nodes)], time.monotonic()
        age = ("preau-answer-age-ms", str(int((began - self.answered) * 1000)))
        service = "RestartService" if method == "TakeOver" else "LeaseService"
        call: grpc.UnaryUnaryMultiCallable[bytes, bytes]
        call = self._channel(address).unary_unary(f"/preau.v1.{service}/{method}")
        try:
            answer = call(request.SerializeToString(), self.timeout, (age,))
        except grpc.RpcError:
            # A balancer picks another node for a new connection.
            self.channels.pop(address).close()
            self.node += 1
            # The node may be frozen, or far away: the timeout grows after silence.
            self.timeout = min(max(self.timeout, 2 * (time.monotonic() - began)), 12.0)
            raise
        self.answered = time.monotonic()
        self.timeout = min(max(1.0, 3 * (self.answered - began)), 12.0)
        return kind.FromString(answer)

    def _read_certificate(self) -> None:
        pems = [Path(os.environ[f"PREAU_TLS_{it}"]).read_bytes() for it in ("CA", "KEY", "CERT")]
        while pems != self.pems and self.channels:
            self.channels.popitem()[1].close()
        self.pems = pems

    def _channel(self, address: str) -> grpc.Channel:
        with contextlib.suppress(OSError):  # a renewal may be replacing the files
            self._read_certificate()
        if address not in self.channels:
            tls = grpc.ssl_channel_credentials(*self.pems)
            self.channels[address] = grpc.secure_channel(address, tls)
        return self.channels[address]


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
