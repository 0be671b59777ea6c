"""Inserts each number that the test sends, and responds with "ok" after the commit, or with the error."""
import os
import socket

import psycopg2

password = open("/run/secrets/password").read().strip()
test = socket.create_connection(("10.0.0.254", 8001))
database = None
for number in test.makefile():
    try:
        database = database or psycopg2.connect(os.environ["DATABASE_URL"], password=password)
        with database, database.cursor() as cursor:
            cursor.execute("INSERT INTO rows VALUES (%s)", [int(number)])
        result = "ok"
    except psycopg2.Error as error:
        database, result = None, " ".join(str(error).split())
    test.sendall(result.encode() + b"\n")
