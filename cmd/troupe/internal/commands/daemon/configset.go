package daemon

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// newConfigSetCommand returns the command with which `troupe host add` applies --set on a host. The settings aren't arguments, because they
// can contain secrets.
func newConfigSetCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "set master|agent|marathon|chronos|batch|lb", Short: "Store the YAML on the standard input as shared settings, and restart the service",
		Args: oneDaemon, Hidden: true,
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		content, err := cli.ReadInput("-", command.InOrStdin())
		if err != nil {
			return err
		}
		const name = "standard input"
		input := configfile.Parse(name, map[string]string{name: string(content)})
		files, err := readServiceFiles("/", args[0])
		if err = errors.Join(append(input.Errors, err)...); err != nil {
			return err
		}
		return files.share(input.Own, func() error { return restartIfRunning(command.Context(), "troupe-"+args[0]) })
	}
	return command
}

// share adds settings to the shared layer, and calls restart. If the service rejects them, it keeps or restores the former ones.
func (s *serviceFiles) share(settings configfile.Layer, restart func() error) error {
	former := s.Shared
	formerFlags, _, _ := s.flags(s.Path) // The new settings may correct its errors.
	s.Shared = settings.Over(former)
	if err := s.check(settings, func(set *flags.Set, files func() error) error {
		return errors.Join(files(), checkNewPorts(s.daemon, formerFlags, set))
	}); err != nil {
		return err
	}
	if err := s.save(); err != nil {
		return err
	}
	if err := restart(); err != nil {
		s.Shared = former
		return errors.Join(err, s.save()) // systemd starts the service again.
	}
	return nil
}

// startupWatch is how long a restarted service must keep running. Some settings fail only then, such as those that contradict stored data.
const startupWatch = 3 * time.Second

// restartIfRunning restarts a running service, and returns an error if it then exits.
func restartIfRunning(ctx context.Context, service string) error {
	wasRunning := isService("is-active", service)
	if err := systemctl("try-restart", service); err != nil || !wasRunning {
		return err
	}
	process := func() string {
		output, _ := exec.Command("systemctl", "show", "--property=MainPID", "--value", service).Output()
		return string(output)
	}
	started := process()
	if !sleep.For(ctx, startupWatch) {
		return ctx.Err()
	}
	if process() != started || !isService("is-active", service) {
		return fmt.Errorf("%s exits with the new settings, so it keeps the former ones; `journalctl --unit=%[1]s` shows why", service)
	}
	return nil
}
