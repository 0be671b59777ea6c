package benchmark

import (
	"encoding/json"
	"fmt"
	"io"
)

// result is the output of `troupe benchmark offers`; docs/frameworks/simulation.md describes its fields.
type result struct {
	Agents            int            `json:"agents"`
	Seconds           float64        `json:"seconds"`
	EndedEarly        bool           `json:"ended_early"`
	Offers            int64          `json:"offers"`
	OffersPerSecond   float64        `json:"offers_per_second"`
	Launches          int64          `json:"launches"`
	LaunchesPerSecond float64        `json:"launches_per_second"`
	Response          *responseTimes `json:"response_ms"` // nil if no offer was answered
	Unanswered        int64          `json:"unanswered_offers"`
}

// responseTimes are in milliseconds.
type responseTimes struct {
	Median float64 `json:"median"`
	P90    float64 `json:"p90"`
	P99    float64 `json:"p99"`
	Max    float64 `json:"max"`
}

func (r result) printJSON(out io.Writer) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

func (r result) print(out io.Writer) error {
	early, response := "", "no offer was answered"
	if r.EndedEarly {
		early = ", until the framework exited"
	}
	if t := r.Response; t != nil {
		response = fmt.Sprintf("median %.1f ms, p90 %.1f ms, p99 %.1f ms, max %.1f ms", t.Median, t.P90, t.P99, t.Max)
	}
	_, err := fmt.Fprintf(out, `agents             %d
duration           %.2f s%s
offers             %.0f per second, %d in total
launches           %.0f per second, %d in total
response time      %s
unanswered offers  %d
`, r.Agents, r.Seconds, early, r.OffersPerSecond, r.Offers, r.LaunchesPerSecond, r.Launches, response, r.Unanswered)
	return err
}
