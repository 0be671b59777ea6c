package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/miekg/dns"
	"github.com/rs/zerolog"

	clusterdns "github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cluster/loopback"
)

// TestAnswersMatchMesosDNS runs the files in testdata/mesos-dns. They contain answers of Mesos-DNS for the same
// settings and master state (github.com/mesosphere/mesos-dns, Apache License 2.0), with two exceptions: Mesos-DNS
// ignores the EDNS buffer size, and denies the existence of names that only have subdomains.
func TestAnswersMatchMesosDNS(t *testing.T) {
	datadriven.Walk(t, "testdata/mesos-dns", func(t *testing.T, path string) {
		var at nameServer
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var text strings.Builder
			switch d.Cmd {
			case "state":
				at = startNameServer(t, d.Input)
			case "ask":
				for line := range strings.Lines(d.Input) {
					at.ask(t, &text, strings.Fields(line), d)
				}
			case "get":
				for path := range strings.Lines(d.Input) {
					at.get(t, &text, strings.TrimSpace(path))
				}
			default:
				t.Fatalf("%s: the command %s does not exist", d.Pos, d.Cmd)
			}
			return text.String()
		})
	})
}

// Without a master, names of the cluster result in SERVFAIL, while other names are resolved from the beginning.
func TestNameServerStartsFirst(t *testing.T) {
	port, err := loopback.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	f, _, err := dnsConfigured(t, `{"masters": ["127.0.0.1:1"], "listener": "127.0.0.1", "httpOn": false, "externalOn": false}`)
	if err != nil {
		t.Fatal(err)
	}
	if f.config.ZkDetectionTimeout != 0 {
		t.Errorf("it ended after %d seconds", f.config.ZkDetectionTimeout)
	}
	f.config.Port = uint16(port)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- f.run(ctx, zerolog.Nop(), func(*clusterdns.Server, net.Listener) { t.Error("it found a master") })
	}()
	for name, want := range map[string]int{"example.com.": dns.RcodeRefused, "leader.mesos.": dns.RcodeServerFailure} {
		answer, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), clusterdns.Address("127.0.0.1", f.config.Port))
		for err != nil && len(ended) == 0 {
			answer, err = dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), clusterdns.Address("127.0.0.1", f.config.Port))
		}
		if err != nil || answer.Rcode != want {
			t.Errorf("%s: %v, %v", name, answer, err)
		}
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// nameServer is a server that follows a master, with the host:port of DNS, the API and the master.
type nameServer struct{ dns, api, master string }

// startNameServer uses {"config": …, "state": …}, where MASTER is replaced by the master's address.
func startNameServer(t *testing.T, input string) nameServer {
	var given struct{ Config, State json.RawMessage }
	master := http.NewServeMux()
	master.HandleFunc("/master/state", func(w http.ResponseWriter, _ *http.Request) { w.Write(given.State) })
	master.HandleFunc("/master/redirect", func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Location", "//"+r.Host) })
	server := httptest.NewServer(master)
	t.Cleanup(server.Close)
	at := nameServer{master: server.Listener.Addr().String()}
	if err := json.Unmarshal([]byte(strings.ReplaceAll(input, "MASTER", at.master)), &given); err != nil {
		t.Fatal(err)
	}
	f, unknown, err := dnsConfigured(t, string(given.Config))
	if err != nil || unknown != nil {
		t.Fatal(err, unknown)
	}
	f.config.Port, f.config.HTTPPort = 0, 0
	ctx, cancel := context.WithCancel(t.Context())
	ended, up := make(chan error, 1), make(chan struct{})
	go func() {
		ended <- f.run(ctx, zerolog.Nop(), func(server *clusterdns.Server, api net.Listener) {
			at.dns, at.api = server.Address(), api.Addr().String()
			close(up)
		})
	}()
	t.Cleanup(cancel)
	select {
	case <-up:
	case err := <-ended:
		t.Fatal(err)
	}
	return at
}

// ask prints the answer to a query: its code, its flags, and the sorted records of its sections. For truncated answers,
// it prints only the number of records.
func (s nameServer) ask(t *testing.T, text io.Writer, question []string, d *datadriven.TestData) {
	m := new(dns.Msg).SetQuestion(question[0], dns.StringToType[question[1]])
	if d.HasArg("edns") {
		m.SetEdns0(4096, false)
	}
	client := &dns.Client{Net: "udp"}
	if d.HasArg("tcp") {
		client.Net = "tcp"
	}
	answer, _, err := client.Exchange(m, s.dns)
	if err != nil {
		t.Fatal(d.Pos, question, err)
	}
	fmt.Fprintf(text, "%s: %s", strings.Join(question, " "), dns.RcodeToString[answer.Rcode])
	for _, flag := range []struct {
		name  string
		isSet bool
	}{{"authoritative", answer.Authoritative}, {"recursion", answer.RecursionAvailable}, {"truncated", answer.Truncated}} {
		if flag.isSet {
			fmt.Fprint(text, " ", flag.name)
		}
	}
	fmt.Fprintln(text)
	for i, section := range [][]dns.RR{answer.Answer, answer.Ns, answer.Extra} {
		section = slices.DeleteFunc(section, func(record dns.RR) bool { return record.Header().Rrtype == dns.TypeOPT })
		lines := make([]string, len(section))
		for j, record := range section {
			if soa, is := record.(*dns.SOA); is {
				soa.Serial = 0
			}
			lines[j] = strings.Repeat("  ", i+1) + s.stable(strings.Join(strings.Fields(record.String()), " ")) + "\n"
		}
		slices.Sort(lines)
		if answer.Truncated {
			lines = []string{fmt.Sprintf("%s%d records\n", strings.Repeat("  ", i+1), len(lines))}
		}
		fmt.Fprint(text, strings.Join(lines, ""))
	}
}

var serial = regexp.MustCompile(`"Serial":\d+`)

// get prints the API's response with sorted lists.
func (s nameServer) get(t *testing.T, text io.Writer, path string) {
	response, err := http.Get("http://" + s.api + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(text, "%s: %s\n", path, response.Status)
	var value any
	if json.Unmarshal(content, &value) != nil {
		return // documentation text
	}
	content, _ = json.Marshal(sorted(value))
	lines := strings.NewReplacer(`],"`, "],\n\"", `},{`, "},\n{", `},"`, "},\n\"").Replace(s.stable(string(content)))
	fmt.Fprintln(text, serial.ReplaceAllString(lines, `"Serial":0`))
}

func sorted(value any) any {
	switch value := value.(type) {
	case map[string]any:
		for key := range value { // any order: each is independent
			value[key] = sorted(value[key])
		}
	case []any:
		text := func(item any) string { content, _ := json.Marshal(item); return string(content) }
		for i := range value {
			value[i] = sorted(value[i])
		}
		slices.SortFunc(value, func(a, b any) int { return strings.Compare(text(a), text(b)) })
	}
	return value
}

// stable removes the master's port, which changes with each run.
func (s nameServer) stable(text string) string {
	_, port, _ := net.SplitHostPort(s.master)
	return strings.ReplaceAll(text, port, "5050")
}
