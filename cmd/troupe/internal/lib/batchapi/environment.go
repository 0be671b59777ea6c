package batchapi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/hosttask"
)

const (
	// maxSealed is the size that Linux and the queue accept for one variable. It holds 90 KB.
	maxSealed = 120 << 10
	// keyLifetime limits how long the former secret is used after a restore or a reset of the masters' data key.
	keyLifetime = 5 * time.Second
)

// sealer encrypts the environments of jobs on the hosts' file system, so that the queue neither stores nor records them.
type sealer struct {
	masters secretstore.Client

	mu     sync.Mutex
	secret []byte
	read   time.Time
}

func (s *sealer) seal(r *http.Request, job *pb.Job) error {
	if job.Image != "" || len(job.Env) == 0 {
		return nil
	}
	for name, value := range job.Env {
		if name == "" || strings.Contains(name, "=") || strings.Contains(name+value, "\x00") {
			return web.BadRequest("the variable %.60q has an invalid name, or contains a null byte", name)
		}
	}
	secret, err := s.currentSecret(r.Context())
	if err != nil {
		status := http.StatusConflict
		if errors.Is(err, secretstore.ErrUnavailable) {
			status = http.StatusServiceUnavailable
		}
		return web.Refuse(status, "the job's environment can't be stored as a secret: "+err.Error())
	}
	sealed, err := hosttask.Seal(hosttask.Key(secret, hosttask.Name(access.Name(r))), job.Env)
	if len(sealed) > maxSealed {
		return web.Refuse(http.StatusUnprocessableEntity, "the environment exceeds 90 KB; unset large variables before you submit the job")
	}
	job.Env = map[string]string{hosttask.SealedVariable: sealed}
	return err
}

func (s *sealer) currentSecret(ctx context.Context) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.read) > keyLifetime {
		secret, err := s.masters.Get(ctx, hosttask.KeySecret)
		if err != nil {
			return nil, err
		}
		s.secret, s.read = secret, time.Now()
	}
	return s.secret, nil
}
