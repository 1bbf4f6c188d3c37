"""Only the thread that calls fork() goes on in the child. An object with threads or locks registers here, and replaces them there."""

from __future__ import annotations

import os
import weakref
from typing import Protocol


class Renewable(Protocol):
    def _renew(self) -> None:
        ...


_registered: weakref.WeakValueDictionary[int, Renewable] = weakref.WeakValueDictionary()


def renew_in_child(owner: Renewable) -> None:
    _registered[id(owner)] = owner


def _renew_all() -> None:
    for owner in list(_registered.values()):
        owner._renew()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_all)
