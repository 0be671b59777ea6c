package hosts

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/trouble"
)

func TestUpgradeChecksFloor(t *testing.T) {
	const previous, older = "0.4.0+6", "0.3.0+5"
	for _, c := range []struct{ name, master, agent, instance, problem, want string }{
		{"previous release", previous, previous, previous, "clock_off", ""},
		{"Mesos agent", previous, "", previous, "", ""},
		{"old master", older, previous, previous, "", "these are older: master at m:5050"},
		{"old agent", previous, older, previous, "", "these are older: agent on a"},
		{"old framework", previous, previous, older, "", "these are older: own at f:80"},
		{"unmounted volume", previous, previous, previous, "volume_not_mounted", "volume_not_mounted"},
		{"exposed devices", previous, previous, previous, "devices_exposed", "devices_exposed"},
	} {
		mux := http.NewServeMux()
		mux.HandleFunc("/instances", func(w http.ResponseWriter, r *http.Request) {
			versions := &local.ClusterVersions{
				Servers:      []*local.ServerVersion{{Name: "master", Address: "m:5050", Version: c.master}, {Name: "master", Missing: true}},
				UsualVersion: c.master, OtherAgents: map[string]string{"S0": c.agent},
			}
			if call, _ := io.ReadAll(r.Body); strings.Contains(string(call), `"own"`) {
				versions.Servers = append(versions.Servers, &local.ServerVersion{Name: "own", Address: "f:80", Version: c.instance})
			}
			w.Write(codec.AppendJSON(nil, &local.InstanceResponse{Answer: &local.InstanceResponse_Versions{Versions: versions}}))
		})
		mux.HandleFunc("/api/v1", func(w http.ResponseWriter, _ *http.Request) {
			agent := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("S0")}, Hostname: new("a")}
			body, _ := proto.Marshal(&masterv1.Response{
				GetAgents: &masterv1.Response_GetAgents{Agents: []*masterv1.Response_GetAgents_Agent{
					{AgentInfo: agent, Active: new(true), Version: new("1.12.0")}}},
				GetFrameworks: &masterv1.Response_GetFrameworks{Frameworks: []*masterv1.Response_GetFrameworks_Framework{
					{FrameworkInfo: &mesos.FrameworkInfo{Name: new("own"), User: new("")},
						Active: new(true), Connected: new(true), Recovered: new(false)}}},
			})
			w.Write(body)
		})
		mux.HandleFunc("/trouble", func(w http.ResponseWriter, _ *http.Request) {
			w.Write(codec.AppendJSON(nil, &trouble.Troubles{Troubles: []*trouble.Trouble{{Kind: c.problem}}}))
		})
		master := httptest.NewServer(mux)
		access := cli.Access{Scheme: "http", Client: master.Client()}
		err := checkFloor(t.Context(), cli.Endpoint{Access: access, Address: master.Listener.Addr().String()})
		master.Close()
		isRefused := cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused
		isExplained := isRefused && strings.Contains(err.Error(), c.want)
		if c.want == "" && err != nil || c.want != "" && !isExplained {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}
