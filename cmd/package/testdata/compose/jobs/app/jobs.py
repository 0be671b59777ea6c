import http.server, os, psycopg2, redis, sys

connection = psycopg2.connect(os.environ["DATABASE_URL"])
connection.autocommit = True
db, queue = connection.cursor(), redis.Redis(os.environ["QUEUE"])


class Web(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        queue.rpush("jobs", self.path[1:])
        db.execute("select result from results where job = %s", [self.path[1:]])
        self.send_response(200)
        self.end_headers()
        self.wfile.write(" ".join(row[0] for row in db).encode())


if sys.argv[1] == "migrate":
    db.execute("create table if not exists results (job text primary key, result text)")
    sys.exit()
db.execute("select from results")  # It fails before the migration.
if sys.argv[1] == "web":
    http.server.HTTPServer(("", 8000), Web).serve_forever()
while True:
    job = queue.blpop("jobs")[1].decode()
    db.execute("insert into results values (%s, %s) on conflict do nothing", [job, f"{job.upper()} by {os.getuid()}:{os.getgid()}"])
