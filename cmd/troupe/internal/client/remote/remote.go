// Package remote runs steps as root on other hosts, through the system's ssh. Its configuration, agent, jump hosts and known
// hosts therefore apply.
//
//	var dialer remote.Dialer
//	host, err := dialer.Dial(ctx, "ann@203.0.113.1")
//	output, err := host.Change(ctx, `printf %s "$token" | troupe join "$master" --token=-`, remote.Values{"master": master, "token": token})
//
// The command that ssh runs is constant. Scripts, values and the password for sudo are sent as the input of ssh.
// Each step runs in a unit of systemd, so it completes even if the connection breaks. The steps on a host run one at a time.
package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/term"

	"github.com/troupe-project/troupe/cmd/internal/openssh"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

// ErrConnection means that ssh couldn't connect, or has lost its connection. A step that has begun continues.
var ErrConnection = errors.New("no SSH connection")

// Values are the shell variables of a script, by name. They aren't exported, so only the script sees them. To keep a secret out
// of the list of processes, pass it only to built-in commands, such as printf.
type Values map[string]string

// Host is a Linux system with systemd on which the user can become root. Its methods can be called concurrently.
type Host struct {
	// Destination is the argument of ssh, such as root@203.0.113.1.
	Destination string
	// Machine is the architecture according to uname, such as x86_64.
	Machine string
	// Format is the format of the system's packages: deb or rpm.
	Format string

	// sudo is the prefix of each command. password is the first line of each command's input. Both can be empty.
	sudo, password string
}

// Dialer connects to hosts. It asks for the sudo password once, and again only if a host rejects it. Call Dial for one host at a time,
// because ssh can also prompt the user.
type Dialer struct{ password string }

// survey prints what Dial needs to know before it can run steps.
const survey = `
format=none
if [ -e /etc/debian_version ]; then format=deb; elif command -v rpm > /dev/null; then format=rpm; fi
init=other
[ ! -d /run/systemd/system ] || init=systemd
root=none
if [ "$(id -u)" = 0 ]; then root=login; elif sudo -n -k true 2> /dev/null; then root=sudo; elif command -v sudo > /dev/null; then root=password; fi
echo "$(uname -s) $(uname -m) $format $init $root"`

// Dial checks that a destination can run steps.
func (d *Dialer) Dial(ctx context.Context, destination string) (*Host, error) {
	if err := openssh.CheckDestination(destination); err != nil {
		return nil, err
	}
	h := &Host{Destination: destination}
	output, err := h.call(ctx, survey, nil, nil)
	if err != nil {
		return nil, err
	}
	var system, init, root string
	if _, err := fmt.Sscan(output, &system, &h.Machine, &h.Format, &init, &root); err != nil {
		return nil, fmt.Errorf("%s: unexpected output %q", destination, output)
	}
	switch {
	case system != "Linux" || init != "systemd" || h.Format == "none":
		return nil, fmt.Errorf("%s: unsupported system; install a Linux with systemd and .deb or .rpm packages, such as Debian", destination)
	case root == "none":
		return nil, fmt.Errorf("%s: the user isn't root, and sudo isn't installed; log in as root", destination)
	case root == "sudo":
		h.sudo = "sudo -n "
	case root == "password":
		return h, d.authenticate(ctx, h)
	}
	return h, nil
}

// authenticate finds the password with which sudo works on a host.
func (d *Dialer) authenticate(ctx context.Context, h *Host) (err error) {
	const sudo = `sudo -S -k -p "" ` // With -k, sudo always reads the password.
	try := func() error {
		_, err := h.ssh(ctx, sudo+"true", strings.NewReader(d.password))
		h.sudo, h.password = sudo, d.password
		return err
	}
	if d.password != "" {
		if err := try(); err == nil || errors.Is(err, ErrConnection) {
			return err
		}
	}
	if d.password, err = askPassword(h.Destination); err != nil {
		return err
	}
	return try()
}

// askPassword returns a line from the terminal.
func askPassword(destination string) (string, error) {
	input := int(os.Stdin.Fd())
	if !term.IsTerminal(input) {
		return "", fmt.Errorf("%s: sudo needs a password; run this command on a terminal, log in as root, or allow sudo without a password", destination)
	}
	fmt.Fprintf(os.Stderr, "Password for sudo on %s: ", destination)
	defer fmt.Fprintln(os.Stderr)
	password, err := terminal.ReadPassword(input)
	return string(password) + "\n", err
}

// detach runs the script $step in a unit of systemd, after earlier steps have ended. The script is stored in /run, which is in memory, so
// its secrets never reach a disk.
const detach = `
umask 077
mkdir -p /run/troupe-steps
folder=$(mktemp -d /run/troupe-steps/XXXXXXXX)
trap 'rm -rf "$folder"' EXIT
printf %s "$step" > "$folder/step"
cat > "$folder/run" <<'END'
exec 3< step 4> status > output 2> errors
flock --close ../lock sh /dev/fd/3
echo $? >&4
END
systemd-run --quiet --collect --unit="troupe-step-${folder##*/}" --service-type=oneshot --property=WorkingDirectory="$folder" --setenv=HOME=/root sh run
cat "$folder/output"
cat "$folder/errors" >&2
status=$(cat "$folder/status")
[ "$status" = 0 ]`

