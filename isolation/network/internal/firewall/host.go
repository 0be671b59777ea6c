package firewall

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
)

// RejectsIncoming reports whether a firewall of the host rejects incoming IPv4 connections by default.
func RejectsIncoming() (bool, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return false, err
	}
	defer conn.CloseLasting()
	return rejectsIncoming(conn)
}

func rejectsIncoming(conn *nftables.Conn) (rejects bool, err error) {
	err = forFirewalls(conn, func(chain *nftables.Chain, rules []*nftables.Rule) {
		if *chain.Hooknum == *nftables.ChainHookInput && (dropsByPolicy(chain) || rejectsAllPorts(conn, rules, 0)) {
			rejects = true
		}
	})
	if rejects {
		return true, nil
	}
	rejects, legacyErr := legacyRejectsIncoming()
	return rejects, errors.Join(err, legacyErr)
}

func dropsByPolicy(chain *nftables.Chain) bool {
	return chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop
}

// legacyRejectsIncoming is like RejectsIncoming for iptables-legacy.
func legacyRejectsIncoming() (bool, error) {
	_, rules, err := legacyRules()
	return slices.ContainsFunc(inLegacyChain("INPUT", rules), legacyRejectsAllPorts), err
}

func inLegacyChain(chain string, rules []string) []string {
	return slices.DeleteFunc(slices.Clone(rules), func(line string) bool {
		return !strings.HasPrefix(line, "-P "+chain+" ") && !strings.HasPrefix(line, "-A "+chain+" ")
	})
}

// legacyRules returns the rules of iptables-legacy, which nftables doesn't list, and the name of the program.
func legacyRules() (program string, rules []string, err error) {
	if tables, _ := os.ReadFile("/proc/thread-self/net/ip_tables_names"); !bytes.Contains(tables, []byte("filter")) {
		return "", nil, nil
	}
	for _, program := range []string{"iptables-legacy", "iptables"} {
		if _, err := exec.LookPath(program); err != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		output, err := exec.CommandContext(ctx, program, "--wait", "--list-rules").Output()
		if cancel(); err != nil {
			return "", nil, fmt.Errorf("run %s: %w", program, err)
		}
		return program, strings.Split(string(output), "\n"), nil
	}
	return "", nil, nil // Nothing can have added rules.
}

// subscribers contains the channels of Subscribe.
var subscribers = map[chan<- struct{}]bool{}

// Subscribe sends a value without blocking after changes of nftables and of the host's interfaces, until cancel is called.
func Subscribe(changed chan<- struct{}) (cancel func(), err error) {
	mutex.Lock()
	defer mutex.Unlock()
	subscribers[changed] = true
	return func() {
		mutex.Lock()
		defer mutex.Unlock()
		delete(subscribers, changed)
	}, watch()
}

func notifySubscribers() {
	for changed := range subscribers {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}
