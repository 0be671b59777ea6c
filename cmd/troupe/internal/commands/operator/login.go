package operator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/spf13/cobra"
	"golang.org/x/oauth2"

	"github.com/troupe-project/troupe/cluster/openid"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
)

func newLoginCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "login",
		Short: "Log in to the cluster at its identity provider",
		Long: `Log in to the cluster with a browser, at the identity provider of the masters (--oidc_issuer). The login is valid for 12 hours. It is
stored in the current context. With --master, it is stored in a context with the name of the master, which becomes the current one.

Without a display, as over SSH, the command prints a code that you can enter in a browser on any other device.`,
		Args: cli.NoArguments,
	}
	set := flags.On(command.Flags())
	device := set.Bool("device", false, "print a code to enter in a browser on another device (default: if there is no display)")
	port := set.Uint16("callback_port", 0, "port on 127.0.0.1 to which the browser returns; 0: any")
	var named string // the context to use; empty: the user has specified a master
	command.PreRun = func(*cobra.Command, []string) {
		named = cmp.Or(set.Lookup("context").Value.String(), os.Getenv("TROUPE_CONTEXT"))
		if named == "" && !set.Changed("master") && os.Getenv("MESOS_MASTER") == "" {
			if contexts, err := cli.ReadContexts(); err == nil { // the command reports errors
				named = cmp.Or(contexts.Current, "default")
			}
		}
	}
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		ctx, out := command.Context(), command.OutOrStdout()
		var session struct{ OIDC *openid.Provider }
		if err := leader.Get(ctx, "/session", &session); err != nil {
			return err
		}
		if session.OIDC == nil {
			return errors.New("this cluster has no identity provider; set --credential to a file with your principal and secret")
		}
		if err := session.OIDC.Check(); err != nil {
			return fmt.Errorf("identity provider of %s: %w", leader.Name(), err)
		}
		logIn := func() (openid.Proof, error) { return logInHere(ctx, out, session.OIDC, *port) }
		if *device || !command.Flags().Changed("device") && !terminal.HasDisplay() {
			logIn = func() (openid.Proof, error) { return logInElsewhere(ctx, out, session.OIDC) }
		}
		proof, err := logIn()
		if err != nil {
			return err
		}
		body, err := json.Marshal(proof)
		if err != nil {
			return err
		}
		var login struct {
			Principal, Token string
			Expires          int64
		}
		if err := leader.Exchange(ctx, http.MethodPost, "/session/token", bytes.NewReader(body), &login); err != nil {
			return err
		}
		name, err := storeLogin(set, named, leader, login.Principal, login.Token)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "Logged in as %s until %s, in the context %s.\n", cli.Printable(login.Principal),
			time.Unix(login.Expires, 0).Format(time.DateTime), cli.Printable(name))
		return err
	})
	return command
}

// logInHere opens a browser on this machine, which returns to a port on 127.0.0.1.
func logInHere(ctx context.Context, out io.Writer, at *openid.Provider, port uint16) (openid.Proof, error) {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return openid.Proof{}, err
	}
	defer listener.Close()
	config, err := at.OAuth("http://" + listener.Addr().String() + "/callback")
	if err != nil {
		return openid.Proof{}, err
	}
	state, nonce, verifier := oauth2.GenerateVerifier(), oauth2.GenerateVerifier(), oauth2.GenerateVerifier()
	address := config.AuthCodeURL(state, oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier))
	fmt.Fprintf(out, "Log in with a browser on this machine:\n%s\n", address)
	if terminal.HasDisplay() {
		if opener := terminal.Browser(address); opener.Start() == nil { // otherwise the user opens the address
			go opener.Wait()
		}
	}
	returned := make(chan url.Values, 1)
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/callback" || r.URL.Query().Get("state") != state {
			http.NotFound(w, r) // Other pages and programs can also send requests to this port.
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, "You can close this page and return to the terminal.")
		select {
		case returned <- r.URL.Query():
		default:
		}
	})}
	go server.Serve(listener)
	defer server.Shutdown(context.WithoutCancel(ctx))
	select {
	case query := <-returned:
		if problem := query.Get("error"); problem != "" {
			return openid.Proof{}, fmt.Errorf("the identity provider returned: %s %s", cli.Printable(problem), cli.Printable(query.Get("error_description")))
		}
		token, err := config.Exchange(openid.Context(ctx), query.Get("code"), oauth2.VerifierOption(verifier))
		if err != nil {
			return openid.Proof{}, err
		}
		return openid.ProofOf(token, nonce)
	case <-ctx.Done():
		return openid.Proof{}, context.Cause(ctx)
	}
}

// logInElsewhere waits for a login in a browser on any device (RFC 8628).
func logInElsewhere(ctx context.Context, out io.Writer, at *openid.Provider) (openid.Proof, error) {
	config, err := at.OAuth("")
	if err != nil {
		return openid.Proof{}, err
	}
	if config.Endpoint.DeviceAuthURL == "" {
		return openid.Proof{}, fmt.Errorf("%s doesn't support logins without a browser on this machine; use --device=false, and forward the port with ssh -L", at.Issuer)
	}
	asked := openid.Context(ctx)
	verifier := oauth2.GenerateVerifier() // Keycloak requires PKCE here if the client uses it for browsers. Others ignore it.
	code, err := config.DeviceAuth(asked, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return openid.Proof{}, err
	}
	fmt.Fprintf(out, "Open %s in a browser and enter the code %s\n", cli.Printable(code.VerificationURI), cli.Printable(code.UserCode))
	if code.VerificationURIComplete != "" {
		fmt.Fprintf(out, "or open %s\n", cli.Printable(code.VerificationURIComplete))
	}
	token, err := config.DeviceAccessToken(asked, code, oauth2.VerifierOption(verifier))
	if ctx.Err() != nil {
		return openid.Proof{}, context.Cause(ctx)
	}
	if refusal, is := errors.AsType[*oauth2.RetrieveError](err); is {
		switch refusal.ErrorCode {
		case "access_denied":
			err = errors.New("the login was rejected")
		case "expired_token":
			err = errors.New("the code has expired; run the command again")
		}
	}
	if err != nil {
		return openid.Proof{}, err
	}
	return openid.ProofOf(token, "")
}

// storeLogin stores a token and the connection settings of this command in a context. All commands use the token like the
// secret of a credential.
func storeLogin(set *flags.Set, name string, leader cli.Endpoint, principal, token string) (context string, err error) {
	contexts, err := cli.ReadContexts()
	if err != nil {
		return "", err
	}
	values, use := map[string]string{}, name == "" || contexts.Current == ""
	name = cmp.Or(name, leader.Address)
	maps.Copy(values, contexts.Contexts[name])
	for _, flag := range cli.ContextFlags {
		if found := set.Lookup(flag); found != nil && found.Value.String() != "" && found.Value.String() != "false" {
			values[flag] = found.Value.String()
		}
	}
	file, err := loginFile(name)
	if err != nil {
		return "", err
	}
	if err := cli.ReplaceFile(file, []byte(principal+" "+token+"\n")); err != nil {
		return "", err
	}
	values["credential"] = file
	if err := contexts.Set(name, values); err != nil {
		return "", err
	}
	if use {
		err = contexts.Use(name)
	}
	return name, err
}

// loginFile returns the path of the file with the login of a context.
func loginFile(context string) (string, error) { return cli.OfContext("login", context) }
