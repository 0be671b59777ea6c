// Package csi calls the node service of CSI plugins (Container Storage Interface, version 1), which publish existing
// volumes on the host.
//
//	plugin, err := csi.Find("/etc/csi", "nfs.csi.k8s.io", log)
//	...
//	err = plugin.Publish(ctx, volume)
//
// The package contains the few parts of gRPC and of CSI's messages that it needs, because the official libraries would
// add several megabytes to the program.
package csi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/troupe-project/troupe/messages/backoff"
)

// callTimeout is the time limit of a call. Plugins can format disks.
const callTimeout = 5 * time.Minute

// retryTimeout limits the retries of a call, and the wait until a plugin is ready.
const retryTimeout = time.Minute

// Status codes of gRPC.
const (
	notFound           = "5"
	failedPrecondition = "9"
	aborted            = "10"
	unimplemented      = "12"
	unavailable        = "14"
)

// statusError is an error that the plugin has returned.
type statusError struct{ code, text string }

func (e statusError) Error() string { return fmt.Sprintf("%s (gRPC status %s)", e.text, e.code) }

func hasStatus(err error, codes ...string) bool {
	status, is := errors.AsType[statusError](err)
	return is && slices.Contains(codes, status.code)
}

// call calls a method of the node service over the plugin's Unix socket. These methods are idempotent, so it retries
// while the plugin is unavailable, or busy with another operation on the volume.
func (p *Plugin) call(ctx context.Context, method string, request message) (response message, err error) {
	err = p.retry(ctx, method, func() (again bool, err error) {
		response, err = p.post(ctx, "Node/"+method, request)
		return hasStatus(err, unavailable, aborted), err
	})
	return response, err
}

// awaitReady waits until the plugin reports that it is ready. It can be starting, or lack something that it needs.
func (p *Plugin) awaitReady(ctx context.Context) error {
	return p.retry(ctx, "Probe", func() (again bool, err error) {
		response, err := p.post(ctx, "Identity/Probe", nil)
		if hasStatus(err, unimplemented) {
			return false, nil
		}
		response.each(1, func(ready message) { // Without this field, the plugin is ready.
			err = errors.New("the plugin is not ready")
			ready.each(1, func(value message) {
				if !bytes.Equal(value, []byte{0}) {
					err = nil
				}
			})
		})
		_, isFinal := errors.AsType[statusError](err)
		return !isFinal || hasStatus(err, unavailable, aborted, failedPrecondition), err
	})
}

// retry repeats a call with exponential backoff, and returns its last error.
func (p *Plugin) retry(ctx context.Context, method string, call func() (again bool, err error)) error {
	deadline := time.Now().Add(retryTimeout)
	for attempt := 0; ; attempt++ {
		delay := backoff.Nth(attempt, 20*time.Millisecond, 2*time.Second)
		again, err := call()
		if err == nil {
			return nil
		}
		if again && time.Now().Before(deadline) {
			select {
			case <-time.After(delay):
				continue
			case <-ctx.Done():
			}
		}
		return fmt.Errorf("CSI plugin '%s': %s: %w", p.Type, method, err)
	}
}

// post makes a gRPC call: an HTTP/2 request whose body is a byte for the compression, the length and the message.
func (p *Plugin) post(ctx context.Context, method string, request message) (message, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	protocols := &http.Protocols{}
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", p.socket)
	}}
	defer transport.CloseIdleConnections()
	const prefix = 5
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request))), request...)
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://csi/csi.v1."+method, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	call.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	response, err := transport.RoundTrip(call)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	const longest = 4 << 20 // the limit of gRPC
	answer, err := io.ReadAll(io.LimitReader(response.Body, prefix+longest+1))
	status := cmp.Or(response.Trailer.Get("Grpc-Status"), response.Header.Get("Grpc-Status"))
	switch {
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the plugin returned %s", response.Status)
	case len(answer) > prefix+longest:
		return nil, fmt.Errorf("the response exceeds %d bytes", longest)
	case status != "" && status != "0":
		text, _ := url.PathUnescape(cmp.Or(response.Trailer.Get("Grpc-Message"), response.Header.Get("Grpc-Message")))
		return nil, statusError{status, text}
	case err != nil:
		return nil, err
	case len(answer) < prefix || answer[0] != 0 || uint64(binary.BigEndian.Uint32(answer[1:])) != uint64(len(answer)-prefix):
		return nil, errors.New("the plugin returned an invalid response")
	}
	return answer[prefix:], nil
}

// message is an encoded message of csi.proto.
type message []byte

func (m message) text(field protowire.Number, value string) message {
	return m.bytes(field, []byte(value))
}

func (m message) bytes(field protowire.Number, value []byte) message {
	if len(value) == 0 {
		return m
	}
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m message) boolean(field protowire.Number, value bool) message {
	if !value {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), 1)
}

func (m message) texts(field protowire.Number, values map[string]string) message {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		m = m.bytes(field, message(nil).text(1, key).text(2, values[key]))
	}
	return m
}

// each calls a function for each occurrence of a field: with its content if it contains a message, otherwise with the
// encoded value. It ignores invalid data.
func (m message) each(field protowire.Number, do func(message)) {
	for len(m) > 0 {
		number, kind, n := protowire.ConsumeTag(m)
		if n < 0 {
			return
		}
		m = m[n:]
		size := protowire.ConsumeFieldValue(number, kind, m)
		if size < 0 {
			return
		}
		value := m[:size]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if number == field {
			do(value)
		}
		m = m[size:]
	}
}
