package transport

import (
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/peers"
	"github.com/troupe-project/troupe/messages/wire"
)

// wireVersion is the version of the frame format. It changes when older nodes would no longer be compatible.
const wireVersion = 1

// Peer describes another node as in its hello. Only mutual TLS proves that it belongs to the cluster.
type Peer struct {
	// Address is the advertised host:port of the node. The port is 0 if the node doesn't listen.
	Address string
	// Incarnation distinguishes this run of the node from others.
	Incarnation uint64
	// Kind determines which rules apply to the node.
	Kind string
	// Version is in the format of version.Reported; empty if the hello has none.
	Version string
	// Principal is the authenticated principal of a node that dialled this one, or empty.
	Principal string
	// Certificate is the verified certificate of a node that dialed this one, or nil.
	Certificate *x509.Certificate
}

// text returns the address in the format of protoactor's PIDs.
func (p Peer) text() string { return addressText(p.Address, p.Incarnation) }

func addressText(address string, incarnation uint64) string {
	if incarnation == 0 {
		return address
	}
	return address + "#" + strconv.FormatUint(incarnation, 16)
}

// splitAddress splits the address of a protoactor PID.
func splitAddress(text string) (address string, incarnation uint64, ok bool) {
	address, hex, found := strings.Cut(text, "#")
	if !found {
		return address, 0, address != ""
	}
	incarnation, err := strconv.ParseUint(hex, 16, 64)
	return address, incarnation, err == nil && address != ""
}

// maxName is the maximum length of names. Longer ones are forged.
const maxName = 512

func parseHello(hello *wire.Hello) (Peer, error) {
	p := Peer{Address: hello.GetAddress(), Incarnation: hello.GetIncarnation(), Kind: hello.GetKind(), Version: hello.GetTroupeVersion()}
	if hello.GetVersion() != wireVersion {
		return p, fmt.Errorf("%w: peer uses wire version %d, this node version %d",
			errMalformed, hello.GetVersion(), wireVersion)
	}
	if _, _, err := net.SplitHostPort(p.Address); err != nil || !validName(p.Address) || p.Incarnation == 0 {
		return p, fmt.Errorf("%w: invalid hello from %q#%x, expected host:port and an incarnation",
			errMalformed, p.Address, p.Incarnation)
	}
	if !validName(p.Kind) {
		return p, fmt.Errorf("%w: hello with unknown kind %q", errMalformed, p.Kind)
	}
	return p, nil
}

// validName reports whether a name can be part of a PID's text.
func validName(name string) bool {
	for i := range len(name) { // It runs for each message, and strings.ContainsAny took a tenth of the sender's time.
		switch name[i] {
		case '@', '#', ' ', '\t', '\r', '\n':
			return false
		}
	}
	return name != "" && len(name) <= maxName && utf8.ValidString(name)
}

// listens reports whether an address can be dialled.
func listens(address string) bool {
	_, port, err := net.SplitHostPort(address)
	return err == nil && port != "" && port != "0"
}

// Rule allows peers of one kind to send certain messages to certain actors. Messages that no rule allows are
// violations.
type Rule struct {
	// From is the kind of peer, as in its Hello. "*" matches every kind.
	From string
	// Dialed restricts the rule to streams that this node opened. Any peer can claim to be a master, but not at the
	// address that the operator configured for the master.
	Dialled bool
	// To contains names of actors. A name that ends in * matches all names with that prefix: "executor-*".
	To []string
	// Messages contains full names of messages, such as "troupe.wire.RegisterAgent". A * at the end works as in To.
	Messages []string
}

// neverSent contains the packages whose messages can't be sent between nodes, whatever the rules allow. The runtime
// uses these messages to notify actors, which would trust a forged ActorTerminated.
var neverSent = []string{"troupe.local.", "actor."}

func isLocal(name protoreflect.FullName) bool {
	return slices.ContainsFunc(neverSent, func(prefix string) bool { return strings.HasPrefix(string(name), prefix) })
}

// isReserved reports whether this node neither sends nor accepts messages of a type.
func (t *Transport) isReserved(name protoreflect.FullName) bool {
	if t.config.Mesh != nil {
		return peers.IsReserved(name)
	}
	return isLocal(name)
}

// rules are the configured rules that apply to one peer.
type rules []Rule

func rulesFor(all []Rule, kind string, dialed bool) rules {
	var own rules
	for _, rule := range all {
		if (rule.From == "*" || rule.From == kind) && (dialed || !rule.Dialled) {
			own = append(own, rule)
		}
	}
	return own
}

// allowLetter reports whether the peer may send messages of this type to this actor.
func (r rules) allowLetter(to string, name string) bool {
	return !isLocal(protoreflect.FullName(name)) &&
		slices.ContainsFunc(r, func(rule Rule) bool { return matchesAny(rule.To, to) && matchesAny(rule.Messages, name) })
}

// allowWatch reports whether the peer may watch this actor. This requires permission to send it any message.
func (r rules) allowWatch(target string) bool {
	return slices.ContainsFunc(r, func(rule Rule) bool { return matchesAny(rule.To, target) })
}

func matchesAny(patterns []string, s string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return s == pattern || open && strings.HasPrefix(s, prefix)
	})
}
