package operator

import (
	"testing"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/local"
)

// An interrupted move can be repeated without --force, which is only needed to replace other data.
func TestRepeatedMove(t *testing.T) {
	app, task := &local.Entry{Key: "app", Value: []byte("1")}, &local.Entry{Key: "task", Value: []byte("2")}
	folderWith := func(entries ...*local.Entry) string {
		folder := t.TempDir()
		if err := statestore.EditFile(folder, func(store statestore.Store) error { return store.Store(entries, nil) }); err != nil {
			t.Fatal(err)
		}
		return folder
	}
	for name, test := range map[string]struct {
		present []*local.Entry
		moves   bool
	}{
		"a part":        {[]*local.Entry{unfinished, app}, true},
		"everything":    {[]*local.Entry{app, task}, true},
		"another value": {[]*local.Entry{{Key: "app", Value: []byte("3")}}, false},
		"another key":   {[]*local.Entry{app, {Key: "job"}}, false},
	} {
		from := folderWith(app, task)
		_, err := move(t.Context(), "marathon", cli.Access{}, from, folderWith(test.present...), false)
		if (err == nil) != test.moves || statestore.Exists(from) == test.moves {
			t.Errorf("%s: %v; the source exists: %t", name, err, statestore.Exists(from))
		}
	}
}
