package invitation

import (
	"cmp"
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

// listFormat must be increased if older versions could misinterpret the file. They ignore the displayed name, the removal and the agent of an
// entry, so these fields are part of format 1, and a master can still be downgraded.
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
		if err := s.noteAll(all); err != nil {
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

// readList returns the copy, together with the hosts that only the files of earlier versions contain. stored is the
// digest of the copy without them.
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
	joined, err := s.Joined()
	if err != nil {
		return nil, "", err
	}
	revocations, err := s.readRevoked()
	if err != nil {
		return nil, "", err
	}
	isOfOtherAuthority := map[string]bool{}
	for _, host := range file.Hosts {
		isOfOtherAuthority[host.GetName()] = host.GetAuthority() != authority
	}
	for name, at := range revocations {
		all.merge(&local.JoinedHost{Name: name, Hostname: name, Revoked: at, Authority: authority})
	}
	// These files don't show whether a revoked host has joined again. It may have, so its name stays taken.
	add := func(name, address string, kind local.JoinedHost_Kind) {
		if all[name].GetJoined() == 0 {
			all.merge(&local.JoinedHost{Name: name, Hostname: name, Address: address, Kind: kind, Joined: revocations[name] + 1, Authority: authority})
		}
	}
	for name, address := range joined {
		switch {
		case isOfOtherAuthority[name]:
		case address == "":
			add(name, "", local.JoinedHost_CLIENT)
		default:
			add(name, address, local.JoinedHost_AGENT_OR_MASTER)
		}
	}
	if own := s.ownCertificate(); own != nil && HolderOf(own) != own.Subject.CommonName {
		add(HolderOf(own), addressIn(own), local.JoinedHost_FIRST_MASTER)
		// A master that gets a new address issues its own certificate, instead of joining again.
		if known, issued := all[HolderOf(own)], Issued(own).Unix(); hasAccess(known) && known.Address != addressIn(own) && issued >= known.Joined {
			moved := proto.CloneOf(known)
			moved.Address, moved.Joined = addressIn(own), issued+1
			all.merge(moved)
		}
	}
	return all, stored, nil
}

// noteAll updates the file of earlier versions, so that they can revoke each host after a downgrade.
func (d Directory) noteAll(all list) error {
	joined := map[string]string{}
	for name, host := range all {
		if host.Joined > 0 && host.Kind != local.JoinedHost_FIRST_MASTER {
			joined[name] = host.Address
		}
	}
	return write(d.joinedFile(), joined)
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
