"""Runs each line of the input as Python, and prints its value or its exception as a line of JSON."""
import json
import sys
from typing import Any


def plain(value: Any) -> Any:
    """VALUE for JSON. It names each type that JSON does not have."""
    if value is None or type(value) in (bool, int, float, str):
        return value
    if type(value) is list:
        return [plain(element) for element in value]
    if type(value) is dict:
        return {key: plain(element) for key, element in value.items()}
    return {"tuple": plain(list(value))} if type(value) is tuple else {"repr": repr(value)}


def outcome(line: str, names: dict[str, Any]) -> Any:
    try:
        code = compile(line, "call", "eval")
    except SyntaxError:
        code = compile(line, "call", "exec")
    try:
        return plain(eval(code, names))
    except Exception as error:
        details = {name: getattr(error, name) for name in ("sqlite_errorname", "sqlite_errorcode", "reason") if hasattr(error, name)}
        return {"raises": {kind.__name__: True for kind in type(error).__mro__[:-3]}, "text": str(error)} | details


names: dict[str, Any] = {}
for line in sys.stdin:
    print(json.dumps(outcome(line, names)), flush=True)
