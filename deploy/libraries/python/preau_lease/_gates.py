"""The way to the gates: which one to call, and the pause after none has answered."""

import hashlib
import http.client
import json
import logging
import os
import random
import re
import socket
import ssl
import subprocess
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

log = logging.getLogger("preau")

PAUSE_S = 2  # calls fail at once for this long after no gate has answered
STALL_S = 0.25  # a timeout that comes this much too late says nothing about the gate
ATTACH_WITHIN_S = 30
PROBE_S = 1  # for the answer to a probe, beyond the time to connect
MAX_CALL_BYTES = 512 << 10  # the gates' own limit
VARIABLES = {
    "nodes": "NODES",
    "pool": "POOL",
    "region": "REGION",
    "name": "HOLDER",
    "ca": "TLS_CA",
    "cert": "TLS_CERT",
    "key": "TLS_KEY",
    "tls_name": "TLS_NAME",
    "cluster": "CLUSTER",
    "config": "GATE_CONFIG",
}

File = str | os.PathLike[str]
Option = File | Iterable[str] | None
Json = dict[str, Any]


class ConnectError(Exception):
    """No gate can say who may enter."""


class RefusedError(ConnectError):
    """A gate runs, but this call has failed. That is no outage."""


class InvalidError(RefusedError):
    """No gate takes this call, because of its size or its content."""


def user_key(user: str | int) -> str:
    """Gates never see a user's id. All libraries hash it alike."""
    if not isinstance(user, str | int):
        raise TypeError(f"user: {type(user).__name__} given, expected a string or a number")
    return hashlib.sha256(str(user).encode(errors="surrogatepass")).hexdigest()


def kept_during(proof: str) -> range:
    """Returns the seconds in which a valid proof keeps its user in without a gate."""
    if not proof:
        return range(0)
    _, made, _, kept, *_ = proof.split("~")
    return range(int(made), int(kept))


def text_of(option: Option) -> str:
    return os.fspath(option) if isinstance(option, str | os.PathLike) else ",".join(option or ())


class _UnixConnection(http.client.HTTPConnection):
    def __init__(self, path: str, timeout: float) -> None:
        super().__init__("gate", timeout=timeout)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self._path)


