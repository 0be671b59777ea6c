package cli

import (
	"slices"
	"strings"
	"testing"
)

// On a terminal, long IDs are shortened to keep the numbers after them visible. Otherwise they are complete.
func TestTableFitsScreen(t *testing.T) {
	type task struct{ id, host, mem string }
	columns := []Column[task]{
		{Name: "TASK", Text: func(t task) string { return t.id }},
		{Name: "HOST", Text: func(t task) string { return t.host }},
		{Name: "MEM", Right: true, Text: func(t task) string { return t.mem }},
	}
	tasks := []task{{"shop_web.instance-5913c767-2fea-4fa9-a0c3-607f6f780c4f._app.1", "node1.example.com", "64MB"}, {"é", "node2", "128MB"}}
	for _, test := range []struct {
		columns int
		want    string
	}{
		{0, "shop_web.instance-5913c767-2fea-4fa9-a0c3-607f6f780c4f._app.1   node1.example.com    64MB"},
		{60, "shop_web.instan…f6f780c4f._app.1   node1.example.com    64MB"},
		{40, "shop_w…._app.1   node1.e…ple.com    64MB"},
		{10, "shop…app.1   node…e.com    64MB"},
	} {
		screen := &page{columns: test.columns}
		if err := WriteTable(screen, columns, tasks, false); err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(screen.String(), "\n")
		if lines[1] != test.want {
			t.Errorf("%d columns: %q; want %q", test.columns, lines[1], test.want)
		}
	}
}

func TestNaturalOrder(t *testing.T) {
	want := []string{"", "a", "a1", "a02", "a2b", "a10", "b", "b1.2", "b1.10", "b2"}
	got := slices.Clone(want)
	slices.Reverse(got)
	slices.SortFunc(got, Natural)
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	if Natural("a01", "a1") != 0 {
		t.Error("leading zeros change the order")
	}
}
