package tasks

import (
	"context"
	"errors"
)

func isDetached() bool { return false }

func detach(context.Context) error { return errors.New("flag --detach needs Linux or macOS") }

func leaveTerminal() {}
