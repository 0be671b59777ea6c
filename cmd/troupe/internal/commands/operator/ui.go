package operator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/cmd/internal/tunnel"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

func newUICommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "ui",
		Short: "Print the address of the web UI, which also logs you in",
		Long: `Print the address of the leading master's web UI. If the cluster requires authentication, the address contains a code that logs in the
first browser that opens it within ten minutes, with the principal of this command's credentials. The login is valid for 12 hours.

If the context connects through SSH, the command opens the web UI on localhost, and serves it there until you press Ctrl-C.`,
		Args: cli.NoArguments,
	}
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	run := func(ctx context.Context) error {
		leader, err := master.Leader(ctx, way)
		if err != nil {
			return err
		}
		var answer struct{ Code string }
		if err := leader.Exchange(ctx, http.MethodPost, "/login-code", nil, &answer); err != nil {
			return err
		}
		page := "/"
		if answer.Code != "" {
			page += "ui/login.html#code=" + answer.Code
		}
		if !set.Changed("ssh") {
			_, err := fmt.Fprintln(command.OutOrStdout(), leader.Scheme+"://"+leader.Address+page)
			return err
		}
		source, err := master.Source(leader.Access)
		if err != nil {
			return err
		}
		return serveUI(command, leaderProxy(ctx, leader, source), page)
	}
	command.RunE = func(command *cobra.Command, _ []string) error { return cli.ForScripts(run(command.Context())) }
	return command
}

// serveUI serves a handler on a port of this machine until the command is interrupted, and opens a page of it.
func serveUI(command *cobra.Command, handler http.Handler, page string) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	defer context.AfterFunc(command.Context(), func() { server.Close() })()
	address := "http://" + listener.Addr().String() + page
	fmt.Fprintln(command.OutOrStdout(), address)
	fmt.Fprintln(command.ErrOrStderr(), "serving the web UI through SSH; press Ctrl-C to stop")
	if terminal.HasDisplay() {
		go terminal.Browser(address).Run() // Without a browser, the user opens the printed address.
	}
	if err := server.Serve(listener); command.Context().Err() == nil {
		return err
	}
	return nil
}

// leaderProxy passes requests to the master that leads at the moment. It doesn't add the command's credential, because other users of this
// machine can connect to the proxy.
func leaderProxy(ctx context.Context, leader cli.Endpoint, source election.Source) http.Handler {
	var current atomic.Pointer[leaderTerm]
	current.Store(newLeaderTerm(ctx, leader.Address))
	go func() {
		for status := range source.Watch(ctx, zerolog.Nop()) {
			address := net.JoinHostPort(status.Leader.GetHostname(), strconv.Itoa(int(status.Leader.GetPort())))
			if status.Leader != nil && address != current.Load().address {
				current.Swap(newLeaderTerm(ctx, address)).end()
			}
		}
	}()
	transport := leader.Client.Transport
	if withCredential, ok := transport.(interface{ Unwrap() http.RoundTripper }); ok {
		transport = withCredential.Unwrap()
	}
	proxy := &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) {
			// The browser's Host is kept, because the master compares it with Origin. X-Forwarded-Proto makes the master set cookies that
			// the browser accepts without TLS.
			r.Out.URL.Scheme, r.Out.URL.Host = leader.Scheme, current.Load().address
			r.Out.Header.Set("X-Forwarded-Proto", "http")
			reverseproxy.LimitBody(r.Out)
		},
		ModifyResponse: func(response *http.Response) error {
			if strings.HasPrefix(response.Header.Get("Location"), "//") { // The browser can't reach the master at this address.
				return errors.New("another master leads now")
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, "The leading master is unreachable: "+err.Error(), http.StatusBadGateway)
		},
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(current.Load().ctx, cancel)()
		proxy.ServeHTTP(w, r.WithContext(ctx))
	})
}

// leaderTerm is the time during which a master leads. Its end aborts the requests to this master, whose host may never close their
// connections.
type leaderTerm struct {
	address string
	ctx     context.Context
	end     context.CancelFunc
}

func newLeaderTerm(ctx context.Context, address string) *leaderTerm {
	ctx, end := context.WithCancel(ctx)
	return &leaderTerm{address, ctx, end}
}

func newRelayCommand() *cobra.Command {
	return &cobra.Command{
		Use: tunnel.Command, Short: "Open connections for a context that connects through SSH", Hidden: true, Args: cli.NoArguments,
		RunE: func(*cobra.Command, []string) error { return tunnel.Relay(os.Stdin, os.Stdout) },
	}
}
