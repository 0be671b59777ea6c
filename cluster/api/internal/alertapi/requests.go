package alertapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/rights"
)

// Paths of the endpoints.
const (
	ReceiversPath = "/alerts"
	SilencesPath  = "/silences"
)

const (
	// maxReceiversOfGroup applies to the limited users of a top-level group, and maxReceivers to the admins of /.
	maxReceiversOfGroup = 20
	maxReceivers        = 200
	maxSilence          = 30 * 24 * time.Hour
	maxTargetLength     = 250
	// alerterTimeout is longer than a write of the registry or a delivery.
	alerterTimeout = 25 * time.Second
)

// askAlerter returns the alerter's response. It doesn't stop when the client disconnects, because a change has further steps.
func askAlerter[Response interface{ GetError() string }](s *Server, request proto.Message) (response Response, err error) {
	if s.Alerter.Name == "" {
		return response, web.Refuse(http.StatusNotImplemented, "this master sends no notifications")
	}
	ctx, cancel := context.WithTimeout(context.Background(), alerterTimeout)
	defer cancel()
	answer, err := handler.AskWhenLoaded(ctx, s.Messenger, s.Alerter, request)
	response, expected := answer.(Response)
	if changed, is := answer.(*alerts.AlertsChanged); is && changed.Status != 0 {
		return response, web.Refuse(int(changed.Status), changed.Error)
	}
	if err != nil || !expected || response.GetError() != "" {
		return response, web.Unavailable(cmp.Or(response.GetError(), "the master's alerter doesn't respond"))
	}
	return response, nil
}

// Past returns the problems and the finished deployments of the last week, for all groups.
func (s *Server) Past() ([]*alerts.Problem, error) {
	all, err := askAlerter[*alerts.AlertsListed](s, &alerts.ListAlerts{History: true, Deployments: true})
	if refusal, is := errors.AsType[*web.Refusal](err); is {
		return nil, errors.New(refusal.Text)
	}
	return all.GetProblems(), err
}

func (s *Server) listAlerts(w http.ResponseWriter, r *http.Request) error {
	all, err := askAlerter[*alerts.AlertsListed](s, &alerts.ListAlerts{History: web.Query(r).Get("history") == "true"})
	if err != nil {
		return err
	}
	who, visible := access.Rights(r), &alerts.AlertsListed{}
	sees := func(group string) bool { return who.Level(cmp.Or(group, "/")) >= rights.Viewer }
	for _, receiver := range all.Receivers {
		if sees(receiver.Group) {
			receiver = proto.CloneOf(receiver)
			receiver.Secret = ""
			visible.Receivers = append(visible.Receivers, receiver)
		}
	}
	for _, silence := range all.Silences {
		// A silence of the cluster's admins also explains why the receivers of a group are quiet.
		if sees(silence.Group) || silence.Group == "/" && len(visible.Receivers) > 0 && (silence.Target == "" || strings.HasPrefix(silence.Target, "/") && sees(silence.Target)) {
			visible.Silences = append(visible.Silences, silence)
		}
	}
	for _, problem := range all.Problems {
		if !sees(problem.Trouble.Group) {
			continue
		}
		if !sees("/") { // The cause can be an app of another group.
			problem = proto.CloneOf(problem)
			problem.Trouble.Cause = problem.Trouble.Key
		}
		visible.Problems = append(visible.Problems, problem)
	}
	handler.SendMessage(w, r, visible)
	return nil
}

// ServeReceivers handles ReceiversPath.
func (s *Server) ServeReceivers(w http.ResponseWriter, r *http.Request) (err error) {
	name, groups := handler.NameBelow(r, ReceiversPath), access.Rights(r).Groups(rights.Admin)
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		return s.listAlerts(w, r)
	case http.MethodPut:
		return s.addReceiver(w, r, name, groups)
	case http.MethodPost:
		err = s.testReceiver(r, name, groups)
	default:
		var changed *alerts.AlertsChanged
		changed, err = askAlerter[*alerts.AlertsChanged](s, &alerts.DeleteReceiver{Name: name, Groups: groups})
		s.Secrets.DeleteUnused(r.Context(), changed.GetUnusedSecret())
	}
	if err == nil {
		web.Empty(w, http.StatusOK)
	}
	return err
}

