package chronos

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file contains the rules for confined jobs. Package confine lists the fields that they may use.

// confine decides whether a complete definition is confined, and checks it if so. existing is nil for a new job.
func (c *Chronos) confine(job *pb.Job, existing *job) *pb.Refused {
	var before *pb.Job
	if existing != nil {
		before = existing.record.Job
	}
	requested, limited := job.Confined, c.rights().Confines(job.Group())
	confined := job.GetConfined() || requested == nil && before.GetConfined()
	job.Confined = nil
	if !confined && limited && (before == nil || !proto.Equal(definitionOf(before), definitionOf(job))) {
		if confined = true; requested != nil {
			return refuse("job '%s': only an admin of / can apply a definition that is not confined", job.Name)
		}
	}
	var problems []string
	report := func(path string, err error) {
		if err != nil {
			problems = append(problems, path+": "+err.Error())
		}
	}
	if confined {
		job.Confined = new(true)
		validateConfined(job, report)
	}
	confine.Labels(job, before, report)
	if len(problems) > 0 {
		return refuse("job '%s': %s", job.Name, strings.Join(problems, ". "))
	}
	return nil
}

// checkArguments refuses a deployer's arguments for an unconfined job, because they become part of its shell command.
func (c *Chronos) checkArguments(j *job, arguments string) *pb.Refused {
	if strings.TrimSpace(arguments) == "" || j.record.Job.GetConfined() || c.rights().Level("/") == rights.Admin {
		return nil
	}
	return &pb.Refused{Status: 403, Message: fmt.Sprintf("Not authorized: only an admin of / can pass arguments to job '%s', which is not confined", j.record.Job.Name)}
}

// validateConfined checks the rules that depend only on the definition. They also apply to stored ones; see audit.go.
func validateConfined(job *pb.Job, report func(path string, err error)) {
	confine.Fields(job, report)
	for _, use := range job.Secrets() {
		report(use.Path, confine.Secret(use.Source, job.Group()))
	}
	if programURI(job.Command) != nil {
		report("/command", errors.New("a confined job can't download its program; put it into the image"))
	}
	of := job.GetContainer()
	if of.GetType() != typeDocker {
		report("/container", fmt.Errorf("a confined job needs an image in a container of type %s", typeDocker))
		return
	}
	joined := container(job).NetworkInfos
	if !(of.Network == "BRIDGE" && len(joined) == 0 || of.Network == "USER" && len(joined) == 1 && joined[0].GetName() == routing.Name) {
		report("/container/network", fmt.Errorf("a confined job needs the network BRIDGE, or USER with the networkName %s", routing.Name))
	}
	for i, parameter := range of.Parameters {
		report(fmt.Sprintf("/container/parameters(%d)", i), confine.Parameter(parameter.Key, parameter.Value))
	}
	for i, volume := range of.Volumes {
		report(fmt.Sprintf("/container/volumes(%d)/hostPath", i), confine.HostPath(volume.HostPath))
		if volume.Persistent != nil {
			report(volumePath(i), confine.Volume(volumeName(job, volume), job.Group()))
		}
	}
}
