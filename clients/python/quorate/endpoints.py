"""Finds the nodes, the credentials and the TLS settings of a connection in the arguments of connect() and in the environment."""

from __future__ import annotations

import base64
import functools
import ipaddress
import os
import re
import ssl
import urllib.parse
from collections.abc import Sequence
from typing import NamedTuple, Union

from .errors import error, misuse

DEFAULT_PORT = 4001

File = Union[str, "os.PathLike[str]"]


class Endpoint(NamedTuple):
    host: str
    port: int
    path: str  # before /v3, for a proxy
    tls: ssl.SSLContext | None
    authorization: str | None
    is_embedded: bool = False  # HOST names a node of embed()
    leader_term: int = 0

    @property
    def authority(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def __repr__(self) -> str:
        """Without the credentials."""
        if self.is_embedded:
            return f"embedded://{self.host}"
        return f"{'https' if self.tls else 'http'}://{self.authority}{self.path}"


def split(endpoints: str | Sequence[str], has_login: bool = False) -> list[urllib.parse.SplitResult]:
    """Takes URLs, or HOST:PORT for HTTP, as a list or with commas between them."""
    if isinstance(endpoints, os.PathLike):
        endpoints = os.fspath(endpoints)
    texts = [text.strip() for text in (endpoints.split(",") if isinstance(endpoints, str) else endpoints) if text.strip()]
    urls = [_split_one(text) for text in texts or [""]]
    if has_login or any(url.username for url in urls):
        for text, url in zip(texts, urls):
            if "://" not in text and not _is_loopback(url.hostname or ""):
                raise misuse(f'endpoint "{text.rpartition("@")[2]}" has no scheme: write https:// before it, or http:// to send the login in plain text')
    return urls


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _split_one(text: str) -> urllib.parse.SplitResult:
    if re.fullmatch(r"embedded://[0-9a-f]+(\?leader_term=[1-9][0-9]*)?", text):
        return urllib.parse.urlsplit(text)
    if text.startswith("embedded:"):
        raise misuse(f'invalid endpoint "{text}": must be the url of a node of embed(), and a leader_term must be above 0')
    try:
        url = urllib.parse.urlsplit(text if "://" in text else f"http://{text}")
        has_address = url.hostname and url.hostname.encode("idna") and (url.port or "://" in text)
        if has_address and url.scheme in ("http", "https") and not url.query and re.fullmatch("[!-~]*", f"{url.hostname}{url.path}"):
            return url
    except ValueError:
        pass
    raise misuse(f'invalid endpoint "{text.rpartition("@")[2]}": must be like http://db1:{DEFAULT_PORT} or https://db1:{DEFAULT_PORT}')


def _variable(name: str) -> str | None:
    return os.environ.get(f"QUORATE_{name}") or None


def _authorization(user: str | None, password: str | None, token: str | None) -> str | None:
    if token:
        if not re.fullmatch("[!-~]+", token.strip()):
            raise misuse("invalid token: must be one word of ASCII characters")
        return f"Bearer {token.strip()}"
    if not user:
        return None
    if password is None and _variable("USER") in (None, user):
        password = _variable("PASSWORD")
    return "Basic " + base64.b64encode(f"{user}:{password or ''}".encode()).decode()


@functools.lru_cache(maxsize=16)
def _load_tls(ca_cert: str | None, cert: str | None, cert_key: str | None, _changed: tuple[int, ...]) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=ca_cert)
    if cert:
        context.load_cert_chain(cert, cert_key)
    return context


def _tls(*files: File | None) -> ssl.SSLContext:
    """Loading certificates takes milliseconds, so connections share a context until a file changes."""
    paths = [os.fspath(file) if file else None for file in files]
    try:
        return _load_tls(*paths, tuple(os.stat(path).st_mtime_ns for path in paths if path))
    except OSError as failure:
        raise error("SQLITE_CANTOPEN", f"cannot load {', '.join(filter(None, paths))}: {failure}") from None


def resolve(endpoints: str | Sequence[str] | None, *, user: str | None, password: str | None, token: str | None, ca_cert: File | None, cert: File | None,
            cert_key: File | None) -> tuple[Endpoint, ...]:
    """Credentials come from the arguments, else from the first URL that has some, else from the environment."""
    has_login = bool(user or token or _variable("USER") or _variable("TOKEN"))
    urls = split(endpoints if endpoints is not None else _variable("ENDPOINT") or f"http://127.0.0.1:{DEFAULT_PORT}", has_login)
    in_urls = (_authorization(urllib.parse.unquote(url.username), url.password and urllib.parse.unquote(url.password), None) for url in urls if url.username)
    authorization = _authorization(user, password, token) or next(in_urls, None) or _authorization(_variable("USER"), password, _variable("TOKEN"))
    files = (ca_cert or _variable("CA_CERT"), cert or _variable("CERT"), cert_key or _variable("CERT_KEY"))
    return tuple(Endpoint(url.hostname or "", url.port or (443 if url.scheme == "https" else 80), url.path.rstrip("/"),
                          _tls(*files) if url.scheme == "https" else None, authorization, url.scheme == "embedded", int(url.query.partition("=")[2] or 0))
                 for url in urls)
