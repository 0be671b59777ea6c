package recovery

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
)

func TestMarkBatchQueue(t *testing.T) {
	queue := func(key string, value proto.Message) []*local.FrameworkData {
		encoded, _ := proto.Marshal(value)
		return []*local.FrameworkData{{Framework: batch.Service, Entries: []*local.Entry{{Key: key, Value: encoded}}}}
	}
	upTo := func(id uint32) []*local.FrameworkData { return queue(keyBatchHeader, &batch.Header{LastId: id}) }
	for name, test := range map[string]struct {
		saved, present []*local.FrameworkData
		want           *batch.Submission
	}{
		"no queue":                {},
		"unknown present state":   {upTo(3), nil, &batch.Submission{Time: 50}},
		"known present state":     {upTo(3), upTo(9), &batch.Submission{Id: 9, Time: 50}},
		"backup before the queue": {nil, upTo(9), &batch.Submission{Id: 9, Time: 50}},
		"backup after a restore":  {queue(batch.RestoredKey, &batch.Submission{Id: 7, Time: 20}), nil, &batch.Submission{Id: 7, Time: 20}},
	} {
		backup := statestore.Backup{Header: &local.BackupHeader{MadeNanos: 50e9}, Frameworks: test.saved}
		MarkBatchQueue(&backup, test.present)
		var got *batch.Submission
		for _, framework := range backup.Frameworks {
			_ = each(&framework.Entries, batch.RestoredKey, func(mark *batch.Submission) bool { got = mark; return true })
		}
		if !proto.Equal(got, test.want) {
			t.Errorf("%s: got the mark %v, want %v", name, got, test.want)
		}
	}
}
