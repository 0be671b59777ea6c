package daemon

import (
	"bytes"
	"crypto/tls"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// Mesos also reads the TLS variables without the prefix LIBPROCESS_. Other programs use some of these names, too.
func TestTLSVariables(t *testing.T) {
	for _, test := range []struct {
		name, environment string
		enabled           bool
		tls               transport.TLS
		deprecated        int
	}{
		{"current", "LIBPROCESS_SSL_ENABLED=1 LIBPROCESS_SSL_KEY_FILE=k LIBPROCESS_SSL_CERT_FILE=c", true, transport.TLS{Key: "k", Cert: "c"}, 0},
		{"deprecated", "SSL_ENABLED=true SSL_KEY_FILE=k SSL_CERT_FILE=c SSL_CA_FILE=a SSL_REQUIRE_CERT=1 SSL_SUPPORT_DOWNGRADE=1", true,
			transport.TLS{Key: "k", Cert: "c", CA: "a", RequireClientCert: true, Downgrade: true}, 6},
		{"directory of authorities", "LIBPROCESS_SSL_KEY_FILE=k LIBPROCESS_SSL_CERT_FILE=c LIBPROCESS_SSL_CA_DIR=d", false, transport.TLS{Key: "k", Cert: "c", CA: "d"}, 0},
		{"both", "LIBPROCESS_SSL_ENABLED=1 LIBPROCESS_SSL_KEY_FILE=k SSL_KEY_FILE=old SSL_CERT_FILE=c", true, transport.TLS{Key: "k", Cert: "c"}, 1},
		{"disabled", "LIBPROCESS_SSL_ENABLED=0 SSL_ENABLED=1 SSL_KEY_FILE=k SSL_CERT_FILE=c", false, transport.TLS{}, 0},
		{"disabled with files", "LIBPROCESS_SSL_ENABLED=false LIBPROCESS_SSL_KEY_FILE=k LIBPROCESS_SSL_CERT_FILE=c LIBPROCESS_SSL_CA_FILE=a", false, transport.TLS{}, 0},
		{"authorities of OpenSSL", "SSL_CERT_FILE=bundle", false, transport.TLS{}, 0},
		{"authorities of OpenSSL, with TLS", "LIBPROCESS_SSL_ENABLED=1 SSL_CERT_FILE=bundle", true, transport.TLS{}, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, variable := range strings.Fields(test.environment) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			f := defineListenFlags(flags.On(pflag.NewFlagSet("test", pflag.ContinueOnError)), 5050)
			if f.tlsEnabled != test.enabled || f.tls != test.tls {
				t.Errorf("enabled: %t, %+v; want %t, %+v", f.tlsEnabled, f.tls, test.enabled, test.tls)
			}
			var said bytes.Buffer
			warnOfVariables(zerolog.New(&said))
			if n := strings.Count(said.String(), "is deprecated; use LIBPROCESS_SSL_"); n != test.deprecated {
				t.Errorf("%d warnings, want %d: %s", n, test.deprecated, &said)
			}
		})
	}
}

// Each TLS variable without a flag has its effect, is reported as ignored, or is rejected by name.
func TestTLSVariablesWithoutFlag(t *testing.T) {
	for _, test := range []struct {
		environment     string
		want            transport.TLS
		said, mentioned string
	}{
		{"", transport.TLS{}, "", ""},
		{"ENABLE_TLS_V1_2=false ENABLE_TLS_V1_3=true", transport.TLS{MinVersion: tls.VersionTLS13}, "", ""},
		{"ENABLE_TLS_V1_3=0 ENABLE_TLS_V1_0=false", transport.TLS{MaxVersion: tls.VersionTLS12}, "", ""},
		{"ENABLE_TLS_V1_2=false ENABLE_TLS_V1_3=false", transport.TLS{}, "", "LIBPROCESS_SSL_ENABLE_TLS_V1_3"},
		{"ENABLE_TLS_V1_0=true", transport.TLS{}, "LIBPROCESS_SSL_ENABLE_TLS_V1_0 has no effect", ""},
		{"CIPHERS=RC4-SHA:AES128-SHA", transport.TLS{Ciphers: "RC4-SHA:AES128-SHA"}, `["RC4-SHA"]`, ""},
		{"CIPHERS=HIGH:!aNULL", transport.TLS{Ciphers: "HIGH:!aNULL"}, `["HIGH","!aNULL"]`, ""},
		{"CA_DIR=/authorities CA_FILE=/authority", transport.TLS{}, "LIBPROCESS_SSL_CA_DIR has no effect", ""},
		{"VERIFY_SERVER_CERT=false", transport.TLS{Unverified: true}, "certificates of servers are not verified", ""},
		{"VERIFY_CERT=1 VERIFY_IPADD=true HOSTNAME_VALIDATION_SCHEME=openssl", transport.TLS{}, "", ""},
		{"HOSTNAME_VALIDATION_SCHEME=legacy", transport.TLS{}, "LIBPROCESS_SSL_HOSTNAME_VALIDATION_SCHEME has no effect", ""},
		{"CIPHER=AES128-SHA", transport.TLS{}, `"variables":["LIBPROCESS_SSL_CIPHER"]`, ""},
		{"ENABLED=false CIPHERS=RC4-SHA VERIFY_CERT=false", transport.TLS{}, "LIBPROCESS_SSL_CIPHERS has no effect: TLS is disabled", ""},
		{"VERIFY_DEPTH=4", transport.TLS{}, "LIBPROCESS_SSL_VERIFY_DEPTH has no effect", ""},
	} {
		t.Run(test.environment, func(t *testing.T) {
			for _, variable := range strings.Fields(test.environment) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv("LIBPROCESS_SSL_"+name, value)
			}
			var got transport.TLS
			err := restrictTLS(&got)
			if test.mentioned == "" && (err != nil || got != test.want) {
				t.Errorf("%+v, %v; want %+v", got, err, test.want)
			}
			if test.mentioned != "" && (err == nil || !strings.Contains(err.Error(), test.mentioned)) {
				t.Errorf("error %v, which should mention %s", err, test.mentioned)
			}
			var said bytes.Buffer
			warnOfVariables(zerolog.New(&said))
			if !strings.Contains(said.String(), test.said) || test.said == "" && said.Len() > 0 {
				t.Errorf("said %q, want %q", &said, test.said)
			}
		})
	}
}

// A node that should use TLS never starts without it because of a misspelled value.
func TestInvalidTLSVariables(t *testing.T) {
	for _, variable := range []string{"LIBPROCESS_SSL_ENABLED=yes", "SSL_ENABLED=on", "LIBPROCESS_SSL_REQUIRE_CERT=required"} {
		t.Run(variable, func(t *testing.T) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
			f := defineListenFlags(flags.On(pflag.NewFlagSet("test", pflag.ContinueOnError)), 5050)
			if _, err := f.certificates(); err == nil || !strings.Contains(err.Error(), value+" in the environment: expected true or false") {
				t.Errorf("error %v", err)
			}
		})
	}
}
