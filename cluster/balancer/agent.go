package balancer

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/lbsocket"
	"github.com/troupe-project/troupe/cluster/internal/requestlog"
)

// The agent on the balancer's host passes on its metrics and its failed and slow requests. It finds both in the work directory.

const (
	// slowWait is the time until the beginning of a response from which a request is kept.
	slowWait = time.Second
	// maxKeptText limits each text that a client chooses, so that a few requests can't replace all others.
	maxKeptText = 512
)

// serveAgent serves the statistics at the socket, and writes the kept requests, until ctx ends. Failures don't stop the balancer.
func (s *Server) serveAgent(ctx context.Context, background *sync.WaitGroup, stats http.Handler) {
	s.proxy.kept = requestlog.New(s.Feed.Dir, s.Log)
	background.Go(func() { s.proxy.kept.Run(ctx) })
	socket, err := lbsocket.Listen(s.Feed.Dir)
	if err != nil {
		s.Log.Error().Err(err).Msg("failed to open the socket for the agent; it can't pass on the metrics")
		return
	}
	server := &http.Server{Handler: stats, ReadHeaderTimeout: headerTimeout, WriteTimeout: stallTimeout}
	context.AfterFunc(ctx, func() { server.Close() })
	background.Go(func() { server.Serve(socket) })
}

// record writes the access log, and keeps a request for an app if it has failed or was slow.
func (p *Proxy) record(r *http.Request, o *outcome) {
	if o.status == 0 {
		o.waited = time.Since(o.began)
	}
	if p.accessLog != nil {
		o.logRequest(&p.accessLog.lines, r, 2*maxHeader)
	}
	if isNotable := o.status >= http.StatusInternalServerError || o.waited > slowWait; isNotable && o.app != "" && p.kept != nil {
		var line bytes.Buffer
		o.logRequest(new(zerolog.New(&line)), r, maxKeptText)
		p.kept.Add(o.app, line.Bytes())
	}
}