func (s *Server) addReceiver(w http.ResponseWriter, r *http.Request, name string, groups []string) error {
	request := &alerts.NewReceiver{}
	if err := handler.ReadMessage(w, r, request); err != nil {
		return err
	}
	who, given := access.Rights(r), request.GetReceiver()
	receiver := &alerts.Receiver{
		Name: name, Type: given.GetType(), Group: cmp.Or(given.GetGroup(), "/"), Severity: given.GetSeverity(), Events: given.GetEvents(), Email: given.GetEmail(),
		From: given.GetFrom(), Secret: alerts.SecretPrefix + rand.Text(), Confined: who.Level("/") < rights.Admin, Creator: s.Principal(r),
	}
	if err := rights.CheckGrant("receiver", receiver.Group); err != nil {
		return err
	}
	if err := who.Require(rights.Admin, receiver.Group); err != nil {
		return handler.Forbid(errors.New(err.Error() + ". Choose one of your groups: " + strings.Join(groups, ", ")))
	}
	if request.Replace && request.Url == "" {
		if err := s.keepURL(r.Context(), receiver, request, groups); err != nil {
			return err
		}
	}
	if err := s.sender.Prepare(r.Context(), receiver, request.Url); err != nil {
		return err
	}
	add := &alerts.AddReceiver{Receiver: receiver, Replace: request.Replace, Groups: groups}
	for _, share := range who.Shares(rights.Admin, receiver.Group) {
		add.Limits = append(add.Limits, &alerts.ReceiverLimit{Group: share.Group, Count: uint32(share.Limit(maxReceiversOfGroup))})
	}
	if !receiver.Confined {
		add.Limits = []*alerts.ReceiverLimit{{Group: "/", Count: maxReceivers}}
	}
	// Each receiver has a new secret, so a refused or interrupted replacement leaves the former URL in use.
	if _, err := s.Secrets.Set(r.Context(), nil, receiver.Secret, []byte(request.Url), receiver.Creator); err != nil {
		return err
	}
	changed, err := askAlerter[*alerts.AlertsChanged](s, add)
	if changed.GetStatus() == http.StatusConflict {
		s.Secrets.DeleteUnused(r.Context(), receiver.Secret)
	}
	s.Secrets.DeleteUnused(r.Context(), changed.GetUnusedSecret())
	if err == nil {
		handler.SendMessage(w, r, &alerts.AlertsChanged{UnknownTarget: !s.Troubles.Knows(who, receiver.Group)})
	}
	return err
}

// keepURL gives a request the URL of the receiver that it replaces. A limited user can't take over the URL of an admin of /, such as that
// of a mail server.
func (s *Server) keepURL(ctx context.Context, receiver *alerts.Receiver, request *alerts.NewReceiver, groups []string) error {
	former, err := s.findReceiver(receiver.Name, groups)
	switch {
	case err != nil:
		return err
	case former.Type != receiver.Type:
		return errors.New("a receiver of another type needs a new URL")
	case receiver.Confined && !former.Confined:
		return handler.Forbid(errors.New("an admin of the cluster has set the URL of this receiver; enter a URL to change it"))
	}
	value, err := s.receiverURL(ctx, former.Secret)
	request.Url, receiver.Confined = string(value), former.Confined
	return err
}

// findReceiver returns a receiver in one of the groups.
func (s *Server) findReceiver(name string, groups []string) (*alerts.Receiver, error) {
	all, err := askAlerter[*alerts.AlertsListed](s, &alerts.ListAlerts{})
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(all.Receivers, func(one *alerts.Receiver) bool {
		return one.Name == name && slices.ContainsFunc(groups, func(group string) bool { return alerts.Within(one.Group, group) })
	})
	if at < 0 {
		return nil, web.Refuse(http.StatusNotFound, "there is no receiver "+strconv.Quote(name)+" in the groups that you administer; see `troupe alert list`")
	}
	return all.Receivers[at], nil
}

func (s *Server) testReceiver(r *http.Request, name string, groups []string) error {
	receiver, err := s.findReceiver(name, groups)
	if err != nil {
		return err
	}
	if err := s.sender.Send(r.Context(), &alerts.SendMessage{Receiver: receiver, Test: true}); err != nil {
		return web.Refuse(http.StatusBadGateway, "the test of "+name+" failed: "+err.Error())
	}
	s.Messenger.Send(s.Alerter, &alerts.MessageSent{Receiver: name, Test: true})
	return nil
}

// ServeSilence handles SilencesPath.
func (s *Server) ServeSilence(w http.ResponseWriter, r *http.Request) error {
	request := &alerts.SetSilence{}
	if err := handler.ReadMessage(w, r, request); err != nil {
		return err
	}
	if request.Seconds < 0 || request.Seconds > int64(maxSilence.Seconds()) {
		return errors.New("a silence can last up to 30 days")
	}
	if len(request.Target) > maxTargetLength || !utf8.ValidString(request.Target) || strings.ContainsFunc(request.Target, unicode.IsControl) {
		return errors.New("invalid target: expected a host, an app, a group or a job")
	}
	request.Creator, request.Groups = s.Principal(r), access.Rights(r).Groups(rights.Admin)
	if strings.HasPrefix(request.Target, "/") {
		if err := access.Rights(r).Require(rights.Admin, request.Target); err != nil {
			return handler.Forbid(err)
		}
		request.Groups = slices.DeleteFunc(request.Groups, func(group string) bool { return !alerts.Within(request.Target, group) })
	}
	if group := web.Query(r).Get("group"); group != "" { // It selects the silence of another admin.
		if err := cmp.Or(rights.CheckGrant("silence", group), access.Rights(r).Require(rights.Admin, group)); err != nil {
			return handler.Forbid(err)
		}
		if request.Groups = []string{group}; request.Seconds != 0 {
			return errors.New("the parameter group is only for ending a silence")
		}
	}
	changed, err := askAlerter[*alerts.AlertsChanged](s, request)
	for _, name := range s.Troubles.HostNames(access.Rights(r), request.Target) {
		if changed.GetStatus() == http.StatusNotFound { // The silence can have begun under another name of the host.
			other := proto.CloneOf(request)
			other.Target = name
			if ended, otherErr := askAlerter[*alerts.AlertsChanged](s, other); ended.GetStatus() != http.StatusNotFound {
				changed, err = ended, otherErr
			}
		}
	}
	if err == nil {
		changed = proto.CloneOf(changed)
		changed.UnknownTarget = request.Target != "" && changed.Silenced == 0 && !s.Troubles.Knows(access.Rights(r), request.Target)
		handler.SendMessage(w, r, changed)
	}
	return err
}
