// Command density reports new Go code that is too dense to read: lines of more than 140 columns, apart from their strings, and
// conditions of more than four operands. It runs in the root of the repository.
//
// Code is old if it was in any file in the last commit that changed the file baseline.txt. A shallow clone may lack that commit, and
// then compares with its first one. The file therefore contains the number of old findings, which no later commit may exceed.
//
// After a mechanical change, such as the renaming of a package, -reset accepts the work tree. Commit baseline.txt with that change.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

const baseline = "cmd/lint/density/baseline.txt"

func main() {
	isReset := flag.Bool("reset", false, "accept all code in the work tree")
	flag.Parse()
	run := check
	if *isReset {
		run = reset
	}
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func reset() error {
	all, err := findAll()
	if err != nil {
		return err
	}
	// With the time, the file changes even if the number doesn't.
	return os.WriteFile(baseline, fmt.Appendf(nil, "%d findings accepted at %s\n", len(all), time.Now().UTC().Format(time.RFC3339)), 0o644)
}

func check() error {
	text, err := os.ReadFile(baseline)
	if err != nil {
		return err
	}
	var accepted int
	if _, err := fmt.Sscan(string(text), &accepted); err != nil {
		return fmt.Errorf("read %s: %w", baseline, err)
	}
	all, err := findAll()
	if err != nil {
		return err
	}
	if err := reportNew(all); err != nil {
		return err
	}
	if len(all) > accepted {
		const advice = "to list the new ones, run git fetch --unshallow"
		return fmt.Errorf("%d lines and conditions are too dense, and %s accepts %d; %s", len(all), baseline, accepted, advice)
	}
	return nil
}

func findAll() ([]finding, error) {
	files, err := git("ls-files", "--cached", "--others", "--exclude-standard", "--deduplicate", "*.go")
	if err != nil {
		return nil, err
	}
	var all []finding
	for _, file := range lines(files) {
		source, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // Git lists a deleted file until the deletion is staged.
			return nil, err
		}
		all = append(all, find(file, source)...)
	}
	return all, nil
}

// reportNew returns an error with the findings that the base commit doesn't have.
func reportNew(all []finding) error {
	if uncommitted, err := git("status", "--porcelain", "--", baseline); err != nil || uncommitted != "" {
		return err // The work tree was just accepted.
	}
	base, err := git("log", "-1", "--format=%H", "--", baseline)
	if err != nil {
		return err
	}
	base = strings.TrimSpace(base)
	changed, err := git("diff", "--name-only", "--no-renames", base, "--", "*.go")
	if err != nil {
		return err
	}
	untracked, err := git("ls-files", "--others", "--exclude-standard", "*.go")
	if err != nil {
		return err
	}
	isChanged, old := map[string]bool{}, map[string]int{}
	for _, file := range lines(changed + untracked) {
		isChanged[file] = true
		source, _ := git("show", base+":"+file) // It may be new.
		for _, f := range find(file, []byte(source)) {
			old[f.code]++
		}
	}
	var reports []error
	for _, f := range all {
		if !isChanged[f.file] {
			continue
		}
		if old[f.code]--; old[f.code] < 0 {
			reports = append(reports, fmt.Errorf("%s:%d: %s", f.file, f.line, f.problem))
		}
	}
	return errors.Join(reports...)
}

func git(args ...string) (string, error) {
	output, err := exec.Command("git", append([]string{"-c", "core.quotePath=false"}, args...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("git %s: %s", args[0], strings.TrimSpace(string(exit.Stderr)))
	}
	return string(output), err
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}
