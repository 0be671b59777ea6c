package main

import (
	"bytes"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/pattern"
)

// legal matches the names of license and notice files in modules.
var legal = pattern.Of(`(?i)^(un)?(licen[cs]e|copying|notice|copyright|third-party)([-._].*)?$`)

// copyright returns the license of Troupe and the licenses and notices of all modules in a program, which must be
// distributed with it.
func copyright(program string) ([]byte, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}
	own, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(own)
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("find the Go toolchain: %w", err)
	}
	if err := addNotices(out, "Go standard library", strings.TrimSpace(string(root))); err != nil {
		return nil, err
	}
	arguments := []string{"list", "-m", "-f", "{{.Path}}\t{{.Dir}}"}
	for _, module := range info.Deps { // The pattern "all" would need the network for modules that no package uses.
		arguments = append(arguments, module.Path)
	}
	listed, err := exec.Command("go", arguments...).Output()
	if err != nil {
		return nil, fmt.Errorf("find the modules: %w", err)
	}
	folders := map[string]string{}
	for line := range strings.Lines(string(listed)) {
		path, folder, _ := strings.Cut(strings.TrimSpace(line), "\t")
		folders[path] = folder
	}
	for _, library := range [][2]string{{"uPlot", "uplot"}, {"xterm.js", "xterm"}} {
		if err := addNotices(out, library[0], "cluster/webui/static/"+library[1]); err != nil {
			return nil, err
		}
	}
	for _, module := range info.Deps {
		if err := addNotices(out, module.Path+" "+module.Version, folders[module.Path]); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

func addNotices(out *bytes.Buffer, name, folder string) error {
	files, err := os.ReadDir(folder)
	if err != nil {
		return fmt.Errorf("license of %s: %w", name, err)
	}
	files = slices.DeleteFunc(files, func(file os.DirEntry) bool { return file.IsDir() || !legal().MatchString(file.Name()) })
	if len(files) == 0 {
		return errors.New("no license of " + name)
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(folder, file.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "\n%s\n%s: %s\n\n%s", strings.Repeat("-", 80), name, file.Name(), text)
	}
	return nil
}
