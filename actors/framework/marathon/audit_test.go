package marathon_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/version"
)

// changeStored runs the command `stored ID`. HUGE in its input stands for 2 MB of text.
func (w *world) changeStored(t *testing.T, d *datadriven.TestData) {
	record, added := w.storedApp(t, d.CmdArgs[0].Key), &pb.App{}
	if err := protojson.Unmarshal([]byte(strings.ReplaceAll(d.Input, "HUGE", strings.Repeat("x", 2<<20))), added); err != nil {
		d.Fatalf(t, "%v", err)
	}
	proto.Merge(record.Versions[len(record.Versions)-1], added)
	w.replaceApp(record)
}

// printLabels runs the command `labels N`.
func (w *world) printLabels(d *datadriven.TestData) {
	n, _ := strconv.Atoi(d.CmdArgs[0].Key)
	for _, label := range w.tasks[n-1].GetLabels().GetLabels() {
		if label.GetKey() != version.LevelLabel { // Its value changes with new features.
			fmt.Fprintf(&w.out, "%s=%s\n", label.GetKey(), label.GetValue())
		}
	}
}
