"""What differs from Django's back end for SQLite: the connection, the features that depend on the server, and dbshell."""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import django
from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.client import BaseDatabaseClient
from django.db.backends.sqlite3 import base, features
from django.utils.asyncio import async_unsafe
from django.utils.functional import cached_property

import quorate
from quorate.statement import PARAMETERS_MAX
from quorate.values import Parameters

from .creation import DatabaseCreation
from .zones import ZoneOperations

_PLACEHOLDER = re.compile(r"%(?:%|s|\((\w+)\)s)")
_IN_LIST = re.compile(r"( IN \(%s(?:, %s)*\))")
_QUOTES_TEST = "model_fields.test_jsonfield.TestQuerying.test_lookups_special_chars_double_quotes"
_AUTO_FIELDS = ("AutoField", "BigAutoField", "SmallAutoField")
_RANGE_TESTS = ("save", "max_value_lookups") if django.VERSION >= (5, 0) else ()

_LIMIT_TESTS = {
    "backends.sqlite.test_features.FeaturesTests.test_max_query_params_respects_variable_limit": (6, 0),
    "backends.sqlite.test_operations.SQLiteOperationsTests.test_bulk_batch_size_respects_variable_limit": (6, 0),
    "backends.sqlite.tests.LastExecutedQueryTest.test_parameter_count_exceeds_variable_or_column_limit": (6, 1),
}


def _convert(sql: str) -> str:
    """From Django's %s and %(name)s to SQLite's ? and :name."""
    if sql.count("%") == sql.count("%s") and "%%" not in sql:
        return sql.replace("%s", "?")
    return _PLACEHOLDER.sub(lambda found: "%" if found[0] == "%%" else f":{found[1]}" if found[1] else "?", sql)


def _literal(value: object) -> str | None:
    if type(value) is int and abs(value) < 2**63:
        return str(value)
    return "'" + value.replace("'", "''").replace("%", "%%") + "'" if type(value) is str and "\0" not in value else None


def _inline_lists(sql: str, parameters: Sequence[Any]) -> tuple[str, Sequence[Any]]:
    """Writes the integers and texts of the lists of IN into SQL, where they have the same meaning. Returns it with the other parameters."""
    parts = _IN_LIST.split(sql)
    counts = [sum(found[0] == "%s" for found in _PLACEHOLDER.finditer(part)) for part in parts]
    if sum(counts) != len(parameters):
        return sql, parameters
    unused, others = iter(parameters), []
    for number, count in enumerate(counts):
        own = list(itertools.islice(unused, count))
        if number % 2:
            literals = list(map(_literal, own))
            parts[number] = f" IN ({', '.join(literal or '%s' for literal in literals)})"
            own = [value for value, literal in zip(own, literals) if not literal]
        others += own
    return "".join(parts), others


class Cursor(quorate.Cursor):
    def execute(self, sql: str, parameters: Parameters | None = None, /) -> Cursor:
        if isinstance(parameters, (list, tuple)) and len(parameters) > PARAMETERS_MAX:  # Django does not split the list of filter(x__in=...)
            sql, parameters = _inline_lists(sql, parameters)
        return super().execute(sql) if parameters is None else super().execute(_convert(sql), parameters)

    def executemany(self, sql: str, parameters: Iterable[Parameters], /) -> Cursor:
        return super().executemany(_convert(sql), parameters)


