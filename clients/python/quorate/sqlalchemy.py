"""The SQLAlchemy dialect for quorate://, quorate+https:// and the like. Its name is "sqlite", so SQLite's types, options and Alembic's operations apply."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from types import ModuleType
from typing import Any

import sqlalchemy
from sqlalchemy import exc, pool, util
from sqlalchemy.dialects import registry
from sqlalchemy.dialects.sqlite.base import SQLiteDialect
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite

import quorate
from quorate.endpoints import DEFAULT_PORT

# The arguments of connect() that a URL can have.
_OPTIONS: dict[str, Callable[[str], object]] = {
    "ca_cert": str, "cert": str, "cert_key": str, "check_same_thread": util.asbool, "detect_types": int, "foreign_keys": util.asbool,
    "isolation_level": str, "prefer_first": util.asbool, "timeout": float, "token": str, "transactions": str,
}

# The connections that asked for READ UNCOMMITTED. As in SQLite without a shared cache, they get SERIALIZABLE.
_read_uncommitted: weakref.WeakSet[Any] = weakref.WeakSet()


class QuorateDialect(SQLiteDialect_pysqlite):
    driver = "http"
    supports_statement_cache = True

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        return quorate

    if sqlalchemy.__version__.startswith("1."):
        dbapi = import_dbapi

    @classmethod
    def get_pool_class(cls, url: Any) -> Any:
        return pool.QueuePool

    def create_connect_args(self, url: Any) -> tuple[list[Any], dict[str, Any]]:
        query = dict(url.normalized_query)
        hosts = [*(url.host.split(",") if url.host else ()), *query.pop("host", ())]
        scheme = "https" if url.drivername.endswith("https") else "http"
        options = {"user": url.username, "password": url.password, "check_same_thread": False}
        for name, texts in query.items():
            if name not in _OPTIONS:
                raise exc.ArgumentError(f'unknown option "{name}" in the URL (known: host, {", ".join(_OPTIONS)})')
            options[name] = _OPTIONS[name](texts[-1])
        if url.database:
            raise exc.ArgumentError(f'a cluster has one database: remove "/{url.database}" from the URL')
        if url.drivername.endswith("embedded"):
            return [f"embedded://{url.host}"], options
        return [[f"{scheme}://{_with_port(host, url.port or DEFAULT_PORT)}" for host in hosts] or None], options

    def on_connect(self) -> Any:
        """Registers no functions: the nodes have regexp() and floor()."""
        return SQLiteDialect.on_connect(self)

    def _get_server_version_info(self, connection: Any) -> tuple[int, ...]:
        return tuple(map(int, connection.exec_driver_sql("SELECT sqlite_version()").scalar().split(".")))

    def get_isolation_level(self, dbapi_connection: Any) -> str:
        return "READ UNCOMMITTED" if _unwrap(dbapi_connection) in _read_uncommitted else "SERIALIZABLE"

    def set_isolation_level(self, dbapi_connection: Any, level: str) -> None:
        level, connection = level.replace("_", " "), _unwrap(dbapi_connection)
        if level not in self._isolation_lookup:
            raise exc.ArgumentError(f'invalid isolation level "{level}" (known: {", ".join(self._isolation_lookup)})')
        connection.isolation_level = None if level == "AUTOCOMMIT" else ""
        (_read_uncommitted.add if level == "READ UNCOMMITTED" else _read_uncommitted.discard)(connection)

    def do_commit(self, dbapi_connection: Any) -> None:
        """SQLAlchemy itself refuses to repeat a commit, but may return the connection to its pool without a rollback."""
        try:
            dbapi_connection.commit()
        except quorate.Error:
            if _unwrap(dbapi_connection)._failed_commit:
                dbapi_connection.rollback()
            raise

    def is_disconnect(self, error: Exception, connection: Any, cursor: Any) -> bool:
        """Only a closed connection is of no use: any other finds a node again."""
        return bool(getattr(_unwrap(connection), "_closed", False))


def _unwrap(connection: Any) -> Any:
    """SQLAlchemy passes either the driver's connection or the pool's wrapper."""
    return getattr(connection, "dbapi_connection", connection)


def _with_port(host: str, port: int) -> str:
    if host.count(":") > 1 and not host.startswith("["):  # SQLAlchemy removes the brackets of an IPv6 address
        host = f"[{host}]"
    return host if ":" in host.rpartition("]")[2] else f"{host}:{port}"


# For a package that is only on PYTHONPATH. An installed one has entry points.
for _name in ("quorate", "quorate.http", "quorate.https", "quorate.embedded", "sqlite.quorate", "sqlite.quorate_https"):
    registry.register(_name, __name__, "QuorateDialect")
for _name in ("quorate.aio", "quorate.aio_https", "quorate.aio_embedded", "sqlite.aioquorate", "sqlite.aioquorate_https"):
    registry.register(_name, "quorate.sqlalchemy_aio", "QuorateAsyncDialect")
