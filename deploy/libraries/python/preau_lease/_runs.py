"""Tells whether another process of this machine runs under a holder's name."""

import fcntl
import itertools
import os
import re
import socket
import tempfile
from pathlib import Path
from urllib.parse import quote

SERVICE = re.compile(r"([^/\n]+)\.service$", re.MULTILINE)


def place() -> str:
    """Names the machine, and the service of systemd, which may have its own temporary directory."""
    groups = Path("/proc/self/cgroup")
    service = SERVICE.search(groups.read_text()) if groups.exists() else None
    return socket.gethostname() + (f"-{service[1]}" if service else "")


class Run:
    """Each run shares a lock on a file of its name, which the kernel frees after a crash."""

    def __init__(self, pool: str, name: str) -> None:
        self.name = name
        file = quote(f"preau-{pool}-{name}.lock", safe="")
        self.file = os.open(Path(tempfile.gettempdir(), file), os.O_RDONLY | os.O_CREAT, 0o644)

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

    def touch(self) -> None:
        """Keeps the cleaners of the temporary directory away from the file."""
        os.utime(self.file)

    def close(self) -> None:
        os.close(self.file)
