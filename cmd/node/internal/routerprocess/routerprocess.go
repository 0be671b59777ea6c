// Package routerprocess makes a program run as the router process if an agent has started it as one. Like the shim, the
// process takes over during initialization, so that programs which embed an agent need no code for it.
package routerprocess

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/router"
	routerhost "github.com/troupe-project/troupe/isolation/network/router"
	"github.com/troupe-project/troupe/messages/local"
)

func init() {
	routerhost.RunProcess(func(config *local.RouterConfig) actors.Actor { return router.New(config) })
}