class DatabaseFeatures(features.DatabaseFeatures):
    """Django would ask the SQLite of this process. Each node has 3.40 or later, and the nodes are asked for what came after that."""

    can_alter_table_drop_column = True
    can_clone_databases = False
    max_query_params = 999
    supports_json_field = True  # Django would open a transaction to find out
    supports_paramstyle_pyformat = True
    supports_uuid7_function = True  # Django's own needs Python 3.14

    if django.VERSION >= (4, 0):  # earlier releases cannot read the rows of RETURNING from SQLite
        can_return_columns_from_insert = True

    @cached_property
    def django_test_skips(self) -> dict[str, set[str]]:
        """Tests of Django's own suite that pass on an SQLite file, and cannot pass here."""
        skips = {reason: tests for reason, tests in super().django_test_skips.items() if _QUOTES_TEST not in tests}
        if self.connection.get_database_version() < (3, 47):
            skips["The nodes' SQLite has no escapes in JSON paths."] = {_QUOTES_TEST} if django.VERSION >= (5, 2) else set()
        return {
            **skips,
            "Each node has the JSON functions, so no statement checks for them.": {
                "backends.sqlite.test_features.FeaturesTests.test_supports_json_field_operational_error",
            },
            "The nodes' limits are fixed.": {test for test, since in _LIMIT_TESTS.items() if django.VERSION >= since},
            "No row can have the largest rowid: SQLite would choose the next one at random.": {
                "model_fields.test_autofield.BigAutoFieldTests.test_documented_range",
                *(f"model_fields.test_autofield.{field}Tests.test_backend_range_{test}" for field in _AUTO_FIELDS for test in _RANGE_TESTS),
            },
        }

    @cached_property
    def supports_aggregate_order_by_clause(self) -> bool:
        return bool(self.connection.get_database_version() >= (3, 44))


class DatabaseOperations(ZoneOperations):
    def _quote_params_for_last_executed_query(self, params: Sequence[Any]) -> tuple[str, ...]:
        """With DEBUG, Django asks the database to quote the parameters of each statement. An SQLite in this process saves that request."""
        with contextlib.closing(sqlite3.connect(":memory:")) as local:
            return tuple(local.execute("SELECT quote(?)", (value,)).fetchone()[0] for value in params)


class DatabaseClient(BaseDatabaseClient):
    executable_name = "quorate"

    @classmethod
    def settings_to_cmd_args_env(cls, settings_dict: Mapping[str, Any], parameters: Sequence[str]) -> tuple[list[str], dict[str, str]]:
        given = {"endpoint": settings_dict["NAME"], "user": settings_dict.get("USER"), "password": settings_dict.get("PASSWORD"), **settings_dict.get("OPTIONS", {})}
        names = ("endpoint", "user", "password", "token", "ca_cert", "cert", "cert_key")
        return [cls.executable_name, "sql", *parameters], {f"QUORATE_{name.upper()}": os.fspath(given[name]) for name in names if given.get(name)}


class DatabaseWrapper(base.DatabaseWrapper):
    Database = quorate
    client_class = DatabaseClient
    creation_class = DatabaseCreation
    features_class = DatabaseFeatures
    ops_class = DatabaseOperations
    begins_concurrent = False  # while transact() enters its atomic()

    def get_connection_params(self) -> dict[str, Any]:
        settings = self.settings_dict
        if not isinstance(settings["NAME"], str) or "://" not in settings["NAME"]:
            raise ImproperlyConfigured(f'settings.DATABASES["{self.alias}"]["NAME"] must have the URLs of the nodes, such as "http://db1:4001,http://db2:4001"')
        return {"user": settings["USER"] or None, "password": settings["PASSWORD"] or None, "foreign_keys": True, **super().get_connection_params()}

    @async_unsafe
    def get_new_connection(self, conn_params: dict[str, Any]) -> quorate.Connection:
        """Registers no functions: the nodes have Django's."""
        connection = quorate.connect(**conn_params)
        for sql in getattr(self, "init_commands", ()):  # Django 5.1 and later
            connection.execute(sql)
        return connection

    def _start_transaction_under_autocommit(self) -> None:
        if self.begins_concurrent:
            with self.wrap_database_errors:
                self.connection._defer_begin("BEGIN CONCURRENT")
        else:
            super()._start_transaction_under_autocommit()

    def create_cursor(self, name: str | None = None) -> Cursor:
        cursor: Cursor = self.connection.cursor(Cursor)
        return cursor

    def get_database_version(self) -> tuple[int, ...]:
        with self.wrap_database_errors:
            self.ensure_connection()
            return tuple(map(int, self.connection.execute("SELECT sqlite_version()").fetchone()[0].split(".")))
