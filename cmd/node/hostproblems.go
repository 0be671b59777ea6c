package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// temporaryRoom is the free space, in bytes, below which a directory for temporary files counts as full.
const temporaryRoom = 1 << 20

// fullTemporary reports a full directory for temporary files, which many programs need to start.
func fullTemporary(directory string) finder {
	return func(context.Context) []*trouble.Trouble {
		err := host.CheckSpace(directory, temporaryRoom)
		if err == nil {
			return nil
		}
		return []*trouble.Trouble{{
			Kind: "tmp_full", Next: text.ShellLine(trouble.DiskCommand(err, directory)...), OnHost: true,
			Text: "programs that need temporary files fail: " + err.Error(),
		}}
	}
}

// proxyVariables contain the proxy for downloads.
var proxyVariables = []string{"https_proxy", "HTTPS_PROXY", "http_proxy", "HTTP_PROXY"}

// deadProxy reports a proxy for downloads that accepts no connections.
func deadProxy(ctx context.Context) []*trouble.Trouble {
	for _, name := range proxyVariables {
		value := os.Getenv(name)
		if value == "" {
			continue
		}
		if !strings.Contains(value, "://") {
			value = "http://" + value
		}
		proxy, err := url.Parse(value)
		if err != nil || proxy.Hostname() == "" {
			continue // Downloads fail with this error.
		}
		port := cmp.Or(proxy.Port(), map[string]string{"https": "443", "socks5": "1080"}[proxy.Scheme], "80")
		connection, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), port))
		if err == nil {
			connection.Close()
			continue
		}
		return []*trouble.Trouble{{
			Kind: "proxy_dead", Next: "systemctl show --property=Environment,EnvironmentFiles " + units.Of("agent"), OnHost: true,
			Text: fmt.Sprintf("downloads fail, because the proxy in its variable %s doesn't respond: %v", name, err),
		}}
	}
	return nil
}

const (
	// manyStarts is the number of starts within startsCounted that is reported.
	manyStarts    = 5
	startsCounted = 10 * time.Minute
)

// frequentStarts records the start of an agent. find reports an agent that starts repeatedly, because it crashes or its host resets.
// forget removes this start from the record.
func frequentStarts(workDir string, now time.Time) (find finder, forget func()) {
	file := filepath.Join(workDir, "starts") // seconds since 1970, one per line
	content, _ := text.ReadFile(file)        // Without the file, this is the first start.
	var starts []string
	for _, start := range append(strings.Fields(content), strconv.FormatInt(now.Unix(), 10)) {
		if at, err := strconv.ParseInt(start, 10, 64); err == nil && now.Sub(time.Unix(at, 0)) < startsCounted {
			starts = append(starts, start)
		}
	}
	starts = starts[max(0, len(starts)-manyStarts):]
	write := func(starts []string) {
		_ = os.WriteFile(file, []byte(strings.Join(starts, "\n")+"\n"), 0o644) // Other finders report the disk.
	}
	write(starts)
	return func(context.Context) []*trouble.Trouble {
		if len(starts) < manyStarts || time.Since(now) > startsCounted {
			return nil
		}
		first, _ := strconv.ParseInt(starts[0], 10, 64)
		return []*trouble.Trouble{{
			Kind: "agent_restarts", Since: float64(first), Next: "journalctl --unit=" + units.Of("agent") + " --lines=50", OnHost: true,
			Text: fmt.Sprintf("it has started %d times within %v; it crashes, or its host reboots", len(starts), time.Duration(now.Unix()-first)*time.Second),
		}}
	}, func() { write(starts[:len(starts)-1]) }
}
