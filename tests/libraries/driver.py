"""Calls the Python library for each line of stdin, and answers in one line.

`crowd SECONDS` keeps 10,000 users busy, and answers with the share of a core that this took.
"""

import logging
import sys
import threading
import time

from preau_lease import ConnectError, Holder

ended = []
may_end = threading.Event()
may_end.set()


def on_end(user):
    ended.append(user)
    may_end.wait()
    if user == "broken":
        raise RuntimeError("this logout fails")


def crowd(seconds):
    """Each second, 1,000 users send a request, and 20 are replaced."""
    while sum(holder.enter(str(user)) for user in range(10_000)) < 10_000:
        time.sleep(0.5)
    began, used = time.monotonic(), time.process_time()
    for tick in range(10 * seconds):
        for user in (2 * tick, 2 * tick + 1):
            holder.leave(str(user))
            holder.enter(str(user + 10_000))
        for user in range(100):
            holder.enter(str(2 * tick + 2 + (100 * tick + user) % 10_000))
        time.sleep(0.1)
    return (time.process_time() - used) / (time.monotonic() - began)


def answer(verb, word=""):
    status = holder.status()
    match verb:
        case "ready":
            return holder.wait().name
        case "enter":
            return str(holder.enter(word)).lower()
        case "ends_in":
            left = holder.ends_in(word)
            return "none" if left is None else int(left)
        case "status":
            superseded = str(status.superseded).lower()
            return f"{status.slots} {status.users} {int(status.answer_age or 0)} {superseded}"
        case "ended":
            return " ".join(ended)
        case "crowd":
            return crowd(int(word))
    actions = {"leave": lambda: holder.leave(word), "hang": may_end.clear, "go": may_end.set}
    {**actions, "close": holder.close}[verb]()
    return "ok"


logging.basicConfig(level=logging.INFO)
try:
    holder = Holder(name=(sys.argv[1:] or [None])[0], on_end=on_end)
    for line in sys.stdin:
        print(answer(*line.split()), flush=True)
except (ValueError, ConnectError) as error:
    print("error:", error)
