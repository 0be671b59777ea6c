package secretapi

import (
	"context"
	"errors"
	"net"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// storage describes whether the cluster is set up for secrets. It depends only on settings, so an outage is an error, and never an
// obstacle.
func (s *Server) storage(ctx context.Context) (*local.SecretStorage, error) {
	isExported, err := s.Store.IsKeyExported(ctx)
	storage := &local.SecretStorage{KeyExported: isExported}
	if obstacle := s.checkSetup(); obstacle != nil {
		storage.Obstacle = obstacle.Error()
	}
	return storage, err
}

func (s *Server) checkSetup() error {
	if len(s.ServicePrincipals) == 0 {
		return errors.New("the masters provide no secrets without --service_principals")
	}
	if err := s.Store.CheckProtection(); err != nil {
		return err
	}
	own := hostOf(s.Actor.Address)
	if s.Agents.Scheme == "https" || net.ParseIP(own).IsLoopback() {
		return nil
	}
	for _, agent := range s.View.Agents(nil) {
		pid, _ := actors.ParsePID(agent.Fact.Pid) // The agent has registered with it.
		if host := hostOf(pid.Address); host != own && !net.ParseIP(host).IsLoopback() {
			return errors.New("the masters send secrets to other hosts only over TLS")
		}
	}
	return nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
