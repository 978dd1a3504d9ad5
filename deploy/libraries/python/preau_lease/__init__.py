"""Asks Préau's gates who may enter a portal."""

from ._gates import ConnectError
from ._guards import ASGIGuard, WSGIGuard
from ._holder import Holder, Status

__all__ = ["ASGIGuard", "ConnectError", "Holder", "Status", "WSGIGuard"]
