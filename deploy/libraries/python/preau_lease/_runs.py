"""Tells whether another process of this machine runs under a holder's name."""

import contextlib
import fcntl
import itertools
import os
import re
import socket
import tempfile
import zlib
from pathlib import Path
from urllib.parse import quote

SERVICE = re.compile(r"([^/\n]+)\.service$", re.MULTILINE)


def place() -> str:
    """Names the processes that share a temporary directory. A service may have a private one."""
    groups, folder = Path("/proc/self/cgroup"), tempfile.gettempdir()
    service = SERVICE.search(groups.read_text()) if groups.exists() else None
    checksum = "" if folder == "/tmp" else f"-{zlib.crc32(os.fsencode(folder)):x}"
    return socket.gethostname() + (f"-{service[1]}" if service else "") + checksum


class Run:
    """Each run shares a lock on a file of its name, which the kernel frees after a crash."""

    def __init__(self, pool: str, name: str) -> None:
        self.name = name
        file = quote(f"preau-{pool}-{name}.lock", safe="")
        flags = os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW
        self.file = os.open(Path(tempfile.gettempdir(), file), flags, 0o644)

    @classmethod
    def first_free(cls, pool: str, name: str) -> "Run":
        """Numbers the workers of a server, so that a new one takes over from a dead one."""
        for number in itertools.count(1):
            run = cls(pool, name if number == 1 else f"{name}-{number}")
            if run.is_alone():
                break
            run.close()
        return run

    def is_alone(self) -> bool:
        try:
            fcntl.flock(self.file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        finally:
            fcntl.flock(self.file, fcntl.LOCK_SH)
        return True

    def users_before(self) -> int:
        """Returns the users of the last run, if it has crashed."""
        with contextlib.suppress(OSError, ValueError):
            return max(0, int(os.pread(self.file, 8, 0)))
        return 0

    def note(self, users: int) -> None:
        """Each write also keeps the cleaners of the temporary directory away from the file."""
        with contextlib.suppress(OSError):
            os.pwrite(self.file, b"%8d" % users, 0)

    def close(self) -> None:
        os.close(self.file)
