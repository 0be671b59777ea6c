package network

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/containernetworking/cni/pkg/types"
	"github.com/containernetworking/cni/pkg/version"

	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// plugins runs plugins for libcni.
type plugins struct {
	version.PluginDecoder
	// timeout limits each call.
	timeout time.Duration
	// options are those of the built-in plugins.
	options *Options
}

// FindInPath implements invoke.Exec.
func (*plugins) FindInPath(plugin string, paths []string) (string, error) {
	return findPlugin(plugin, paths)
}

// ExecPlugin implements invoke.Exec. The agent's environment can contain secrets, so plugins only get its PATH, which
// they need to find iptables.
func (p *plugins) ExecPlugin(ctx context.Context, path string, input []byte, environment []string) ([]byte, error) {
	if path == bridgePlugin || path == routerPlugin {
		return p.options.runBuiltIn(ctx, path, input, environment)
	}
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	command := exec.CommandContext(ctx, path)
	command.Env = []string{"PATH=" + os.Getenv("PATH")}
	for _, variable := range environment {
		if strings.HasPrefix(variable, "CNI_") {
			command.Env = append(command.Env, variable)
		}
	}
	var output, stderr excerpt
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(input), &output, &stderr
	// A plugin must not outlive its agent, or it could conflict with the cleanup by the next one. The kernel kills it
	// when the thread that started it exits, so the thread must be kept.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	command.WaitDelay = time.Second // Processes started by the plugin can keep its output open.
	err := command.Run()
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, fmt.Errorf("no answer within %v", p.timeout)
	case err != nil:
		return nil, explain(err, output.Bytes(), stderr.Bytes())
	case output.cut:
		return nil, fmt.Errorf("the answer is longer than %d bytes", maxAnswer)
	case !json.Valid(output.Bytes()) && output.Len() > 0:
		return nil, fmt.Errorf("the answer is not valid JSON: %s", quote(output.Bytes()))
	}
	return output.Bytes(), nil
}

// explain returns the error that the plugin reported as JSON, or err with the plugin's output.
func explain(err error, output, stderr []byte) error {
	var reported types.Error
	if json.Unmarshal(output, &reported) == nil && reported.Msg != "" {
		return &reported
	}
	if text := append(output, stderr...); len(text) > 0 {
		return fmt.Errorf("%w: %s", err, quote(text))
	}
	return err
}

// quote quotes and truncates arbitrary output for an error message.
func quote(text []byte) string {
	const most = 500
	text = bytes.TrimSpace(text)
	if len(text) > most {
		return fmt.Sprintf("%q…", text[:most])
	}
	return fmt.Sprintf("%q", text)
}

// maxAnswer is the maximum output of a plugin, in bytes. Valid results are much smaller.
const maxAnswer = 1 << 20

// excerpt keeps the first maxAnswer bytes that are written to it.
type excerpt struct {
	bytes.Buffer
	cut bool
}

func (e *excerpt) Write(text []byte) (int, error) {
	free := maxAnswer - e.Len()
	if len(text) > free {
		e.cut = true
	}
	e.Buffer.Write(text[:min(len(text), free)])
	return len(text), nil
}

// Missing implements container.Dependent. It reports missing plugins and invalid configuration files.
func (i *cni) Missing() (found []*trouble.Trouble) {
	known := readCatalog(i.ConfigDirs)
	for _, name := range slices.Sorted(maps.Keys(known.networks)) {
		for _, plugin := range known.networks[name].Plugins {
			if _, err := findPlugin(plugin.Network.Type, i.PluginDirs); err != nil {
				found = append(found, &trouble.Trouble{
					Kind: "plugin_missing", Next: text.ShellLine(append([]string{"ls"}, i.PluginDirs...)...), OnHost: true,
					Text: fmt.Sprintf("tasks in the network %s fail on that host: its plugin %s is not in %s", name, plugin.Network.Type, strings.Join(i.PluginDirs, ", ")),
				})
			}
		}
	}
	for _, invalid := range known.invalid {
		found = append(found, &trouble.Trouble{
			Kind: "network_unreadable", Next: text.ShellLine(append([]string{"ls"}, i.ConfigDirs...)...), OnHost: true,
			Text: "a network configuration is invalid: " + invalid.Error(),
		})
	}
	return found
}
