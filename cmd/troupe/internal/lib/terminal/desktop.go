package terminal

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

// HasDisplay reports whether the user can see a browser on this machine.
func HasDisplay() bool {
	if runtime.GOOS == "darwin" || runtime.GOOS == "windows" {
		return os.Getenv("SSH_CONNECTION") == ""
	}
	return os.Getenv("DISPLAY") != "" || os.Getenv("WAYLAND_DISPLAY") != ""
}

// Browser returns the command that opens a web address.
func Browser(address string) *exec.Cmd {
	switch runtime.GOOS {
	case "darwin":
		return exec.Command("open", address)
	case "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", address)
	}
	return exec.Command("xdg-open", address)
}

// Editor returns the name of the user's editor, which can include options, and the command that opens a file in it.
func Editor(ctx context.Context, path string) (name string, command *exec.Cmd) {
	name = strings.TrimSpace(cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR")))
	if runtime.GOOS != "windows" {
		name = cmp.Or(name, "vi")
		return name, exec.CommandContext(ctx, "/bin/sh", "-c", name+` "$1"`, "sh", path)
	}
	name = cmp.Or(name, "notepad")
	program, options := splitProgram(name)
	return name, exec.CommandContext(ctx, program, append(options, path)...)
}

// splitProgram splits a Windows command line, in which the path of the program can be quoted.
func splitProgram(line string) (program string, options []string) {
	end := " "
	if quoted, ok := strings.CutPrefix(line, `"`); ok {
		line, end = quoted, `"`
	}
	program, rest, _ := strings.Cut(line, end)
	return program, strings.Fields(rest)
}
