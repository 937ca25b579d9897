"""Django with its pool, health checks and no library, as python/README.md prints it. HttpLibrariesTest runs this.

For each line of input it serves one request, and prints how long that took. CONTROL=1 leaves out the recipe's class.
"""

import os
import sys
import time
from pathlib import Path

import django
from django.conf import settings
from django.db import connection

sys.path.insert(0, str(Path(__file__).parent.parent / "python/tests"))
from manual import printed

databases = printed("Django without the library", 1, "DATABASES", os.environ["CLUSTER_URL"], after=[0])
if "CONTROL" in os.environ:
    databases["default"]["OPTIONS"]["pool"] = True
settings.configure(DATABASES=databases, USE_TZ=True)
django.setup()
connection.pool.open(wait=True)
print("ready", flush=True)

for _ in sys.stdin:
    begun = time.monotonic()
    connection.cursor().execute("INSERT INTO orders (client) VALUES ('django')")
    connection.close()
    print("seconds", time.monotonic() - begun, flush=True)
