"""A front-end on stubs from the proto files of the last build before release 0.1.0.

Usage: first_protocol.py PROTO_DIR STUB_DIR FOLLOWER LEADER_PID

It makes each request by a single call, in a batch and on a stream, and kills the leader midway.
"""

import os
import pathlib
import queue
import signal
import sys
import time

import grpc
from client import WITHIN, generate

RETRY = {grpc.StatusCode.UNAVAILABLE.value[0], grpc.StatusCode.DEADLINE_EXCEEDED.value[0]}
ALL_SECONDS = 2**32 - 1

pb, pb_grpc = generate(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]))
stub = pb_grpc.LeaseServiceStub(grpc.insecure_channel(sys.argv[3]))
requests = queue.SimpleQueue()
# One stream serves from the first request to the last.
answers = stub.Hold(iter(requests.get, None), timeout=120)
retries = []


def by_call(kind, request):
    answer = getattr(stub, kind.title())(request, timeout=WITHIN)
    if kind in ("lease", "renew"):
        return pb.HoldResponse(tag=7, grant=answer.grant)
    return pb.HoldResponse(tag=7, **{f"{kind}ed": answer})


def by_batch(kind, request):
    batch = pb.LeaseBatchRequest(requests=[pb.HoldRequest(tag=7, **{kind: request})])
    (answer,) = stub.LeaseBatch(batch, timeout=WITHIN).responses
    return answer


def by_stream(kind, request):
    requests.put(pb.HoldRequest(tag=7, **{kind: request}))
    return next(answer for answer in answers if not answer.HasField("notice"))


WAYS = [by_stream, by_batch, by_call]


def ask(way, kind, **fields):
    """Repeats a request until the cluster has decided it."""
    request = getattr(pb, f"{kind.title()}Request")(**fields)
    for _ in range(300):
        try:
            answer = way(kind, request)
        except grpc.RpcError as error:
            assert way is not by_stream, error
            answer = pb.HoldResponse(tag=7, failure=pb.HoldFailure(code=error.code().value[0]))
        assert answer.tag == 7, answer
        if answer.failure.code not in RETRY:
            return getattr(answer, answer.WhichOneof("response"))
        retries.append(way)
        time.sleep(0.1)
    raise AssertionError(answer)


def take(way, holder, wanted):
    names = {"pool": "ent", "region": way.__name__, "holder": f"{holder}-{way.__name__}"}
    return ask(way, "lease", epoch=1, seq=1, wanted=wanted, **names)


def report(way, lease_id, seq, in_use, second, users, **fields):
    waiting = pb.Waiting(**{"class": "pupils"}, buckets=[pb.Bucket(second=second, users=users)])
    fields |= {"kept": in_use, "in_use": in_use, "waiting": [waiting], "exact_until_s": ALL_SECONDS}
    return ask(way, "report", lease_id=lease_id, seq=seq, **fields)


def admitted(answer):
    return [(getattr(it, "class"), it.users, it.until_s) for it in answer.admissions]


def life(way):
    """Uses a region of 10 slots. It pauses at the moment for the leader's death."""
    plain, portal = take(way, "plain", 2), take(way, "portal", 0).lease_id
    assert (plain.slots, plain.ttl_ms) == (2, 600_000), plain
    time.sleep(0.2)
    first = report(way, portal, 2, 0, 5, 6, spare=2)
    assert first.open and first.mode == pb.MODE_OPEN and first.grant.slots == 8, first
    assert [it.users for it in first.admissions] == [6], first
    classes = [(it.name, it.first) for it in first.rules.classes]
    assert classes == [("pupils", False), ("teachers", True), ("parents", False)], first
    assert (first.rules.overtake_s, first.rules.session.idle_s) == (600, 900), first
    yield

    # A retry gets its answer from the next leader, whichever way it comes.
    for other in WAYS:
        assert report(other, portal, 2, 0, 5, 6, spare=2).grant == first.grant
    assert ask(way, "renew", lease_id=plain.lease_id, seq=2, kept=2, wanted=2).slots == 2
    full = report(way, portal, 3, 8, 9, 4, rules_revision=first.rules_revision)
    assert not full.open and full.others_wait and not full.HasField("rules"), full
    assert [(getattr(it, "class"), it.waiting) for it in full.flows] == [("pupils", 4)], full
    freed = report(way, portal, 4, 5, 9, 4, left=3)
    assert admitted(full) == [] and admitted(freed) == [("pupils", 3, 9)], freed
    wrong = report(way, portal, 5, 8, 9, 1, spare=2**63)
    assert wrong.code == grpc.StatusCode.INVALID_ARGUMENT.value[0], wrong
    assert ask(way, "return", lease_id=portal, seq=5).returned == 8
    assert ask(way, "return", lease_id=plain.lease_id, seq=3).returned == 2
    yield


lives = [life(way) for way in WAYS]
for one in lives:
    next(one)
os.kill(int(sys.argv[4]), signal.SIGKILL)
for one in lives:
    next(one)
assert by_stream in retries, "no request has met the election"

greedy = take(by_stream, "greedy", 10)
fields = {"pool": "ent", "region": "by_stream", "holder": "late", "epoch": 1, "seq": 1, "wanted": 4}
late = ask(by_call, "lease", **fields)
expected = pb.HoldResponse(notice=pb.TargetNotice(lease_id=greedy.lease_id, target=6))
assert expected in answers
for grant in (greedy, late):
    ask(by_stream, "return", lease_id=grant.lease_id, seq=2)
requests.put(None)
assert not list(answers) and answers.code() == grpc.StatusCode.OK
