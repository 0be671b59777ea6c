package tasklogs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The literals only save time: a filter selects the same lines as its expression.
func FuzzFilter(f *testing.F) {
	const text = "ERROR one\nerror two\n\nWARN disK\nſecret \xff\nÄrger\nGET /a 500\nlast ERROR"
	for _, expression := range []string{"ERROR", "(?i)error", "ERROR|WARN", "^$", "^E.*e$", "(?i)disk", "(?i)SECRET", "(?i)ärger", `\x{fffd}`,
		`GET .* 5\d\d`, "(?i:warn)|ERROR", "x*", "one\nerror", "(one)+|two|x?", "ERROR$"} {
		f.Add(expression, text)
	}
	f.Fuzz(func(t *testing.T, expression, text string) {
		filter, err := NewFilter(expression)
		if err != nil {
			return
		}
		var got, want []string
		filter.Each([]byte(text), func(begin, end int) { got = append(got, text[begin:end]) })
		pattern := regexp.MustCompile(expression)
		for line := range strings.Lines(text) {
			if pattern.MatchString(strings.TrimSuffix(line, "\n")) {
				want = append(want, line)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q selects %q, want %q", expression, got, want)
		}
	})
}

// written returns an output with one text per second, in files of a size.
func written(fileSize int, bySecond map[int64]string) *Output {
	output, all := &Output{Close: func() {}}, []byte{}
	for second := range int64(100) {
		if text := bySecond[second]; text != "" {
			output.Times, all = append(output.Times, Mark{second, int64(len(all))}), append(all, text...)
		}
	}
	for file := range slices.Chunk(all, fileSize) {
		output.Files = append(output.Files, io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))))
	}
	return output
}

// Lines of several hosts arrive in the order of time, also if they span files, buffers or seconds.
func TestSearch(t *testing.T) {
	long := strings.Repeat("x", 3*bufferSize)
	outputs := map[string]*Output{
		"a": written(7, map[int64]string{10: "a1 ERROR\na2\n", 12: "a3 ER", 14: "ROR\na4"}),
		"b": written(1000, map[int64]string{11: "b1\n" + long + " ERROR\n", 13: "b2 ERROR\n"}),
	}
	get := func(ctx context.Context, host *Host, path string) (io.ReadCloser, error) {
		address, _ := url.Parse(path)
		q, err := ParseQuery(address.Query())
		tasks := []Task{{ID: host.Name, Started: 10e9, Written: 14e9}}
		switch {
		case err != nil || host.Name == "old":
			return nil, errors.Join(err, ErrUnsupported)
		case address.Query().Has("list"):
			return Serve(slices.Values([]Lines{{Task: &tasks[0]}})), nil
		case host.Name == "crashing":
			return io.NopCloser(strings.NewReader("\n")), nil
		}
		return Serve(Scan(ctx, q, tasks, func(t *Task, stream string) (*Output, error) {
			return map[string]*Output{"stdout": outputs[t.ID]}[stream], nil
		})), nil
	}
	hosts := []*Host{{Name: "b", PID: "p"}, {Name: "a", PID: "p"}, {Name: "old", PID: "p"}, {Name: "lost"}, {Name: "crashing", PID: "p"}}
	for _, test := range []struct {
		query Query
		want  string
	}{
		{Query{}, "10 a1 ERROR,10 a2,11 b1,11 LONG ERROR,13 b2 ERROR,14 a3 ERROR,14 a4"},
		{Query{Grep: "ERROR"}, "10 a1 ERROR,11 LONG ERROR,13 b2 ERROR,14 a3 ERROR"},
		{Query{Since: 14}, "14 a3 ERROR,14 a4"},
		{Query{Since: 11, Until: 13}, "11 b1,11 LONG ERROR,13 b2 ERROR"},
		{Query{Lines: 1, Grep: "ERROR"}, "13 b2 ERROR,14 a3 ERROR"},
		{Query{Last: 3}, "13 b2 ERROR,14 a3 ERROR,14 a4"},
	} {
		test.query.App = "/web"
		found := Find(t.Context(), hosts, get, test.query)
		var got []string
		for lines := range found.Search(t.Context()) {
			for line := range strings.Lines(string(lines.Text)) {
				got = append(got, fmt.Sprint(lines.Time, " ", strings.Replace(line[:len(line)-1], long, "LONG", 1)))
			}
		}
		if got := strings.Join(got, ","); got != test.want {
			t.Errorf("%+v: got %.200q, want %q", test.query, got, test.want)
		}
		const failures = "[host old: its agent can't search logs; upgrade it host lost: its agent is not connected to the master host crashing: incomplete response]"
		if got := fmt.Sprint(found.Failures); got != failures {
			t.Errorf("%+v: the failures are %s", test.query, got)
		}
	}
}

// A job that runs every minute leaves more sandboxes than a process can open.
func TestOnlyConcurrentTasksAreOpen(t *testing.T) {
	var tasks []Task
	for i := range int64(30) {
		tasks = append(tasks, Task{Started: 3 * i * 1e9})
	}
	open, most, count := 0, 0, 0
	for range Scan(t.Context(), Query{}, tasks, func(t *Task, _ string) (*Output, error) {
		output := written(100, map[int64]string{t.Started / 1e9: "line\n"})
		open, most, output.Close = open+1, max(most, open+1), func() { open-- }
		return output, nil
	}) {
		count++
	}
	if count != 60 || most > 2 || open != 0 {
		t.Errorf("%d lines, with up to %d open outputs, of which %d remain", count, most, open)
	}
}

func TestTailOfLongLinesIsLimited(t *testing.T) {
	line := Lines{Text: append(make([]byte, maxLine-1), '\n')}
	got := slices.Collect(tail(1000, slices.Values(slices.Repeat([]Lines{line}, 40))))
	if len(got) != maxTailSize/maxLine+1 || got[len(got)-1].Problem == "" {
		t.Errorf("%d results, the last with the problem %q", len(got), got[len(got)-1].Problem)
	}
}

func TestPanicOnlyEndsTheResponse(t *testing.T) {
	body := Serve(func(func(Lines) bool) { panic("unexpected file") })
	defer body.Close()
	if err := read(body, &Host{}, func(Lines) bool { return true }); err == nil || !strings.Contains(err.Error(), "unexpected file") {
		t.Errorf("got the error %v, want the cause of the panic", err)
	}
}

// The agent's messages, such as those of a pull, have the time of the task's start, also if the task has written nothing.
func TestLinesOfAgent(t *testing.T) {
	const text = "Pulling image\n"
	for _, times := range [][]Mark{nil, {{Time: 30, Offset: int64(len(text))}}} {
		open := func(_ *Task, stream string) (*Output, error) {
			if stream == "stdout" {
				return nil, nil
			}
			return &Output{Files: []*io.SectionReader{io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))}, Times: times, HasLogger: true, Close: func() {}}, nil
		}
		tasks := []Task{{Started: 10e9, Written: 40e9}}
		all, recent := slices.Collect(Scan(t.Context(), Query{Since: 5}, tasks, open)), slices.Collect(Scan(t.Context(), Query{Since: 20}, tasks, open))
		if len(all) != 1 || all[0].Time != 10 || len(recent) != 0 {
			t.Errorf("with the marks %v: got %+v, and %+v after the start", times, all, recent)
		}
	}
}
