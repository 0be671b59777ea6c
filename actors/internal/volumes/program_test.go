package volumes

import (
	"strings"
	"testing"
)

func TestSpellings(t *testing.T) {
	for _, c := range []struct {
		image, entrypoint, running, own string
		want                            bool
	}{
		{"postgres:17", "", "", "postgres", true},
		{"postgres:17", "", "", "/usr/lib/postgresql/17/bin/postgres", true},
		{"postgres:17", "", "", "postgres --single postgres", true},
		{"postgres:17", "", "", "postgres -c port=5433", true},
		{"postgres:17", "", "", "-c port=5433", true},
		{"postgres:17", "", "-c fsync=on", "postgres", true},
		{"postgres:17", "", "postgres -c fsync=on", "postgres -c port=5433", true},
		{"postgres:17", "", "postgres -c fsync=on", "", true},
		{"postgres:17", "start.sh", "postgres", "/bin/postgres --single", true},
		{"postgres:17", "docker-entrypoint.sh", "postgres", "-c port=5433", true},
		{"postgres:17", "pg_dump", "postgres", "postgres -v", false},
		{"postgres:17", "", "", "postgres --version", false},
		{"postgres:17", "", "", "psql -h db", false},
		{"postgres:17", "", "", "pg_dump", false},
		{"postgres:17", "", "", "sh -c ls", false},
		{"mysql", "", "", "mysqld --skip-grant-tables", true},
		{"mysql", "", "", "mysql -h db", false},
		{"mysql", "", "", "mysqld_safe", true},
		{"mariadb", "", "", "mysqld", true},
		{"mariadb", "", "", "mariadbd-safe", true},
		{"postgres:17", "", "", "pg_ctl -D /data start", true},
		{"postgres:17", "", "pg_ctlcluster --foreground 17 main start", "postgres", true},
		{"postgres:17", "", "", "gosu postgres pg_ctl restart", true},
		{"postgres:17", "", "", "sh -c postgres", true},
		{"postgres:17", "", "", "pg_ctl reload", false},
		{"postgres:17", "", "", "gosu postgres psql", false},
		{"postgres:17", "", "", "gosu", false},
		{"redis", "", "redis-server /etc/redis.conf", "redis-server --port 1", true},
		{"redis", "", "", "redis-server /etc/other.conf", true},
		{"shop", "", "", "shop migrate", false},
		{"shop", "", "shop", "shop migrate", false},
		{"shop", "", "shop --debug", "shop --debug migrate", false},
		{"shop", "", "shop serve", "shop --debug migrate", false},
		{"shop", "", "shop serve", "/usr/bin/shop serve", true},
		{"shop", "", "", "shop --cleanup", false},
		{"shop", "shop", "serve", "migrate", false},
		{"shop", "tini", "-- shop", "-- ls", false},
		{"shop", "", "python app.py", "python manage.py migrate", false},
		{"shop", "", "python app.py", "python", false},
		{"shop", "", "python3.13 -m shop", "python3.13 -m pip", false},
		{"shop", "", "uv run python app.py", "uv run python", false},
		{"shop", "", "python app.py", "/usr/bin/python app.py", true},
		{"shop", "", "sh -c serve", "sh -c ls", false},
		{"shop", "", "sh -c serve", "sh", false},
		{"postgres", "sh", "-c postgres", "-c ls", false},
	} {
		own := Command{Image: c.image, Entrypoint: c.entrypoint, Args: strings.Fields(c.own)}
		running := Command{Image: c.image, Entrypoint: c.entrypoint, Args: strings.Fields(c.running)}
		if got := own.spells(running); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	for _, c := range []struct {
		running, own string
		want         bool
	}{
		{"exec postgres -D /data", "/bin/postgres --single", true},
		{"cd /srv && serve", "cd /srv && serve", true},
		{"cd /srv && serve", "cd /srv && ls", false},
		{"exec", "ls", false},
		{"postgres", "chown postgres /data && exec postgres -D /data\n", true},
		{"postgres", "pg_dump -U \\\n postgres", false},
		{"postgres", "cd /; docker exec postgres ls", false},
	} {
		if got := (Command{Shell: c.own}).spells(Command{Shell: c.running}); got != c.want {
			t.Errorf("shell commands %+v: got %v", c, got)
		}
	}
}
