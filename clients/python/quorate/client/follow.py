"""Client.follow(): the changes of a table, of keys, of a log or of a queue, by requests to /v1/follow that wait."""

from __future__ import annotations

import base64
import binascii
import collections
import json
from collections.abc import Iterator
from typing import Any

from ..http import Answer
from ..transport import Request
from .encoding import Duration, invalid, url_part, wait_seconds
from .pool import Pool

Change = dict[str, Any]

_AT_ONCE = 1000
_WAIT = "20s"  # of each request of a loop: proxies close connections that are silent for long


def _with_bytes(change: Change) -> Change:
    """Keys and values are as in an Entry."""
    if "key_base64" in change:
        change["key"] = base64.b64decode(change.pop("key_base64")).decode(errors="surrogateescape")
    if "value" in change:
        change["value"] = binascii.a2b_base64(change["value"])
    return change


def _exact_changes(answer: Answer) -> list[Change]:
    """The changes before the first with a text that is not UTF-8. A node writes the escape of U+FFFD only for such bytes."""
    changes: list[Change] = answer.json["changes"]
    body = answer.body
    if rb"\ufffd" not in body:
        return changes
    marked = json.loads(body.replace(rb"\\", rb"\u005c").replace(rb"\ufffd", b"?"))["changes"]
    return changes[:next((i for i, change in enumerate(changes) if change != marked[i]), None)]


class Subscription:
    """A loop over it gets each change once and in order, from any node, and never ends. For one thread at a time."""

    def __init__(self, pool: Pool, route: str, name: str, prefix: str | None, start: int | str | None, group: str | None = None) -> None:
        if start is not None and (route == "queues" or not (start == "latest" or (isinstance(start, int) and start >= 0))):
            raise invalid(f"invalid from_ {start!r}: must be a position or 'latest', and a queue has none")
        self._pool = pool
        self._path = f"/v1/follow/{route}/{url_part('name', name)}?max={_AT_ONCE}"
        if prefix is not None:
            self._path += f"&prefix={url_part('prefix', prefix, True)}"
        if group is not None:
            self._path += f"&group={url_part('group', group)}"
        self._next = start or 0
        self._unread: collections.deque[Change] = collections.deque()
        if start == "latest" or (group is not None and not start):
            self._fetch(0)

    @property
    def position(self) -> int:
        """Where another subscription would go on: that of the first change which was not returned yet."""
        return int(self._unread[0].get("position", 0) if self._unread else self._next)

    def read(self, wait: Duration | None = None) -> list[Change]:
        """The next changes; an empty list if there are none. With WAIT, it waits for so long until there are some."""
        seconds = 0 if wait is None else wait_seconds(wait)
        while not self._unread and self._fetch(seconds):
            seconds = 0
        changes = list(self._unread)
        self._unread.clear()
        return changes

    def __iter__(self) -> Iterator[Change]:
        return self

    def __next__(self) -> Change:
        while not self._unread:
            self._fetch(wait_seconds(_WAIT))
        return self._unread.popleft()

    def _fetch(self, seconds: float) -> bool:
        """Returns whether the node has more."""
        answer = self._pool.send(Request("GET", f"{self._path}&from={self._next}", member="changes", wait=seconds), writes=False)
        page, exact = answer.json, _exact_changes(answer)
        self._unread.extend(map(_with_bytes, exact))
        if len(exact) == len(page["changes"]):
            self._next = page.get("next", 0)
            return bool(page["more"])
        self._next = position = int(page["changes"][len(exact)]["position"])
        if not exact:
            raise invalid(f"change {position} has a text that is not UTF-8, which JSON cannot contain: select it with CAST(x AS BLOB), "
                          f"then continue with from_={position + 1}")
        return True
