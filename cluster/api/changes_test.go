package api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

const (
	asJSON = "application/json"
	asForm = "application/x-www-form-urlencoded"
)

// TestChangesAreSentToMaster checks the messages to the master's actor for all ways in which operators can request a
// change.
func TestChangesAreSentToMaster(t *testing.T) {
	const disk = `[{"name":"disk","type":"SCALAR","scalar":{"value":8}}]`
	for _, test := range []struct{ method, target, media, body, asked string }{
		{"POST", "/api/v1", asJSON, `{"type":"RESERVE_RESOURCES","reserve_resources":{"agent_id":{"value":"S0"},"resources":` + disk + `}}`,
			"type:RESERVE_RESOURCES reserve_resources:{agent_id:S0 resources:disk:8}"},
		{"POST", "/reserve", asForm, "slaveId=S0&resources=" + disk,
			"type:RESERVE_RESOURCES reserve_resources:{agent_id:S0 resources:disk:8}"},
		{"POST", "/master/reserve", asForm, "slaveId=S0&source=" + disk + "&resources=" + disk,
			"type:RESERVE_RESOURCES reserve_resources:{agent_id:S0 source:disk:8 resources:disk:8}"},
		{"POST", "/unreserve", asForm, "slaveId=S0&resources=" + disk,
			"type:UNRESERVE_RESOURCES unreserve_resources:{agent_id:S0 resources:disk:8}"},
		{"POST", "/create-volumes", asForm, "slaveId=S0&volumes=" + disk,
			"type:CREATE_VOLUMES create_volumes:{agent_id:S0 volumes:disk:8}"},
		{"POST", "/destroy-volumes", asForm, "slaveId=S0&volumes=" + disk,
			"type:DESTROY_VOLUMES destroy_volumes:{agent_id:S0 volumes:disk:8}"},
		{"PUT", "/weights", asJSON, `[{"role":"dev","weight":2}]`, "type:UPDATE_WEIGHTS update_weights:{weight_infos:[{weight:2 role:dev}]}"},
		{"POST", "/quota", asJSON, `{"role":"dev","guarantee":` + disk + `}`,
			"type:SET_QUOTA set_quota:{quota_request:{role:dev guarantee:disk:8}}"},
		{"POST", "/maintenance/schedule", asJSON, `{"windows":[{"machine_ids":[{"hostname":"h"}],"unavailability":{"start":{"nanoseconds":5}}}]}`,
			"type:UPDATE_MAINTENANCE_SCHEDULE update_maintenance_schedule:{schedule:{windows:[{machine_ids:[{hostname:h}] unavailability:{start:{nanoseconds:5}}}]}}"},
		{"POST", "/machine/down", asJSON, `[{"hostname":"h"}]`, "type:START_MAINTENANCE start_maintenance:{machines:[{hostname:h}]}"},
		{"POST", "/machine/up", asJSON, `[{"hostname":"h"}]`, "type:STOP_MAINTENANCE stop_maintenance:{machines:[{hostname:h}]}"},
		{"POST", "/teardown", asForm, "frameworkId=F0", "type:TEARDOWN teardown:{framework_id:F0}"},
		{"POST", "/api/v1", asJSON, `{"type":"MARK_AGENT_GONE","mark_agent_gone":{"agent_id":{"value":"S0"}}}`,
			"type:MARK_AGENT_GONE mark_agent_gone:{agent_id:S0}"},
		{"POST", "/api/v1", asJSON, `{"type":"DRAIN_AGENT","drain_agent":{"agent_id":{"value":"S0"},"max_grace_period":{"seconds":10}}}`,
			"type:DRAIN_AGENT drain_agent:{agent_id:S0 max_grace_period:{seconds:10}}"},
		{"DELETE", "/master/quota/dev", asJSON, "", "type:REMOVE_QUOTA remove_quota:{role:dev}"},
	} {
		t.Run(test.method+test.target, func(t *testing.T) {
			m, asked := askedMaster(t)
			response := request(m, test.method, test.target, test.body, "Content-Type", test.media)
			compareHeaders(t, response, "master-v1-RESERVE_RESOURCES")
			if want := "local.HandleOperatorCall{call:{" + test.asked + "} principal:ann}"; len(*asked) != 1 || (*asked)[0] != want {
				t.Errorf("the master received\n%s\nwant\n%s", strings.Join(*asked, "\n"), want)
			}
		})
	}
}

