package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
	"github.com/troupe-project/troupe/messages/version"
)

// monitor finds problems of a node that its actors can't detect, such as an unavailable server or an expiring
// certificate. The leading master shows them at GET /trouble.
type monitor struct {
	finders []*running
	found   atomic.Pointer[[]*trouble.Trouble]
}

// running is a finder that may still be busy with its last check, for example on a hanging disk.
type running struct {
	find   finder
	result chan []*trouble.Trouble // nil: it isn't busy
	last   []*trouble.Trouble
}

func (r *running) begin(ctx context.Context) {
	if r.result == nil {
		r.result = make(chan []*trouble.Trouble, 1)
		go func(result chan<- []*trouble.Trouble) { result <- r.find(ctx) }(r.result)
	}
}

// end returns the previous result if the finder is still busy at the deadline.
func (r *running) end(deadline <-chan struct{}) []*trouble.Trouble {
	select {
	case r.last = <-r.result:
		r.result = nil
		return r.last
	case <-deadline:
	}
	select { // Other finders may have used all of the time.
	case r.last = <-r.result:
		r.result = nil
	default:
	}
	return r.last
}

// finder returns the problems that it currently detects.
type finder func(context.Context) []*trouble.Trouble

const (
	// monitorInterval is the time between two checks. Other periodic work of a node passes it to sleep.UntilNext, so that all of it
	// runs at the same moment. Waking an idle process costs more than most checks.
	monitorInterval = 4 * time.Second
	// monitorTimeout is the time limit of a finder, so that an unavailable host doesn't delay the report of other
	// problems.
	monitorTimeout = 4 * time.Second
	// monitorGrace is the time that finders have to return after monitorTimeout.
	monitorGrace = time.Second
)

// monitor starts regular checks, which run until the node stops. changed is called when the result changes, and can be
// nil.
func (n *Node) monitor(changed func([]*trouble.Trouble), finders ...finder) *monitor {
	l := &monitor{}
	for _, find := range finders {
		l.finders = append(l.finders, &running{find: find})
	}
	l.found.Store(&[]*trouble.Trouble{})
	n.background(func(ctx context.Context) {
		for again := true; again; again = sleep.UntilNext(ctx, monitorInterval) {
			if l.check(ctx) && changed != nil {
				changed(*l.found.Load())
			}
		}
	})
	return l
}

// all returns the problems that the last check found.
func (l *monitor) all() []*trouble.Trouble { return *l.found.Load() }

// check runs all finders, and reports whether the result has changed. Known problems keep their start time.
func (l *monitor) check(ctx context.Context) bool {
	before := *l.found.Load()
	inTime, cancel := context.WithTimeout(ctx, monitorTimeout)
	defer cancel()
	deadline, stop := context.WithTimeout(ctx, monitorTimeout+monitorGrace)
	defer stop()
	for _, one := range l.finders {
		one.begin(inTime)
	}
	var now []*trouble.Trouble
	for _, one := range l.finders {
		for _, found := range one.end(deadline.Done()) { // A finder can return the same values again.
			now = append(now, proto.CloneOf(found))
		}
	}
	if ctx.Err() != nil {
		return false // Checks that were canceled prove no problem.
	}
	keepStart(before, kinds.Complete(now))
	l.found.Store(&now)
	return !trouble.Same(before, now)
}

// keepStart sets the start time of problems that have none. A problem is known if its text is the same, or otherwise if
// one of its kind has disappeared, because the text can contain current values.
func keepStart(before, now []*trouble.Trouble) {
	before = slices.Clone(before)
	for _, sameText := range []bool{true, false} {
		for _, one := range now {
			at := slices.IndexFunc(before, func(b *trouble.Trouble) bool { return b.Kind == one.Kind && (b.Text == one.Text || !sameText) })
			if at >= 0 && (sameText || one.Since == 0) {
				one.Since = cmp.Or(one.Since, before[at].Since)
				before = slices.Delete(before, at, at+1)
			}
		}
	}
	for _, one := range now {
		one.Since = cmp.Or(one.Since, float64(time.Now().UnixMicro())/1e6)
	}
}

// finders returns the finders of a master.
func (f *front) finders() []finder {
	finders := []finder{endingCertificates(f.options.TLS), f.options.unclearAddress, nearFileLimit, f.node.nearConnectionLimit, f.frequentLeaderChanges, f.rejected.find, f.missingServices, fullTemporary(os.TempDir())}
	finders = append(finders, f.missingDataKey, f.unprotected, f.unreachableAPIs, f.node.restartedActors(kindMaster), f.node.unreachableAddress(f.options.Place))
	finders = append(finders, f.node.tooOld.find, exposure(f.options.Place, f.options.MissingAuthentication))
	if _, inZooKeeper := f.agreement.(*Election); !inZooKeeper && f.options.WorkDir != "" {
		finders = append(finders, fullRegistry(f.options.WorkDir), fillingDisks(nil, f.options.WorkDir))
	}
	if f.agreement != nil {
		finders = append(finders, f.agreement.finders(f)...)
	}
	return finders
}

// restartReported is how long the restart of an actor remains a problem.
const restartReported = time.Hour

