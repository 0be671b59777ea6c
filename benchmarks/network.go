package main

import (
	"cmp"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"
	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/isolation/network/router/routertest"
	"github.com/troupe-project/troupe/messages/routing"
)

const (
	// A rate is the best of several short rounds, which alternate with those of its baseline.
	trafficRounds = 5
	trafficRound  = 400 * time.Millisecond
	tableChanges  = 200
	// Ports of the servers.
	bulkPort, acceptPort = ":5001", ":5002"
)

// measureNetwork measures routers of the measured program, on hosts that are network namespaces.
func measureNetwork(ctx context.Context, e *environment) []report.Measurement {
	if os.Geteuid() != 0 {
		check(errors.New("network namespaces require root"))
	}
	c := routertest.New(e.folder("routers"), e.troupe, check)
	defer c.Close()
	plainClient, plainServer := c.NewNamespace(), c.NewNamespace()
	c.Connect(plainClient, plainServer, "plain", "192.168.100", 1500)
	defer serveTraffic(plainServer)()
	plain := path{plainClient, "192.168.100.2"}

	first := c.AddHost(1500)
	client, server := first.Run("/shop/web"), first.Run("/shop/db")
	defer serveTraffic(server.Namespace)()
	near := path{client.Namespace, c.Service("/shop/db").String()}
	measured := append(compareToVeth("one host", near, plain), routerMemory(ctx, "router process", first).Within(15))
	small := report.Median("one change of a small table, until the kernel has it", "ms", timeChanges(server))

	restart := report.Median("the router process is killed, until names resolve again", "ms", timeRestarts(ctx, first, client)).Within(2000)

	c.Fill(1000, 10_000)
	large := report.Median("one change with 1,000 apps and 10,000 instances", "ms", timeChanges(server)).Over("small table", small.Value)
	large.GoalRatio = 2
	measured = append(append(measured, compareToVeth("one host, 1,000 apps", near, plain)...), large, routerMemory(ctx, "router process with that table", first))

	c.Apply(&routing.Change{AllHosts: true, Hosts: []*routing.Host{c.Table.Hosts.Get(first.ID)}, AllServices: true}) // undoes Fill
	second := c.AddHost(1500)
	defer serveTraffic(second.Run("/shop/far").Namespace)()
	defer plainTunnel(plainClient, "192.168.100.1", plainServer, "192.168.100.2")()
	withTunnel := routerMemory(ctx, "router process with an idle tunnel", second).Within(15)
	far := compare("two hosts: throughput", "MB/s", "plain wireguard-go", throughput, path{client.Namespace, c.Service("/shop/far").String()}, path{plainClient, "192.168.200.2"})
	if !second.Report().UserspaceTunnel {
		far.Note += "; the kernel's WireGuard"
	}
	return append(measured, far, withTunnel, restart, e.measureReadiness(ctx, c))
}

// path is a client and the address of its server.
type path struct {
	client routertest.Namespace
	server string
}

func compareToVeth(name string, measured, plain path) []report.Measurement {
	both := []report.Measurement{
		compare(name+": throughput through an app's address", "MB/s", "plain veth", throughput, measured, plain),
		compare(name+": new connections", "/s", "plain veth", connectionRate, measured, plain),
	}
	both[0].GoalRatio, both[1].GoalRatio = 0.85, 0.85
	return both
}

func compare(name, unit, baseline string, rate func(server string) (float64, error), measured, plain path) report.Measurement {
	var rates [2]report.Sample
	for range trafficRounds {
		for i, p := range []path{measured, plain} {
			check(p.client.Do(func() error {
				value, err := rate(p.server)
				rates[i] = append(rates[i], value)
				return err
			}))
		}
	}
	return report.Best(name, unit, rates[0]).Over(baseline, rates[1].Percentile(100))
}

// serveTraffic discards what it receives on bulkPort, and closes each connection to acceptPort.
func serveTraffic(space routertest.Namespace) (stop func()) {
	var bulk, accepting net.Listener
	check(space.Do(func() (err error) {
		if bulk, err = net.Listen("tcp4", bulkPort); err == nil {
			accepting, err = net.Listen("tcp4", acceptPort)
		}
		return err
	}))
	go func() {
		buffer := make([]byte, 1<<20)
		for connection, err := bulk.Accept(); err == nil; connection, err = bulk.Accept() {
			for err == nil {
				_, err = connection.Read(buffer)
			}
			connection.Close()
		}
	}()
	go func() {
		for connection, err := accepting.Accept(); err == nil; connection, err = accepting.Accept() {
			connection.Close()
		}
	}()
	return func() { bulk.Close(); accepting.Close() }
}

