package e2e

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// dial opens a TCP connection to a node's port.
func dial(t *testing.T, d *daemon) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", d.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	return conn
}

// awaitClosed waits until the node has closed the connection, and returns the received data.
func awaitClosed(t *testing.T, conn net.Conn) []byte {
	t.Helper()
	said, err := io.ReadAll(conn)
	if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		t.Errorf("the node keeps the connection open and sent %.100q", said)
	}
	return said
}

const http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// If the port receives neither HTTP nor Troupe's protocol, the connection is closed, immediately or after the timeout
// for the first message. Others are not affected.
func TestInvalidConnections(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	random := rand.New(rand.NewPCG(1, 2))
	noise := func(n int) string {
		bytes := make([]byte, n)
		for i := range bytes {
			bytes[i] = byte(random.Uint32())
		}
		return string(bytes)
	}
	for _, d := range []*daemon{master, agents[0]} {
		var conns []net.Conn
		for _, garbage := range []string{
			"\x00", "\n\n\n\n\n", "hello\r\n\r\n", noise(100), noise(100_000),
			"GET / HTTP/9.9\r\n\r\n", "POST /api/v1 HTTP/1.1\r\nHost: a\r\nContent-Length: -1\r\n\r\n",
			"POST /api/v1 HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
			"GET / HTTP/1.1\r\nHost: a\r\nX: " + strings.Repeat("x", 1<<20),
			"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + noise(500), // TLS to a node without TLS
			"PRI", "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n",
			http2Preface + noise(1000),
			http2Preface + "\xff\xff\xff\x00\x00\x00\x00\x00\x00",                                     // a frame of 16 MB
			http2Preface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00" + strings.Repeat("\x00", 1<<16),     // DATA on stream 0
			http2Preface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x01\x01\x05\x00\x00\x00\x01", // empty HEADERS
			http2Preface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00" + strings.Repeat("\x00\x00\x04\x03\x00\x00\x00\x00\x01\x00\x00\x00\x08", 1000),
		} {
			conn := dial(t, d)
			io.WriteString(conn, garbage) // the node may close the connection early
			conn.(*net.TCPConn).CloseWrite()
			conns = append(conns, conn)
		}
		for _, conn := range conns {
			awaitClosed(t, conn)
		}
	}
	stillWorks(t, master, agents...)
}

// Connections without data, with an incomplete greeting or with a very slow request are closed after some time. Others
// are served in the meantime.
func TestSlowClients(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	var conns []net.Conn
	for range 300 {
		silent, begun, slow := dial(t, master), dial(t, master), dial(t, agents[0])
		io.WriteString(begun, "PRI")
		io.WriteString(slow, "GET /state HTTP/1.1\r\nHost: a\r\nX-Slow: ")
		conns = append(conns, silent, begun, slow)
	}
	stillWorks(t, master, agents...)
	for _, conn := range conns {
		awaitClosed(t, conn)
	}
}