// restartedActors omits the values of the panics, because they can contain anything, and alerts leave the cluster.
func (n *Node) restartedActors(daemon string) finder {
	return func(context.Context) (found []*trouble.Trouble) {
		for _, restart := range n.runtime.LastRestarts() {
			if time.Since(restart.Time) < restartReported {
				found = append(found, &trouble.Trouble{
					Kind: "actor_restarted", Next: "journalctl --unit=" + units.Of(daemon) + " --grep=panic", OnHost: true,
					Text: fmt.Sprintf("the %s has restarted its actor %s after a panic; its log contains the reason", daemon, restart.Name),
				})
			}
		}
		return found
	}
}

func (f *front) unreachableAPIs(ctx context.Context) []*trouble.Trouble {
	if handler := f.current.Load(); handler != nil {
		return handler.UnreachableAPIs(ctx)
	}
	return nil
}

const (
	clockInterval  = 10 * time.Minute // long, because a master has many agents
	clockTolerance = 10 * time.Second
)

// compareWithLeader compares this host's clock and version with those of the leading master, if there is one. With a wrong clock,
// certificates are rejected, and times in logs are misleading. Agents report an outdated leader, because the leader doesn't know later
// versions.
func compareWithLeader(client *http.Client, page func() (string, error)) finder {
	var last time.Time     // time of the last comparison
	var compared string    // the master of the last comparison
	var outdated time.Time // since when the leader has been outdated
	var found []*trouble.Trouble
	return func(ctx context.Context) []*trouble.Trouble {
		master, err := page()
		now := time.Now()
		if err != nil || master == compared && found == nil && now.Sub(last) < clockInterval && !wasSet(last, now) {
			return found
		}
		off, reported, err := askClockAndVersion(ctx, client, master)
		if err != nil {
			return found // The next check retries.
		}
		compared, last, found = master, now, nil
		if off.Abs() > clockTolerance {
			found = []*trouble.Trouble{{Kind: "clock_off", Next: "timedatectl", OnHost: true, Text: "its clock is " + difference(off) + " the master's"}}
		}
		if reported == "" || version.Level(reported) >= version.Level(version.Reported()) { // Masters of Mesos report none.
			outdated = time.Time{}
			return found
		}
		outdated = cmp.Or(outdated, now)
		found = append(found, outdatedLeader(master, reported, now.Sub(outdated)))
		return found
	}
}

// wasSet reports whether this host's clock was set between two times, according to the monotonic clock.
func wasSet(before, now time.Time) bool {
	return (now.Round(0).Sub(before.Round(0)) - now.Sub(before)).Abs() > clockTolerance
}

// askClockAndVersion returns how far this host's clock is ahead of that of a node, and the version that the node reports.
func askClockAndVersion(ctx context.Context, client *http.Client, page string) (off time.Duration, reported string, err error) {
	node := rest.Client{HTTP: client, URL: page, Header: http.Header{version.Header: {version.Reported()}}}
	header, err := node.Call(ctx, http.MethodGet, "/health", nil, nil)
	if header == nil { // A refusal also has the time.
		return 0, "", err
	}
	there, err := http.ParseTime(header.Get("Date"))
	return time.Now().Round(0).Sub(there).Round(time.Second), header.Get(version.Header), err
}

func difference(off time.Duration) string {
	if off < 0 {
		return off.Abs().String() + " behind"
	}
	return off.String() + " ahead of"
}

// wrongClock compares the leader's clock with those of the other masters. If most of them differ, the leader's is wrong.
func (q *ownQuorum) wrongClock(to api.ToAgents) finder {
	return func(ctx context.Context) []*trouble.Trouble {
		now := q.Now()
		if !now.GetLeading() {
			return nil
		}
		var different []time.Duration
		for _, member := range now.Members {
			if member == q.options.Self || slices.Contains(now.Missing, member) {
				continue
			}
			off, _, err := askClockAndVersion(ctx, to.Client, to.Scheme+"://"+member+"/")
			if err == nil && off.Abs() > clockTolerance {
				different = append(different, off)
			}
		}
		if len(different) <= len(now.Members)/2 {
			return nil
		}
		return []*trouble.Trouble{{
			Kind: "leader_clock", Next: "timedatectl", OnHost: true,
			Text: "its clock is " + difference(different[0]) + " those of the other masters",
		}}
	}
}

// raiseFileLimit applies to files and connections, because both use file descriptors.
func raiseFileLimit() string {
	return "systemctl show --property=LimitNOFILE " + units.Of("master") + " " + units.Of("agent")
}

// nearFileLimit warns shortly before the process reaches its limit of open files and connections.
func nearFileLimit(context.Context) []*trouble.Trouble {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return nil
	}
	open, err := openFiles()
	if !errors.Is(err, syscall.EMFILE) && uint64(open) < limit.Cur/10*9 {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "many_files", Next: raiseFileLimit(), OnHost: true,
		Text: fmt.Sprintf("it has almost reached its limit of %d open files and connections", limit.Cur),
	}}
}

