"""Returns a request of Django to its state before the view, so that a retry sees nothing of the attempt that was rolled back."""

from __future__ import annotations

import copy
import io
import os
import shutil
import tempfile
import weakref
from typing import Any

from django.conf import settings
from django.utils.functional import SimpleLazyObject, empty


def _copied(attributes: dict[str, Any]) -> dict[str, Any]:
    """The data of a session is a dict, whose values a view can change in place. Messages are only appended to a list."""
    return {name: copy.deepcopy(value) if isinstance(value, dict) else value[:] if isinstance(value, list) else value for name, value in attributes.items()}


def _restore(target: object, attributes: dict[str, Any]) -> None:
    vars(target).clear()
    vars(target).update(attributes)


def _uploads(request: Any) -> list[Any]:
    """Those that have been parsed so far."""
    return [upload for _, uploads in request._files.lists() for upload in uploads] if hasattr(request, "_files") else []


def _rewind_upload(upload: Any) -> None:
    """FileSystemStorage moves the temporary file of a large upload away. Its descriptor stays open."""
    upload.seek(0)
    if hasattr(upload, "temporary_file_path") and not os.path.exists(path := upload.temporary_file_path()):
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            shutil.copyfileobj(upload, file)
        upload.seek(0)


def _make_body_seekable(request: Any) -> None:
    """Under WSGI the body comes from a socket, so its unread part is copied. A slow client then holds no transaction open, either."""
    if isinstance(request._stream, (io.BytesIO, tempfile.SpooledTemporaryFile)):
        return
    spool = tempfile.SpooledTemporaryFile(settings.FILE_UPLOAD_MAX_MEMORY_SIZE, dir=settings.FILE_UPLOAD_TEMP_DIR)
    weakref.finalize(request, spool.close)  # a streaming response can read it after the view has returned
    read_started = request._read_started
    if hasattr(request, "environ"):
        shutil.copyfileobj(request, spool)
    else:  # before Django 4.2, the AsyncClient of tests refuses a read beyond the end
        spool.write(request.read())
    spool.seek(0)
    request._stream, request._read_started = spool, read_started


class Checkpoint:
    """The attributes, body, uploads, session and messages of a request."""

    def __init__(self, request: Any) -> None:
        _make_body_seekable(request)
        self._request, self._attributes, self._position = request, dict(vars(request)), request._stream.tell()
        self._uploads = _uploads(request)
        self._parts = [(part, _copied(vars(part))) for name, part in vars(request).items() if name in ("session", "_messages") and hasattr(part, "__dict__")]

    def rewind(self) -> None:
        request = self._request
        for upload in _uploads(request):
            if upload in self._uploads:
                _rewind_upload(upload)
            else:
                upload.close()
        if hasattr(request, "_body"):  # request.body closes the stream that it has read
            self._attributes["_stream"] = io.BytesIO(request._body)
        _restore(request, self._attributes)
        request._stream.seek(self._position)
        for part, attributes in self._parts:
            _restore(part, _copied(attributes))
        if issubclass(type(user := vars(request).get("user")), SimpleLazyObject):  # the view may have changed the loaded user
            setattr(user, "_wrapped", empty)
            vars(request).pop("_cached_user", None)
