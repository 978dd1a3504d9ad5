"""Checks that the only slot of `preau run` stays with its user through a crash.

Usage: one_school.py COMMAND…, where the command kills the process. This script is the portal too.
"""

import http.server
import subprocess
import sys
import threading
import time
import urllib.request


class Portal(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(204)
        self.end_headers()


def browser():
    no_proxy = urllib.request.ProxyHandler({})
    return urllib.request.build_opener(no_proxy, urllib.request.HTTPCookieProcessor())


def status(user):
    """Returns 204 if the user reaches the portal, and None without an answer."""
    headers = {"Accept": "text/html", "Sec-Fetch-Mode": "navigate"}
    try:
        return user.open(urllib.request.Request("http://127.0.0.1:8080/", None, headers)).status
    except OSError as error:
        return getattr(error, "code", None)


def wait(what, holds):
    end = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < end, f"not in time: {what}"
        time.sleep(0.1)


portal = http.server.ThreadingHTTPServer(("127.0.0.1", 8000), Portal)
threading.Thread(target=portal.serve_forever, daemon=True).start()
seated, waiting = browser(), browser()
wait("the first user is in", lambda: status(seated) == 204)
assert status(seated) == 204 and status(waiting) != 204
subprocess.run(sys.argv[1:], check=True)
wait("the process has ended", lambda: status(waiting) is None)
wait("systemd has started it again", lambda: status(waiting) is not None)
assert status(waiting) != 204 and status(seated) == 204
