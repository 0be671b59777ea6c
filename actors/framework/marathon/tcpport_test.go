package marathon_test

import (
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	onNetwork = `"networks": [{"name": "troupe"}],`
	mqttPort  = onNetwork + `"tcp": [{"port": 8883, "to": 1883}],`
)

func TestInvalidTCPPorts(t *testing.T) {
	const webPort = `"portMappings": [{"containerPort": 80}],`
	type labels = map[string]string
	for _, test := range []struct {
		fields, container, want string
		labels                  labels
	}{
		{fields: `"tcp": [{"to": 22}],`, want: "port 0: expected a port from 1 to 65535"},
		{fields: `"tcp": [{"port": 70000}],`, want: "expected a port from 1 to 65535"},
		{fields: `"tcp": [{"port": 25, "to": 70000}],`, want: "has no TCP port '70000'"},
		{fields: `"tcp": [{"port": 25, "portName": "smtp"}],`, want: "has no TCP port 'smtp'"},
		{fields: `"tcp": [{"port": 25, "to": 25, "portName": "smtp"}],`, want: "can't be used together"},
		{fields: `"tcp": [{"port": 25}, {"port": 25}],`, want: "port 25 is listed more than once"},
		{fields: `"tcp": [{"port": 443}],`, want: "load balancer uses port 443"},
		{fields: `"tcp": [{"port": 5050}],`, want: "master uses port 5050"},
		{fields: `"tcp": [{"port": 31500}],`, want: "agents give port 31500 to tasks"},
		{fields: `"tcp": [{"port": 2222}],`, want: "the app /shop/sftp publishes port 2222"},
		{fields: `"tcp": [{"port": 8883}],`, want: "port 8883 already belongs to the app /shop/broker"},
		{container: `"portMappings": [{"containerPort": 1, "hostPort": 8883}],`, want: "the load balancers open it for the app /shop/broker"},
		{fields: `"tcp": [{"port": 25, "tls": true}],`, want: "requires a domain with a certificate"},
		{fields: `"tcp": [{"port": 25, "tls": true}],`, labels: labels{pb.DomainLabel: "a.localhost"}, want: "requires a domain with a certificate"},
		{fields: `"tcp": [{"port": 25}],`, labels: labels{pb.DomainLabel: "a.localhost"}, want: "a.localhost has no use"},
		{fields: `"tcp": [{"port": 25}],`, labels: labels{pb.PasswordLabel: "blog/users"}, want: "requires the label TROUPE_DOMAIN"},
		{
			fields: `"tcp": [{"port": 25, "tls": true}],`, want: "protects only HTTP",
			labels: labels{pb.DomainLabel: "a.example.com", pb.CertificateLabel: "blog/tls", pb.PasswordLabel: "blog/users"},
		},
		{
			fields: `"tcp": [{"port": 81, "to": 80}],`, container: webPort, want: "would bypass the password",
			labels: labels{pb.DomainLabel: "a.localhost:80", pb.PasswordLabel: "blog/users"},
		},
		{
			fields: `"tcp": [{"port": 25}], "autoscale": {"min": 0, "max": 1, "idleSeconds": 900},`, container: webPort,
			labels: labels{pb.DomainLabel: "a.localhost"}, want: "only HTTP requests wake an app",
		},
	} {
		a := newAuthors(t, upgradedCluster())
		a.accepts(anAdmin, a.service("/shop/broker", mqttPort, ""))
		a.accepts(anAdmin, a.service("/shop/sftp", "", sftpPort))
		change := a.service("/blog/mail", onNetwork+test.fields, test.container)
		change.App.Labels = test.labels
		a.refuses(anAdmin, change, test.want)
	}
}

// An admin gives a port to a group once. Its deployers can then keep it, and move it to another app.
func TestTCPPortIsGiven(t *testing.T) {
	a := newAuthors(t, upgradedCluster())
	a.refuses(aDeployer, a.service("/shop/broker", mqttPort, ""), "the balancer port 8883 doesn't belong to /shop")
	a.accepts(anAdmin, a.service("/shop/broker", mqttPort, ""))
	a.expectConfined("/shop/broker", true)
	a.accepts(aDeployer, a.service("/shop/broker", mqttPort, ""))
	a.accepts(aDeployer, deletion("/shop/broker"))
	a.refuses(aDeployer, a.service("/blog/broker", mqttPort, ""), "the balancer port 8883 doesn't belong to /blog")
	a.accepts(aDeployer, a.service("/shop/next", mqttPort, ""))
}

func TestTCPPortNeedsUpgradedServers(t *testing.T) {
	versions := upgradedCluster()
	versions.Servers[0].Version = "0.4.0+6"
	a := newAuthors(t, versions)
	a.refuses(anAdmin, a.service("/shop/broker", mqttPort, ""), "TCP ports of load balancers can't be used until the cluster is upgraded")
}
