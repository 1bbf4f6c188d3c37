"""The interpreter for quorate.aio. On a file, the module sqlite3 gets the same calls."""

import asyncio
import signal
import sqlite3
import threading

from dbapi import OPTIONS, answer_to, describe, of_batch, rows_of, serve_file, set_timeout
from wire import SETTINGS, begin_of, read_calls, script_of, write_answer


async def result_of(sql, cursor):
    return describe(sql, cursor, await cursor.fetchall())


async def run(db, call):
    statements = call["statements"]
    match call["call"]:
        case "execute":
            return await result_of(statements[0][0], await db.execute(*statements[0]))
        case "many":
            return {"changed": (await db.executemany(statements[0][0], rows_of(statements))).rowcount}
        case "batch":
            return of_batch([await result_of(sql, cursor) for (sql, _), cursor in zip(statements, await db.batch(statements))])
        case "script":
            await db.executescript(script_of(call))
        case "begin":
            await db.execute(begin_of(call))
        case "commit":
            await db.commit()
        case "rollback":
            await db.rollback()
    return {}


async def run_in_task(db, call):
    """With cancel_after, the task is cancelled while its call waits behind another call."""
    gate = threading.Event()
    earlier = asyncio.create_task(db.run(gate.wait))
    task = asyncio.create_task(run(db, call))
    asyncio.get_running_loop().add_signal_handler(signal.SIGINT, task.cancel)
    await asyncio.sleep(0)
    if "cancel_after" in call:
        task.cancel()
        await asyncio.wait([task])
    gate.set()
    await earlier
    return await task


async def serve():
    from quorate import aio
    db = await aio.connect(SETTINGS["endpoints"], **OPTIONS)
    for call in read_calls():
        set_timeout(db.blocking, call)
        try:
            answer = await run_in_task(db, call)
        except sqlite3.Error as error:
            answer = answer_to(error)
        except asyncio.CancelledError:
            answer = {"outcome": "dropped"}
            await db.run(lambda: None)  # waits until the call has ended
        write_answer(answer | {"in_transaction": db.in_transaction})


if "file" in SETTINGS:
    serve_file()
else:
    asyncio.run(serve())
