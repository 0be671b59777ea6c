//go:build !linux

package transport

import (
	"context"
	"net"
)

// LimitSilence does nothing, because only Linux has the option. The write deadlines still apply.
func LimitSilence(net.Conn) {}

// AllowPauses does nothing, because other kernels don't limit pauses.
func AllowPauses(context.Context) (finish func()) { return func() {} }