// nearConnectionLimit warns before connections are rejected. Their limit may be lower than that of files.
func (n *Node) nearConnectionLimit(context.Context) []*trouble.Trouble {
	left, limit := n.transport.Room()
	if left > limit/20 {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "many_connections", Next: raiseFileLimit(), OnHost: true,
		Text: fmt.Sprintf("it accepts only %d more connections of at most %d, and then refuses agents, frameworks and tools", max(0, left), limit),
	}}
}

func openFiles() (int, error) {
	self, err := procfs.Self()
	if err != nil {
		return 0, err
	}
	return self.FileDescriptorsLen()
}

// registryRoom is the free space, in bytes, that a registry may need for its next change.
const registryRoom = 16 << 20

// hangingDisk reports a disk on which writes to a directory hang. At most one write is in progress, so that they don't
// accumulate.
func hangingDisk(directory string) finder {
	return whileWriting(directory, func() []*trouble.Trouble { return nil })
}

// fullRegistry also reports a disk that is almost too full for changes of the registry. If a change fails, the master
// steps down.
func fullRegistry(workDir string) finder {
	return whileWriting(workDir, func() []*trouble.Trouble {
		err := host.CheckSpace(workDir, registryRoom)
		if err == nil {
			return nil
		}
		return []*trouble.Trouble{{
			Kind: "registry_full", Next: text.ShellLine(trouble.DiskCommand(err, workDir)...), OnHost: true,
			Text: "its disk is almost full, and it steps down when it can't store a change: " + err.Error(),
		}}
	})
}

// whileWriting runs check and syncs the directory, and reports a disk that doesn't respond before the context ends.
func whileWriting(directory string, check func() []*trouble.Trouble) finder {
	writing := &running{find: func(context.Context) []*trouble.Trouble {
		os.Chtimes(directory, time.Time{}, time.Now()) // without a change, there may be nothing to write
		if opened, err := os.Open(directory); err == nil {
			opened.Sync()
			opened.Close()
		}
		return check()
	}}
	return func(ctx context.Context) []*trouble.Trouble {
		writing.begin(ctx)
		select {
		case found := <-writing.result:
			writing.result = nil
			return found
		case <-ctx.Done():
			return []*trouble.Trouble{{
				Kind: trouble.KindDiskHangs, Severity: trouble.Severity_CRITICAL, Next: text.ShellLine("findmnt", "--target", directory), OnHost: true,
				Text: "the disk of " + directory + " hangs: writes don't return",
			}}
		}
	}
}

// certificateNotice is the remaining lifetime below which a certificate is reported.
const certificateNotice = 14 * 24 * time.Hour

// endingCertificates reports that the node's own certificate or that of its authority expires. It reads the files each
// time, because they may be replaced.
func endingCertificates(files *transport.TLS) finder {
	return func(context.Context) []*trouble.Trouble {
		if files == nil || files.Cert == "" {
			return nil
		}
		path, end, err := endOfCertificate(files)
		found := &trouble.Trouble{Kind: "certificate", Severity: trouble.Severity_WARNING, Next: "openssl x509 -noout -subject -enddate -in " + text.ShellLine(path), OnHost: true}
		left := time.Until(end)
		switch {
		case err != nil:
			found.Text = "its certificate can't be read: " + err.Error()
		case left > certificateNotice:
			return nil
		case left > 0:
			found.Text = fmt.Sprintf("its certificate %s expires at %s", path, end.UTC().Format(time.RFC3339))
		default:
			found.Severity = trouble.Severity_CRITICAL
			found.Text = fmt.Sprintf("its certificate %s expired at %s, and new connections fail", path, end.UTC().Format(time.RFC3339))
		}
		found.Reason = found.Text // The certificate of an authority has the same text on all hosts, so their problems share a cause.
		return []*trouble.Trouble{found}
	}
}

// endOfCertificate returns the expiration time of the node's certificate, or of its authority if that expires first, and
// the file with this certificate.
func endOfCertificate(files *transport.TLS) (path string, end time.Time, err error) {
	own, err := readCertificates(files.Cert)
	if err != nil {
		return files.Cert, time.Time{}, err
	}
	authorities, _ := readCertificates(files.CA) // It can also be a directory, or missing.
	var last time.Time
	for _, authority := range authorities {
		if own[0].CheckSignatureFrom(authority) == nil && authority.NotAfter.After(last) {
			last = authority.NotAfter
		}
	}
	if !last.IsZero() && last.Before(own[0].NotAfter) {
		return files.CA, last, nil
	}
	return files.Cert, own[0].NotAfter, nil
}

// readCertificates returns the certificates in a file. The first one in a node's file is its own.
func readCertificates(path string) (all []*x509.Certificate, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificate, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			all = append(all, certificate)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no certificate in %s", path)
	}
	return all, nil
}

// unclearAddress reports a node that other hosts can't reach, because its host has several addresses.
func (p Place) unclearAddress(context.Context) []*trouble.Trouble {
	if len(p.Candidates) == 0 {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "address_unclear", Next: "ip -brief address", OnHost: true,
		Text: "other hosts can't reach it at " + p.IP + "; --advertise_ip selects one of its addresses: " + strings.Join(p.Candidates, ", "),
	}}
}
