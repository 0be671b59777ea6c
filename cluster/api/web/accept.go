package web

import (
	"net/http"
	"strconv"
	"strings"
)

// MediaType is the format of a message in a body.
type MediaType string

const (
	ApplicationJSON     MediaType = "application/json"
	ApplicationProtobuf MediaType = "application/x-protobuf"
)

// NotAcceptable is sent to clients that accept neither JSON nor protobuf.
var NotAcceptable = Refuse(http.StatusNotAcceptable, "Expecting 'Accept' to allow 'application/x-protobuf' or 'application/json'")

// Negotiate selects the format of the response by the Accept header. The default is JSON.
func Negotiate(r *http.Request) (MediaType, *Refusal) {
	for _, candidate := range []MediaType{ApplicationJSON, ApplicationProtobuf} {
		if acceptsMediaType(r, candidate) {
			return candidate, nil
		}
	}
	return "", NotAcceptable
}

func acceptsMediaType(r *http.Request, media MediaType) bool {
	header := strings.Join(r.Header["Accept"], ",")
	if strings.TrimSpace(header) == "" {
		return true
	}
	kind, _, _ := strings.Cut(string(media), "/")
	return accepts(header, string(media), kind+"/*", "*/*")
}

func acceptsGzip(r *http.Request) bool {
	return accepts(strings.Join(r.Header["Accept-Encoding"], ","), "gzip", "*")
}

// accepts reports whether the header allows one of the candidates. According to RFC 9110, a weight of zero excludes a
// format. Other weights are ignored, because the server has its own order of preference.
func accepts(header string, candidates ...string) bool {
	for _, candidate := range candidates {
		for item := range strings.SplitSeq(header, ",") {
			name, parameters, _ := strings.Cut(item, ";")
			if strings.EqualFold(strings.TrimSpace(name), candidate) {
				return weight(parameters) > 0
			}
		}
	}
	return false
}

// weight returns the q in "q=0.5; level=1". It is 1 if there are none or several, and 0 if it is not a number.
func weight(parameters string) float64 {
	found, value := 0, ""
	for parameter := range strings.SplitSeq(parameters, ";") {
		name, text, _ := strings.Cut(parameter, "=")
		if strings.TrimSpace(name) == "q" {
			found++
			value = strings.TrimSpace(text)
		}
	}
	if found != 1 {
		return 1
	}
	q, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return 0
	}
	return q
}
