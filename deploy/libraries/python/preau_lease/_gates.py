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
    """The gates run, but refuse the call. That is no outage."""


def user_key(user: str | int) -> str:
    """Gates never see a user's id. All libraries hash it alike."""
    if not isinstance(user, str | int):
        raise TypeError(f"user: {type(user).__name__} given, expected a string or a number")
    return hashlib.sha256(str(user).encode(errors="surrogatepass")).hexdigest()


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
        self.down_since: float | None = None  # on the wall clock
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

    def call(self, method: str, request: Json, may_start: bool = True) -> Json:
        """Tries each gate once, from the one that answered last. Raises ConnectError.

        Unless the call `may_start` a gate, it leaves an outage to one that may.
        """
        count, first, body = len(self._addresses), self._current, json.dumps(request).encode()
        if self.down_since is not None:
            if time.monotonic() < self._paused_until or not may_start:
                raise ConnectError("no gate answers")
            # Only this call probes the gates, so that one page pays the timeouts and not all.
            self._paused_until = time.monotonic() + count * self._timeout_s
        is_refused = False
        for index in range(first, first + count):
            address = self._addresses[index % count]
            try:
                status, answer = self._reach(address, method, body, may_start)
                if status == 200:
                    self._current, self.down_since = index % count, None
                    return answer
                is_refused |= status < 500 or method == "Release"
                why = f"HTTP {status}: {answer.get('message')}"
            except (OSError, ValueError, http.client.HTTPException, ConnectError) as error:
                why = repr(error)
            log.warning("%s at %s failed: %.300s", method, address, why)
        if is_refused:
            self._paused_until = 0
            raise RefusedError(why)
        self.down_since = self.down_since or time.time()
        self._paused_until = time.monotonic() + (PAUSE_S if may_start else 0)
        raise ConnectError(why)

    def _reach(self, address: str, method: str, body: bytes, may_start: bool) -> tuple[int, Json]:
        began = time.monotonic()
        try:
            return self._post(address, method, body)
        except (ConnectionError, FileNotFoundError, ssl.SSLEOFError):
            self._idle.clear()  # the connections that were kept may be stale
        except TimeoutError:
            if time.monotonic() < began + self._timeout_s + STALL_S:
                raise
        try:
            return self._post(address, method, body)
        except (ConnectionError, FileNotFoundError):
            if not (self._is_local and may_start):
                raise
        self._attach()
        return self._post(self._addresses[0], method, body)

    def _post(self, address: str, method: str, body: bytes) -> tuple[int, Json]:
        connection = self._connection(address)
        headers = {"Authorization": f"Bearer {self.secret}", "Prefer": "wait=0"}
        path = "" if self._is_local else urlsplit(address).path
        try:
            connection.request("POST", f"{path}/preau.v1.SessionService/{method}", body, headers)
            response = connection.getresponse()
            answer = json.loads(response.read())
        except BaseException:
            connection.close()
            raise
        self._idle.append((address, connection))
        return response.status, answer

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
        connection.sock.settimeout(self._timeout_s)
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
