package allocator

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

var (
	self   = actors.PID{Name: "allocator", Address: "10.0.0.1:5050"}
	master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}
)

// TestScripts runs testdata/*.txt. The commands:
//
//	new          create an allocator; the optional input is its local.AllocatorConfig
//	do           send one message per line, in the short forms of script.parse, or as package.Message fields…; then execute the
//	             requested run. The output contains the offers, one per line, and other effects
//	tick D       advance the time by D, with runs over all agents at each interval
//	clock D      set the clock forward, or back if D is negative
//	shares       show the current order of roles and frameworks, with shares and counts
//	explain F    show why framework F is not offered agents
//	sum …        the same with one line per cause, for [framework=F] [agent=S] [role=R]
func TestScripts(t *testing.T) { runScripts(t, false) }

// The effects are the same if the allocator's state is saved and restored after every turn.
func TestScriptsThroughImages(t *testing.T) { runScripts(t, true) }

func runScripts(t *testing.T, images bool) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return // a failing case that rapid saved
		}
		var s *script
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			out, err := "", error(nil)
			switch d.Cmd {
			case "new":
				if s, err = newScript(d.Input); err == nil && images {
					s.throughImages()
				}
			case "do":
				out, err = s.do(d.Input)
			case "tick":
				var by time.Duration
				if by, err = time.ParseDuration(d.CmdArgs[0].Key); err == nil {
					out = s.outcome(s.rt.Advance(by))
				}
			case "clock":
				var by time.Duration
				if by, err = time.ParseDuration(d.CmdArgs[0].Key); err == nil {
					s.rt.SetClock(by)
				}
			case "shares":
				out = s.shares()
			case "explain":
				out = s.explain(&local.ExplainRefusals{FrameworkId: &mesos.FrameworkID{Value: &d.CmdArgs[0].Key}})
			case "sum":
				question := &local.ExplainRefusals{Summed: true}
				d.MaybeScanArgs(t, "role", &question.Role)
				for _, arg := range d.CmdArgs {
					switch arg.Key {
					case "framework":
						question.FrameworkId = &mesos.FrameworkID{Value: &arg.Vals[0]}
					case "agent":
						question.AgentId = &mesos.AgentID{Value: &arg.Vals[0]}
					}
				}
				out = s.explain(question)
			default:
				err = fmt.Errorf("unknown command %s", d.Cmd)
			}
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			if s != nil {
				if err := s.al.check(); err != nil {
					d.Fatalf(t, "%v", err)
				}
			}
			return out
		})
	})
}

// script contains the allocator of a test, and its outstanding offers.
type script struct {
	rt     *actortest.Runtime
	al     *Allocator
	offers map[string]*local.RoleResources // by framework, agent and role
}

func newScript(config string) (*script, error) {
	msg, err := actortest.ParseMessage("local.AllocatorConfig " + config)
	if err != nil {
		return nil, err
	}
	msg.(*local.AllocatorConfig).MasterPid = master.Text()
	al := New(msg.(*local.AllocatorConfig))
	s := &script{rt: actortest.New(self, al), al: al, offers: map[string]*local.RoleResources{}}
	s.rt.Start()
	return s, nil
}

func (s *script) throughImages() {
	config := s.al.config
	s.rt.ThroughImages(func() actors.Actor { return New(config) })
}

func (s *script) do(input string) (string, error) {
	var effects actortest.Effects
	for line := range strings.Lines(input) {
		msg, err := s.parse(strings.TrimSpace(line))
		if err != nil {
			return "", fmt.Errorf("%s: %w", strings.TrimSpace(line), err)
		}
		effects = append(effects, s.rt.Receive(master, msg)...)
	}
	effects = append(effects, s.rt.Advance(0)...)
	return s.outcome(effects), nil
}

