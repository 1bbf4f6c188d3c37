"""Converts between Python's values and Hrana's, with the adapters and converters of sqlite3."""

from __future__ import annotations

import base64
import functools
import math
import operator
import re
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Union

from .errors import error
from .statement import parameter_names

Json = dict[str, Any]
Parameters = Union[Sequence[Any], Mapping[str, Any]]
Converter = Callable[[bytes], Any]
Description = tuple[tuple[str, None, None, None, None, None, None], ...]

_NAME_AND_TYPE = operator.itemgetter("name", "decltype")
_NULL = {"type": "null"}


def _cannot_bind(message: str) -> sqlite3.Error:
    return error("SQLITE_RANGE", message)


def _encode(value: Any, name: int | str) -> Json:
    value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
    if value is None:
        return _NULL
    if isinstance(value, str):
        return {"type": "text", "value": value}
    if isinstance(value, int):
        if not -2**63 <= value < 2**63:
            raise OverflowError("Python int too large to convert to SQLite INTEGER")
        return {"type": "integer", "value": int.__repr__(value)}  # str() gives the name of a bool or an enum
    if isinstance(value, float):
        if math.isnan(value):
            return _NULL
        return {"type": "float", "value": value if math.isfinite(value) else "Infinity" if value > 0 else "-Infinity"}
    try:
        return {"type": "blob", "base64": base64.b64encode(memoryview(value)).decode()}
    except TypeError:
        raise _cannot_bind(f"cannot bind parameter {name}: type '{type(value).__name__}' is not supported; see register_adapter()") from None


def in_order(sql: str, parameters: Parameters) -> Sequence[Any]:
    """The values of PARAMETERS by their numbers in SQL. A mapping may have more keys than SQL has parameters."""
    if isinstance(parameters, (tuple, list)):
        return parameters
    if isinstance(parameters, Mapping):
        return [name and _look_up(parameters, name) for name in parameter_names(sql)]
    if not hasattr(parameters, "__getitem__"):
        raise _cannot_bind(f"parameters must be a sequence or a mapping, not {type(parameters).__name__}")
    return list(parameters)


def arguments(sql: str, parameters: Parameters) -> Json:
    """The members of a Hrana statement that bind PARAMETERS."""
    if not isinstance(parameters, (tuple, list)) and isinstance(parameters, Mapping):
        names = [name for name in parameter_names(sql) if name]
        if not any(name.startswith("?") for name in names):
            return {"named_args": [{"name": name, "value": _encode(_look_up(parameters, name), name)} for name in names]}
    return {"args": [_encode(value, number) for number, value in enumerate(in_order(sql, parameters), 1)]}


def _look_up(parameters: Mapping[str, Any], name: str) -> Any:
    if name == "?":
        raise _cannot_bind("a parameter ? has no name: pass a sequence, not a mapping")
    try:
        return parameters[name[1:]]
    except LookupError:
        raise _cannot_bind(f"no value for parameter {name}") from None


def size(bound: Json) -> int:
    """About the bytes that a result of arguments() has in a request."""
    encoded = bound["args"] if "args" in bound else [named["value"] for named in bound["named_args"]]
    return sum(32 + len(value["value"] if value["type"] == "text" else value.get("base64", "")) for value in encoded)


def decode(value: Json) -> Any:
    kind = value["type"]
    if kind == "text":
        if "base64" in value:
            raise error("SQLITE_ERROR", f"cannot decode the text that begins with {value['value'][:40]!r} as UTF-8: set text_factory, or select it as a BLOB")
        return value["value"]
    if kind == "integer":
        return int(value["value"])
    if kind == "null":
        return None
    if kind == "float":
        return float(value["value"])
    return _bytes(value)


def _bytes(value: Json) -> bytes:
    """What sqlite3_column_blob() gives."""
    if "base64" in value:
        return base64.b64decode(value["base64"] + "==")  # Hrana leaves out the padding
    if value["type"] == "float":
        return re.sub(r"^-?\d+(?=e|$)", r"\g<0>.0", f"{float(value['value']):.15g}").replace("inf", "Inf").encode()
    return str(value.get("value", "")).encode()


def _convert(value: Json, converter: Converter | None, text_factory: Converter) -> Any:
    """As decode(), with what a program has asked for. A converter gets no empty value."""
    if converter:
        content = _bytes(value)
        return converter(content) if content else None
    return text_factory(_bytes(value)) if value["type"] == "text" and text_factory is not str else decode(value)


def row(encoded: list[Json], converters: list[Converter | None], text_factory: Converter) -> tuple[Any, ...]:
    """The most common values need no call."""
    return tuple([_convert(value, converter, text_factory) if converter or text_factory is not str
                  else int(value["value"]) if value["type"] == "integer"
                  else value["value"] if value["type"] == "text" and "base64" not in value
                  else decode(value) for value, converter in zip(encoded, converters)])


def columns(described: list[Json], detect_types: int) -> tuple[Description, list[Converter | None]]:
    """The description of a result, and the converter of each column."""
    description, types = _columns(tuple(map(_NAME_AND_TYPE, described)), detect_types)
    find = sqlite3.converters.get
    return description, [find(by_name) or find(declared) for by_name, declared in types]


@functools.lru_cache(maxsize=512)
def _columns(described: tuple[tuple[str | None, str | None], ...], detect_types: int) -> tuple[Description, list[tuple[Any, Any]]]:
    """Also returns two names of converters for each column, or None."""
    description, types = [], []
    for name, declared in described:
        name, by_name = name or "", None
        if detect_types & sqlite3.PARSE_COLNAMES and "[" in name:
            name, _, rest = name.partition("[")
            name, by_name = name.removesuffix(" "), rest.partition("]")[0].upper()
        description.append((name, None, None, None, None, None, None))
        types.append((by_name, declared.partition("(")[0].partition(" ")[0].upper() if declared and detect_types & sqlite3.PARSE_DECLTYPES else None))
    return tuple(description), types
