package imageapi

import "testing"

func TestBuildUsesImage(t *testing.T) {
	for dockerfile, want := range map[string]bool{
		"FROM base AS base": true,
		"from --platform=linux/arm64 \\\r\n docker.io/library/base:latest": true,
		"ARG A=\"base\"\nFROM $A":                          true,
		"ARG GIVEN=other\nFROM ${GIVEN}:${TAG:-latest}":    true,
		"FROM other\nCOPY --from=base /a /a":               true,
		"FROM other\nRUN --mount=from=base,target=/a true": true,
		"\ufeffFROM base":                                  true,
		"# escape=`\nFROM `\n base":                        true,
		"FROM other\nRUN <<END\nFROM base\nEND":            false,
		"FROM other AS base\nFROM base":                    false,
		"# FROM base\nFROM base:2\nCOPY base /":            false,
	} {
		b := Build{Context: ".", DockerfileInline: dockerfile, Args: map[string]string{"GIVEN": "base"}}
		if got := b.Uses([]string{"base"}); got != want {
			t.Errorf("%q: got %t, want %t", dockerfile, got, want)
		}
	}
}
