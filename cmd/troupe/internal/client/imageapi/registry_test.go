package imageapi

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

func TestPushReportsItsWait(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer master.Close()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer func(former *os.File) { os.Stderr = former }(os.Stderr)
	os.Stderr = writer
	ctx, cancel := context.WithCancel(t.Context())
	printed := make(chan string)
	go func() {
		line, _ := bufio.NewReader(reader).ReadString('\n')
		cancel()
		printed <- line
	}()
	leader := cli.Endpoint{Access: cli.Access{Client: master.Client(), Scheme: "http"}, Address: master.Listener.Addr().String()}
	err = Repository{leader, "shop/web"}.CheckPush(ctx)
	writer.Close()
	if line := <-printed; err == nil || !strings.Contains(line, "majority") {
		t.Errorf("got the output %q and the error %v", line, err)
	}
}
