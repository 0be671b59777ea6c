package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
)

// Transfer reads or writes the archive of a volume on its agent. It takes as long as the size requires.
func (c Client) Transfer(ctx context.Context, volume marathonapi.Volume, method string, query url.Values,
	archive io.Reader) (*http.Response, error) {
	if !volume.Available {
		return nil, cli.NotRunning(errors.New(cli.Printable(cmp.Or(volume.Problem, "volume "+volume.ID+" is on "+target.Host(volume.Host)+", which is not available"))))
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	agent, err := leader.AgentOf(ctx, cli.TaskState{AgentID: volume.AgentID})
	if err != nil {
		return nil, fmt.Errorf("find the agent on %s: %w", cli.Printable(volume.Host), err)
	}
	query.Set("id", volume.PersistenceID)
	path := "/volume-archive?" + query.Encode()
	response, err := builtin.Agent(agent, http.Header{"Accept-Encoding": {"identity"}}).Open(ctx, method, path, archive)
	refused := rest.Refusal(err)
	if err == nil {
		return response, nil
	} else if refused == nil {
		return nil, fmt.Errorf("transfer the archive to or from agent %s: %w", agent.Address, errors.Unwrap(err))
	}
	reason := refused.Text()
	if rest.CodeOf(err) == calls.CodeVolumeInUse {
		reason += "; wait for its job, or stop its app"
		if len(volume.Apps) > 0 {
			reason += " with `troupe app scale " + volume.Apps[0] + " 0`"
		}
	}
	if err = errors.New(cli.Printable(volume.Name + ": " + reason)); refused.StatusCode < http.StatusInternalServerError {
		err = cli.Refused(err)
	}
	return nil, err
}
