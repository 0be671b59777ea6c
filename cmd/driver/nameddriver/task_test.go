package nameddriver

import (
	"path/filepath"
	"testing"
)

func TestWorkersOnHostGetAbsoluteTraceFolder(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, c := range []struct{ image, traceDir, want string }{{"", "rec", filepath.Join(dir, "rec")}, {"", "", ""}, {"carts:1", "rec", ""}} {
		task, err := (&process{image: c.image, traceDir: c.traceDir}).task()
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, variable := range task.Executor.Command.Environment.Variables {
			if variable.GetName() == traceVariable {
				got = variable.GetValue()
			}
		}
		if got != c.want {
			t.Errorf("image %q, --trace=%s: got %q, expected %q", c.image, c.traceDir, got, c.want)
		}
	}
}
