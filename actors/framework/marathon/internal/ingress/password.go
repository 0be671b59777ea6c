package ingress

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

const unusablePasswords = "passwords_unusable"

func secretName(label string) string {
	if label == "" {
		return ""
	}
	return secrets.Name(label)
}

// findPasswords tells the API whether balancers may read a secret: only if an app names it that could also give it to its
// tasks. Earlier versions have stored the label without a check.
func (g *Ingress) findPasswords(s *framework.Session, msg *pb.FindPasswords) {
	for id, r := range g.routes.All() {
		if r.password != "" && secretName(r.password) == msg.Secret && r.mayUsePasswords(id) {
			s.Reply(&pb.PasswordsFound{Group: appid.Parent(id), Confined: r.confined})
			return
		}
	}
	s.Reply(&pb.Refused{Status: notFound, Message: "No app that may use the secret '" + msg.Secret + "' names it for its passwords"})
}

// mayUsePasswords reports whether an app has no passwords, or has them in a secret that its group may use.
func (r *route) mayUsePasswords(id string) bool {
	return r.password == "" || secrets.CheckScope(r.password, appid.Parent(id), r.confined) == nil
}

// passwordProblem returns why a balancer can't verify the passwords of an app; nil if all can.
func (g *Ingress) passwordProblem(now time.Time, id string) (problem *pb.DomainProblem) {
	r := g.routes.Get(id)
	secret := secretName(r.password)
	if !r.mayUsePasswords(id) {
		return &pb.DomainProblem{
			Cause: unusablePasswords, Text: "all requests are denied: " + secrets.CheckScope(r.password, appid.Parent(id), r.confined).Error(),
			Advice: "Name another secret: " + text.ShellLine("troupe", "app", "update", id) + " --password=SECRET",
		}
	}
	for b := range g.balancers.Values() {
		switch host := b.last.Balancer.GetHost(); {
		case secret == "" || !b.connected(now):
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

// passwordTroubles reports the apps whose requests are denied because of their secret.
func (g *Ingress) passwordTroubles(now time.Time) (found []*trouble.Trouble) {
	for id := range g.routes.All() {
		if problem := g.passwordProblem(now, id); problem.GetCause() == unusablePasswords {
			found = append(found, &trouble.Trouble{
				Kind: unusablePasswords, Severity: trouble.Severity_CRITICAL, Text: "app " + id + ": " + problem.Text,
				Next: "troupe why " + id, Affected: []string{"app " + id}, AffectedCount: 1,
			})
		}
	}
	return found
}
