package chronos_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

func TestLimits(t *testing.T) {
	w := &world{t: t, caller: &local.Caller{Rights: rights.Levels(map[string]rights.Level{"/shop": rights.Deployer, "/blog": rights.Deployer})}}
	w.start(false)
	expect := func(want string, request proto.Message) {
		t.Helper()
		w.out.Reset()
		if w.receive(client, request); !strings.Contains(w.out.String(), want) {
			t.Fatalf("got %.300q, want %q", w.out.String(), want)
		}
	}
	put := func(group, name string, size int) *pb.PutJob {
		return &pb.PutJob{Job: &pb.Job{
			Name: name, Schedule: "0 0 1 6 *", Description: strings.Repeat("x", size), Container: &pb.Container{Image: "a", Network: "BRIDGE"},
			EnvironmentVariables: []*pb.Variable{{Name: pb.GroupVariable, Value: group}},
		}}
	}
	expect("over the limit of 1 MB", put("/shop", "large", 1<<20))
	for n := range 16 {
		expect("done", put("/shop", fmt.Sprint("job", n), 1000<<10))
	}
	expect("17 MB of definitions", put("/shop", "another", 1000<<10))
	expect("done", put("/shop", "job0", 999<<10))

	expect("done", put("/blog", "report", 0))
	expect("over the limit of 8192", &pb.RunJob{Name: "report", Arguments: strings.Repeat("x", 9000)})
	for range 100 {
		expect("done", &pb.RunJob{Name: "report"})
	}
	expect("100 runs are waiting", &pb.RunJob{Name: "report"})

	// A larger job of an earlier version can be disabled, run and deleted.
	expect("done", put("/blog", "old", 0))
	record, old := &pb.JobRecord{}, put("/blog", "old", 2<<20)
	if err := proto.Unmarshal(w.kept["chronos/job/old"], record); err != nil {
		t.Fatal(err)
	}
	record.Job.Description, old.Job.Disabled = old.Job.Description, true
	w.kept["chronos/job/old"], _ = proto.Marshal(record)
	w.start(true)
	expect("done", old)
	expect("over the limit of 1 MB", put("/blog", "old", 2<<20-1))
	expect("done", &pb.RunJob{Name: "old"})
	expect("done", &pb.DeleteJob{Name: "old"})
}
