"""Client.blob: files, at /v1/blobs. Each is whole in memory."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from ..transport import Request
from .encoding import condition, header, to_bytes, url_part
from .pool import Pool


def _path(name: str) -> str:
    return f"/v1/blobs/{url_part('name', name)}"


class Blobs:
    """With MATCH, a write fails with condition_failed unless the blob has this SHA-256. 0: there is no such blob; "*": there is one."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool

    def get(self, name: str) -> bytes | None:
        answer = self._pool.find(Request("GET", _path(name)))
        return answer.body if answer else None

    def put(self, name: str, data: bytes | str, *, type: str = "application/octet-stream", match: int | str | None = None) -> str:
        """Returns the SHA-256."""
        request = Request("PUT", _path(name), header("Content-Type", type) + condition(match), to_bytes(data), "sha256")
        return str(self._pool.send(request, writes=True).json["sha256"])

    def delete(self, name: str, *, match: int | str | None = None) -> bool:
        """Returns whether there was such a blob."""
        return bool(self._pool.send(Request("DELETE", _path(name), condition(match), member="deleted"), writes=True).json["deleted"])

    def list(self, prefix: str = "") -> Iterator[dict[str, Any]]:
        """name, size, sha256, type and at of each blob, sorted by name. Each 1,000 blobs are one read."""
        return self._pool.pages(f"/v1/blobs?prefix={url_part('prefix', prefix, True)}", "blobs")
