package ingress

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

const unusablePasswords = "passwords_unusable"

// findPasswords tells the API whether balancers may read a secret: only if an app names it that could also give it to its
// tasks.
func (g *Ingress) findPasswords(s *framework.Session, msg *pb.FindPasswords) {
	for id, r := range g.routes.All() {
		for _, p := range r.passwords {
			if secrets.Name(p.label) == msg.Secret && p.check(id) == nil {
				s.Reply(&pb.PasswordsFound{Group: appid.Parent(id), Confined: p.confined})
				return
			}
		}
	}
	s.Reply(&pb.Refused{Status: notFound, Message: "No app that may use the secret '" + msg.Secret + "' names it for its passwords"})
}

// passwordProblem returns why a balancer can't verify the passwords of an app; nil if all can.
func (g *Ingress) passwordProblem(now time.Time, id string) (problem *pb.DomainProblem) {
	for _, p := range g.routes.Get(id).passwords {
		if found := g.problemOf(now, id, p); problem == nil || problem.Pending && found != nil {
			problem = found
		}
	}
	return problem
}

func (g *Ingress) problemOf(now time.Time, id string, p password) (problem *pb.DomainProblem) {
	secret, rename := secrets.Name(p.label), "Name another secret with `"+text.ShellLine("troupe", "app", "update", id)+" --password=SECRET`."
	if err := p.check(id); err != nil {
		return &pb.DomainProblem{Cause: unusablePasswords, Text: "all requests are denied: " + err.Error(), Advice: rename}
	}
	for b := range g.balancers.Values() {
		switch host := b.last.Balancer.GetHost(); {
		case !b.connected(now):
		case slices.Contains(b.last.UnusablePasswords, secret) && g.isCertificate(secret):
			return &pb.DomainProblem{Cause: unusablePasswords, Text: "all requests are denied: the secret " + secret + " is in use as a certificate", Advice: rename}
		case slices.Contains(b.last.UnusablePasswords, secret):
			return &pb.DomainProblem{
				Cause: unusablePasswords, Text: "all requests are denied: the secret " + secret + " is missing, or isn't in the format of htpasswd with bcrypt or MD5",
				Advice: "Store the users: htpasswd -nB USER | " + text.ShellLine("troupe", "secret", "set", secret),
			}
		case slices.Contains(b.last.LackingPasswords, secret):
			problem = &pb.DomainProblem{
				Cause: "passwords_not_received", Text: "the load balancer on " + host + " hasn't received the passwords yet",
				Advice: "Show its log: " + balancerLog(host), Pending: true,
			}
		}
	}
	return problem
}

func (g *Ingress) isCertificate(secret string) bool {
	for d := range g.domains.Values() {
		if d.certificate.secret == secret {
			return true
		}
	}
	return false
}

// passwordProblems reports the apps whose requests are denied because of their secret.
func (g *Ingress) passwordProblems(now time.Time) (found []*pb.ProblemRecord) {
	for id := range g.routes.All() {
		if problem := g.passwordProblem(now, id); problem.GetCause() == unusablePasswords {
			found = append(found, &pb.ProblemRecord{AppId: id, Trouble: &trouble.Trouble{
				Kind: unusablePasswords, Severity: trouble.Severity_CRITICAL, Text: "app " + id + ": " + problem.Text,
				Step: reason.Do(reason.Explain, id), Affected: []string{"app " + id}, AffectedCount: 1,
			}})
		}
	}
	return found
}