class Gates:
    """The named gates, or else the one of this machine. Any thread may call."""

    def __init__(
        self,
        local: Mapping[str, Option],
        gates: str = "",
        secret_file: str = "",
        ca_file: str = "",
        timeouts_s: tuple[float, float] = (1, 5),
    ) -> None:
        if unknown := local.keys() - VARIABLES:
            raise TypeError(f"{min(unknown)}: no such option, expected one of {list(VARIABLES)}")
        given = {it: text_of(value) for it, value in local.items() if value is not None}
        self._environment = os.environ | {f"PREAU_{VARIABLES[k]}": v for k, v in given.items()}
        self._directory = os.getcwd()
        self._connect_timeout_s, self._timeout_s = timeouts_s
        self._idle: list[tuple[str, http.client.HTTPConnection]] = []
        self._process, self._paused_until = os.getpid(), 0.0
        self.is_down = False
        self._clock_offset = time.time() - time.monotonic()
        self._is_local = not gates
        if self._is_local:
            self._attach()
        else:
            self._addresses = [_address(it) for it in gates.split(",")]
            self.secret = _secret(secret_file)
            self._tls = _tls(ca_file) if "https:" in gates else None
        self._current = random.randrange(len(self._addresses))

    def _attach(self) -> None:
        program = self._environment.get("PREAU_PROGRAM") or "preau"
        try:
            ran = subprocess.run(
                [program, "gate", "attach", "--output", "json"],
                env=self._environment,
                cwd=self._directory,
                capture_output=True,
                timeout=ATTACH_WITHIN_S,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            cure = "install Préau's package, or set PREAU_PROGRAM to the path of `preau`"
            raise ConnectError(f"can't start this machine's gate: {error}; {cure}") from None
        if ran.returncode:
            why = ran.stderr.decode(errors="replace").strip().removeprefix("error: ")
            raise ValueError(why) if ran.returncode == 2 else ConnectError(why)
        found = json.loads(ran.stdout)
        self._addresses, self.secret = [found["socket"]], _secret(found["secret_file"])
        # The gate stays for as long as a process lives that has connected.
        with suppress(OSError):
            self._connection(found["socket"]).close()

    def now(self) -> float:
        """Returns the wall clock, as if it had not been set back since a gate's last answer."""
        return max(time.time(), time.monotonic() + self._clock_offset)

    def call(self, method: str, request: Json, may_start: bool = True) -> Json:
        """Tries each gate once, from the one that answered last. Raises ConnectError.

        Unless the call `may_start` a gate, it leaves probes and outages to one that may.
        """
        count, first, body = len(self._addresses), self._current, json.dumps(request).encode()
        if len(body) > MAX_CALL_BYTES:
            raise InvalidError(f"{len(body)} bytes given, expected at most {MAX_CALL_BYTES}")
        probe_s = self._connect_timeout_s + PROBE_S
        if self.is_down:
            if time.monotonic() < self._paused_until or not may_start:
                raise ConnectError("no gate answers")
            # Only this call tries the gates, so that one page pays the timeouts and not all.
            self._paused_until = time.monotonic() + count * (self._timeout_s + probe_s)
        statuses = set()
        for index in range(first, first + count):
            address = self._addresses[index % count]
            try:
                status, text = self._reach(address, method, body, self._timeout_s, may_start)
                if status == 200:
                    answer: Json = json.loads(text)
                    self._current, self.is_down = index % count, False
                    self._clock_offset = time.time() - time.monotonic()
                    return answer
                statuses.add(status)
                why = f"HTTP {status}: {' '.join(text.decode(errors='replace').split())}"
            except (OSError, ValueError, http.client.HTTPException, ConnectError) as error:
                why = repr(error)
            log.warning("%s at %s failed: %.300s", method, address, why)
        if not may_start:
            raise ConnectError(why)
        if any(it < 500 for it in statuses) or self._probe(probe_s):
            self.is_down = False
            raise InvalidError(why) if statuses & {400, 413} else RefusedError(why)
        self.is_down, self._paused_until = True, time.monotonic() + PAUSE_S
        raise ConnectError(why)

    def _probe(self, timeout_s: float) -> bool:
        """Returns whether a gate answers a call in which no user has had a say."""
        for address in self._addresses:
            with suppress(OSError, ValueError, http.client.HTTPException):
                if self._reach(address, "Touch", b"{}", timeout_s, may_start=False)[0] < 500:
                    return True
        return False

    def _reach(
        self, address: str, method: str, body: bytes, timeout_s: float, may_start: bool
    ) -> tuple[int, bytes]:
        began = time.monotonic()
        try:
            return self._post(address, method, body, timeout_s)
        except (ConnectionError, FileNotFoundError, ssl.SSLEOFError):
            self._idle.clear()  # the connections that were kept may be stale
        except TimeoutError:
            if time.monotonic() < began + timeout_s + STALL_S:
                raise
        try:
            return self._post(address, method, body, timeout_s)
        except (ConnectionError, FileNotFoundError):
            if not (self._is_local and may_start):
                raise
        self._attach()
        return self._post(self._addresses[0], method, body, timeout_s)

    def _post(self, address: str, method: str, body: bytes, timeout_s: float) -> tuple[int, bytes]:
        connection = self._connection(address)
        headers = {"Authorization": f"Bearer {self.secret}", "Prefer": "wait=0"}
        path = "" if self._is_local else urlsplit(address).path
        try:
            connection.sock.settimeout(timeout_s)
            connection.request("POST", f"{path}/preau.v1.SessionService/{method}", body, headers)
            response = connection.getresponse()
            text = response.read()
        except BaseException:
            connection.close()
            raise
        if connection.sock:  # unless the gate has closed it
            self._idle.append((address, connection))
        return response.status, text

    def _connection(self, address: str) -> http.client.HTTPConnection:
        if self._process != os.getpid():  # the parent still uses its connections
            self._process, self._idle = os.getpid(), []
        try:
            while (idle := self._idle.pop())[0] != address:
                idle[1].close()
            return idle[1]
        except IndexError:
            pass
        url, timeout = urlsplit(address), self._connect_timeout_s
        connection: http.client.HTTPConnection
        if self._is_local:
            connection = _UnixConnection(address, timeout)
        elif url.scheme == "https":
            connection = http.client.HTTPSConnection(url.netloc, timeout=timeout, context=self._tls)
        else:
            connection = http.client.HTTPConnection(url.netloc, timeout=timeout)
        connection.connect()
        return connection


def _address(gate: str) -> str:
    address = gate.strip().rstrip("/")
    if not re.fullmatch(r"https?://(\[[\w:.]+\]|[\w.-]+)(:\d{1,5})?(/[^\s@?#]*)?", address):
        shown = re.sub("//.*@", "//***@", gate)
        raise ValueError(f"gates: {shown!r} given, expected http://HOST:PORT or https://HOST:PORT")
    return address


def _secret(path: str) -> str:
    try:
        secret = Path(path).read_text("utf-8-sig").strip()
    except (OSError, UnicodeError):
        secret = ""
    if not re.fullmatch("[!-~]+", secret):
        raise ValueError(f"secret_file: {path!r} given, expected a readable file with the secret")
    return secret


def _tls(ca_file: str) -> ssl.SSLContext:
    try:
        return ssl.create_default_context(cafile=ca_file or None)
    except OSError:
        raise ValueError(f"ca_file: {ca_file!r} given, expected a file with PEM") from None
