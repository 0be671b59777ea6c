package cli

import (
	"net/http"
	"os"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
)

// MasterPlace is the former name of MasterFlags.
//
// Deprecated: use MasterFlags.
type MasterPlace = MasterFlags

// DefineMasterPlace is the former name of DefineMasterFlags.
//
// Deprecated: use DefineMasterFlags.
func DefineMasterPlace(set *flags.Set) MasterFlags { return DefineMasterFlags(set) }

// SwitchedOn reads a boolean environment variable of libprocess.
//
// Deprecated: use TLSSwitchedOn, which also supports the names without the prefix LIBPROCESS_.
func SwitchedOn(variable string) bool { return isBool(os.Getenv(variable), true) }

// Visibly is the former name of EscapeControls.
//
// Deprecated: use EscapeControls.
func Visibly(text []byte) []byte { return EscapeControls(text) }

// Prove is the former name of WithCredential.
//
// Deprecated: use WithCredential.
func Prove(client *http.Client, credential *access.Credential) *http.Client {
	return WithCredential(client, credential)
}

// Meanwhile is the former name of ShowActivity.
//
// Deprecated: use ShowActivity.
func Meanwhile(at func() string) (end func()) { return ShowActivity(at) }
