package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/calls"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// ErrInvalidSource means that a text is neither the address of a master nor a source of such addresses.
var ErrInvalidSource = errors.New("invalid master")

// Source provides the leading master to agents, frameworks and tools.
type Source interface {
	// Watch delivers the current leader and all changes. Intermediate changes are skipped if the receiver is slow. The
	// channel is closed when ctx ends.
	Watch(ctx context.Context, log zerolog.Logger) <-chan Status
	// String returns the source without credentials.
	String() string
}

// SourceOptions contains settings for some types of sources.
type SourceOptions struct {
	// SessionTimeout of ZooKeeper; 0: the default.
	SessionTimeout time.Duration
	// ManyClients is set for agents, of which there may be thousands; see zookeeper.Ensemble.
	ManyClients bool
	// Client is used for HTTP requests to masters; nil: a default one. With TLS, requests use https.
	Client *http.Client
	TLS    bool
	// MastersFile is the path of a file that stores changes of the list of masters; empty: they are lost when the
	// process exits. Several processes can share it, and those without permission to write it only read it.
	MastersFile string
	// Follow treats a single address like a list, so that masters that are added later are found.
	Follow bool
}

// ParseSource parses the value of the flag --master: zk://[user:password@]host:port,…/path; host:port of a single
// master; host:port,host:port,… of several masters, which are queried in turn; or file:///path of a file that contains
// one of these.
func ParseSource(value string, options SourceOptions) (Source, error) {
	if path, found := strings.CutPrefix(value, "file://"); found {
		content, err := text.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("%w %q: %w", ErrInvalidSource, value, err)
		}
		// A file can contain one master per line.
		value = strings.Join(strings.FieldsFunc(text.Trim(content), func(r rune) bool { return r == ',' || unicode.IsSpace(r) }), ",")
		if strings.HasPrefix(value, "file://") {
			return nil, fmt.Errorf("%w: nested file reference in %s", ErrInvalidSource, path)
		}
	}
	if strings.HasPrefix(value, zookeeper.Scheme) {
		ensemble, err := zookeeper.Parse(value)
		if err != nil {
			return nil, err
		}
		ensemble.ManyClients = options.ManyClients
		return inZooKeeper{ensemble, options.SessionTimeout}, nil
	}
	var addresses []string
	for address := range strings.SplitSeq(value, ",") {
		address = strings.TrimPrefix(strings.TrimSpace(address), "master@")
		host, port, err := net.SplitHostPort(address)
		number, wrong := strconv.ParseUint(port, 10, 16)
		if err != nil || host == "" || wrong != nil || number == 0 {
			return nil, fmt.Errorf("%w %q: expected zk://host:port,…/path, host:port, a comma-separated list, or file:///path",
				ErrInvalidSource, value[strings.LastIndexByte(value, '@')+1:]) // removes a password
		}
		addresses = append(addresses, address)
	}
	options.Follow = options.Follow && len(addresses) == 1
	if len(addresses) == 1 && !options.Follow {
		return fixed(addresses[0]), nil
	}
	options.Client = cmp.Or(options.Client, &http.Client{})
	return list{addresses: addresses, options: options}, nil
}

// inZooKeeper watches a group without participating.
type inZooKeeper struct {
	ensemble zookeeper.Ensemble
	timeout  time.Duration
}

func (z inZooKeeper) String() string { return z.ensemble.String() }

func (z inZooKeeper) Watch(ctx context.Context, log zerolog.Logger) <-chan Status {
	group := Join(ctx, Options{Ensemble: z.ensemble, SessionTimeout: z.timeout, Log: log})
	go func() {
		if err := group.Err(); err != nil {
			log.Error().Err(err).Msg("failed to watch the masters")
		}
	}()
	return group.Statuses()
}

// fixed is a single configured master.
type fixed string

func (f fixed) String() string { return string(f) }

func (f fixed) Watch(ctx context.Context, _ zerolog.Logger) <-chan Status {
	standings := make(chan Status, 1)
	standings <- at(string(f))
	context.AfterFunc(ctx, func() { close(standings) })
	return standings
}

// at returns a status for a leader of which only the address is known.
func at(address string) Status {
	host, text, _ := net.SplitHostPort(address)
	port, _ := strconv.ParseUint(text, 10, 16)
	return Status{Masters: 1, Leader: &mesos.MasterInfo{
		Pid: new("master@" + address), Hostname: &host, Port: new(uint32(port)),
	}}
}

// list is a list of masters, each of which can report the leader.
type list struct {
	addresses []string
	options   SourceOptions
	// broken receives a value when a connection broke, which may have been to the leader.
	broken <-chan struct{}
	// validity is the argument of ConfirmedBy; it can be nil.
	validity func(masters []string) time.Duration
}

