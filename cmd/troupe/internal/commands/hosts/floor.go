package hosts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// oldTaskKinds are the problems with which agents of version 0.4.0 report the tasks of early versions. Later agents don't look for them.
var oldTaskKinds = []string{"volume_not_mounted", "devices_exposed"}

// checkFloor refuses an upgrade while the cluster has a program or a task that this version doesn't support.
func checkFloor(ctx context.Context, leader cli.Endpoint) error {
	programs, err := tooOldPrograms(ctx, leader)
	if err != nil {
		return err
	}
	if len(programs) > 0 {
		return cli.Refused(fmt.Errorf("upgrade to %s first, with the troupe command of that version; these are older: %s",
			version.FloorNumber, cli.Printable(strings.Join(programs, ", "))))
	}
	found := &trouble.Troubles{}
	if err := leader.Get(ctx, "/trouble?all=true", found); err != nil {
		return err
	}
	for _, one := range found.Troubles {
		if slices.Contains(oldTaskKinds, one.Kind) {
			return cli.Refused(fmt.Errorf("resolve the problem %s first, which later versions don't report; see `troupe trouble`: %s",
				one.Kind, cli.Printable(one.Text)))
		}
	}
	return nil
}

// tooOldPrograms describes the masters, agents and instances of frameworks that are below the floor.
func tooOldPrograms(ctx context.Context, leader cli.Endpoint) (programs []string, err error) {
	add := func(program, reported string) {
		if version.Level(reported) < version.Floor {
			programs = append(programs, program)
		}
	}
	addServers := func(versions *local.ClusterVersions) {
		for _, server := range versions.GetServers() {
			if server.Version != "" || !server.Missing { // Otherwise, it was lost before it reported its version.
				add(server.Name+" at "+server.Address, server.Version)
			}
		}
	}
	versions, err := versionsWith(ctx, leader, service.Marathon)
	if status := rest.StatusOf(err); status == http.StatusBadRequest || status == http.StatusNotFound {
		return []string{"master at " + leader.Address}, nil
	} else if err != nil {
		return nil, err
	}
	if len(versions.GetServers()) == 0 {
		return nil, obstacle{reason: "the leading master doesn't know the versions in the cluster yet"}
	}
	addServers(versions)
	agents, agentsErr := leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
	frameworks, frameworksErr := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	if err := errors.Join(agentsErr, frameworksErr); err != nil {
		return nil, err
	}
	for _, agent := range agents.GetGetAgents().GetAgents() {
		if reported := version.OfAgent(versions, agent.AgentInfo.GetId().GetValue()); reported != "" { // Those of Apache Mesos report none.
			add("agent on "+agent.AgentInfo.GetHostname(), reported)
		}
	}
	for _, f := range frameworks.GetGetFrameworks().GetFrameworks() {
		if name := f.FrameworkInfo.GetName(); name != "" {
			if versions, err = versionsWith(ctx, leader, name); err != nil {
				return nil, err
			}
			addServers(versions)
		}
	}
	slices.Sort(programs)
	return slices.Compact(programs), nil
}

// versionsWith returns the versions of the daemons, and of the instances of a framework.
func versionsWith(ctx context.Context, leader cli.Endpoint, framework string) (*local.ClusterVersions, error) {
	call := &local.InstanceCall{Call: &local.InstanceCall_Versions{Versions: &local.ListVersions{Framework: framework}}}
	response := &local.InstanceResponse{}
	err := leader.Exchange(ctx, http.MethodPost, "/instances", bytes.NewReader(codec.AppendJSON(nil, call)), response)
	return response.GetVersions(), err
}
