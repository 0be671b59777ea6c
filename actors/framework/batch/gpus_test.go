package batch

import (
	"testing"

	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestTasksListTheirGPUs(t *testing.T) {
	for gpus, want := range []string{"", "0", "0,1"} {
		j, _ := newJob(&pb.Submission{Id: 1, Job: &pb.Job{Gpus: uint32(gpus), Tasks: 1}})
		env, err := j.environment(&pb.Item{Attempts: 1}, 0, []string{"host"})
		if got, isSet := env["CUDA_VISIBLE_DEVICES"]; err != nil || got != want || isSet != (gpus > 0) {
			t.Errorf("%d GPUs: got %q, %v", gpus, got, err)
		}
	}
}
