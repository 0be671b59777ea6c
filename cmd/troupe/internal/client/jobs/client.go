// Package jobs reads, plans and changes the jobs of Chronos, for all commands.
package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/text"
)

// chronosPortFile is the file in which packages store the port of this host's Chronos.
const chronosPortFile = "/etc/chronos/conf/http_port"

// chronosDefault is the address without a cluster and without settings.
const chronosDefault = "127.0.0.1:8080"

// ChronosService describes how commands find Chronos.
var ChronosService = builtin.Chronos

// Client configures how the commands for jobs access Chronos.
type Client struct{ Flags cli.Service }

// localAddress returns the address of Chronos in this host's settings.
func localAddress(portFile string) string {
	content, err := text.ReadFile(portFile)
	if port := text.Trim(content); err == nil && port != "" {
		return "127.0.0.1:" + port
	}
	return chronosDefault
}

func (p Client) service() cli.Service {
	p.Flags.Default = localAddress(chronosPortFile)
	return p.Flags
}

// Send sends a request to the API.
func (p Client) Send(ctx context.Context, method, path string, body any) ([]byte, error) {
	service := p.service()
	answer, err := service.Send(ctx, method, "/v1/scheduler/"+path, body)
	if rest.Refusal(err) != nil {
		return nil, refusedByChronos(service, err)
	}
	if cli.IsNotFound(err) { // For scripts, "not found" is about the job, not about Chronos.
		return nil, noChronosError{err}
	}
	return answer, err
}

func refusedByChronos(service cli.Service, err error) error {
	refused, isOfChronos := errors.AsType[*cli.ServiceError](err)
	if !isOfChronos { // The master has refused the search for Chronos.
		return cli.ForScripts(err)
	}
	var reason struct{ Message string }
	if json.Unmarshal(refused.Body, &reason) != nil || reason.Message == "" {
		reason.Message = service.Name() + " returned " + refused.Status
		if detail := text.FirstLine(string(refused.Body)); detail != "" && !strings.ContainsAny(detail[:1], "<{") { // of a master or the guard
			reason.Message += ": " + cli.Printable(detail)
		}
	} else if rest.CodeOf(err) == calls.CodeNotFound { // Its status is 400.
		return cli.NotFound(errors.New(reason.Message))
	}
	if refused.StatusCode == http.StatusUnauthorized || refused.StatusCode == http.StatusForbidden {
		return cli.Refused(errors.New(reason.Message))
	}
	return errors.New(reason.Message)
}

// Find returns one job, or all jobs if the name is empty.
func (p Client) Find(ctx context.Context, name string) ([]*pb.JobStatus, error) {
	answer, err := p.Send(ctx, "GET", strings.TrimSuffix("runs/"+url.PathEscape(name), "/"), nil)
	if err != nil {
		return nil, err
	}
	return jobsIn(answer)
}

// jobsIn parses a response of the path "runs".
func jobsIn(answer []byte) ([]*pb.JobStatus, error) {
	found := &pb.JobsFound{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(answer, found); err != nil {
		return nil, errors.New("not a Chronos of Troupe, which this command requires; set --chronos to its address")
	}
	return found.Jobs, nil
}

// Status returns one job.
func (p Client) Status(ctx context.Context, name string) (*pb.JobStatus, error) {
	jobs, err := p.Find(ctx, name)
	if err == nil && (name == "" || len(jobs) == 0) { // An empty name finds all jobs.
		err = cli.NotFound(fmt.Errorf("job %q not found", name))
	}
	if err != nil {
		return nil, err
	}
	return jobs[0], nil
}

// Complete offers the names of jobs for the first argument of a command.
func (p Client) Complete(command *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return cli.CompleteFrom(func(ctx context.Context) (names []string, err error) {
		jobs, err := p.Find(ctx, "")
		for _, status := range jobs {
			names = append(names, status.Job.Name)
		}
		return names, err
	})(command, args, typed)
}

// noChronosError means that the cluster has no Chronos. It hides the exit status of its cause.
type noChronosError struct{ error }
