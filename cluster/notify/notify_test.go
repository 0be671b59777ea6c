package notify

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

var failed = &pb.Notice{
	Subject: "[Chronos] job 'backup' failed!", Message: "exit status 1\nBcc: everybody@example.com",
	Job: &pb.Job{Name: "backup", Command: "backup", Owner: "joe@example.com, Ann <ann@example.com>", Cpus: 0.5, Mem: 64, ErrorCount: 2},
}

func TestNotificationServers(t *testing.T) {
	heard := make(chan map[string]string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		said := map[string]string{}
		json.NewDecoder(r.Body).Decode(&said)
		said["path"] = r.URL.Path
		said["user"], said["password"], _ = r.BasicAuth()
		heard <- said
	}))
	defer server.Close()
	New(Options{URL: server.URL + "/any", Credentials: "joe:secret", Chats: []string{server.URL + "/chat"}, Log: zerolog.Nop()}).Receive(nil, actors.PID{}, failed)
	first, second := <-heard, <-heard
	if first["path"] != "/any" || first["user"] != "joe" || first["password"] != "secret" || first["job"] != "backup" || first["cpus"] != "0.5" || first["errorCount"] != "2" {
		t.Errorf("the server received %v", first)
	}
	if second["path"] != "/chat" || second["text"] != failed.Subject+": "+failed.Message || second["user"] != "" {
		t.Errorf("the chat received %v", second)
	}
}

// mails runs a mail server for one email at a time, and returns what clients send.
func mails(t *testing.T, listener net.Listener, mechanism string) <-chan string {
	said := make(chan string, 10)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			var all strings.Builder
			fmt.Fprint(connection, "220 ready\r\n")
			inMail := false
			for lines := bufio.NewScanner(connection); lines.Scan(); {
				line := lines.Text()
				all.WriteString(line + "\n")
				switch {
				case inMail && line != ".":
				case line == ".":
					inMail = false
					fmt.Fprint(connection, "250 kept\r\n")
				case strings.HasPrefix(line, "EHLO"):
					fmt.Fprintf(connection, "250-here\r\n250 AUTH %s\r\n", mechanism)
				case line == "AUTH LOGIN":
					fmt.Fprint(connection, "334 VXNlcm5hbWU6\r\n")
				case line == "dQ==": // u
					fmt.Fprint(connection, "334 UGFzc3dvcmQ6\r\n")
				case line == "cA==": // p
					fmt.Fprint(connection, "235 welcome\r\n")
				case strings.HasPrefix(line, "AUTH"):
					fmt.Fprint(connection, "235 welcome\r\n")
				case strings.HasPrefix(line, "RCPT TO:<left@"):
					fmt.Fprint(connection, "550 unknown\r\n")
				case strings.HasPrefix(line, "RCPT TO:<full@"):
					fmt.Fprint(connection, "452 full\r\n")
				case line == "DATA":
					inMail = true
					fmt.Fprint(connection, "354 go on\r\n")
				case line == "QUIT":
					fmt.Fprint(connection, "221 bye\r\n")
					connection.Close()
				default:
					fmt.Fprint(connection, "250 fine\r\n")
				}
			}
			said <- all.String()
		}
	}()
	return said
}

// Each owner gets an email, whose headers contain no text from the job.
func TestMails(t *testing.T) {
	certified := httptest.NewTLSServer(nil) // provides a certificate
	defer certified.Close()
	for _, test := range []struct {
		address, mechanism string
		encrypted          bool
	}{{"127.0.0.1:0", "PLAIN", false}, {"127.0.0.1:0", "PLAIN", true}, {"127.0.0.2:0", "PLAIN", false}, {"127.0.0.2:0", "LOGIN", false}} {
		encrypted := test.encrypted
		listener, err := net.Listen("tcp", test.address)
		if err != nil {
			t.Fatal(err)
		}
		address := listener.Addr().String()
		if encrypted {
			listener = tls.NewListener(listener, certified.TLS)
		}
		said := mails(t, listener, test.mechanism)
		adapter := New(Options{Log: zerolog.Nop(), Mail: Mail{Server: address, From: "chronos@example.com", User: "u", Password: "p", TLS: encrypted}})
		adapter.tls.RootCAs = certified.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
		adapter.Receive(nil, actors.PID{}, failed)
		for _, to := range []string{"joe@example.com", "ann@example.com"} {
			mail := <-said
			head, body, _ := strings.Cut(mail, "\n\n")
			if !strings.Contains(head, "MAIL FROM:<chronos@example.com>") || !strings.Contains(head, "RCPT TO:<"+to+">") ||
				!strings.Contains(head, "Subject: "+failed.Subject) || !strings.Contains(head, "AUTH "+test.mechanism) || strings.Contains(head, "EHLO localhost") ||
				strings.Contains(head, "Bcc") || !strings.Contains(body, "Bcc: everybody@example.com") {
				t.Errorf("%+v: the mail to %s was\n%s", test, to, mail)
			}
		}
	}
}
