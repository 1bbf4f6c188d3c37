"""Concurrent transactions that are retried after a conflict: transact() for a function, and the middleware transact_requests for each view."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, TypeVar

from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections, transaction
from django.utils.decorators import sync_and_async_middleware

from ..connection import ATTEMPTS, retry
from ..errors import is_conflict
from .checkpoint import Checkpoint

Returned = TypeVar("Returned")
View = Callable[..., Any]


def transact(work: Callable[[], Returned], /, using: str | None = None, attempts: int = ATTEMPTS) -> Returned:
    """Calls WORK in a concurrent atomic() block, and returns its result. After a conflict it calls WORK again.

    Inside another transaction it is a plain atomic(), because only a whole transaction can be retried.
    """
    connection = transaction.get_connection(using)
    if not connection.get_autocommit():
        with transaction.atomic(using):
            return work()
    has_committed = False

    def note_commit() -> None:
        nonlocal has_committed
        has_committed = True

    def run_once() -> Returned:
        connection.begins_concurrent = True
        try:
            with transaction.atomic(using):
                connection.begins_concurrent = False  # the hooks run before the block ends
                connection.on_commit(note_commit)  # a later hook can raise the conflict of its own transaction
                return work()
        finally:
            connection.begins_concurrent = False

    return retry(run_once, attempts, lambda failure: is_conflict(failure) and not has_committed)


def _transacting(view: View) -> View:
    def call(request: Any, /, *arguments: Any, **named: Any) -> Any:
        checkpoint, is_retry = Checkpoint(request), False

        def run_once() -> Any:
            nonlocal is_retry
            if is_retry:
                checkpoint.rewind()
            is_retry = True
            return view(request, *arguments, **named)

        return transact(run_once)

    return call


def _without_atomic(view: View) -> View:
    """Its atomic() would be a savepoint, at the cost of two round trips."""
    def call(*arguments: Any, **named: Any) -> Any:
        return view(*arguments, **named)

    setattr(call, "_non_atomic_requests", {*getattr(view, "_non_atomic_requests", ()), DEFAULT_DB_ALIAS})
    return call


@sync_and_async_middleware
def transact_requests(get_response: Any) -> Any:
    """Middleware that runs each view in transact(), on the default database.

    It extends the handler's method for ATOMIC_REQUESTS. A process_view() that called the view would bypass each process_exception(), and
    around GET_RESPONSE the view's exceptions have already become responses.
    """
    handler: Any = getattr(getattr(get_response, "__wrapped__", None), "__self__", None)
    if not hasattr(handler, "make_view_atomic"):
        raise ImproperlyConfigured('"quorate.django.transact_requests" must be the last entry of settings.MIDDLEWARE')
    # REST framework turns an exception into a response inside the view, and rolls back only with this setting.
    connections[DEFAULT_DB_ALIAS].settings_dict["ATOMIC_REQUESTS"] = True
    make_atomic = handler.make_view_atomic

    def make_view_atomic(view: View) -> Any:
        if DEFAULT_DB_ALIAS in getattr(view, "_non_atomic_requests", ()):
            return make_atomic(view)
        if asyncio.iscoroutinefunction(view):
            raise RuntimeError("transact_requests cannot run an async view in a transaction: decorate the view with transaction.non_atomic_requests")
        return _transacting(make_atomic(_without_atomic(view)))

    handler.make_view_atomic = make_view_atomic
    return get_response
