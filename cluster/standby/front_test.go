package standby

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const via = "X-Test-Via"

// instance starts a server with a Front that has its address.
func instance(t *testing.T) (*Front, *httptest.Server) {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	front := New(server.Listener.Addr().String(), via)
	server.Config.Handler = front
	server.Start()
	t.Cleanup(server.Close)
	return front, server
}

func ask(t *testing.T, server *httptest.Server, header http.Header) (int, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+"/v2//apps?force=true", strings.NewReader("an app"))
	if err != nil {
		t.Fatal(err)
	}
	for name, values := range header {
		request.Header[name] = values
	}
	response, err := server.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

// telling responds with the received request.
func telling(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.WriteHeader(http.StatusCreated)
	io.WriteString(w, r.URL.RequestURI()+" "+string(body)+" "+r.Header.Get(via))
}

func TestStandbyForwardsRequests(t *testing.T) {
	leader, leaderServer := instance(t)
	standby, server := instance(t)
	resign := leader.Lead(http.HandlerFunc(telling))
	standby.Follow(leader.self)
	want := "/v2//apps?force=true an app "
	if status, text := ask(t, server, nil); status != http.StatusCreated || text != want+standby.self {
		t.Errorf("the standby responds with %d %q", status, text)
	}
	if status, text := ask(t, leaderServer, nil); status != http.StatusCreated || text != want {
		t.Errorf("the leader responds with %d %q", status, text)
	}

	// Each instance considers the other one the leader.
	resign()
	leader.Follow(standby.self)
	if status, text := ask(t, server, nil); status != http.StatusBadGateway || !strings.Contains(text, "loop") {
		t.Errorf("the response to a redirect loop is %d %q", status, text)
	}
}

// closedAtEnd is a request body that its server closes as soon as it has been read, as the start of a response does.
type closedAtEnd struct{ io.ReadCloser }

func (b closedAtEnd) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.Close()
	}
	return n, err
}

// The leader can respond before the standby has noticed the end of the request's body.
func TestResponseOvertakesEndOfBody(t *testing.T) {
	leader, _ := instance(t)
	leader.Lead(http.HandlerFunc(telling))
	standby := New("standby:8080", via)
	standby.Follow(leader.self)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Body = closedAtEnd{r.Body}
		standby.ServeHTTP(w, r)
	}))
	defer server.Close()
	if status, text := ask(t, server, nil); status != http.StatusCreated || !strings.Contains(text, "an app") {
		t.Errorf("the standby responds with %d %q", status, text)
	}
}

// A request that a failed leader didn't accept waits for the next one, because nothing of it was sent.
func TestRequestWaitsForNextLeader(t *testing.T) {
	dead, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dead.Close()
	standby, server := instance(t)
	standby.Follow(dead.Addr().String())
	answered := make(chan string, 1)
	go func() {
		_, text := ask(t, server, nil)
		answered <- text
	}()
	next, _ := instance(t)
	next.Lead(http.HandlerFunc(telling))
	standby.Follow(next.self)
	if text := <-answered; !strings.HasPrefix(text, "/v2//apps?force=true an app") {
		t.Errorf("the next leader responds with %q", text)
	}
}

// Responses in progress, such as event streams, end with the term of the leader.
func TestResponsesEndWithTerm(t *testing.T) {
	front, server := instance(t)
	begun := make(chan struct{})
	resign := front.Lead(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		close(begun)
		<-r.Context().Done()
		io.WriteString(w, "over")
	}))
	go func() {
		<-begun
		resign()
	}()
	if _, text := ask(t, server, nil); text != "over" {
		t.Errorf("the stream ends with %q", text)
	}
}

// A former leader may still respond to earlier requests, but must not get new ones over the same connections.
func TestFormerLeaderGetsNoNewRequests(t *testing.T) {
	former, _ := instance(t)
	next, _ := instance(t)
	standby, server := instance(t)
	begun, finish := make(chan struct{}, 10), make(chan struct{})
	former.Lead(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		begun <- struct{}{}
		<-finish
		io.WriteString(w, "former")
	}))
	next.Lead(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "next") }))
	standby.Follow(former.self)
	answered := make(chan string, 1)
	go func() {
		_, text := ask(t, server, nil)
		answered <- text
	}()
	<-begun
	standby.Follow(next.self)
	for i := range 3 {
		if _, text := ask(t, server, nil); text != "next" {
			t.Errorf("the %s leader responds", text)
		}
		if i == 0 { // While there are no new requests, connections are not kept anyway.
			close(finish)
			<-answered
		}
	}
}