// throughput returns the MB per second that the server receives through one connection.
func throughput(server string) (float64, error) {
	connection, err := net.DialTimeout("tcp4", server+bulkPort, time.Minute)
	if err != nil {
		return 0, err
	}
	defer connection.Close()
	began, sent := time.Now(), 0
	for buffer := make([]byte, 1<<17); time.Since(began) < trafficRound; sent += len(buffer) {
		if _, err := connection.Write(buffer); err != nil {
			return 0, err
		}
	}
	connection.(*net.TCPConn).CloseWrite()
	_, err = io.Copy(io.Discard, connection)
	return float64(sent) / mb / time.Since(began).Seconds(), err
}

// connectionRate returns how many consecutive connections per second the server accepts and closes.
func connectionRate(server string) (float64, error) {
	began, count := time.Now(), 0
	for end := make([]byte, 1); time.Since(began) < trafficRound; count++ {
		connection, err := net.Dial("tcp4", server+acceptPort)
		if err != nil {
			return 0, err
		}
		connection.Read(end)
		connection.(*net.TCPConn).SetLinger(0) // Otherwise the ports run out.
		connection.Close()
	}
	return float64(count) / time.Since(began).Seconds(), nil
}

// timeChanges adds and removes the only target of a service.
func timeChanges(server *routertest.Container) report.Sample {
	var times []time.Duration
	for range tableChanges {
		server.GiveUp()
		times = append(times, timed(func() { server.SetReady(true) }))
	}
	return report.Milliseconds(times)
}

func timeRestarts(ctx context.Context, h *routertest.Host, client *routertest.Container) report.Sample {
	var times []time.Duration
	query := new(dns.Msg).SetQuestion("db.", dns.TypeA)
	for range trafficRounds {
		check(pause(ctx, time.Second)) // The agent delays the restart of a process that has just started.
		killed := h.Process()
		if killed == 0 {
			check(errors.New("the router process doesn't run"))
		}
		times = append(times, timed(func() {
			check(syscall.Kill(killed, syscall.SIGKILL))
			check(client.Do(func() error {
				return poll(ctx, 0, func() error {
					_, _, err := (&dns.Client{Timeout: 10 * time.Millisecond}).Exchange(query, "127.0.0.11:53")
					return err
				})
			}))
		}))
	}
	return report.Milliseconds(times)
}

func routerMemory(ctx context.Context, name string, h *routertest.Host) report.Measurement {
	check(pause(ctx, idle))
	usage := must(memory(h.Process()))
	return report.Measurement{Name: name + ", RSS", Unit: "MB", Value: float64(usage.Rss) / mb, Note: fmt.Sprintf("private %.1f MB", float64(usage.Anonymous)/mb)}
}

// quietTUN keeps wireguard-go from reacting to its interface, which it would do in the namespace of this process.
type quietTUN struct{ tun.Device }

func (quietTUN) Events() <-chan tun.Event { return nil }

// plainTunnel connects two namespaces with wireguard-go. They get the addresses 192.168.200.1 and .2, and a router's MTU.
func plainTunnel(a routertest.Namespace, addressOfA string, b routertest.Namespace, addressOfB string) (stop func()) {
	keys := []*ecdh.PrivateKey{must(ecdh.X25519().GenerateKey(rand.Reader)), must(ecdh.X25519().GenerateKey(rand.Reader))}
	var devices []*device.Device
	for i, space := range []routertest.Namespace{a, b} {
		check(space.Do(func() error {
			created, err := tun.CreateTUN("wg", 1280)
			if err != nil {
				return err
			}
			d := device.NewDevice(quietTUN{created}, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))
			devices = append(devices, d)
			link, err := netlink.LinkByName("wg")
			if err != nil {
				return err
			}
			return cmp.Or(
				d.IpcSet(fmt.Sprintf("private_key=%x\nlisten_port=5052\npublic_key=%x\nendpoint=%s:5052\nallowed_ip=192.168.200.0/24\n",
					keys[i].Bytes(), keys[1-i].PublicKey().Bytes(), []string{addressOfB, addressOfA}[i])),
				d.Up(), netlink.LinkSetUp(link),
				netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4(192, 168, 200, byte(1+i)), Mask: net.CIDRMask(24, 32)}}),
			)
		}))
	}
	return func() {
		for _, d := range devices {
			d.Close()
		}
	}
}
