package marathon

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestProtectiveLabels(t *testing.T) {
	denies := func(labels string, secure bool) bool {
		def := &pb.App{
			Labels: map[string]string{}, Networks: []*pb.Network{{Mode: new(definition.ModeBridge)}},
			Container: &pb.Container{},
		}
		for _, port := range []int32{80, 81, 80} {
			def.Container.PortMappings = append(def.Container.PortMappings, &pb.PortMapping{ContainerPort: &port, HostPort: new(int32(0))})
		}
		for label := range strings.SplitSeq(labels, "+") {
			name, value, _ := strings.Cut(label, "=")
			def.Labels["HAPROXY_"+name] = value
		}
		return protectionOf(def, ingress.Domain{Name: "shop.example"}, secure).unmet != ""
	}
	for want, all := range map[bool]string{
		true: `0_AUTH=x 00_AUTH=x 0_BACKEND_NETWORK_ALLOWED_ACL=10.0.0.0/8 0_PATH=/public 0_ENABLED=false 0_BACKEND_HTTP_OPTIONS=deny 0_UNKNOWN=x
			AUTH=x 2_AUTH=x 3_AUTH=x 1_AUTH=x+1_VHOST=a.example,Shop.example`,
		false: `GROUP=external DEPLOYMENT_GROUP=a 0_VHOST=shop.example 0_STICKY=true 0_AUTH= 0_PATH=/ 0_ENABLED=true 0_USE_HSTS=true
			0_REDIRECT_TO_HTTPS=true 0_BIND_ADDR=10.0.0.1 1_AUTH=x`,
	} {
		for labels := range strings.FieldsSeq(all) {
			if got := denies(labels, true); got != want {
				t.Errorf("%s: got denied=%v, want %v", labels, got, want)
			}
		}
	}
	if !denies("0_REDIRECT_TO_HTTPS=true", false) {
		t.Error("a domain that requires HTTPS is served without a certificate")
	}
}

func TestRollbackOpensDomains(t *testing.T) {
	for _, test := range []struct {
		label, latest, earlier string
		want                   bool
	}{
		{pb.AllowLabel, "10.0.0.9/32", "10.0.0.0/24", true},
		{pb.AllowLabel, "10.0.0.0/25", "10.0.0.0/24", true},
		{pb.AllowLabel, "10.0.0.9", "10.0.0.8", true},
		{pb.AllowLabel, "0.0.0.0/0", "10.0.0.9,fd00::/64", true},
		{pb.AllowLabel, "10.0.0.9", "", true},
		{pb.AllowLabel, "fd00::/8, 10.0.0.0/24", "10.0.0.9,fd00::/64", false},
		{pb.AllowLabel, "", "10.0.0.9", false},
		{pb.PasswordLabel, "shop/admins", "shop/staff", true},
		{pb.PasswordLabel, "shop/admins", "", true},
		{pb.PasswordLabel, "shop/admins", "shop/admins", false},
		{pb.PasswordLabel, "", "shop/staff", false},
	} {
		with := func(value string) *pb.App {
			return &pb.App{Labels: map[string]string{pb.DomainLabel: "shop.example", test.label: value}}
		}
		if got := opensDomains(with(test.latest), with(test.earlier)); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}
