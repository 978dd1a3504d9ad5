"""A front-end on plain gRPC, with made-up users. A portal needs none of this, but a library.

The numbered rules are those of docs/src/reference/protocol.md, and docs/src/how-to/front-end.md
says how to run this file. One loop does everything, so nothing needs a lock.
"""

import math
import os
import random
import signal
import socket
import sys
import time
from pathlib import Path
from typing import Any

import grpc

pb, services = grpc.protos_and_services("preau/v1/lease.proto")
BURST_S = 3  # a region saves up its rate for this long


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # it goes on while the machine sleeps


class FrontEnd:
    def __init__(self) -> None:
        self.nodes = os.environ["PREAU_NODES"].split(",")
        pems = [Path(os.environ[f"PREAU_TLS_{it}"]).read_bytes() for it in ("CA", "KEY", "CERT")]
        self.tls = grpc.ssl_channel_credentials(*pems)
        self.connect()
        self.epoch, self.seq, self.timeout = time.time_ns() // 1_000_000, 0, 1.0
        self.lease_id = self.slots = self.target = self.refused = self.unused = 0
        self.deadline, self.next_turn, self.is_connected = 0.0, 0.0, False
        self.terms = pb.GetTermsResponse()
        self.users: list[tuple[float, float]] = []  # when each came and will leave, oldest first

    def connect(self) -> None:
        self.nodes.append(self.nodes.pop(0))
        self.node = services.LeaseServiceStub(grpc.secure_channel(self.nodes[0], self.tls))

    def usable(self) -> int:
        return self.slots if now() < self.deadline else 0  # rule 1

    def serve(self) -> None:
        """Ends sessions, and lets one user try to enter."""
        rules, pace = self.terms.session, self.terms.pace_us / 1e6
        is_full = self.refused or self.terms.others_wait
        longest = (rules.when_waiting_s if is_full else 0) or rules.max_s or math.inf
        stay = [it for it in self.users if now() < min(it[1], it[0] + longest)]
        self.count(stay[: self.usable()])  # rule 5
        # The cluster counts the slots that a lease gains, so under a rate each serves one user.
        has_turn = not pace or self.unused or not self.is_connected and now() >= self.next_turn
        if has_turn and len(self.users) < min(self.usable(), self.target):  # rules 2 and 4
            self.unused, self.next_turn = max(0, self.unused - 1), now() + pace
            self.count([*self.users, (now(), now() + random.uniform(2, 8))])
        else:
            self.refused += 1

    def count(self, users: list[tuple[float, float]]) -> None:
        if len(users) != len(self.users):
            print("users", len(users), flush=True)
        self.users = users

    def call(self, method: Any, request: Any) -> Any:
        """Goes on serving until the answer has come."""
        began, answer = now(), method.future(request, timeout=self.timeout)
        while not answer.done():
            self.serve()
            time.sleep(0.05)
        # The node may be frozen, or far away: the timeout grows after silence.
        self.timeout = min(max(1, 2 * (now() - began)), 12)
        return answer.result()

    def renew(self) -> None:
        self.seq += 1
        sent, in_use, pace = now(), len(self.users), self.terms.pace_us / 1e6
        wanted, self.refused = in_use + self.refused + min(16, self.terms.spare), 0
        if pace:
            self.unused = min(self.unused, int(BURST_S / pace))
        needed = in_use + self.unused if pace and self.is_connected else wanted
        kept = self.slots = min(self.usable(), max(in_use, min(self.target, needed)))  # rule 3
        self.unused = max(0, min(self.unused, kept - in_use))
        numbers = {"seq": self.seq, "kept": kept, "wanted": wanted}
        if self.lease_id:
            renew = pb.RenewRequest(lease_id=self.lease_id, **numbers)
            grant = self.call(self.node.Renew, renew).grant
        else:
            place = {"pool": os.environ["PREAU_POOL"], "region": os.environ["PREAU_REGION"]}
            name = socket.gethostname()  # each running front-end needs its own
            take = pb.LeaseRequest(holder=name, epoch=self.epoch, **place, **numbers)
            grant = self.call(self.node.Lease, take).grant
        self.unused += max(0, grant.slots - kept)
        self.lease_id, self.slots, self.target = grant.lease_id, grant.slots, grant.target
        self.deadline = sent + grant.ttl_ms / 1000 * (1 - grant.drift_ppm / 1e6)
        self.is_connected = True
        self.terms = self.call(self.node.GetTerms, pb.GetTermsRequest(lease_id=self.lease_id))

    def failed(self, error: grpc.RpcError) -> None:
        trailers = error.trailing_metadata() or ()
        reason = next((it.value for it in trailers if it.key == "preau-reason"), "")
        print(reason or error.code().name, error.details(), file=sys.stderr)
        self.is_connected = False
        if reason in ("LEASE_ENDED", "NOT_OWNER"):
            self.lease_id = self.slots = 0
        elif reason in ("LEASE_CLOSING", "NO_SUCH_LEASE"):
            self.lease_id = 0
        else:
            self.connect()


def main() -> None:
    front_end, due = FrontEnd(), 0.0
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        while True:
            if now() >= due:
                try:
                    due = now() + 0.5
                    front_end.renew()
                except grpc.RpcError as error:
                    front_end.failed(error)
            front_end.serve()
            time.sleep(0.05)
    finally:
        front_end.count([])
        last = pb.ReturnRequest(lease_id=front_end.lease_id, seq=front_end.seq + 1)
        front_end.node.Return(last, timeout=5)


if __name__ == "__main__":
    main()
