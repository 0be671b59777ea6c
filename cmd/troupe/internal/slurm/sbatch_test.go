package slurm

import (
	"fmt"
	"strings"
	"testing"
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
		{"#!/bin/sh\n#PBS -t 1-3\nls\n", true, "<nil>"},
		{"#!/bin/sh\nls\n#PBS -t 1-3\n", false, "<nil>"},
	} {
		if got := fmt.Sprint(checkLines(test.script, test.ignorePBS)); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q: got %q, want %q", test.script, got, test.want)
		}
	}
}
