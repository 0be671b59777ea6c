package grants

import (
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"text/template"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
	"github.com/troupe-project/troupe/messages/durable"
)

// scrapeTemplate names the CA certificate as a file, because Prometheus before 2.45 can't read it from the configuration. The
// discovery of those versions also has no default for the type of the authorization.
const scrapeTemplate = `# Prometheus discovers the hosts and apps of this Troupe cluster. To end its access, run: troupe token revoke {{.Name}}
scrape_configs:
  - job_name: troupe
    scheme: {{.Scheme}}
    authorization: &troupe-token {type: Bearer, credentials: {{.Secret}}}
    tls_config: &troupe-tls {{if .Authority}}{ca_file: {{.Authority}}}{{else}}{}{{end}}
    http_sd_configs:
{{- range .Masters}}
      - {url: "{{$.Scheme}}://{{.}}/scrape-targets", refresh_interval: 15s, authorization: *troupe-token, tls_config: *troupe-tls}
{{- end}}
    metric_relabel_configs: # Apps can't add series to the metrics of Troupe.
      - {source_labels: [job, __name__], regex: "apps;(troupe|container)_.*", action: drop}
`

type scrapeConfig struct {
	Name, Secret, Scheme string
	// Authority is the name of the file with the CA certificate; empty without TLS.
	Authority string
	Masters   []string
}

func newScrapeConfigCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "scrape-config [NAME]",
		Short: "Print a configuration with which Prometheus reads all metrics",
		Long: `Create a token that only reads metrics, and print a configuration for Prometheus with it. NAME is the name of the token, by default
prometheus. If the cluster uses TLS, also save its CA certificate in the current directory.

Prometheus finds the masters, agents, load balancers, and apps with the label TROUPE_METRICS by itself. It connects only to the ports of
masters and agents.`,
		Example: "  troupe scrape-config > prometheus.yml",
		Args:    cli.Arguments(0, 1, "a name"),
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) (err error) {
		ctx, config := command.Context(), scrapeConfig{Name: "prometheus", Scheme: leader.Scheme}
		if len(args) > 0 {
			config.Name = strings.TrimPrefix(args[0], "token:")
		}
		if config.Masters, err = listMasters(ctx, leader); err != nil {
			return err
		}
		if leader.Scheme == "https" {
			if config.Authority, err = saveAuthority(ctx, leader); err != nil {
				return fmt.Errorf("save the CA certificate: %w", err)
			}
		}
		token, err := grantapi.CreateMetricsToken(ctx, leader, config.Name)
		if err != nil {
			return err
		}
		config.Secret = token.Secret
		if err := template.Must(template.New("").Parse(scrapeTemplate)).Execute(command.OutOrStdout(), config); err != nil {
			return fmt.Errorf("print the configuration: %w; run `troupe token revoke %s`, and try again", err, config.Name)
		}
		if config.Authority != "" {
			fmt.Fprintf(command.ErrOrStderr(), "saved the CA certificate as %s; keep it in the directory of the configuration\n", config.Authority)
		}
		return nil
	})
	return command
}

// listMasters returns the addresses at which the masters list themselves as targets.
func listMasters(ctx context.Context, leader cli.Endpoint) (masters []string, err error) {
	var groups []struct {
		Targets []string
		Labels  map[string]string
	}
	if err = leader.Get(ctx, "/scrape-targets", &groups); cli.IsNotFound(err) {
		return nil, cli.NotFound(errors.New("the masters don't list targets for Prometheus; upgrade them"))
	}
	for _, group := range groups {
		if group.Labels["__meta_troupe_master"] == "true" {
			masters = append(masters, group.Targets...)
		}
	}
	return masters, err
}

// saveAuthority writes the certificate with which the command has verified the master. The name of the file depends on it, so
// that the file of another cluster is never replaced.
func saveAuthority(ctx context.Context, leader cli.Endpoint) (file string, err error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+leader.Address+"/health", nil)
	if err != nil {
		return "", err
	}
	response, err := leader.Client.Do(request)
	if err != nil {
		return "", err
	}
	response.Body.Close()
	if response.TLS == nil || len(response.TLS.VerifiedChains) == 0 {
		return "", errors.New("the master's certificate wasn't verified; set --ssl_ca_file, and don't disable the verification")
	}
	chain := response.TLS.VerifiedChains[0]
	root := chain[len(chain)-1].Raw
	file = fmt.Sprintf("troupe-ca-%.4x.crt", sha256.Sum256(root))
	return file, durable.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root}), 0o644)
}
