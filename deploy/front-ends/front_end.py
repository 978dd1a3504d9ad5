"""A complete front-end to copy: it leases slots from Préau, and admits users from them.

Keep the class, and replace `main` by your portal. The numbered rules are those of
docs/src/reference/protocol.md, and docs/src/how-to/front-end.md says how to run this file.
"""

import contextlib
import logging
import os
import random
import signal
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import grpc
from google.protobuf.message import Message
from preau.v1 import lease_pb2 as pb

Answer = TypeVar("Answer", bound=Message)
SPARE = 16  # slots for the users who arrive before the next renewal
log = logging.getLogger("preau")


class FrontEnd:
    """Keeps a lease in the background. Any thread may call `enter` and `leave`."""

    def __init__(self, holder: str, end_session: Callable[[str], None]) -> None:
        """`end_session` logs a user out whose slot is gone. It runs under `lock`."""
        self.holder, self.end_session = holder, end_session
        self.pool, self.region = os.environ["PREAU_POOL"], os.environ["PREAU_REGION"]
        self.given = self.nodes = os.environ["PREAU_NODES"].split(",")
        self.channels: dict[str, grpc.Channel] = {}
        self.pems: list[bytes] = []
        self._read_certificate()
        self.node, self.timeout, self.answered = 0, 1.0, time.monotonic()
        self.epoch, self.seq = time.time_ns() // 1_000_000, 0
        self.lock = threading.RLock()
        self.users: set[str] = set()
        self.lease_id = self.slots = self.target = self.refused = 0
        self.deadline, self.interval = 0.0, 1.0
        self.stopping = threading.Event()
        self.renewer = threading.Thread(target=self._keep_lease, daemon=True)
        self.renewer.start()
        # A call can block the renewer past the lease's end.
        threading.Thread(target=self._watch_expiry, daemon=True).start()

    def enter(self, user: str) -> bool:
        """Admits a user if a slot is free."""
        with self.lock:
            if len(self.users) < min(self._usable(), self.target):  # rules 2 and 4
                self.users.add(user)
            self.refused += user not in self.users
            return user in self.users

    def leave(self, user: str) -> None:
        """Frees a user's slot, after a logout or an idle session."""
        with self.lock:
            self.users.discard(user)

    def close(self) -> None:
        """Ends all sessions, and returns the lease."""
        self.stopping.set()
        self.renewer.join()
        with self.lock:
            self.slots = 0
            self._end_uncovered()
        request = pb.ReturnRequest(lease_id=self.lease_id, seq=self.seq + 1)
        for _ in self.nodes if self.lease_id else []:
            with contextlib.suppress(grpc.RpcError):
                self._call("Return", request, pb.ReturnResponse)
                return

    def _usable(self) -> int:
        return self.slots if time.monotonic() < self.deadline else 0

    def _end_uncovered(self) -> None:
        while len(self.users) > self._usable():  # rule 5
            self.end_session(self.users.pop())

    def _watch_expiry(self) -> None:
        while self.renewer.is_alive() or self.users:
            with self.lock:
                self._end_uncovered()
            time.sleep(0.05)

    def _keep_lease(self) -> None:
        pause = 0.0
        while not self.stopping.wait(pause):
            sent = time.monotonic()
            try:
                self._renew(sent)
                pause = sent + self.interval - time.monotonic()
            except grpc.RpcError as error:
                self._failed(error)
                pause = random.uniform(0.1, 0.5)

    def _renew(self, sent: float) -> None:
        # Each try is a new request, so `sent` is always the time of its first try.
        self.seq += 1
        with self.lock:
            wanted, self.refused = len(self.users) + self.refused + SPARE, 0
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
            grant = self._call("Lease", take, pb.LeaseResponse).grant
        ttl = grant.ttl_ms / 1000 * (1 - grant.drift_ppm / 1_000_000)
        with self.lock:
            self.lease_id, self.slots, self.target = grant.lease_id, grant.slots, grant.target
            self.deadline = sent + ttl  # rule 1
            self.interval = min(1.0, ttl / 5)

    def _failed(self, error: grpc.RpcError) -> None:
        trailers = error.trailing_metadata() or ()
        reason = next((str(it.value) for it in trailers if it.key == "preau-reason"), "")
        log.warning("%s: %s", reason or error.code().name, error.details())
        with self.lock:
            if reason in ("LEASE_ENDED", "NOT_OWNER"):
                self.lease_id = self.slots = 0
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
        call: grpc.UnaryUnaryMultiCallable[bytes, bytes]
        call = self._channel(address).unary_unary(f"/preau.v1.LeaseService/{method}")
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

    # Each running front-end needs a name of its own.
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
