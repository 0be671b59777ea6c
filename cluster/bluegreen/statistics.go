package bluegreen

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Statistics contains the state of the servers in a balancer's HAProxy.
type Statistics struct {
	Address string // of the balancer
	// IsReloading is set if an earlier process is still serving requests. The statistics don't include it.
	IsReloading bool
	servers     map[string]serverStatistics
}

type serverStatistics struct {
	isOut       bool // It gets no new requests.
	connections int  // including requests that wait for one
}

// StatisticsPath is the path of HAProxy's statistics at the balancer's address.
const StatisticsPath = "/haproxy?stats;csv"

// PIDsPath returns the process IDs of HAProxy. More than two IDs mean that an earlier process is still serving requests
// after a reload.
const PIDsPath = "/_haproxy_getpids"

// ReadStatistics parses the response from StatisticsPath.
func ReadStatistics(address string, from io.Reader) (Statistics, error) {
	s := Statistics{Address: address, servers: map[string]serverStatistics{}}
	reader := csv.NewReader(from)
	reader.FieldsPerRecord, reader.LazyQuotes = -1, true
	rows, err := reader.ReadAll()
	if err != nil {
		return s, fmt.Errorf("parse statistics of %s: %w", address, err)
	}
	if len(rows) == 0 || !slices.Contains(rows[0], "svname") {
		return s, errors.New("response from " + address + " contains no HAProxy statistics; use the address of HAProxy's own pages, by default port 9090")
	}
	name, status, current, queued := slices.Index(rows[0], "svname"), slices.Index(rows[0], "status"), slices.Index(rows[0], "scur"), slices.Index(rows[0], "qcur")
	for _, row := range rows[1:] {
		if len(row) <= max(name, status, current, queued) {
			continue
		}
		connections, _ := strconv.Atoi(row[current])
		waiting, _ := strconv.Atoi(row[queued])
		one := s.servers[row[name]]
		if one.connections += connections + waiting; strings.HasPrefix(row[status], "MAINT") {
			one.isOut = true
		}
		s.servers[row[name]] = one
	}
	return s, nil
}

// drained reports whether a task gets no new requests, and how many connections it still has.
func (s Statistics) drained(a *App, t *Task) (isOut bool, connections int) {
	for name, one := range s.servers { // any order: a sum
		if !a.isServer(name, t) {
			continue
		}
		if !one.isOut {
			return false, 0
		}
		isOut, connections = true, connections+one.connections
	}
	return isOut, connections
}

// isServer reports whether the server belongs to the task. Server names contain the host, the task's own address if it
// has one, and the port.
func (a *App) isServer(name string, t *Task) bool {
	for index := range a.ServicePorts() {
		host, port := a.Address(t, index)
		rest, isPort := strings.CutSuffix(name, "_"+strconv.Itoa(port))
		if !isPort {
			continue
		}
		if rest == Name(host) {
			return true
		}
		address, isHost := strings.CutPrefix(rest, Name(t.Host)+"_")
		if _, err := netip.ParseAddr(strings.ReplaceAll(address, "_", ".")); isHost && err == nil {
			return true
		}
		if _, err := netip.ParseAddr(strings.ReplaceAll(address, "_", ":")); isHost && err == nil {
			return true
		}
	}
	return false
}

// Name converts a text to a valid name for HAProxy.
func Name(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '-' || r >= '0' && r <= '9' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z' {
			return r
		}
		return '_'
	}, text)
}
