package dockerrun

import (
	"cmp"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Check is the HEALTHCHECK of an image.
type Check struct {
	// Program is the command with its arguments.
	Program                        []string
	Interval, Timeout, StartPeriod time.Duration
	// Retries is the number of consecutive failures after which the container is unhealthy.
	Retries int
}

// CheckOf returns the check of an image with Docker's defaults, or nil if there is none. shell is the image's SHELL.
func CheckOf(config *v1.HealthConfig, shell []string) *Check {
	if config == nil || len(config.Test) < 2 || config.Test[0] != "CMD" && config.Test[0] != "CMD-SHELL" {
		return nil
	}
	const usualTime, usualRetries = 30 * time.Second, 3
	check := &Check{
		Program: config.Test[1:], Interval: cmp.Or(max(config.Interval, 0), usualTime), Timeout: cmp.Or(max(config.Timeout, 0), usualTime),
		StartPeriod: max(config.StartPeriod, 0), Retries: cmp.Or(max(config.Retries, 0), usualRetries),
	}
	if len(shell) == 0 {
		shell = []string{"/bin/sh", "-c"}
	}
	if config.Test[0] == "CMD-SHELL" {
		check.Program = slices.Concat(shell, check.Program)
	}
	return check
}
