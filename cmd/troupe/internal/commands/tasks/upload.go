package tasks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
)

// upload copies a local file to HDFS, from where agents download it to the sandboxes of tasks (--package).
type upload struct {
	// program is the Hadoop client (--hadoop), and server the HDFS name node, host:port or a URI (--hdfs).
	program, server *string
	file            *string
	overwrite       *bool
}

// uri returns the destination of the file. As in Mesos, it is in the directory /USER.
func (u upload) uri() (string, error) {
	self, err := user.Current()
	if err != nil {
		return "", fmt.Errorf("look up the current user: %w", err)
	}
	server := strings.TrimRight(strings.TrimPrefix(*u.server, "hdfs://"), "/")
	return "hdfs://" + server + "/" + self.Username + "/" + filepath.Base(*u.file), nil
}

// run copies the file. It replaces an existing file only with --overwrite.
func (u upload) run(ctx context.Context) error {
	if *u.file == "" {
		return nil
	}
	// With --overwrite, the stored file is removed before the upload, which must not fail because of a wrong path.
	if info, err := os.Stat(*u.file); err != nil {
		return fmt.Errorf("flag --package: %w", err)
	} else if !info.Mode().IsRegular() {
		return fmt.Errorf("flag --package: %s is not a regular file", *u.file)
	}
	uri, err := u.uri()
	if err != nil {
		return err
	}
	err = u.hadoop(ctx, "-test", "-e", uri)
	if status := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &status) || status.ExitCode() != 1) {
		return err
	}
	if exists := err == nil; exists && !*u.overwrite {
		return fmt.Errorf("%s already exists; use --overwrite to replace it", uri)
	} else if exists {
		if err := u.hadoop(ctx, "-rm", uri); err != nil {
			return err
		}
	}
	return u.hadoop(ctx, "-copyFromLocal", *u.file, uri)
}

// hadoop runs `hadoop fs`.
func (u upload) hadoop(ctx context.Context, arguments ...string) error {
	command := exec.CommandContext(ctx, *u.program, append([]string{"fs"}, arguments...)...)
	output, err := command.CombinedOutput()
	if err != nil {
		return fmt.Errorf("upload %s with %s fs %s: %w: %s", *u.file, *u.program, arguments[0], err, strings.TrimSpace(string(output)))
	}
	return nil
}
