package explainapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/explain"
)

func emptyCluster() Server {
	return Server{
		Troubles: &explain.Troubles{Explainer: &explain.Explainer{View: view.NewOfMaster(time.Now)}},
		Ready:    func(http.ResponseWriter, *http.Request) bool { return true },
	}
}

func TestStatusOfQuestions(t *testing.T) {
	for query, status := range map[string]int{
		"": http.StatusBadRequest, "framework=": http.StatusBadRequest, "role=dev": http.StatusBadRequest, "resources=x": http.StatusBadRequest,
		"framework=G": http.StatusNotFound, "agent=F": http.StatusNotFound, "task=%00%ff": http.StatusNotFound,
		"resources=cpus:1": http.StatusOK,
	} {
		response := httptest.NewRecorder()
		emptyCluster().ServeExplanations(response, httptest.NewRequest(http.MethodGet, "/explain?"+query, nil))
		if response.Code != status || response.Body.Len() == 0 {
			t.Errorf("%q: got %d: %s", query, response.Code, response.Body)
		}
	}
}

func TestReportsOfFailedAgents(t *testing.T) {
	for _, test := range []struct {
		host, problem string
		isValid       bool
	}{{"h", "its disk is full", true}, {"", "x", false}, {"h", "", false}, {"h", strings.Repeat("x", longestReport), false}} {
		form := url.Values{"hostname": {test.host}, "problem": {test.problem}}.Encode()
		request := httptest.NewRequest(http.MethodPost, "/failed-agent", strings.NewReader(form))
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		response := httptest.NewRecorder()
		if emptyCluster().ServeFailedAgent(response, request); (response.Code == http.StatusOK) != test.isValid {
			t.Errorf("a report of %d bytes by %q is answered with %d", len(test.problem), test.host, response.Code)
		}
	}
}
