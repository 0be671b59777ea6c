package e2e

import (
	"regexp"
	"slices"
	"strings"
)

var taskCommand = regexp.MustCompile(`^(?:task|CGO_ENABLED=0 go run github\.com/go-task/task\S+) `)

// typed converts a line of a page to what a reader would do: daemons continue in another terminal, and interactive
// shells are closed.
func typed(line string) string {
	words := append(strings.Fields(line), "", "", "")
	isTroupe := words[0] == "troupe" || words[0] == "bin/troupe"
	switch {
	case line == "go build" || line == "go test .":
		// In another module, Go compiles all of Troupe again, which takes minutes. TestCustomProgram and the tests
		// of the greeter build and run the same code.
		return "go list -deps -test . > /dev/null"
	case strings.Contains(line, "go test -short ./..."):
		return `grep -qF "{ ` + strings.TrimPrefix(line, "CGO_ENABLED=0 ") + ` " "$REPOSITORY/.ci/run"`
	case words[0] == "./mine":
		return "grep -q program.Main main.go"
	case isTroupe && words[1] == "simulate" && !strings.Contains(line, "--seed="):
		return strings.Replace(line, "simulate", "simulate --seed=1", 1) // a fixed seed, so that failures are caused by changes
	case strings.HasPrefix(line, "sudo $(which troupe) local "): // The machine's user is root.
		return "serve troupe " + strings.Join(words[3:], " ")
	case taskCommand.MatchString(line):
		return taskCommand.ReplaceAllString(line, "in-ci ")
	case isTroupe && slices.Contains([]string{"master", "agent", "marathon", "chronos", "local", "dns", "lb"}, words[1]) && words[2] != "import" && !slices.Contains(words, "--"):
		return "serve " + line
	case strings.HasPrefix(line, "go run ./cmd/examples queue"):
		return "setsid " + line + " > /run/queue.log 2>&1 < /dev/null &\nuntil grep -q 'Press Ctrl-C to stop' /run/queue.log; do kill -0 $!; sleep 0.05; done"
	case isTroupe && slices.Contains(words, "-it"):
		return "echo exit | script -qec '" + strings.Split(line, " #")[0] + "' /dev/null"
	}
	return line
}

// helpers are programs that typed needs on a machine.
var helpers = map[string]string{
	// Starts a daemon, which replaces earlier ones, and waits until it reports that it is running.
	"serve": `#!/bin/bash
mkdir -p /run/serve
former="/run/serve/$2 /run/serve/local"
[ "$2" != local ] || former=/run/serve/*
for one in $former; do
	[ -e "$one" ] || continue
	kill "$(cat "$one")" 2> /dev/null
	while kill -0 "$(cat "$one")" 2> /dev/null; do sleep 0.02; done
	rm "$one"
done
[ "$2" != agent ] || rm -rf /var/lib/troupe/agent # each stands for one on another machine
if [[ "$2" =~ ^(marathon|chronos)$ ]] && [ ! -e /run/serve/master ]; then # on a cluster that is there already
	serve troupe master --work_dir=/var/lib/troupe/master
	serve troupe agent --master=127.0.0.1:5050 --work_dir=/var/lib/troupe/agent
fi
setsid "$@" > "/run/$2.log" 2>&1 < /dev/null &
echo $! > "/run/serve/$2"
until grep -qE ' is up"|"balancer started"|Press Ctrl-C to stop' "/run/$2.log"; do
	kill -0 $! 2> /dev/null || { cat "/run/$2.log"; exit 1; }
	sleep 0.02
done
`,
	// CI runs the tasks of this repository, including this test.
	"in-ci": `#!/bin/bash
for task; do
	[ "$task" != -- ] || exit 0
	grep -Eq "^[^#]*\btask( .*)? $task( |$)" "$REPOSITORY/.ci/run" || { echo "CI does not run task $task"; exit 1; }
done
`,
}
