// Command examples runs the example frameworks on a cluster:
//
//	go run ./cmd/examples wordcount --master=127.0.0.1:5050 FOLDER
//	go run ./cmd/examples batch     --master=127.0.0.1:5050 'echo one' 'sleep 2' 'echo three'
//	go run ./cmd/examples keepalive --master=127.0.0.1:5050 --instances=3 'sleep 60'
//	go run ./cmd/examples queue     --master=127.0.0.1:5050 --state_dir=/tmp/queue
//
// With --http, they use the v1 scheduler API, which works with any Mesos master. By default, they use Troupe's transport between nodes.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/examples/batch"
	"github.com/troupe-project/troupe/actors/framework/examples/keepalive"
	"github.com/troupe-project/troupe/actors/framework/examples/wordcount"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// options are common to all examples.
type options struct {
	master, stateDir, resources, trace string
	http                               bool
	// serve is driver.Options.Serve.
	serve func(actors.Messenger, actors.PID) (stop func(), err error)
}

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	if program().ExecuteContext(ctx) != nil {
		os.Exit(1)
	}
}

func program() *cobra.Command {
	o := &options{}
	root := &cobra.Command{Use: "examples", Short: "Run an example framework", SilenceUsage: true}
	root.PersistentFlags().StringVar(&o.master, "master", cmp.Or(os.Getenv("MESOS_MASTER"), "127.0.0.1:5050"), "master address: host:port; also from MESOS_MASTER")
	root.PersistentFlags().BoolVar(&o.http, "http", false, "use the v1 scheduler API instead of Troupe's transport")
	root.PersistentFlags().StringVar(&o.stateDir, "state_dir", "", "directory for the framework ID, to continue with the same tasks after a restart")
	root.PersistentFlags().StringVar(&o.resources, "resources", "cpus:0.1;mem:32", "resources of each task")
	root.PersistentFlags().StringVar(&o.trace, "trace", "", "directory for a recording of the framework")
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		if _, err := resources.Parse(o.resources, "*"); err != nil {
			return fmt.Errorf("flag --resources: %w", err)
		}
		return nil
	}
	root.AddCommand(wordcountCommand(o), batchCommand(o), keepaliveCommand(o), queueCommand(o), jobCommand())
	return root
}

// run runs a framework until it ends, and returns its final message.
func (o *options) run(ctx context.Context, name string, failover time.Duration, scheduler framework.Scheduler) (string, error) {
	console := zerolog.ConsoleWriter{Out: os.Stderr, TimeFormat: time.TimeOnly, NoColor: !isatty.IsTerminal(os.Stderr.Fd())}
	how := driver.Options{
		Info:      &mesos.FrameworkInfo{Name: &name, FailoverTimeout: new(failover.Seconds()), Checkpoint: new(true)},
		StateDir:  o.stateDir,
		Recording: driver.Recording{Dir: o.trace},
		Serve:     o.serve,
		Log:       zerolog.New(console).Level(zerolog.InfoLevel).With().Timestamp().Logger(),
	}
	if o.http {
		how.HTTP = &client.Config{Masters: []string{o.master}}
	} else {
		how.Wire = o.master
	}
	return driver.Run(ctx, how, scheduler)
}

func batchCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "batch COMMAND…", Short: "Run commands, as many at a time as the cluster can run", Args: cobra.MinimumNArgs(1),
		RunE: func(command *cobra.Command, commands []string) error {
			message, err := o.run(command.Context(), "batch", 0, batch.New(commands, o.resources, 2))
			if err == nil {
				fmt.Println(message)
			}
			return err
		},
	}
}

func keepaliveCommand(o *options) *cobra.Command {
	command := &cobra.Command{
		Use: "keepalive COMMAND", Short: "Keep instances of a command running", Args: cobra.ExactArgs(1),
	}
	instances := command.Flags().Int("instances", 1, "number of instances")
	command.RunE = func(command *cobra.Command, args []string) error {
		_, err := o.run(command.Context(), "keepalive", time.Hour, keepalive.New(args[0], o.resources, *instances))
		return err
	}
	return command
}

func wordcountCommand(o *options) *cobra.Command {
	command := &cobra.Command{
		Use: "wordcount FOLDER", Short: "Count the words in the files of a directory", Args: cobra.ExactArgs(1),
	}
	serve := command.Flags().String("serve", "127.0.0.1:0", "address from which agents download the files")
	command.RunE = func(command *cobra.Command, args []string) error {
		uris, stop, err := serveFolder(args[0], *serve)
		if err != nil {
			return err
		}
		defer stop()
		result, err := o.run(command.Context(), "wordcount", 0, wordcount.New(uris))
		if err != nil {
			return err
		}
		response, err := http.Get(result)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		_, err = io.Copy(command.OutOrStdout(), response.Body)
		return err
	}
	return command
}

// serveFolder serves the files in a directory over HTTP and returns their URIs.
func serveFolder(folder, address string) (uris []string, stop func(), err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, nil, err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, nil, err
	}
	server := &http.Server{Handler: http.FileServer(http.Dir(folder)), ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener)
	for _, entry := range entries {
		if entry.Type().IsRegular() && !strings.HasPrefix(entry.Name(), ".") {
			uris = append(uris, "http://"+listener.Addr().String()+"/"+url.PathEscape(entry.Name()))
		}
	}
	if len(uris) == 0 {
		server.Close()
		return nil, nil, fmt.Errorf("directory %s contains no files", folder)
	}
	return uris, func() { server.Close() }, nil
}
