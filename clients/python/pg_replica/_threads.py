"""The library's threads, none of which keeps a process from ending."""

from __future__ import annotations

import asyncio
import concurrent.futures
import sys
import threading
from collections.abc import Callable
from typing import TypeVar

_T = TypeVar("_T")


def start_thread(run: Callable[[], None], name: str) -> bool:
    """Returns False if the interpreter is ending, or may have no more threads."""

    def run_with_own_hub() -> None:
        try:
            run()
        finally:
            sys.modules["gevent"].get_hub().destroy(destroy_loop=True)

    monkey = sys.modules.get("gevent.monkey")
    try:
        if monkey and monkey.is_module_patched("threading"):
            # Under gevent a Thread is a greenlet, which would not run while psycopg2 waits.
            monkey.get_original("_thread", "start_new_thread")(run_with_own_hub, ())
        else:
            threading.Thread(target=run, name=name, daemon=True).start()
    except RuntimeError:
        return False
    return True


def pause(seconds: float) -> None:
    """The tests of applications replace time.sleep()."""
    threading.Event().wait(seconds)


async def in_own_thread(call: Callable[[], _T]) -> _T:
    """asyncio.to_thread() would wait for a place in the default executor, which the application may have filled."""
    result: concurrent.futures.Future[_T] = concurrent.futures.Future()

    def run() -> None:
        if result.set_running_or_notify_cancel():
            try:
                result.set_result(call())
            except BaseException as error:
                result.set_exception(error)

    threading.Thread(target=run, name="pg_replica login", daemon=True).start()
    return await asyncio.wrap_future(result)
