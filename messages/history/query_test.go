package history

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestParseQuery(t *testing.T) {
	now := time.Unix(1799452830, 0)
	for text, want := range map[string]string{
		"":                               "1h0m30s to 0s by 1m0s",
		"since=-86400&until=-60":         "24h0m30s to 1m0s by 1m0s",
		"since=-172800&until=9999999999": "48h0m30s to 0s by 15m0s",
		"since=1":                        "168h0m30s to 0s by 15m0s",
		"since=1&interval=60":            "24h15m30s to 0s by 1m0s",
		"since=12h":                      `invalid since "12h"`,
		"until=99999999999999":           "invalid until",
		"until=-7200":                    "since must be before until",
		"interval=10":                    "invalid interval",
		"app=a&job=b":                    "only one of",
	} {
		values, _ := url.ParseQuery(text)
		query, err := ParseQuery(values, now)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%v to %v by %v", now.Sub(query.Since), now.Sub(query.Until), query.Interval)
			values, _ = url.ParseQuery(query.Encode())
			if atAgent, err := ParseQuery(values, now); err != nil || atAgent != query {
				t.Errorf("%q: agents get %v, %v", text, atAgent, err)
			}
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