// Alert makes a source query more often after a broken connection. Sources that are notified of changes don't need
// this.
func Alert(source Source, broken <-chan struct{}) Source {
	if l, ok := source.(list); ok {
		l.broken = broken
		return l
	}
	return source
}

// ConfirmedBy implements the interface confirmable of package detector.
func (l list) ConfirmedBy(validity func(masters []string) time.Duration) Source {
	l.validity = validity
	return l
}

const (
	// askAgain is the interval between two queries, and askFor the timeout of a query.
	askAgain = time.Second
	askFor   = time.Second
	// After a broken connection, queries are more frequent for some time, because a new leader is elected within a
	// fraction of a second. Thousands of clients may query at the same time.
	askSoon  = 100 * time.Millisecond
	alertFor = 3 * time.Second
	// askRarely is the minimum interval while the leader is confirmed. It may not know that a restored cluster has replaced its own.
	askRarely = 5 * time.Minute
	// keepConnections is how long the connections of the last query stay open while the leader is confirmed.
	keepConnections = 10 * time.Second
)

func (l list) String() string { return strings.Join(l.addresses, ",") }

func (l list) Watch(ctx context.Context, log zerolog.Logger) <-chan Status {
	return Begin(func(publish func(Status)) error {
		publish = OnChange(publish)
		known := l.roster(log)
		var former string
		var last Status
		var alerted time.Time
		for ctx.Err() == nil {
			now := l.ask(ctx, known, log)
			// On an overloaded host, queries time out although the leader's frames arrive. Registering again would add to the load.
			isConfirmed := l.validity != nil && l.validity(known.members) > 0 && time.Since(alerted) >= alertFor && !known.warned
			if now.Leader == nil && isConfirmed {
				now = last
			}
			last = now
			publish(now)
			if leader := now.Leader.GetPid(); leader != "" && leader != former {
				former, alerted = leader, time.Time{}
			}
			pause, isSettled := askAgain, now.Leader != nil
			if elapsed := time.Since(alerted); elapsed < alertFor {
				pause, isSettled = askSoon+rand.N(askSoon+elapsed/4), false
			}
			if l.wait(ctx, pause, isSettled, known.members) {
				alerted = time.Now()
				time.Sleep(rand.N(askSoon)) // spreads the queries of many clients
			}
		}
		return nil
	}).Statuses()
}

// wait returns when the next query is due, and reports whether a connection has broken. With isSettled, it extends the pause
// while the leader is confirmed.
func (l list) wait(ctx context.Context, pause time.Duration, isSettled bool, masters []string) (broken bool) {
	unused, due := time.After(keepConnections), time.After(askRarely+rand.N(askRarely))
	for check := time.NewTimer(pause); ; {
		select {
		case <-check.C:
			var validity time.Duration
			if isSettled && l.validity != nil {
				validity = l.validity(masters)
			}
			if validity <= 0 {
				return false
			}
			check.Reset(min(pause, validity))
		case <-unused:
			l.options.Client.CloseIdleConnections()
		case <-l.broken:
			return true
		case <-due:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// ask queries the masters until one reports the leader.
func (l list) ask(ctx context.Context, known *roster, log zerolog.Logger) Status {
	var former error
	for _, address := range known.all() {
		leader, members, err := l.askMaster(ctx, address, log)
		if err == nil {
			known.learn(members, log)
			if l.options.Follow && members == "" { // A master without a quorum can have another name in its certificate.
				leader = address
			}
			known.warned = false
			return at(leader)
		}
		if errors.Is(err, errFormerCluster) {
			former = err
		}
		log.Debug().Err(err).Str("master", address).Msg("master does not know the leading master")
	}
	if former != nil && !known.warned {
		known.warned = true
		log.Warn().Err(former).Msg("waiting for a leading master")
	}
	return Status{}
}

// query requests the redirect of /master/redirect, which every version of Mesos supports.
func (l list) query(ctx context.Context, address string) (*http.Response, error) {
	scheme := "http"
	if l.options.TLS {
		scheme = "https"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+"/master/redirect", nil)
	if err != nil {
		return nil, err
	}
	client := *l.options.Client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return client.Do(request)
}

// askMaster returns the leader and the members that one master reports.
func (l list) askMaster(ctx context.Context, address string, log zerolog.Logger) (leader, members string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	response, err := l.query(ctx, address)
	if err != nil {
		return "", "", err
	}
	defer response.Body.Close()
	if err := CheckCluster(l, response, log); err != nil {
		return "", "", err
	}
	location, err := url.Parse(response.Header.Get("Location"))
	if err != nil || location.Port() == "" {
		why, _ := io.ReadAll(io.LimitReader(response.Body, 500)) // An unreadable response is omitted.
		return "", "", fmt.Errorf("returned %s without a leader: %s", response.Status, text.Trim(string(why)))
	}
	return location.Host, response.Header.Get(calls.MastersHeader), nil
}
