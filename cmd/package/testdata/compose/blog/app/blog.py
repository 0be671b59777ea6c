import http.server, os, psycopg2

# There is no retry: the database must be healthy before this service starts.
connection = psycopg2.connect(os.environ["DATABASE_URL"])
connection.autocommit = True
db = connection.cursor()
db.execute("create table if not exists posts (title text primary key)")


class Blog(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/":
            db.execute("insert into posts values (%s) on conflict do nothing", [self.path[1:]])
        db.execute("select title from posts order by title")
        self.send_response(200)
        self.end_headers()
        self.wfile.write((os.environ["TITLE"] + ": " + " ".join(row[0] for row in db)).encode())


http.server.HTTPServer(("", 8000), Blog).serve_forever()
