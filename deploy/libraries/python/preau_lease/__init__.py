"""Leases slots from a Préau cluster, and admits a portal's users from them without a call."""

from ._holder import ConnectError, Holder, Status

__all__ = ["ConnectError", "Holder", "Status"]
