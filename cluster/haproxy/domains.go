package haproxy

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Domains contains what HAProxy needs to use the certificates that Marathon obtains for the domains of apps.
type Domains struct {
	// dir contains the certificates; empty: there are none. version changes with them.
	dir, version string
	thumbprint   string
}

// ReadDomains returns the current state of a directory of certificates. The thumbprint is empty if it is unknown.
func ReadDomains(dir, thumbprint string) Domains {
	d := Domains{thumbprint: thumbprint}
	info, err := os.Stat(dir)
	files, _ := os.ReadDir(dir)
	if absolute, _ := filepath.Abs(dir); err == nil && len(files) > 0 && !strings.ContainsAny(absolute, "'\n") {
		d.dir, d.version = absolute, strconv.FormatInt(info.ModTime().UnixNano(), 10) // Files are replaced by renaming.
	}
	return d
}

// writeChallenges answers ACME challenges in a frontend, as the built-in proxy does. Its comment reloads HAProxy
// when a certificate has changed.
func (d Domains) writeChallenges(text *document) {
	if d.dir != "" {
		text.print("  # certificates of domains: " + d.version + "\n")
	}
	if d.thumbprint != "" {
		text.print("  http-request return status 200 content-type text/plain lf-string '%[path,field(4,/)]." + d.thumbprint +
			"' if { path_reg '^" + strings.ReplaceAll(pb.ChallengePath, ".", "[.]") + "[-_A-Za-z0-9]+$' }\n")
	}
}