// TestInvalidChanges checks that invalid requests don't reach the master's actor.
func TestInvalidChanges(t *testing.T) {
	for _, test := range []struct {
		method, target, body string
		status               int
		text                 string
	}{
		{"GET", "/reserve", "", 405, "405 Method Not Allowed. Expecting one of { 'POST' }, but received 'GET'."},
		{"POST", "/weights", "[]", 405, "405 Method Not Allowed. Expecting one of { 'GET', 'PUT' }, but received 'POST'."},
		{"PUT", "/weights", "{}", 400, "Failed to parse update weights request JSON '{}': "},
		{"DELETE", "/quota", "", 400, "Failed to parse remove quota request for path '/quota': expecting /quota/ROLE"},
		{"POST", "/quota", `{"role":"dev","guarantee":[{"name":"Mem","type":"SCALAR","scalar":{"value":8}}]}`, 400, `Invalid QuotaConfig: invalid name "Mem": expected mem`},
		{"POST", "/api/v1", `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"dev","limits":{"cpu":{"value":8}}}]}}`, 400, `Invalid QuotaConfig: invalid name "cpu": expected cpus`},
		{"POST", "/api/v1", `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"dev","limits":{"cpus(*)":{"value":8}}}]}}`, 400, `Invalid QuotaConfig: invalid name "cpus(*)": expected cpus, without a role`},
		{"POST", "/quota", `{"role":"dev","guarantee":[{"name":"mem(dev)","type":"SCALAR","scalar":{"value":8}}]}`, 400, `Invalid QuotaConfig: invalid name "mem(dev)": expected mem, without a role`},
		{"POST", "/maintenance/schedule", `{"windows":[{"machine_ids":[{"hostname":"node1 "}],"unavailability":{"start":{"nanoseconds":5}}}]}`, 400, `The 'hostname' "node1 " of a machine has leading or trailing spaces`},
		{"POST", "/teardown", "", 400, "Missing 'frameworkId' query parameter in the request body"},
		{"POST", "/kill-task", "frameworkId=f&taskId=t&gracePeriod=soon", 400, "Expecting 'gracePeriod' to be a duration such as 5secs, not 'soon'"},
		{"POST", "/reserve", "resources=[]", 400, "Missing 'slaveId' query parameter in the request body"},
		{"POST", "/reserve", "slaveId=S0", 400, "Missing 'resources' query parameter in the request body"},
		{"POST", "/create-volumes", "slaveId=S0&volumes=disk:8", 400, "Error in parsing 'volumes' query parameter in the request body: "},
		{"POST", "/unreserve", `slaveId=S0&resources=[{"name":"disk"}]`, 400, "Error in parsing 'resources' query parameter in the request body: "},
	} {
		t.Run(test.method+test.target, func(t *testing.T) {
			m, asked := askedMaster(t)
			media := asForm
			if strings.HasPrefix(test.body, "{") {
				media = asJSON
			}
			response := request(m, test.method, test.target, test.body, "Content-Type", media)
			if text := string(bodyOf(t, response)); response.StatusCode != test.status || !strings.HasPrefix(text, test.text) {
				t.Errorf("got %d %q, want %d %q", response.StatusCode, text, test.status, test.text)
			}
			if len(*asked) > 0 {
				t.Errorf("the master received %s", *asked)
			}
		})
	}
}

// askedMaster returns a leading master whose actor accepts everything, and the received messages. The operator is ann.
func askedMaster(t *testing.T) (*Master, *[]string) {
	asked := &[]string{}
	node := apitest.NewNode(func(_ *apitest.Node, question actors.Message) (actors.Message, error) {
		*asked = append(*asked, codec.Describe(question))
		return &local.CallAnswered{Status: http.StatusAccepted}, nil
	})
	m := NewMaster(MasterConfig{
		Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Build: goldenBuild,
		Principal: func(*http.Request) string { return "ann" },
	})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: goldenFacts(t)})
	return m, asked
}
