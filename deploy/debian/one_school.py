"""Follows the school's guide on a machine with the package: observe, enforce, add hours, restart.

Usage: one_school.py COMMAND…, which runs its arguments there. This script is the portal too.
"""

import http.server
import json
import pathlib
import re
import subprocess
import sys
import threading
import time
import urllib.request

GUIDE = pathlib.Path(__file__).resolve().parents[2] / "docs/src/how-to/school.md"
# Stands for the download of the published files.
HOLIDAYS = """year=$(($(date +%Y) + 2))
printf '%s\\n' 'Date de début;Date de fin;Zones' "$year-02-10;$year-02-26;Zone B" \\
    >fr-en-calendrier-scolaire.csv
printf '%s\\n' date,zone,nom_jour_ferie "$year-05-01,Métropole,1er mai" >jours_feries_metropole.csv
"""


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


def run(commands, code=0):
    shell = [*sys.argv[1:], "bash", "-ec", f"cd /tmp\n{commands}"]
    ran = subprocess.run(shell, capture_output=True, text=True, check=False)
    assert ran.returncode == code, ran
    return ran.stderr if code else ran.stdout


blocks = re.findall(r"```sh\n(.*?)```", GUIDE.read_text(), re.DOTALL)
_, observe, enforce, limits, hours = blocks
portal = http.server.ThreadingHTTPServer(("127.0.0.1", 8000), Portal)
threading.Thread(target=portal.serve_forever, daemon=True).start()

# The machine has no network, and so no time server. This stands for a synchronised clock.
run("printf '#!/bin/sh\\necho yes' >/usr/bin/timedatectl")
console = run(observe)
assert console.strip() not in run("journalctl --unit=preau-run")
users = [browser() for _ in range(5)]
assert all(status(user) == 204 for user in users * 2)
wait("a capacity is suggested", lambda: "Suggested capacity: 6," in run("preau status"))
run("preau doctor")

assert "All is well" in run(enforce)
assert "4502" not in run(limits)
run("useradd --groups preau-admin marie")
assert "may only look" in run("runuser -u www-data -- preau pool capacity ent 1", code=1)
run("runuser -u www-data -- preau doctor")
run("runuser -u marie -- preau pool capacity ent 1")
assert "marie" in run("preau audit --who marie")

seated, waiting = users[:2]
wait("the first user is in", lambda: status(seated) == 204)
assert status(seated) == 204
lease = "preau pool show ent --output json"
wait("the gate has one slot", lambda: json.loads(run(lease))["held"] == 1)
assert status(waiting) != 204
run("systemctl kill --signal=KILL preau-run")
wait("the process has ended", lambda: status(waiting) is None)
wait("systemd has started it again", lambda: status(waiting) is not None)
assert status(waiting) != 204 and status(seated) == 204

run(HOLIDAYS + hours)
budget = run("preau export")
assert "idle_s = 600" in budget and "-02-10.." in budget, budget
run("systemctl restart preau-run")
assert run("preau export") == budget and run("cat /var/lib/preau-run/console") == console
assert status(seated) == 204
assert "All is well" in run("preau doctor")
