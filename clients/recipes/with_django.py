# Writes rows until it is ended, each in a request of its own, and goes on after each error. PrintedClients runs this.
import os
import time

import django
from django.conf import settings
from django.core import signals
from django.db import Error, connection

url = os.environ["CLUSTER_URL"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app", "OPTIONS": {"conninfo": url}}}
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
