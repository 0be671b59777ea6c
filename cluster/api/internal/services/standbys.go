package services

import (
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// standbyDelay is the time after the subscription of a service in which all of its instances have contacted the master.
const standbyDelay = 3 * time.Second

// WithoutStandby finds instances of Marathon and Chronos whose host is a single point of failure, in a cluster whose
// masters tolerate the loss of a host.
func WithoutStandby(services []Service, known []trouble.Missing, masters []string, now time.Time, label func(hostname string) string) (found []*trouble.Trouble) {
	hosts := map[string]bool{}
	for _, address := range masters {
		host, _, _ := net.SplitHostPort(address)
		hosts[host] = true
	}
	if len(hosts) < 3 {
		return nil
	}
	for _, one := range services {
		at, err := url.Parse(one.URL)
		if err != nil || one.Kind == "" || now.Sub(time.UnixMicro(int64(one.registered*1e6))) < standbyDelay {
			continue
		}
		instances := 0 // A lost one has its own trouble.
		for _, other := range known {
			if strings.HasPrefix(other.Name, operator.InstanceService+one.Name+" ") {
				instances++
			}
		}
		host, name := text.FirstLine(at.Hostname()), text.FirstLine(one.Name)
		alone := &trouble.Trouble{Kind: "no_standby", Since: one.registered}
		switch instances {
		case 0:
			alone.Text = name + " stores its state only on " + label(host) + ", and doesn't survive the loss of that host; move it to the masters"
			alone.Next = text.ShellLine("ssh", host, "sudo troupe invite --master")
		case 1:
			alone.Text = name + " runs only on " + label(host) + ", and stops if that host is lost; start it on the hosts of the other masters"
			for _, address := range masters {
				if other, _, _ := net.SplitHostPort(address); other != host {
					alone.Next = text.ShellLine("ssh", other, "sudo systemctl enable --now troupe-"+strings.TrimPrefix(one.Kind, "troupe-"))
				}
			}
		default:
			continue
		}
		found = append(found, alone)
	}
	return found
}
