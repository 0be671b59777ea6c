package snapshotapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// lease is a job that an agent may run.
type lease struct {
	// ofSnapshotter is false for the jobs of HTTP handlers. Only Receive uses it.
	ofSnapshotter bool

	agent    string
	finished chan *snapshots.JobFinished
	// Server.leasing protects the following fields. order is nil until it is complete, and after it was claimed.
	order    *snapshots.Order
	renewed  time.Time
	canceled bool
}

const maxJobReport = 64 << 20

// Receive implements actors.Adapter.
func (s *Server) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *snapshots.Report:
		s.report.Store(msg)
	case *snapshots.Survey:
		if s.View.Self().GetRecovered() && s.surveying.CompareAndSwap(false, true) {
			go func() {
				survey := s.survey(context.Background(), msg.BeforeSetup)
				s.surveying.Store(false) // A request that follows the response must not be dropped.
				messenger.Send(from, survey)
			}()
		}
	case *snapshots.Job:
		l := s.grant(msg)
		l.ofSnapshotter = true
		go func() { messenger.Send(from, s.run(l, msg, nil)) }()
	case *snapshots.VolumeRestore:
		s.continueRestore(msg)
	case *snapshots.AbandonJobs:
		messenger.Send(from, s.abandonJobs())
	case *snapshots.CancelJob:
		s.leasing.Lock()
		defer s.leasing.Unlock()
		if l := s.leases[msg.Id]; l != nil {
			l.canceled = true
		}
	}
}

func (s *Server) abandonJobs() *snapshots.JobsAbandoned {
	s.leasing.Lock()
	defer s.leasing.Unlock()
	abandoned := &snapshots.JobsAbandoned{}
	for _, l := range s.leases {
		if l.ofSnapshotter {
			l.canceled = true
			abandoned.Running++
		}
	}
	return abandoned
}

func (s *Server) grant(job *snapshots.Job) *lease {
	s.leasing.Lock()
	defer s.leasing.Unlock()
	s.leases[job.Id] = &lease{agent: job.Agent.GetId(), finished: make(chan *snapshots.JobFinished, 1)}
	return s.leases[job.Id]
}

// run returns when the job has ended on its agent, or its lease has expired. A nil target is the stored one.
func (s *Server) run(l *lease, job *snapshots.Job, target *snapshots.Target) *snapshots.JobFinished {
	defer func() {
		s.leasing.Lock()
		defer s.leasing.Unlock()
		delete(s.leases, job.Id)
	}()
	order, err := s.prepare(job, target)
	if err != nil || order == nil {
		result := &snapshots.JobFinished{Id: job.Id}
		if err != nil {
			result.Error = strings.ToValidUTF8(err.Error(), "?")
		}
		return result
	}
	result, err := s.await(l, order)
	if err != nil {
		result = &snapshots.JobFinished{Error: strings.ToValidUTF8(err.Error(), "?")}
	}
	if result.Id = job.Id; result.Error != "" {
		result.Error = "on " + job.Agent.GetHost() + ": " + result.Error
	}
	return result
}

// prepare adds what the actor must not see. It returns nil if the job has nothing to do.
func (s *Server) prepare(job *snapshots.Job, target *snapshots.Target) (*snapshots.Order, error) {
	ctx, cancel := context.WithTimeout(context.Background(), snapshots.MasterLease)
	defer cancel()
	order := &snapshots.Order{Job: proto.CloneOf(job), Target: target}
	switch {
	case target != nil || job.Kind == snapshots.Job_MEASURE:
	case job.Secret == "":
		return nil, errors.New("`troupe restore --kit` hasn't stored the target yet; if it was interrupted, repeat it")
	default:
		value, err := s.Secrets.Get(ctx, job.Secret)
		if errors.Is(err, secretstore.ErrNotFound) {
			return nil, errors.New("the repository's credentials were deleted with the data key; repeat `sudo troupe snapshot setup` with a new target and kit")
		}
		order.Target = &snapshots.Target{}
		if err := cmp.Or(err, proto.Unmarshal(value, order.Target)); err != nil {
			return nil, err
		}
	}
	if job.Kind != snapshots.Job_SAVE_STATE {
		return order, nil
	}
	state, digest, err := s.wholeState(ctx)
	if err == nil {
		order.Images, digest, err = s.imagesToSave(ctx, digest)
	}
	if err != nil || len(job.Previous) > 0 && job.Previous[0].Digest == digest {
		return nil, err
	}
	order.State, order.Job.Snapshots[0].Digest = state, digest
	return order, nil
}

