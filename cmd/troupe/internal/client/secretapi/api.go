// Package secretapi lists, compares and stores the secrets of the masters, and finds the apps that use them.
package secretapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/secrets"
)

// List returns the secrets that the user may see.
func List(ctx context.Context, leader cli.Endpoint) (*local.SecretList, error) {
	return ListWith(ctx, leader, "")
}

// ListWith is like List with a query.
func ListWith(ctx context.Context, leader cli.Endpoint, query string) (*local.SecretList, error) {
	list := &local.SecretList{}
	err := leader.Get(ctx, secretstore.Path+query, list)
	if cli.IsNotFound(err) {
		err = unsupported(leader)
	}
	return list, err
}

// Storage returns how the cluster is set up for secrets; nil if its leading master is of version 0.4.0.
func Storage(ctx context.Context, leader cli.Endpoint) (*local.SecretStorage, error) {
	list, err := ListWith(ctx, leader, "?storage=true")
	return list.GetStorage(), err
}

// Logins returns the registries of images for which the secrets have logins, by the name of the secret.
func Logins(ctx context.Context, leader cli.Endpoint) (map[string][]string, error) {
	list, logins := &local.SecretList{}, map[string][]string{}
	if err := leader.Get(ctx, secretstore.Path+"?registries=true", list); err != nil {
		return nil, err
	}
	for _, secret := range list.Secrets {
		logins[secret.Name] = secret.Registries
	}
	return logins, nil
}

func unsupported(leader cli.Endpoint) error {
	return cli.NotFound(fmt.Errorf("%s stores no secrets: it isn't a master of Troupe", leader.Name()))
}

// Set stores a value, without restarting anything. In the result, Unchanged means that the secret already had it. With
// keepPrevious, a rollback skips the value that it replaces.
func Set(ctx context.Context, leader cli.Endpoint, name string, value []byte, keepPrevious bool) (*local.SecretInfo, error) {
	if keepPrevious {
		return Change(ctx, leader, http.MethodPut, name, "?keep_previous=true", value)
	}
	return Change(ctx, leader, http.MethodPut, name, "", value)
}

// Prepare is like Set, but only the tasks of a project's revision get the value until that revision is committed.
func Prepare(ctx context.Context, leader cli.Endpoint, name string, value []byte, keepPrevious bool, group, key string) error {
	query := url.Values{"group": {group}, "revision": {key}, "keep_previous": {strconv.FormatBool(keepPrevious)}}
	_, err := Change(ctx, leader, http.MethodPut, name, "?"+query.Encode(), value)
	return err
}

// Compare is like Set, but changes nothing. For a missing secret, the result has only a name.
func Compare(ctx context.Context, leader cli.Endpoint, name string, value []byte) (*local.SecretInfo, error) {
	return Change(ctx, leader, http.MethodPut, name, "?dry_run=true", value)
}

// CheckAuthorized returns an error unless the user may change a secret now.
func CheckAuthorized(ctx context.Context, leader cli.Endpoint, name string) error {
	_, err := Change(ctx, leader, http.MethodPut, name, "?dry_run=true&authorize=true", nil)
	return err
}

// Rollback restores the previous value, without restarting anything. In the result, Unchanged means that it was already restored.
func Rollback(ctx context.Context, leader cli.Endpoint, name string) (*local.SecretInfo, error) {
	return Change(ctx, leader, http.MethodPost, name, "?rollback=true", nil)
}

// Change sends a request that changes a secret, and returns its new state.
func Change(ctx context.Context, leader cli.Endpoint, method, name, query string, value []byte) (*local.SecretInfo, error) {
	if err := secrets.CheckName(name); err != nil {
		return nil, err
	}
	answer, err := Send(ctx, leader, method, secretstore.Path+"/"+name+query, value)
	if err != nil || len(answer) == 0 {
		return nil, err
	}
	info := &local.SecretInfo{}
	return info, codec.UnmarshalJSON(answer, info)
}

// Send returns the body of the response. Its errors begin with the master's reason, which users need most.
func Send(ctx context.Context, leader cli.Endpoint, method, path string, body []byte) ([]byte, error) {
	answer, _, err := leader.AskWith(ctx, method, path, bytes.NewReader(body), "application/octet-stream", map[string]string{"Accept": "application/json"})
	if rest.CodeOf(err) == calls.CodeUnknownPath {
		return nil, unsupported(leader)
	}
	if err != nil {
		return nil, builtin.WithReasonOnly(err, path)
	}
	defer answer.Close()
	return io.ReadAll(answer)
}
