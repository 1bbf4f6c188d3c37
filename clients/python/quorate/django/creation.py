"""The database for tests. A cluster has one database, so tests need another cluster: the one in TEST["NAME"], or else a temporary node."""

from __future__ import annotations

import atexit
import contextlib
import sys

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.sqlite3 import creation

import quorate
from quorate import endpoints, testing

# A TestCase is one transaction.
_KEPT_TABLES = {"stored_procedures", "stored_procedure_versions", "stored_jobs", "stored_job_times", "stored_rules", "stored_rule_status", "stored_rule_subjects"}
_PROBE_SECONDS = 5
_NODE_FLAGS = ("--transaction-timeout", "1h")


class DatabaseCreation(creation.DatabaseCreation):
    _temporary: str | None = None  # the URL of the temporary node

    @staticmethod
    def is_in_memory_db(database_name: object) -> bool:
        return False

    def test_db_signature(self) -> tuple[str, str]:
        settings = self.connection.settings_dict
        return (settings["NAME"], settings["TEST"]["NAME"] or self.connection.alias)

    def _get_test_db_name(self) -> str:
        name: str | None = self.connection.settings_dict["TEST"]["NAME"] or self._temporary
        if not name:
            name = self._temporary = _start_temporary_node(self.connection.alias)
        return name

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        name, real = self._get_test_db_name(), self.connection.settings_dict["NAME"]
        if real and (_addresses(name) & _addresses(real) or (name != self._temporary and self._is_same_cluster(name, real))):
            raise ImproperlyConfigured(f'tests would delete the database "{self.connection.alias}": TEST["NAME"] must name another cluster than NAME')
        if not keepdb:
            self._drop_all(name, ask=not autoclobber)
        return name

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        if test_database_name != self._temporary:
            self._drop_all(test_database_name, ask=False)

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        raise NotImplementedError("Quorate cannot clone the test database: run the tests with --parallel 1")

    def _connect(self, name: str, **options: object) -> contextlib.closing[quorate.Connection]:
        wrapper = type(self.connection)({**self.connection.settings_dict, "NAME": name}, self.connection.alias)
        return contextlib.closing(quorate.connect(**{**wrapper.get_connection_params(), **options}))

    def _is_same_cluster(self, name: str, real: str) -> bool:
        """One cluster has many URLs, but one history. The real cluster need not be reachable where tests run."""
        sql = "SELECT value FROM quorate_state WHERE key = 'history' AND value NOT NULL"
        try:
            with self._connect(real, timeout=_PROBE_SECONDS) as connection:
                history = connection.execute(sql).fetchall()
        except quorate.Error:
            return False
        with self._connect(name) as connection:
            return bool(history) and history == connection.execute(sql).fetchall()

    def _drop_all(self, name: str, ask: bool) -> None:
        with self._connect(name) as connection:
            connection.execute("PRAGMA foreign_keys = OFF")
            # With the condition on quorate_*, the list has the tables of the stores. Procedures, jobs and rules stay.
            listed = connection.execute(r"SELECT type, name FROM temp.pragma_table_list WHERE schema = 'main' AND type != 'shadow' "
                                        r"AND name NOT LIKE 'sqlite\_%' ESCAPE '\' AND name NOT LIKE 'quorate\_%' ESCAPE '\'").fetchall()
            objects = [(kind, table) for kind, table in listed if table not in _KEPT_TABLES]
            question = f'The test cluster for "{self.connection.alias}" has {len(objects)} tables and views. Type "yes" to delete them: '
            if objects and ask and input(question) != "yes":
                self.log("Tests cancelled.")
                sys.exit(1)
            connection.batch('DROP {} main."{}"'.format("VIEW" if kind == "view" else "TABLE", table.replace('"', '""')) for kind, table in objects)


def _addresses(name: str) -> set[tuple[str | None, int | None]]:
    return {(url.hostname, url.port) for url in endpoints.split(name)}


def _start_temporary_node(alias: str) -> str:
    """Returns its URL. The node ends with this process."""
    stack = contextlib.ExitStack()
    atexit.register(stack.close)
    try:
        return stack.enter_context(testing.temporary_node(*_NODE_FLAGS))
    except FileNotFoundError:
        raise ImproperlyConfigured(f'tests need a cluster of their own: put the program quorate on the PATH, or set DATABASES["{alias}"]["TEST"]["NAME"]') from None
    except RuntimeError as failure:
        raise ImproperlyConfigured(str(failure)) from None
