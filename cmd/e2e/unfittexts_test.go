package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// unfit contains strings that are not valid as a registry key, a directory name or a protocol line.
var unfit = map[string]string{"long": strings.Repeat("x", 33_000), "zero": "a\x00b"}

// TestInvalidTexts sends all calls and requests with each of their strings replaced. Some are rejected and some have no
// effect, but master and agent always answer, and can restart with their stored state.
func TestInvalidTexts(t *testing.T) {
	t.Parallel()
	c := likeRecordedIn(t, "--work_dir="+t.TempDir())
	ids := c.ids(t, inJSON)
	for _, d := range []struct {
		*daemon
		calls    []operatorCall
		requests []endpointRequest
	}{{c.master, masterCalls, masterRequests}, {c.agent, agentCalls, agentRequests}} {
		for _, call := range d.calls {
			for _, body := range withUnfit(ids.Replace(call.body)) {
				askUnfit(t, d.daemon, http.MethodPost, "/api/v1", body)
			}
		}
		for _, r := range d.requests {
			path, query, _ := strings.Cut(ids.Replace(r.target), "?")
			for _, query := range formsWithUnfit(query) {
				askUnfit(t, d.daemon, r.method, path+"?"+query, "")
			}
			for _, text := range unfit {
				askUnfit(t, d.daemon, r.method, path+"/"+url.PathEscape(text), "")
			}
			bodies := formsWithUnfit
			if strings.ContainsAny(r.body[:min(1, len(r.body))], "[{") {
				bodies = withUnfit
			}
			for _, body := range bodies(ids.Replace(r.body)) {
				askUnfit(t, d.daemon, r.method, path, body)
			}
		}
	}
	for _, d := range []*daemon{c.master, c.agent} {
		d.kill(syscall.SIGKILL)
		d.restart()
	}
	c.master.awaitAgents(2) // including the spare one
}

// askUnfit fails if there is no response, or an error without a reason.
func askUnfit(t *testing.T, d *daemon, method, target, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+d.address+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", inJSON)
	if body != "" && !strings.ContainsAny(body[:1], "[{") {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	what := fmt.Sprintf("%s: %s %.80s %.300s", d.name, method, target, strings.ReplaceAll(body, unfit["long"], "LONG"))
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	if err != nil || response.StatusCode >= 500 && len(answer) == 0 || strings.HasPrefix(string(answer), "No answer from") {
		t.Fatalf("%s: %s %.300s, %v", what, response.Status, answer, err)
	}
}

// formsWithUnfit is like withUnfit for parameters of a query or a form, some of which are JSON.
func formsWithUnfit(text string) (forms []string) {
	form, _ := url.ParseQuery(text)
	for _, name := range slices.Sorted(maps.Keys(form)) {
		values := withUnfit(form.Get(name))
		if values == nil {
			values = slices.Collect(maps.Values(unfit))
		}
		for _, value := range values {
			other := maps.Clone(form)
			other.Set(name, value)
			forms = append(forms, other.Encode())
		}
	}
	return forms
}

// withUnfit returns variants of a JSON text, each with another name or string replaced.
func withUnfit(text string) (bodies []string) {
	var whole any
	if json.Unmarshal([]byte(text), &whole) != nil {
		return nil
	}
	emit := func() {
		body, _ := json.Marshal(whole)
		bodies = append(bodies, string(body))
	}
	var walk func(value any, put func(any))
	walk = func(value any, put func(any)) {
		switch value := value.(type) {
		case string:
			for _, other := range unfit {
				put(other)
				emit()
			}
			put(value)
		case []any:
			for i := range value {
				walk(value[i], func(other any) { value[i] = other })
			}
		case map[string]any:
			for _, name := range slices.Sorted(maps.Keys(value)) {
				member := value[name]
				walk(member, func(other any) { value[name] = other })
				delete(value, name)
				for _, other := range unfit {
					value[other] = member
					emit()
					delete(value, other)
				}
				value[name] = member
			}
		}
	}
	walk(whole, func(other any) { whole = other })
	return bodies
}
