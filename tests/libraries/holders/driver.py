"""Calls the Python library for each line of stdin, and answers in one line."""

import asyncio
import logging
import os
import sys
import threading
import time

from preau_lease import ConnectError, Holder

ended = []
may_end = threading.Event()
may_end.set()


async def on_end(user):
    ended.append(user)
    may_end.wait()
    if user == "broken":
        raise asyncio.CancelledError


def fork():
    if helper := os.fork():
        return helper
    time.sleep(300)
    os._exit(0)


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
        case "fork":
            return fork()
    actions = {"leave": lambda: holder.leave(word), "hang": may_end.clear, "go": may_end.set}
    {**actions, "close": holder.close, "interrupt": lambda: None}[verb]()
    return "ok"


logging.basicConfig(level=logging.INFO)
try:
    holder = Holder(name=(sys.argv[1:] or [None])[0], on_end=on_end)
    for line in sys.stdin:
        print(answer(*line.split()), flush=True)
except (ValueError, ConnectError) as error:
    print("error:", error)
