package invitation

import (
	"cmp"
	"crypto/x509"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/messages/local"
)

// Up to version 0.1.0, each master had its own file with the names and addresses of the hosts that had joined there. This file adds these
// hosts to the shared list.

func (d Directory) joinedFile() string { return filepath.Join(string(d), "joined") }

// addJoined adds the hosts in the joinedFile, except those that the stored list assigns to another authority.
func (s *Server) addJoined(all list, stored listFile) error {
	joined := map[string]string{}
	if err := read(s.joinedFile(), &joined); err != nil {
		return err
	}
	authority := s.authorityID()
	for _, host := range stored.Hosts {
		if host.GetAuthority() != authority {
			delete(joined, host.GetName())
		}
	}
	for name, address := range joined {
		kind := local.JoinedHost_AGENT_OR_MASTER
		if address == "" {
			kind = local.JoinedHost_CLIENT
		}
		s.addMissing(all, name, address, kind)
	}
	return nil
}

// removeJoined must follow each write of the list, which no longer shows the hosts of another authority.
func (d Directory) removeJoined() error { return os.RemoveAll(d.joinedFile()) }

// unlisted returns entries for the connected hosts that the list lacks. They joined at a master of an earlier version,
// which may be lost.
func (s *Server) unlisted(all list, connected []*x509.Certificate) (hosts []*local.JoinedHost) {
	for _, certificate := range connected {
		name, issued := certificate.Subject.CommonName, Issued(certificate).Unix()
		if known := all[name]; name != firstCertificate && validName().MatchString(name) && !hasAccess(known) && issued > known.GetRevoked() {
			hosts = append(hosts, &local.JoinedHost{
				Name: name, Hostname: cmp.Or(known.GetHostname(), name), Address: addressIn(certificate), Kind: local.JoinedHost_AGENT_OR_MASTER,
				Joined: issued, Authority: s.authorityID(),
			})
		}
	}
	return hosts
}
