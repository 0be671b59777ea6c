package taskoutput

import (
	"testing"
	"time"
)

func TestAge(t *testing.T) {
	at := time.Now().Add(-time.Hour)
	for _, text := range []string{"1h", at.Format(time.DateTime), at.Format(time.RFC3339), at.UTC().Format("2006-01-02 15:04 UTC")} {
		var got Age
		if err := got.Set(text); err != nil || time.Duration(got) < time.Hour || time.Duration(got) > time.Hour+2*time.Minute {
			t.Errorf("%s: got %v, %v", text, &got, err)
		}
	}
	for _, text := range []string{"yesterday", "0s", "9999-01-01"} {
		if err := new(Age).Set(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
