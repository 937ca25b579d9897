"""The applications of PlainDriverFloorTest, which describes them. With PLAIN=1 they use the plain driver."""

import asyncio
import contextlib
import logging
import os
import sys
import threading
import time

from manual import IS_PLAIN, printed, printed_async, say

URL, PREFIX = os.environ["CLUSTER_URL"], "psycopg_" if IS_PLAIN else "python_"
PAUSE = 0.2


def insert(name):
    return f"INSERT INTO orders (client) VALUES ('{PREFIX}{name}')"


def connect():
    return printed("psycopg 3", 0, "connection", URL)


def write(name):
    while True:
        with contextlib.suppress(Exception), connect() as connection:
            while True:
                try:
                    connection.execute(insert(name))
                    connection.commit()
                except Exception:
                    say(f"caught {name}")
                    raise
                if name == "login":
                    break
                time.sleep(PAUSE)
        time.sleep(PAUSE)


async def cancel():
    async def request():
        with contextlib.suppress(Exception):
            async with asyncio.timeout(1), pool.connection() as connection:
                await connection.execute(insert("cancel"))

    pool = await printed_async("psycopg 3", 2, "pool", URL)
    async with asyncio.TaskGroup() as requests:
        while True:
            requests.create_task(request())
            await asyncio.sleep(PAUSE)


def load():
    try:
        with connect() as connection, connection.cursor().copy("COPY slow FROM STDIN") as rows:
            for number in range(30_000):
                rows.write(f"{number:1000}\n")
        say("copy succeeded")
    except Exception as error:
        say(f"copy failed {error!r:.200}")


logging.basicConfig(format="%(name)s: %(message)s")
# With libpq before 17, a cancel request stops all threads of a process.
if os.fork() == 0:
    threading.Thread(target=asyncio.run, args=[cancel()], daemon=True).start()
else:
    for target, *args in [write, "kept"], [write, "login"], [load]:
        threading.Thread(target=target, args=args, daemon=True).start()
    say(f"writers {PREFIX}kept {PREFIX}login {PREFIX}cancel")
sys.stdin.read()
os._exit(0)