// Run runs a script for sh as root, and returns its standard output. The first command that fails ends the script, and the
// error then contains its standard error.
func (h *Host) Run(ctx context.Context, script string, values Values) (string, error) {
	step, err := program("cd /\n"+script, values)
	if err != nil {
		return "", err
	}
	return h.call(ctx, detach, Values{"step": step}, nil)
}

// Change is like Run for a script that changes the host's packages, services or configuration. It returns when the changes are on the
// disk. It doesn't sync all file systems, because an unreachable network mount would block that.
func (h *Host) Change(ctx context.Context, script string, values Values) (string, error) {
	return h.Run(ctx, "(\n"+script+"\n)\nsync --file-system /etc /usr /var/lib /var/cache", values)
}

// program returns a script with the assignments of its values.
func program(script string, values Values) (string, error) {
	text := "set -eu\n"
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if strings.Contains(values[name], "\x00") {
			return "", fmt.Errorf("the value for %s contains a null character", name)
		}
		text += name + "='" + strings.ReplaceAll(values[name], "'", `'\''`) + "'\n"
	}
	return text + script + "\n", nil
}

const (
	// interpreter decodes the first line of its input, and runs it as a script. It runs nothing if the line is incomplete. The command is
	// valid in all login shells.
	interpreter = `sh -c 'read -r line && eval "$(printf %s "$line" | base64 -d)"'`
	// beginning separates the output of a script from that of the user's profile.
	beginning = "troupe-output-begins"
)

// request returns the input with which sudo and the interpreter run a script.
func (h *Host) request(script string, values Values) (string, error) {
	text, err := program("echo "+beginning+"\n"+script, values)
	return h.password + base64.StdEncoding.EncodeToString([]byte(text)) + "\n", err
}

// call runs a script directly, so the script stops if the connection breaks. data is the input of the script, and can be nil.
func (h *Host) call(ctx context.Context, script string, values Values, data io.Reader) (string, error) {
	request, err := h.request(script, values)
	if err != nil {
		return "", err
	}
	var input io.Reader = strings.NewReader(request)
	if data != nil {
		input = io.MultiReader(input, data)
	}
	printed, err := h.ssh(ctx, h.sudo+interpreter, input)
	_, output, ran := strings.Cut(printed, beginning+"\n")
	if err == nil && !ran { // Cloud images force a command for root that only prints a hint.
		err = fmt.Errorf("%s: the login doesn't run commands: %s", h.Destination, readable(printed))
	}
	return output, err
}

// command returns ssh with a command for the user's login shell.
func (h *Host) command(ctx context.Context, command string) (*exec.Cmd, error) {
	ssh, err := openssh.Command(ctx, h.Destination, openssh.Patient, command)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%s: %w", h.Destination, context.Cause(ctx))
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", h.Destination, ErrConnection, readable(err.Error()))
	}
	return ssh, nil
}

// runUntil runs ssh, and kills it if ctx ends first.
func runUntil(ctx context.Context, ssh *exec.Cmd) error {
	if err := ssh.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { ssh.Process.Kill() })()
	if err := ssh.Wait(); !errors.Is(err, exec.ErrWaitDelay) {
		return err
	}
	return nil
}

// ssh runs a command in the user's login shell.
func (h *Host) ssh(ctx context.Context, command string, input io.Reader) (string, error) {
	var output, complaints bytes.Buffer
	ssh, err := h.command(ctx, command)
	if err != nil {
		return "", err
	}
	ssh.Stdin, ssh.Stdout, ssh.Stderr = input, &output, &complaints
	err = runUntil(ctx, ssh)
	switch reason := readable(cmp.Or(complaints.String(), output.String())); {
	case err == nil:
		return output.String(), nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case ssh.ProcessState.ExitCode() == openssh.Failed:
		err = fmt.Errorf("%w: %s", ErrConnection, cmp.Or(readable(complaints.String()), "the connection has ended"))
	case reason != "":
		err = errors.New(reason)
	}
	return output.String(), fmt.Errorf("%s: %w", h.Destination, err)
}

// readable returns the last lines of a host's output, without characters that control a terminal.
func readable(output string) string {
	const limit = 20
	lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(output, beginning+"\n", "")), "\n")
	return strings.Map(func(r rune) rune {
		if r != '\n' && !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, strings.Join(lines[max(0, len(lines)-limit):], "\n  "))
}

// Hostname returns the name or address to which ssh connects, according to its configuration.
func (h *Host) Hostname(ctx context.Context) (string, error) {
	settings, err := openssh.Settings(ctx, h.Destination)
	if err != nil {
		return "", fmt.Errorf("%s: read the configuration of ssh: %w", h.Destination, err)
	}
	return settings["hostname"], nil
}