// outcome formats the effects that the master would see, and stores the offers.
func (s *script) outcome(effects actortest.Effects) string {
	var lines []string
	for _, e := range effects {
		if msg, ok := e.Msg.(*local.ResourcesAllocated); ok && e.Kind == actortest.Sent {
			for _, allocation := range msg.GetAllocations() {
				for number, parcel := range offers.Parcels(allocation.GetAllotment()) {
					f, a, role := allocation.GetFrameworkId().GetValue(), s.al.agentsByNumber[number].id, parcel.GetAllocationInfo().GetRole()
					s.offers[f+" "+a+" "+role] = parcel
					lines = append(lines, fmt.Sprintf("%s <- %s under %s: %s", f, a, role,
						resources.New(parcel.GetResources()...).Unallocate()))
				}
			}
			continue
		}
		if e.Kind == actortest.Sent || (e.Kind == actortest.Counted && e.Name != "allocator/mesos/allocation_runs") {
			lines = append(lines, strings.TrimPrefix(e.String(), "-> master@10.0.0.1:5050 "))
		}
	}
	if len(lines) == 0 {
		return ""
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n") + "\n"
}

// parse parses a message:
//
//	framework F1 [roles=a,b] [caps=GPU_RESOURCES,…] [suppressed=a] [inactive=] [used=S1:cpus:1]
//	agent S1 cpus:4;mem:4096 [host=h] [region=r] [attr=rack:a] [old=] [inactive=] [used=F1:role:cpus:1;mem:2]
//	decline F1 S1 [refuse=SECONDS] [role=r]    the last offer of S1 to F1
//	recover F1 S1 cpus:1 [refuse=SECONDS] [role=r]
//	suppress F1 [r], revive F1 [r], weight r 2, quota r guarantees=cpus:1 limits=cpus:2;mem:1
func (s *script) parse(line string) (actors.Message, error) {
	fields := strings.Fields(line)
	var words []string
	options := map[string]string{}
	for _, field := range fields[1:] {
		if name, value, ok := strings.Cut(field, "="); ok {
			options[name] = value
		} else {
			words = append(words, field)
		}
	}
	word := func(i int) string {
		if i < len(words) {
			return words[i]
		}
		return ""
	}
	f, a := &mesos.FrameworkID{Value: proto.String(word(0))}, &mesos.AgentID{Value: proto.String(word(1))}
	switch fields[0] {
	case "framework":
		return parseFramework(f, options)
	case "agent":
		return parseAgent(&mesos.AgentID{Value: proto.String(word(0))}, word(1), options)
	case "decline":
		role := cmpOr(options["role"], "*")
		o := s.offers[word(0)+" "+word(1)+" "+role]
		if o == nil {
			return nil, fmt.Errorf("no such offer was made")
		}
		delete(s.offers, word(0)+" "+word(1)+" "+role)
		allotment := &local.AssignedResources{Agents: []uint32{numberOf(a)}, Parcels: []*local.RoleResources{o}}
		return &local.RecoverOffers{FrameworkId: f, Allotment: allotment, Filters: refuseFor(options)}, nil
	case "recover":
		all, err := resources.Parse(word(2), "*")
		if err != nil {
			return nil, err
		}
		return &local.RecoverResources{
			FrameworkId: f, AgentId: a,
			Resources: all.Allocate(cmpOr(options["role"], "*")).Protos(), Filters: refuseFor(options),
		}, nil
	case "suppress":
		return &local.SuppressOffers{FrameworkId: f, Roles: words[1:]}, nil
	case "revive":
		return &local.ReviveOffers{FrameworkId: f, Roles: words[1:]}, nil
	case "weight":
		weight, err := strconv.ParseFloat(word(1), 64)
		return &local.UpdateWeights{Weights: []*mesos.WeightInfo{{Role: proto.String(word(0)), Weight: proto.Float64(weight)}}}, err
	case "quota":
		config := &quotav1.QuotaConfig{Role: proto.String(word(0))}
		var err1, err2 error
		config.Guarantees, err1 = parseScalars(options["guarantees"])
		config.Limits, err2 = parseScalars(options["limits"])
		return &local.UpdateQuotas{Quotas: []*quotav1.QuotaConfig{config}}, cmpOr(err1, err2)
	default:
		msg, err := actortest.ParseMessage(line)
		if agent, ok := msg.(*local.AddAgent); ok {
			agent.Number = numberOf(agent.GetAgent().GetId())
		}
		return msg, err
	}
}

func cmpOr[T comparable](a, b T) T {
	var zero T
	if a != zero {
		return a
	}
	return b
}

func refuseFor(options map[string]string) *mesos.Filters {
	seconds, err := strconv.ParseFloat(options["refuse"], 64)
	if err != nil {
		return nil
	}
	return &mesos.Filters{RefuseSeconds: &seconds}
}

func parseScalars(text string) (map[string]*mesos.Value_Scalar, error) {
	scalars := map[string]*mesos.Value_Scalar{}
	for pair := range strings.SplitSeq(text, ";") {
		name, amount, ok := strings.Cut(pair, ":")
		if !ok {
			continue
		}
		value, err := strconv.ParseFloat(amount, 64)
		if err != nil {
			return nil, err
		}
		scalars[name] = &mesos.Value_Scalar{Value: &value}
	}
	return scalars, nil
}

func parseFramework(id *mesos.FrameworkID, options map[string]string) (actors.Message, error) {
	_, inactive := options["inactive"]
	msg := &local.AddFramework{Framework: &mesos.FrameworkInfo{Id: id}, Active: !inactive}
	capability := func(name string) {
		c := mesos.FrameworkInfo_Capability_Type(mesos.FrameworkInfo_Capability_Type_value[name])
		msg.Framework.Capabilities = append(msg.Framework.Capabilities, &mesos.FrameworkInfo_Capability{Type: &c})
	}
	if roles := options["roles"]; roles != "" {
		msg.Framework.Roles = strings.Split(roles, ",")
		capability("MULTI_ROLE")
	}
	for name := range strings.SplitSeq(options["caps"], ",") {
		if name != "" {
			capability(name)
		}
	}
	if _, confined := options["confined"]; confined {
		msg.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}, {Key: new(secrets.GroupLabel), Value: new("/" + options["roles"])}}}
	}
	if suppressed := options["suppressed"]; suppressed != "" {
		msg.SuppressedRoles = strings.Split(suppressed, ",")
	}
	if agent, used, ok := strings.Cut(options["used"], ":"); ok {
		all, err := resources.Parse(used, "*")
		if err != nil {
			return nil, err
		}
		role := "*"
		if len(msg.Framework.Roles) > 0 {
			role = msg.Framework.Roles[0]
		}
		msg.Used = []*local.AgentResources{{AgentId: &mesos.AgentID{Value: &agent}, Resources: all.Allocate(role).Protos()}}
	}
	return msg, nil
}

