# Writes rows until it is ended, and goes on after each error. PrintedClients runs this.
import os
import time

from sqlalchemy import create_engine
from sqlalchemy import exc, text

url = os.environ["CLUSTER_URL"]
engine = create_engine(url.replace("postgresql://", "postgresql+psycopg://"), pool_pre_ping=True)

while True:
    try:
        with engine.begin() as connection:
            connection.execute(text("INSERT INTO followed (client) VALUES ('sqlalchemy')"))
    except exc.DBAPIError as error:
        print(error, flush=True)
    time.sleep(0.05)