func (s *Server) await(l *lease, order *snapshots.Order) (*snapshots.JobFinished, error) {
	s.leasing.Lock()
	l.order, l.renewed = order, time.Now()
	s.leasing.Unlock()
	token := s.View.SecretToken(l.agent)
	if err := s.notify(order.Job); err != nil {
		s.leasing.Lock()
		isClaimed := l.order == nil
		l.order = nil
		s.leasing.Unlock()
		if !isClaimed { // Otherwise it may be running.
			return nil, err
		}
	}
	ticker := time.NewTicker(snapshots.RenewalInterval)
	defer ticker.Stop()
	for {
		select {
		case result := <-l.finished:
			return result, nil
		case <-ticker.C:
		}
		s.leasing.Lock()
		silence := time.Since(l.renewed)
		s.leasing.Unlock()
		if now := s.View.SecretToken(l.agent); len(now) > 0 && !bytes.Equal(now, token) {
			return nil, errors.New("the agent has restarted")
		}
		if silence > snapshots.MasterLease {
			return nil, errors.New("the agent has stopped responding")
		}
	}
}

// notify makes an agent claim a job.
func (s *Server) notify(job *snapshots.Job) error {
	address := s.Agents.Address(job.Agent.GetId())
	if address == "" {
		return errors.New("the agent is not connected")
	}
	ctx, cancel := context.WithTimeout(context.Background(), snapshots.AgentLease)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+snapshots.JobsPath+"?id="+url.QueryEscape(job.Id), nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := s.Agents.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("the master can't reach the agent at %s: %s", address, handler.Reason(ctx, err))
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 1024)) // An incomplete message is still useful.
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusNotFound:
		return errors.New("the agent doesn't support snapshots; upgrade it")
	}
	return errors.New(cmp.Or(strings.TrimSpace(string(text)), response.Status))
}

// ServeAgent handles snapshots.JobsPath, at which agents report their jobs.
func (s *Server) ServeAgent(w http.ResponseWriter, r *http.Request) error {
	if !web.Allow(w, r, http.MethodPost) {
		return nil
	}
	report := &snapshots.JobReport{}
	if refusal := web.ReadBody(w, r, maxJobReport, func(body []byte) *web.Refusal {
		if proto.Unmarshal(body, report) != nil {
			return web.BadRequest("expected the report of an agent")
		}
		return s.Agents.CheckToken(report.AgentId, report.Token)
	}); refusal != nil {
		return refusal
	}
	order, err := s.renew(report, handler.IsConfidential(r))
	if err != nil {
		return err
	}
	body, err := proto.Marshal(order)
	if err == nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(body) // The agent may have disconnected.
	}
	return err
}

// renew applies a report. It returns the order for the first claim.
func (s *Server) renew(report *snapshots.JobReport, isSecure bool) (order *snapshots.Order, err error) {
	s.leasing.Lock()
	defer s.leasing.Unlock()
	l, gone := s.leases[report.Id], web.Refuse(http.StatusGone, "the master has no such job for this agent")
	switch {
	case l == nil || l.agent != report.AgentId:
		return nil, gone
	case report.Finished != nil:
		select {
		case l.finished <- report.Finished:
		default: // The report was repeated.
		}
		return nil, nil
	case l.canceled || report.Claim && l.order == nil:
		return nil, gone
	case report.Claim && l.order.Target != nil && !isSecure:
		return nil, handler.Forbid(errors.New("the masters send the repository's credentials to other hosts only over TLS; see docs/operations/security.md"))
	case report.Claim:
		order, l.order = l.order, nil
	}
	l.renewed = time.Now()
	return order, nil
}
