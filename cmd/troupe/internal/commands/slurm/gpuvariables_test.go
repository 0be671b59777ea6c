package slurm

import (
	"testing"

	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestJobListsItsGPUs(t *testing.T) {
	for gpus, want := range []string{"", "0", "0,1"} {
		r := &request{job: &pb.Job{Gpus: uint32(gpus), Env: map[string]string{}}}
		if err := r.describe(); err != nil || r.job.Env["SLURM_JOB_GPUS"] != want {
			t.Errorf("%d GPUs: got %q, %v", gpus, r.job.Env["SLURM_JOB_GPUS"], err)
		}
	}
}
