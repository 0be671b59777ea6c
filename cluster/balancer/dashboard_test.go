package balancer

import (
	"net/http"
	"os"
	"regexp"
	"testing"
)

func TestDashboardUsesExistingMetrics(t *testing.T) {
	f := serve(t, nil, instance(t, func(http.ResponseWriter, *http.Request) {}))
	answer(f.client(1).Get("https://shop.example.com/"))
	dashboard, err := os.ReadFile("../../docs/monitoring/grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(metricsPrefix+`[a-z_]+`).FindAllString(string(dashboard), -1)
	if len(names) == 0 {
		t.Error("the dashboard has no metric of load balancers")
	}
	for _, name := range names {
		f.wantMetric(" " + name + "{")
	}
}
