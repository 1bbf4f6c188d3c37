"""The Django back end: ENGINE = "quorate.django". It is Django's back end for SQLite on this driver."""

from .transactions import transact, transact_requests

__all__ = ["transact", "transact_requests"]
