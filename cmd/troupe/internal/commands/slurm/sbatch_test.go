package slurm

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestCheckLines(t *testing.T) {
	for _, test := range []struct {
		script    string
		ignorePBS bool
		want      string
	}{
		{"#!/bin/sh\necho b > result\r\n", false, "line 2: the script has DOS line breaks"},
		{"#!/bin/sh\n\n#PBS -t 1-3\nls\n", false, "line 3 of the script: #PBS lines"},
		{"#!/bin/sh\n#BSUB\t-n 2\nls\n", false, "line 2 of the script: #BSUB lines"},
		{"#!/bin/sh\n#PBS -t 1-3\nls\n", true, "<nil> []"},
		{"#!/bin/sh\nls\n#PBS -t 1-3\n", false, "<nil> []"},
		{"#!/bin/sh\n#PBS -N a\n#PBS -q b\n#SBATCH -J a\nls\n", false, "<nil> [{[#PBS lines] only"},
		{"#!/bin/sh\n#SBATCH -J a\r\nls\n# pasted\r\n", false, "<nil> []"},
		{"#!/bin/sh\r\nls\n", false, "line 1: the script has DOS line breaks"},
	} {
		s := submission{request: &request{job: &pb.Job{Script: test.script}}, ignorePBS: test.ignorePBS}
		err := s.checkLines()
		if got := fmt.Sprint(err, s.omissions); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q: got %q, want %q", test.script, got, test.want)
		}
	}
}