// numberOf returns the agent's number in allotments.
func numberOf(id *mesos.AgentID) uint32 { return crc32.ChecksumIEEE([]byte(id.GetValue())) }

func parseAgent(id *mesos.AgentID, total string, options map[string]string) (actors.Message, error) {
	_, inactive := options["inactive"]
	info := &mesos.AgentInfo{Id: id, Hostname: proto.String(cmpOr(options["host"], id.GetValue()))}
	if region := options["region"]; region != "" {
		info.Domain = &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
			Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: &region},
			Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: proto.String(region + "-a")},
		}}
	}
	var err error
	if info.Attributes, err = resources.ParseAttributes(options["attr"]); err != nil && options["attr"] != "" {
		return nil, err
	}
	all, err := resources.Parse(total, "*")
	if err != nil {
		return nil, err
	}
	msg := &local.AddAgent{Agent: info, Total: all.Protos(), Active: !inactive, Number: numberOf(id)}
	if _, old := options["old"]; !old {
		for _, c := range []mesos.AgentInfo_Capability_Type{
			mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		} {
			msg.Capabilities = append(msg.Capabilities, &mesos.AgentInfo_Capability{Type: &c})
		}
	}
	if used := strings.SplitN(options["used"], ":", 3); len(used) == 3 {
		all, err := resources.Parse(used[2], "*")
		if err != nil {
			return nil, err
		}
		msg.Used = []*local.FrameworkResources{{
			FrameworkId: &mesos.FrameworkID{Value: &used[0]}, Resources: all.Allocate(used[1]).Protos(),
		}}
	}
	return msg, nil
}

// shares formats the tree of roles in its current order, with the frameworks of each role.
func (s *script) shares() string {
	var b strings.Builder
	var walk func(r *role, indent string)
	walk = func(r *role, indent string) {
		for _, c := range s.al.rolesInOrder(r) {
			fmt.Fprintf(&b, "%s%s share=%.4g count=%d allocated=%s\n", indent, c.path, c.share, c.count, s.al.kinds.quantities(c.allocated))
			if !c.own {
				walk(c.role, indent+"  ")
				continue
			}
			for _, f := range s.al.frameworksInOrder(c.role) {
				fmt.Fprintf(&b, "%s  %s share=%.4g count=%d allocated=%s\n", indent, f.path, f.share, f.count, s.al.kinds.quantities(f.allocated))
			}
		}
	}
	walk(s.al.root, "")
	return b.String()
}

func (s *script) explain(question *local.ExplainRefusals) string {
	var b strings.Builder
	for _, answer := range actortest.SentOf[*local.RefusalsExplained](s.rt.Receive(master, question)) {
		for _, r := range answer.GetRefusals() {
			if question.Summed {
				fmt.Fprintf(&b, "%s and %d agents, such as ", r.GetFrameworkId().GetValue(), r.GetAgents())
			}
			fmt.Fprintf(&b, "%s under %s: %s: %s", r.GetAgentId().GetValue(), r.GetRole(), r.GetCause(), r.GetMessage())
			if question.Summed && r.GetUntilNanos() > 0 {
				fmt.Fprintf(&b, " (the last one until %s)", time.Unix(0, r.GetUntilNanos()).UTC().Format(time.TimeOnly))
			}
			b.WriteByte('\n')
		}
		if question.Summed {
			fmt.Fprintf(&b, "%d can be offered\n", answer.GetOfferable())
		}
		if answer.GetRecovering() {
			b.WriteString("nothing is offered yet\n")
		}
	}
	return b.String()
}
