package dockerrun

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/routing"
)

// setNames sets the host name and the files for name resolution. It starts with the files that isolators have mounted:
// those of the container's network, or the host's.
func (o *Options) setNames(spec *shim.Spec) error {
	hostname, err := os.Hostname()
	if err != nil {
		return err
	}
	if o.usesHostNetwork() {
		spec.Namespaces |= syscall.CLONE_NEWUTS
		spec.Hostname = cmp.Or(o.Hostname, o.order.GetContainer().GetHostname())
		hostname = cmp.Or(spec.Hostname, hostname)
	} else if at := slices.IndexFunc(spec.Mounts, func(m shim.Mount) bool { return m.Target == "/etc/hostname" && isOfNetwork(spec, m) }); at >= 0 {
		content, err := os.ReadFile(spec.Mounts[at].Source)
		if err != nil {
			return err
		}
		hostname = strings.TrimSpace(string(content))
	}
	o.setDomainname(spec, hostname)
	hosts := strings.Join(o.hosts, "")
	for _, name := range o.gatewayNames {
		address, err := o.gateway()
		if err != nil {
			return fmt.Errorf("the container parameter add-host=%s: %w", name, err)
		}
		hosts += address + "\t" + name + "\n"
	}
	for _, file := range []struct {
		name   string
		change func(content string) string
	}{
		{"hostname", func(string) string { return hostname + "\n" }},
		{"hosts", func(content string) string { return o.withFullName(withNewline(content), hostname) + hosts }},
		{"resolv.conf", o.changeResolver},
	} {
		if err := o.replaceFile(spec, file.name, file.change); err != nil {
			return fmt.Errorf("create /etc/%s: %w", file.name, err)
		}
	}
	setDefault(spec, "HOSTNAME", hostname)
	return nil
}

// setDomainname gives the container its own UTS namespace, because other containers can have that of its network.
func (o *Options) setDomainname(spec *shim.Spec, hostname string) {
	if o.domainname != "" {
		spec.Enter = slices.DeleteFunc(spec.Enter, func(namespace string) bool { return filepath.Base(namespace) == "uts" })
		spec.Namespaces |= syscall.CLONE_NEWUTS
		spec.Hostname, spec.Domainname = hostname, o.domainname
	}
}

// withFullName adds the name with the domain to the container's lines in /etc/hosts, where `hostname -f` finds it.
func (o *Options) withFullName(hosts, hostname string) string {
	if o.domainname == "" || o.usesHostNetwork() {
		return hosts
	}
	return strings.ReplaceAll(hosts, " "+hostname+"\n", " "+hostname+"."+o.domainname+" "+hostname+"\n")
}

// replaceFile gives the container its own, changed copy of a file in /etc. A volume at this path takes precedence.
func (o *Options) replaceFile(spec *shim.Spec, name string, change func(content string) string) error {
	mount := shim.Mount{Source: filepath.Join(spec.Directory, name), Target: "/etc/" + name, Flags: syscall.MS_BIND}
	if o.readOnly {
		mount.Flags |= syscall.MS_RDONLY
	}
	var former []shim.Mount
	spec.Mounts = slices.DeleteFunc(spec.Mounts, func(m shim.Mount) bool {
		if path.Clean(m.Target) != mount.Target {
			return false
		}
		former = append(former, m)
		return true
	})
	if o.hasVolumeAt(mount.Target) {
		spec.Mounts = append(spec.Mounts, slices.DeleteFunc(former, func(m shim.Mount) bool { return isOfNetwork(spec, m) })...)
		return nil
	}
	isShared := routing.SharedWith(o.order.GetContainer()) != "" && len(o.hosts)+len(o.gatewayNames)+len(o.resolver) == 0
	if isShared && len(former) > 0 && isOfNetwork(spec, former[len(former)-1]) {
		mount.Source = former[len(former)-1].Source // It is the copy of the network's owner.
		spec.Mounts = append(spec.Mounts, mount)
		return nil
	}
	var content []byte
	if len(former) > 0 {
		var err error
		if content, err = os.ReadFile(former[len(former)-1].Source); err != nil {
			return err
		}
	}
	spec.Mounts = append(spec.Mounts, mount)
	if err := os.WriteFile(mount.Source, []byte(change(string(content))), 0o644); err != nil {
		return err
	}
	return os.Chmod(mount.Source, 0o644) // regardless of the agent's umask
}

// isOfNetwork reports whether the source of a mount is a file next to the container's network namespace, or the target of
// a link there.
func isOfNetwork(spec *shim.Spec, mount shim.Mount) bool {
	return slices.ContainsFunc(spec.Enter, func(namespace string) bool {
		file := filepath.Join(filepath.Dir(namespace), filepath.Base(mount.Source))
		if file != mount.Source {
			file, _ = os.Readlink(file)
		}
		return file == mount.Source
	})
}

// changeResolver replaces the lines of resolv.conf for which the container has parameters.
func (o *Options) changeResolver(content string) string {
	var changed strings.Builder
	for line := range strings.Lines(withNewline(content)) {
		if fields := strings.Fields(line); len(fields) == 0 || o.resolver[strings.Replace(fields[0], "domain", "search", 1)] == nil {
			changed.WriteString(line)
		}
	}
	for _, server := range o.resolver["nameserver"] {
		fmt.Fprintln(&changed, "nameserver", server)
	}
	for _, keyword := range []string{"search", "options"} {
		if values := strings.Join(o.resolver[keyword], " "); values != "" && values != "." { // "." means no domains.
			fmt.Fprintln(&changed, keyword, values)
		}
	}
	return changed.String()
}

func withNewline(text string) string {
	if text == "" || strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}
