package secretapi

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// ReadKey reads a file of export-key.
func ReadKey(path string) (*secretstore.Key, error) {
	content, err := cli.ReadInput(path, os.Stdin)
	if err != nil {
		return nil, err
	}
	key, err := secretstore.ParseKey(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

// ImportKey gives the masters the data key of their secrets.
func ImportKey(ctx context.Context, leader cli.Endpoint, key *secretstore.Key) error {
	_, err := Send(ctx, leader, http.MethodPut, secretstore.KeyPath, key.Marshal())
	return err
}
