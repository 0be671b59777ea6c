package marathon

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

// TestNormalForm compares definitions with Marathon's normal form (AppNormalization, NetworkNormalization and
// PodNormalization in its source): the input, and some fields of the output. Sending the output again doesn't change
// it, for a single app and in a group.
func TestNormalForm(t *testing.T) {
	const (
		noPorts  = `"portDefinitions": null`
		onePort  = `{"containerPort": 0, "servicePort": 10000, "protocol": "tcp", "name": "default", "labels": {}}`
		mapped   = `{"containerPort": 0, "hostPort": 0, "servicePort": 10000, "protocol": "tcp", "name": "default", "labels": {}}`
		another  = `{"containerPort": 0, "hostPort": 0, "servicePort": 10001, "protocol": "tcp", "labels": {}}`
		http80   = `{"containerPort": 80, "hostPort": 0, "servicePort": 10000, "protocol": "tcp", "labels": {}}`
		hostPort = `"portDefinitions": [{"port": 10000, "protocol": "tcp", "name": "default"}]`
		image    = `"docker": {"image": "i", "forcePullImage": false, "privileged": false, "parameters": []}`
	)
	bare := func(mappings string) string {
		return `"container": {"type": "MESOS", "volumes": [], "portMappings": [` + mappings + `]}`
	}
	docker := func(mappings string) string {
		return `"container": {"type": "DOCKER", ` + image + `, "volumes": [], "portMappings": [` + mappings + `]}`
	}
	for _, c := range []struct{ name, in, out string }{
		{"a command", `"cmd": "a1"`, `"networks": [{"mode": "host"}], "container": null, ` + hostPort},
		{"no ports", `"cmd": "a1", "portDefinitions": []`, `"portDefinitions": []`},
		{"no ports, as it was said", `"cmd": "a1", "ports": []`, `"portDefinitions": []`},
		{"no engine", `"container": {"docker": {"image": "i"}}`, docker("")},
		{"no engine and no image", `"cmd": "a1", "container": {}`, bare("")},

		{"a network and no container", `"cmd": "a1", "networks": [{"name": "blue"}]`, `"networks": [{"mode": "container", "name": "blue"}], ` + noPorts + `, ` + bare(onePort)},
		{"a bridge and no container", `"cmd": "a1", "networks": [{"mode": "container/bridge"}]`, `"networks": [{"mode": "container/bridge"}], ` + bare(mapped)},
		{"an address and no container", `"cmd": "a1", "ipAddress": {"networkName": "blue", "labels": {"a": "b"}}`, `"networks": [{"mode": "container", "name": "blue", "labels": {"a": "b"}}], ` + bare(onePort)},
		{"an address on the bridge", `"cmd": "a1", "ipAddress": {"networkName": "mesos-bridge"}`, `"networks": [{"mode": "container/bridge"}], ` + bare(mapped)},
		{"ports to discover", `"cmd": "a1", "ipAddress": {"networkName": "blue", "discovery": {"ports": [{"number": 34, "name": "http", "protocol": "udp", "labels": {"VIP_0": "/web:34"}}]}}`,
			bare(`{"containerPort": 34, "servicePort": 10000, "protocol": "udp", "name": "http", "labels": {"VIP_0": "/web:34"}}`)},

		{"mappings on the host", `"container": {"docker": {"image": "i"}, "portMappings": [{"containerPort": 80}]}`, hostPort + `, ` + docker("")},
		{"mappings on the host, as it was said", `"container": {"docker": {"image": "i", "network": "HOST", "portMappings": [{"containerPort": 80}]}}`, hostPort + `, ` + docker("")},
		{"a bridge", `"container": {"docker": {"image": "i", "network": "BRIDGE"}}`, noPorts + `, "networks": [{"mode": "container/bridge"}], ` + docker(mapped)},
		{"a bridge and two ports", `"ports": [0, 0], "container": {"docker": {"image": "i", "network": "BRIDGE"}}`, noPorts + `, ` + docker(mapped+", "+another)},
		{"a bridge and two definitions", `"portDefinitions": [{}, {}], "container": {"docker": {"image": "i", "network": "BRIDGE"}}`, noPorts + `, ` + docker(mapped+", "+another)},
		{"a bridge without mappings", `"networks": [{"mode": "container/bridge"}], "container": {"docker": {"image": "i"}, "portMappings": []}`, docker("")},
		{"a bridge without mappings, as it was said", `"container": {"docker": {"image": "i", "network": "BRIDGE", "portMappings": []}}`, docker("")},
		{"mappings, as they were said", `"container": {"docker": {"image": "i", "network": "BRIDGE", "portMappings": [{"containerPort": 80}]}}`, docker(http80)},
		{"a container network", `"networks": [{"name": "blue"}], "container": {"docker": {"image": "i"}}`, docker(onePort)},
		{"a container network without mappings", `"networks": [{"name": "blue"}], "container": {"docker": {"image": "i"}, "portMappings": []}`, docker("")},
		{"a user's network", `"ipAddress": {"networkName": "blue"}, "container": {"docker": {"image": "i", "network": "USER"}}`, `"networks": [{"mode": "container", "name": "blue"}], ` + docker(onePort)},
		{"required ports in a container network", `"networks": [{"name": "blue"}], "cmd": "a1", "requirePorts": true`, `"requirePorts": false`},

		{"no uris beside fetch", `"cmd": "a1", "uris": [], "fetch": [{"uri": "a.tgz"}]`, `"fetch": [{"uri": "a.tgz", "extract": true, "executable": false, "cache": false}]`},
		{"uris", `"cmd": "a1", "uris": ["a.tgz", "b"], "fetch": []`, `"uris": null, "fetch": [{"uri": "a.tgz", "extract": true, "executable": false, "cache": false}, {"uri": "b", "extract": false, "executable": false, "cache": false}]`},
		{"the same ports twice", `"cmd": "a1", "ports": [10080, 0], "portDefinitions": [{"port": 10080, "name": "a"}, {"port": 0}]`,
			`"ports": null, "portDefinitions": [{"port": 10080, "protocol": "tcp", "name": "a"}, {"port": 10000, "protocol": "tcp"}]`},

		{"a key given twice", `"cmd": "b", "env": {"A": "1", "B": "1"}, "cmd": "a1", "env": {"A": "2", "A": "3"}`, `"cmd": "a1", "env": {"A": "3"}`},
		{"null for a missing field", `"cmd": "a1", "storeUrls": null, "unreachableStrategy": null, "container": {"docker": {"image": "i", "credential": null}, "volumes": null}`,
			`"unreachableStrategy": {"inactiveAfterSeconds": 0, "expungeAfterSeconds": 0}, ` + docker("")},
		{"fields that are commented out", `"cmd": "a1", "__cmd__": "b", "_instances": 3, "#cpus": 2`, `"cmd": "a1", "instances": 1, "cpus": 1`},

		{"a volume", `"cmd": "a1", "container": {"volumes": [{"containerPath": "d", "persistent": {"size": 10}}]}`,
			`"container": {"type": "MESOS", "portMappings": [], "volumes": [{"containerPath": "d", "mode": "RW", "persistent": {"type": "root", "size": 10, "constraints": []}}]}`},
		{"a volume with a profile", `"cmd": "a1", "container": {"volumes": [{"containerPath": "d", "persistent": {"size": 10, "profileName": "fast"}}]}`,
			`"container": {"type": "MESOS", "portMappings": [], "volumes": [{"containerPath": "d", "mode": "RW", "persistent": {"type": "mount", "size": 10, "profileName": "fast", "constraints": []}}]}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHouse()
			shown := h.define(t, `{"id": "/web", `+c.in+`}`)
			var want map[string]any
			if err := json.Unmarshal([]byte("{"+c.out+"}"), &want); err != nil {
				t.Fatal(err)
			}
			for name, value := range want {
				if !reflect.DeepEqual(shown[name], value) {
					t.Errorf("%s is\n     %s\nwant %s", name, plain(shown[name]), plain(value))
				}
			}
			again, sent := newHouse(), plain(shown)
			if got := again.define(t, sent); !reflect.DeepEqual(got, shown) {
				t.Errorf("sent again, it is\n     %s\nwant %s", plain(got), sent)
			}
			h.must(t, "PUT", "/v2/groups?force=true", `{"apps": [`+sent+`]}`)
			if got := h.app(t); got["versionInfo"].(map[string]any)["lastConfigChangeAt"] != shown["version"] {
				t.Errorf("in a group, it is\n     %s\nwant %s", plain(got), sent)
			}
		})
	}
}

// Enumerations are case-insensitive, and are shown as in Marathon.
func TestEnumerationsIgnoreCase(t *testing.T) {
	for _, c := range []struct{ path, definition string }{
		{"/v2/apps", `"cmd": "a1", "killSelection": "OLDEST_FIRST", "unreachableStrategy": "disabled", "constraints": [["rack", "GROUP_BY"]],
			"portDefinitions": [{"protocol": "udp,tcp", "name": "http-api"}], "networks": [{"mode": "host"}], "resourceLimits": {"cpus": "unlimited", "mem": "unlimited"},
			"healthChecks": [{"protocol": "HTTPS"}, {"protocol": "MESOS_TCP", "ipProtocol": "IPv6"}], "readinessChecks": [{"protocol": "HTTPS"}], "check": {"http": {"scheme": "HTTP"}},
			"container": {"type": "MESOS", "linuxInfo": {"ipcInfo": {"mode": "PRIVATE"}}, "volumes": [{"containerPath": "/a", "hostPath": "/a", "mode": "RO"}]}`},
		{"/v2/apps", `"networks": [{"mode": "container/bridge"}], "container": {"type": "DOCKER", "docker": {"image": "i"}, "portMappings": [{"protocol": "udp"}],
			"volumes": [{"containerPath": "/a", "mode": "RW", "external": {"name": "a", "provider": "dvdi", "options": {"dvdi/driver": "rexray"}}}]}`},
		{"/v2/apps", `"container": {"type": "DOCKER", "docker": {"image": "i", "network": "BRIDGE"}}`},
		{"/v2/apps", `"cmd": "a1", "residency": {"taskLostBehavior": "WAIT_FOREVER"}, "container": {"volumes": [{"containerPath": "a", "mode": "RW",
			"persistent": {"size": 1, "type": "path", "constraints": [["path", "UNLIKE", "/a"]]}}]}`},
		{"/v2/pods", `"containers": [{"name": "a", "image": {"kind": "DOCKER", "id": "i"}, "endpoints": [{"name": "e", "protocol": [ "tcp", "udp"]}],
			"healthCheck": {"http": {"endpoint": "e", "scheme": "HTTPS"}}}], "scaling": {"kind": "fixed", "instances": 1},
			"scheduling": {"killSelection": "OLDEST_FIRST", "unreachableStrategy": "disabled", "placement": {"constraints": [{"fieldName": "rack", "operator": "UNIQUE"}]}}`},
	} {
		show := func(definition string) string {
			h := newHouse()
			h.must(t, "POST", c.path, `{"id": "/web", `+definition+`}`)
			return h.must(t, "GET", c.path+"/web", "")
		}
		want := show(c.definition)
		for _, value := range []string{
			"OLDEST_FIRST", "disabled", "GROUP_BY", "UNLIKE", "UNIQUE", "udp,tcp", "tcp", "udp", "host", "container/bridge", "unlimited", "HTTP", "HTTPS", "MESOS_TCP", "IPv6",
			"MESOS", "DOCKER", "BRIDGE", "PRIVATE", "RO", "RW", "dvdi", "WAIT_FOREVER", "path", "fixed",
		} {
			for _, written := range []string{strings.ToLower(value), strings.ToUpper(value)} {
				if got := show(strings.ReplaceAll(c.definition, ` "`+value+`"`, ` "`+written+`"`)); got != want {
					t.Errorf("%s as %s: it is\n     %s\nwant %s", value, written, got, want)
				}
			}
		}
	}
}

func plain(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// define creates /web, and returns its definition as clients see it.
func (h *house) define(t *testing.T, definition string) map[string]any {
	t.Helper()
	h.must(t, "POST", "/v2/apps", definition)
	return h.app(t)
}

func (h *house) app(t *testing.T) map[string]any {
	t.Helper()
	var found struct{ App map[string]any }
	if err := json.Unmarshal([]byte(h.must(t, "GET", "/v2/apps/web", "")), &found); err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(found.App, func(name string, _ any) bool { return name == "deployments" })
	return found.App
}

func (h *house) must(t *testing.T, method, target, body string) string {
	t.Helper()
	recorder := httptest.NewRecorder()
	h.gateway.ServeHTTP(recorder, httptest.NewRequest(method, target, strings.NewReader(body)))
	if recorder.Code >= http.StatusBadRequest {
		t.Fatalf("%s %s: %d %s", method, target, recorder.Code, recorder.Body)
	}
	return recorder.Body.String()
}