// A scheduler that subscribes and never reads is disconnected when too much data is waiting. The master's memory usage
// stays low, and the framework counts as disconnected.
func TestUnresponsiveScheduler(t *testing.T) {
	t.Parallel()
	dir, port := processtest.TempDir(t), freePort(t)
	master := asDaemon(t, "master", []string{"master", "--ip=127.0.0.1", "--port=" + port, "--work_dir=" + dir + "/master", "--allocation_interval=10ms", notRecorded})
	// By default, a master allows four times its live heap in garbage, so its peak would depend on the moment of a collection.
	master.address, master.env = "127.0.0.1:"+port, []string{"GOGC=50"}
	master.restart()
	agents := startAgents(t, master, dir, 1)
	info := devInfo("deaf")
	info.FailoverTimeout = new(3600.0)
	s := subscribe(t, master, inJSON, info) // determines the ID
	deaf := dial(t, master)
	deaf.(*net.TCPConn).SetReadBuffer(4096)
	info.Id = s.id
	body := encode(t, inJSON, &schedulerv1.Call{
		Type: schedulerv1.Call_SUBSCRIBE.Enum(), FrameworkId: s.id, Subscribe: &schedulerv1.Call_Subscribe{FrameworkInfo: info},
	})
	fmt.Fprintf(deaf, "POST /api/v1/scheduler HTTP/1.1\r\nHost: a\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s", inJSON, len(body), body)
	stream := make([]byte, 0, 4096)
	for !bytes.Contains(stream, []byte("\r\n\r\n")) {
		n, err := deaf.Read(stream[len(stream):cap(stream)])
		if err != nil {
			t.Fatal(err)
		}
		stream = stream[:len(stream)+n]
	}
	for line := range strings.Lines(string(stream)) {
		if id, found := strings.CutPrefix(line, "Mesos-Stream-Id: "); found {
			s.stream = strings.TrimSpace(id)
		}
	}
	reconcile := &schedulerv1.Call_Reconcile{}
	for i := range 50_000 {
		reconcile.Tasks = append(reconcile.Tasks, &schedulerv1.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: new(fmt.Sprint("t", i))}})
	}
	eventually(t, "the stream is dropped", func() error {
		status, text := s.send(&schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: reconcile})
		if broken := metric(t, master, "http/streams_dropped"); broken != 1 {
			return fmt.Errorf("%v streams broken; the last call got %d %s", broken, status, text)
		}
		return nil
	})
	awaitMetric(t, master, "master/frameworks_connected", 0)
	if !strings.Contains(master.log.String(), "framework disconnected") {
		t.Error("the log doesn't contain the framework")
	}
	if peak := peakMemory(t, master); peak > 400<<20 {
		t.Errorf("the master took %d MB", peak>>20)
	}
	stillWorks(t, master, agents...)
}

// peakMemory returns the maximum memory usage of the process in bytes.
func peakMemory(t *testing.T, d *daemon) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.command.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(status)) {
		if rest, found := strings.CutPrefix(line, "VmHWM:"); found {
			kilobytes, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return kilobytes << 10
		}
	}
	t.Fatal("no VmHWM")
	return 0
}

// Many large incomplete bodies need no more memory than the received data.
func TestEndlessBodies(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	for range 200 {
		conn := dial(t, master)
		fmt.Fprintf(conn, "POST /api/v1/scheduler HTTP/1.1\r\nHost: a\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n{", inJSON, 30<<20)
	}
	stillWorks(t, master, agents...)
	if peak := peakMemory(t, master); peak > 200<<20 {
		t.Errorf("the master took %d MB", peak>>20)
	}
	if response, err := http.Get("http://" + master.address + "/state"); err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("/state: %v %v", response, err)
	}
}

// Calls with a compressed size of 32 KB, an uncompressed size of 32 MB and a decoded size of gigabytes are rejected,
// even ten at a time, and the memory usage stays limited.
func TestCallsWithHugeMemoryUsage(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	text := `{"type":"ACCEPT","framework_id":{"value":"x"},"accept":{"operations":[` + strings.Repeat("{},", 11_000_000) + `{}]}}`
	var body bytes.Buffer
	zip := gzip.NewWriter(&body)
	io.WriteString(zip, text)
	zip.Close()
	for d, path := range map[*daemon]string{master: "/api/v1/scheduler", agents[0]: "/api/v1"} {
		var calls sync.WaitGroup
		for range 10 {
			calls.Go(func() {
				request, _ := http.NewRequest(http.MethodPost, "http://"+d.address+path, bytes.NewReader(body.Bytes()))
				request.Header.Set("Content-Type", inJSON)
				request.Header.Set("Content-Encoding", "gzip")
				response, err := http.DefaultClient.Do(request)
				if err != nil {
					t.Errorf("%s: %v", d.name, err)
					return
				}
				defer response.Body.Close()
				if response.StatusCode != http.StatusRequestEntityTooLarge && response.StatusCode != http.StatusServiceUnavailable {
					t.Errorf("%s: got %s", d.name, response.Status)
				}
			})
		}
		calls.Wait()
		if peak := peakMemory(t, d); peak > 1500<<20 {
			t.Errorf("%s took %d MB", d.name, peak>>20)
		}
	}
	stillWorks(t, master, agents...)
}
