package volumes

import (
	"strings"
	"testing"
)

// writerIn reads "IMAGE [SOURCE:PATH | NAME=VALUE]... [-- COMMAND]". The volume v is the one that is compared.
func writerIn(text string) (w Writer) {
	text, w.Shell, _ = strings.Cut(text, " -- ")
	w.Image, text, _ = strings.Cut(text, " ")
	for word := range strings.FieldsSeq(text) {
		if name, value, found := strings.Cut(word, "="); found {
			w.Variables = append(w.Variables, Variable{Name: name, Value: value})
			continue
		}
		source, at, _ := strings.Cut(word, ":")
		if w.Mounts = append(w.Mounts, Mount{source, at}); source == "v" {
			w.Volume = Mount{source, at}
		}
	}
	return w
}

func TestCopies(t *testing.T) {
	for _, c := range []struct {
		running, own string
		asApp, asRun bool
	}{
		// A server on the same data folder is a copy with any variables.
		{"postgres v:/d", "postgres:18 v:/d TZ=UTC", true, true},
		{"postgres v:/d POSTGRES_DB=a", "postgres v:/d POSTGRES_DB=b -- postgres -p 5433", true, true},
		{"postgres v:/d", "postgres v:/d TZ=UTC PGDATA=/d/", true, true},
		{"postgres v:/d PGDATA=/d/a", "postgres v:/d PGDATA=/d/a TZ=UTC", true, true},
		{"postgres v:/d PGDATA=/d/a", "postgres v:/e PGDATA=/e/a", true, true},
		{"postgres v:/d w:/logs PGDATA=/d/a", "postgres v:/d x:/logs PGDATA=/d/a TZ=UTC", true, true},
		{"postgres v:/d w:/backups", "postgres v:/d w:/backups x:/logs TZ=UTC", true, true},
		{"redis v:/d", "redis v:/d TZ=UTC -- redis-server --dir /d", true, true},
		{"mongo v:/d N=a -- mongod --dbpath=/d/$N", "mongo v:/d TZ=UTC -- mongod --dbpath /d/a", true, true},

		// Its data is elsewhere, or may be.
		{"postgres v:/d PGDATA=/d/a", "postgres v:/d PGDATA=/d/b", false, false},
		{"postgres v:d PGDATA=d/a", "postgres v:d PGDATA=d/b", false, false},
		{"postgres v:/d", "postgres v:/d PGDATA=/d/b", false, false},
		{"postgres v:/d", "postgres v:/d PGDATA=/tmp/b", false, false},
		{"postgres v:/d PGDATA=/tmp/a", "postgres v:/d PGDATA=/tmp/a TZ=UTC", false, false},
		{"postgres v:/d w:/d/a PGDATA=/d/a", "postgres v:/d x:/d/a PGDATA=/d/a TZ=UTC", false, false},
		{"postgres v:/d", "postgres v:/backups TZ=UTC", false, false},
		{"postgres v:/archive w:/d", "postgres v:/archive x:/d ROLE=replica", false, false},
		{"postgres v:/backups w:/d", "postgres v:/backups ROLE=test", false, false},
		{"redis v:/d N=a -- redis-server --dir /d/a", "redis v:/d N=b -- redis-server --dir /d/b", false, false},
		{"redis v:/d N=a -- redis-server --dir /d/${N}", "redis v:/d N=b -- redis-server --dir /d/${N}", false, false},

		// A variable can give any other program another role.
		{"postgres v:/d", "postgres v:/d TZ=UTC -- pg_dump", false, false},
		{"shop v:/d", "shop v:/d ROLE=worker", false, false},
		{"shop v:/d A=1", "shop v:/d DB_PASSWORD=x", true, true},
		{"shop v:/d A=1", "shop v:/e A=1", true, false},
		{"shop v:/d A=1", "shop v:/e", false, false},
		{"shop v:/d -- shop serve", "shop v:/d -- /usr/bin/shop serve", false, true},
	} {
		own, running := writerIn(c.own), writerIn(c.running)
		asApp := own.Copies(running)
		own.IsRun = true
		if asRun := own.Copies(running); asApp != c.asApp || asRun != c.asRun {
			t.Errorf("%+v: got %t as an app, %t as a run", c, asApp, asRun)
		}
	}
}
