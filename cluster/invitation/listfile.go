package invitation

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// listFormat must be increased if older versions could misinterpret the file.
const listFormat = 1

// listFile is the content of a master's copy of the list.
type listFile struct {
	Format int                 `json:"format"`
	Hosts  []*local.JoinedHost `json:"hosts"`
}

func (d Directory) listPath() string { return filepath.Join(string(d), "hosts") }

// Recover adds the entries of the registry to this master's copy of the list. It fails only if their revocations can't
// be applied, because a master can lead without the rest. It ignores the entries of other authorities, which a registry
// has after a restore on new hosts, except those of clients whose tokens the restore has brought back.
func (s *Server) Recover(stored []*local.JoinedHost) error {
	s.files.Lock()
	defer s.files.Unlock()
	s.recovered = list{}
	for _, host := range stored {
		if host.Authority != s.authorityID() && host.Kind == local.JoinedHost_LIMITED_CLIENT && hasAccess(host) {
			host = proto.CloneOf(host)
			host.Authority, host.Revoked = s.authorityID(), 0
		}
		if host.Authority == s.authorityID() {
			s.recovered.merge(host)
		}
	}
	s.latest.Store(nil)
	defer s.revoked.Expire()
	return s.AddRevoked(s.recovered.revocations())
}

// merge adds entries to this master's copy, and returns the result, which the caller must not modify. Their revocations
// apply to new requests and connections when it returns.
func (s *Server) merge(hosts ...*local.JoinedHost) (list, error) {
	s.files.Lock()
	defer s.files.Unlock()
	all, stored, err := s.readList()
	if err != nil {
		return nil, err
	}
	authority := s.authorityID()
	for _, host := range slices.AppendSeq(slices.Clone(hosts), maps.Values(s.recovered)) {
		if host.GetAuthority() == authority && host.Name != "" {
			all.merge(host)
		}
	}
	if all.digest() != stored {
		// Revocations come first, because they also end the invitations.
		if err := s.AddRevoked(all.revocations()); err != nil {
			return nil, err
		}
		s.revoked.Expire()
		if err := write(s.listPath(), listFile{listFormat, all.sorted()}); err != nil {
			return nil, err
		}
		if err := s.removeJoined(); err != nil {
			return nil, err
		}
	}
	s.latest.Store(&all)
	return all, nil
}

// current returns the result of the last merge, without reading the files again.
func (s *Server) current() (list, error) {
	if all := s.latest.Load(); all != nil {
		return *all, nil
	}
	return s.merge()
}

// readList returns the copy, together with this host and the hosts that only other files contain. stored is the digest of the copy
// without them.
func (s *Server) readList() (all list, stored string, err error) {
	file := listFile{Format: listFormat}
	if err := read(s.listPath(), &file); err != nil {
		return nil, "", err
	}
	if file.Format != listFormat {
		return nil, "", fmt.Errorf("%s has format %d, but this version supports format %d: run the version that wrote it, or a newer one", s.listPath(), file.Format, listFormat)
	}
	all, authority := list{}, s.authorityID()
	for _, host := range file.Hosts {
		if host.GetAuthority() == authority {
			all.merge(host)
		}
	}
	stored = all.digest()
	revocations, err := s.readRevoked()
	if err != nil {
		return nil, "", err
	}
	for name, at := range revocations {
		all.merge(&local.JoinedHost{Name: name, Hostname: name, Revoked: at, Authority: authority})
	}
	if err := s.addJoined(all, file); err != nil {
		return nil, "", err
	}
	if own := s.ownCertificate(); own != nil && HolderOf(own) != own.Subject.CommonName {
		s.addMissing(all, HolderOf(own), addressIn(own), local.JoinedHost_FIRST_MASTER)
		// A master that gets a new address issues its own certificate, instead of joining again.
		if known, issued := all[HolderOf(own)], Issued(own).Unix(); hasAccess(known) && known.Address != addressIn(own) && issued >= known.Joined {
			moved := proto.CloneOf(known)
			moved.Address, moved.Joined = addressIn(own), issued+1
			all.merge(moved)
		}
	}
	return all, stored, nil
}

// addMissing adds a host for which the list has no join. If it was revoked, it may have joined again, so its name stays taken.
func (s *Server) addMissing(all list, name, address string, kind local.JoinedHost_Kind) {
	if known := all[name]; known.GetJoined() == 0 {
		all.merge(&local.JoinedHost{
			Name: name, Hostname: name, Address: address, Kind: kind, Joined: known.GetRevoked() + 1, Authority: s.authorityID(),
		})
	}
}

// ownCertificate returns the certificate of this master's host; nil if the directory has none.
func (d Directory) ownCertificate() *x509.Certificate {
	content, _ := os.ReadFile(filepath.Join(string(d), "host.crt"))
	block, _ := pem.Decode(content)
	if block == nil {
		return nil
	}
	certificate, _ := x509.ParseCertificate(block.Bytes)
	return certificate
}

// HolderOf returns the name of the host that holds a certificate. Usually that is the common name. The first master issues its own
// certificate with a fixed common name, and its host's name is the second DNS name.
func HolderOf(certificate *x509.Certificate) string {
	if certificate.Subject.CommonName == firstCertificate && len(certificate.DNSNames) > 1 {
		return certificate.DNSNames[1]
	}
	return certificate.Subject.CommonName
}

// addressIn returns the address for which a host's certificate was issued.
func addressIn(certificate *x509.Certificate) string {
	if len(certificate.IPAddresses) == 0 {
		return ""
	}
	return certificate.IPAddresses[0].String()
}

// Issued returns the time at which the authority issued a certificate.
func Issued(certificate *x509.Certificate) time.Time {
	return certificate.NotBefore.Add(clockDifference)
}
