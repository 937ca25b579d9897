# Writes rows until it is ended, each in a request of its own, and goes on after each error. PrintedClients runs this.
import os
import time

import django
from django.conf import settings
from django.core import signals
from django.db import Error, connection

url = os.environ["CLUSTER_URL"]
import os, psycopg
options = psycopg.conninfo.conninfo_to_dict(url)
keys = {"NAME": "dbname", "HOST": "host", "PORT": "port", "USER": "user", "PASSWORD": "password"}
DATABASES = {"default": {key: options.pop(name, "") for key, name in keys.items()}}
DATABASES["default"].update(ENGINE="django.db.backends.postgresql", OPTIONS=options)
os.environ.setdefault("PGTARGETSESSIONATTRS", "read-write")    # for dbshell
# The harder case: by default Django connects anew for each request.
DATABASES["default"]["CONN_MAX_AGE"] = None
settings.configure(DATABASES=DATABASES)
django.setup()

while True:
    signals.request_started.send(None)
    try:
        connection.cursor().execute("INSERT INTO followed (client) VALUES ('django')")
    except Error as error:
        print(error, flush=True)
    signals.request_finished.send(None)
    time.sleep(0.05)
