package daemon

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/natroute"
)

// accessSettings contains the flags with which invite and join make services reachable from other hosts, by daemon.
type accessSettings map[string]map[string]string

// nodeAccess returns the flags of a master or an agent. It omits those in more that have no value.
func nodeAccess(listen string, more map[string]string) map[string]string {
	values := map[string]string{
		"ip": listen, "ssl_enabled": "true", "ssl_support_downgrade": "false",
		"ssl_ca_file": sslDir + "/ca.crt", "ssl_cert_file": sslDir + "/host.crt", "ssl_key_file": sslDir + "/host.key",
		"authenticate_http_readonly": "true", "authenticate_http_readwrite": "true",
	}
	maps.Copy(values, more)
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	if address := values["advertise_ip"]; address != "" && !natroute.IsLocal(net.ParseIP(address)) {
		values["behind_nat"] = "true"
	}
	return values
}

// masterAccess makes a master reachable at an IP address. It doesn't advertise a name, which may only exist in the
// /etc/hosts of its own host. masters is empty for a single master.
func masterAccess(ip, listen, masters string) map[string]string {
	return nodeAccess(listen, map[string]string{
		"invitations": sslDir, "advertise_ip": ip, "hostname": ip, "masters": masters,
		"authenticate_agents": "true", "authenticate_frameworks": "true", "authenticate_http_frameworks": "true",
	})
}

// hostAccess returns the settings of all services except the master. The agent accepts the credentials that masters accept. The schedulers
// serve other hosts over HTTPS, and this host also over HTTP.
func hostAccess(address, listen string, agent map[string]string) accessSettings {
	settings := accessSettings{"agent": nodeAccess(listen, agent)}
	settings["agent"]["http_authenticators"] = "basic,master"
	for daemon, port := range map[string]string{"marathon": "8443", "chronos": "4443", "batch": "4543"} {
		settings[daemon] = map[string]string{
			"https_address": listen, "https_port": port, "ssl_keystore_path": hostKeystore, "hostname": address, "http_master_credentials": "true",
		}
	}
	return settings
}

// operatorChoices are the flags that invite and join leave to the operator, if the operator sets them.
var operatorChoices = []string{"hostname", "advertise_ip", "behind_nat"}

// prepare returns the checked configurations below a root directory, in which the settings replace those of an earlier invite or join.
// The master comes last, because its configuration tells a repeated invite that the cluster is open.
func (a accessSettings) prepare(root string) (all []*serviceFiles, err error) {
	for _, daemon := range slices.Sorted(maps.Keys(a)) {
		files, unreadable := readServiceFiles(root, daemon)
		if unreadable != nil {
			return nil, unreadable
		}
		files.Access = nil
		for flag, value := range a[daemon] {
			if !slices.Contains(operatorChoices, flag) || !files.Own.Over(files.Shared).Has(flag) {
				files.Access = files.Access.With(flag, value)
			}
		}
		all, err = append(all, files), errors.Join(err, files.check(files.Access, nil))
	}
	return all, err
}

// check returns an error if the services of this host wouldn't work with the settings.
func (a accessSettings) check() error {
	_, err := a.prepare("/")
	return err
}

// write stores the settings on this host. The caller must restart the services.
func (a accessSettings) write() error {
	all, err := a.prepare("/")
	if err != nil {
		return err
	}
	if err := natroute.RemoveAll(); err != nil { // The daemons restart, and add the route that they need.
		return fmt.Errorf("remove the route for the former public address: %w", err)
	}
	for _, files := range all {
		if err := files.save(); err != nil {
			return err
		}
	}
	return nil
}

// rememberMasters returns a function that updates the list which invite or join has written into the configuration of the master.
// If the master loses its log, it then waits for the others, instead of creating a second cluster. A list that the operator has changed
// meanwhile stays as it is.
func rememberMasters(root, list string) func(members []string) error {
	return func(members []string) error {
		files, err := readServiceFiles(root, "master")
		if err != nil || files.Access.Get("masters") != list {
			return err
		}
		next := strings.Join(members, ",")
		files.Access = files.Access.With("masters", next)
		if err := files.save(); err != nil {
			return err
		}
		list = next
		return nil
	}
}
