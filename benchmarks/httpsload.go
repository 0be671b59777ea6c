package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// This file contains the clients and instances of the benchmark https.

const (
	tlsConnections = 64
	loadRounds     = 3
	loadDuration   = time.Second
	largePath      = "/large"
)

var smallPage, largeBody = make([]byte, 1<<10), make([]byte, 1<<20)

// servePage is the instance.
func servePage(w http.ResponseWriter, r *http.Request) {
	io.CopyBuffer(struct{ io.Writer }{io.Discard}, r.Body, make([]byte, min(max(r.ContentLength, 1), 64<<10)))
	w.Header().Set("Content-Type", "application/octet-stream")
	if r.Method == http.MethodGet && r.URL.Path == largePath {
		w.Header().Set("Content-Length", fmt.Sprint(len(largeBody)))
		w.Write(largeBody)
	} else {
		w.Write(smallPage)
	}
}

// workload describes the clients of a proxy. The zero value is one client that requests random pages with HTTP/1.1.
type workload struct {
	name    string
	clients int
	path    string
	upload  []byte
	// streams is the number of clients that share a connection with HTTP/2.
	streams    int
	reconnects bool
	overTCP    bool
}

var pageLoad = workload{name: fmt.Sprintf("%d connections", tlsConnections), clients: tlsConnections}

var otherLoads = []workload{
	{name: "downloads of 1 MB", clients: 8, path: largePath},
	{name: "uploads of 1 MB", clients: 8, upload: largeBody},
	{name: "HTTP/2", clients: tlsConnections, streams: 8},
	{name: "new connections", clients: 16, reconnects: true},
	{name: "TCP port", clients: tlsConnections, overTCP: true},
}

// compareRates loads the proxies in turn.
func compareRates(ctx context.Context, builtin, haproxy, traefik entryHost, w workload) []report.Measurement {
	var rates, costs [3]report.Sample
	for range loadRounds {
		for i, host := range []entryHost{builtin, haproxy, traefik} {
			before, began, stop := cpuTime(host.pid()), time.Now(), host.load(w, 0)
			check(pause(ctx, loadDuration))
			rate := stop()
			rates[i] = append(rates[i], rate)
			costs[i] = append(costs[i], float64((cpuTime(host.pid())-before).Microseconds())/(rate*time.Since(began).Seconds()))
		}
	}
	rate := report.Best(w.name, "requests/s", rates[0]).Over("HAProxy", rates[1].Percentile(100))
	rate.GoalRatio = 1
	cost := report.Median("CPU time of the proxy for one of them", "µs", costs[0]).Over("HAProxy", costs[1].Median())
	cost.Note += fmt.Sprintf("; Traefik %.0f", costs[2].Median())
	lead := report.Measurement{Name: "the same, relative to Traefik", Unit: "×", Rate: true, Value: rate.Value / rates[2].Percentile(100)}
	return []report.Measurement{rate, lead.Within(2), cost}
}

// load sends requests until stop is called, which returns their rate. A broken connection fails the benchmark.
func (h entryHost) load(w workload, interval time.Duration) (stop func() float64) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	var count atomic.Int64
	errs, began := make([]error, w.clients), time.Now()
	again := func() bool {
		count.Add(1)
		time.Sleep(interval)
		return !stopped.Load()
	}
	var shared []*http.ClientConn
	for i := range w.clients {
		if w.streams > 0 && i%w.streams == 0 {
			transport := &http.Transport{TLSClientConfig: clientTLS(), ForceAttemptHTTP2: true}
			shared = append(shared, must(transport.NewClientConn(context.Background(), "https", h.secure)))
		}
		switch {
		case w.streams > 0:
			conn := shared[len(shared)-1]
			clients.Go(func() { errs[i] = requestStreams(conn, again) })
		case w.reconnects:
			clients.Go(func() {
				for errs[i] = h.request(w, never); errs[i] == nil && again(); {
					errs[i] = h.request(w, never)
				}
			})
		default:
			clients.Go(func() { errs[i] = h.request(w, again) })
		}
	}
	return func() float64 {
		stopped.Store(true)
		clients.Wait()
		for _, conn := range shared {
			conn.Close()
		}
		check(errors.Join(errs...))
		return float64(count.Load()) / time.Since(began).Seconds()
	}
}

func never() bool { return false }

// clientTLS offers only the key exchange that all three proxies have.
func clientTLS() *tls.Config {
	return &tls.Config{ServerName: shopDomain, InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
}

// request opens one connection, and sends requests on it as long as again returns true.
func (h entryHost) request(w workload, again func() bool) error {
	address, method, length := h.secure, "GET ", ""
	if w.overTCP {
		address = h.tcp
	}
	if w.upload != nil {
		method, length = "POST ", fmt.Sprint("Content-Length: ", len(w.upload), "\r\n")
	}
	conn, err := tls.Dial("tcp", address, clientTLS())
	if err != nil {
		return err
	}
	defer conn.Close()
	for reader, more := bufio.NewReader(conn), true; more; more = again() {
		path := cmp.Or(w.path, h.paths[rand.IntN(len(h.paths))])
		if _, err := io.WriteString(conn, method+path+" HTTP/1.1\r\nHost: "+shopDomain+"\r\n"+length+"\r\n"); err != nil {
			return err
		}
		if _, err := conn.Write(w.upload); err != nil {
			return err
		}
		if err := readPage(http.ReadResponse(reader, nil)); err != nil {
			return err
		}
	}
	return nil
}

func requestStreams(conn *http.ClientConn, again func() bool) (err error) {
	request := must(http.NewRequest(http.MethodGet, "https://"+shopDomain+"/", nil))
	for more := true; more && err == nil; more = again() {
		err = readPage(conn.RoundTrip(request))
	}
	return err
}

func readPage(response *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
		return errors.Join(err, errors.New(response.Status))
	}
	return nil
}
