#!/usr/bin/env python3
"""A node in a Python program: 1,000 tasks of asyncio write through one queue, without a thread of their own.

    visits.py CONFIG
"""
import asyncio
import ctypes
import itertools
import sys
from ctypes import POINTER, byref, c_char_p, c_int, c_int64, c_size_t, c_uint, c_uint64, c_void_p
from typing import Any

INTEGER = 1  # enum quorate_type


class Error(ctypes.Structure):
    _fields_ = [("code", c_int), ("text", ctypes.c_char * 512)]


class Value(ctypes.Structure):
    _fields_ = [("type", c_int), ("integer", c_int64), ("real", ctypes.c_double), ("bytes", c_void_p), ("len", c_size_t)]


Callback = ctypes.CFUNCTYPE(None, c_void_p, c_void_p, POINTER(Error))
lib = ctypes.CDLL("libquorate.so.0")
lib.quorate_options_new.restype = c_void_p
lib.quorate_result_last_insert_id.restype = c_int64


def call(function: Any, *arguments: Any) -> None:
    """Calls a function whose last argument is a struct quorate_error."""
    error = Error()
    if function(*arguments, byref(error)) != 0:
        raise RuntimeError(error.text.decode(errors="replace"))


class Node:
    """Starting and stopping block; execute() does not."""

    def __init__(self, config: str) -> None:
        self.node, self.queue = c_void_p(), c_void_p()
        self.pending: dict[int, asyncio.Future[int]] = {}
        self.numbers = itertools.count(1)
        self.callback = Callback(self.on_done)  # must live as long as the queue
        options = c_void_p(lib.quorate_options_new())
        call(lib.quorate_options_file, options, c_char_p(config.encode()))
        call(lib.quorate_start, options, byref(self.node))
        lib.quorate_options_free(options)
        call(lib.quorate_wait_ready, self.node, c_uint64(30000))
        call(lib.quorate_queue_new, self.node, c_uint(0), c_size_t(0), byref(self.queue))
        self.loop = asyncio.get_running_loop()
        self.loop.add_reader(lib.quorate_queue_fd(self.queue), lib.quorate_queue_run, self.queue, c_uint64(0), None)

    def on_done(self, number: int, result: int, error: Any) -> None:
        future = self.pending.pop(number)
        if future.cancelled():
            pass  # the task has left; its write may be done all the same
        elif error:
            future.set_exception(RuntimeError(error.contents.text.decode(errors="replace")))
        else:
            future.set_result(lib.quorate_result_last_insert_id(c_void_p(result)))
        lib.quorate_result_free(c_void_p(result))

    async def execute(self, sql: str, *numbers: int) -> int:
        """Returns the rowid of the last insert."""
        values = (Value * len(numbers))(*(Value(INTEGER, n) for n in numbers))
        number = next(self.numbers)
        call(lib.quorate_submit_execute, self.queue, None, c_char_p(sql.encode()), values, c_size_t(len(values)), self.callback,
             c_void_p(number))
        self.pending[number] = self.loop.create_future()
        return await self.pending[number]

    def stop(self) -> None:
        self.loop.remove_reader(lib.quorate_queue_fd(self.queue))
        lib.quorate_queue_free(self.queue)
        lib.quorate_stop(self.node)


async def main(config: str) -> None:
    node = Node(config)
    try:
        await node.execute("CREATE TABLE IF NOT EXISTS visits (page)")
        rowids = await asyncio.gather(*(node.execute("INSERT INTO visits VALUES (?)", page) for page in range(1000)))
        print(len(set(rowids)), "visits")
    finally:
        node.stop()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: visits.py CONFIG")
    asyncio.run(main(sys.argv[1]))
