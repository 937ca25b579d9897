"""The Python application of LibraryCalls in the harness, which describes it."""

import os
import sys
import time

from manual import IS_PLAIN, say

if IS_PLAIN:
    from psycopg import connect
else:
    from pg_replica.psycopg import connect

URL = os.environ["CLUSTER_URL"]
connections = [connect(URL) for _ in range(int(os.environ["CONNECTIONS"]))]
for line in sys.stdin:
    call, times = line.split()
    for turn in range(int(times)):
        if call == "login":
            connect(URL).close()
        else:
            connection = connections[turn % len(connections)]
            connection.execute("INSERT INTO calls VALUES (1)")
            connection.commit()
    say(str(time.process_time_ns()))
