"""A web app. PUT /rows/N stores a row in PostgreSQL and counts the request in Redis; GET /rows lists the rows."""

import contextlib
import http.server
import json
import os
import signal
import sys

import psycopg2
import redis

cache = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=5)


def query(statement, *values):
    """Returns the first column after the transaction is committed."""
    with contextlib.closing(psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=5)) as database:
        with database, database.cursor() as cursor:
            cursor.execute("SELECT pg_advisory_xact_lock(1); CREATE TABLE IF NOT EXISTS rows (id integer PRIMARY KEY)")
            cursor.execute(statement, values)
            return [row[0] for row in cursor]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond({} if self.path == "/health" else {"rows": query("SELECT id FROM rows")})

    def do_PUT(self):
        query("INSERT INTO rows VALUES (%s) ON CONFLICT DO NOTHING RETURNING id", int(self.path.removeprefix("/rows/")))
        self.respond({"version": os.environ["VERSION"], "requests": cache.incr("requests")})

    def respond(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def log_request(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    daemon_threads = False  # Requests in progress are completed before the process exits.


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
with Server(("", 8000), Handler) as server:
    server.serve_forever()
