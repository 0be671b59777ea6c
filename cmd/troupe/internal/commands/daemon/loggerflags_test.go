package daemon

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/rotate"
)

// Agents use the settings of Mesos' LogrotateContainerLogger. Other modules have no effect.
func TestLoggerFlags(t *testing.T) {
	const mesos = "--container_logger=org_apache_mesos_LogrotateContainerLogger"
	modules := func(name string, parameters ...string) string {
		var all []string
		for _, parameter := range parameters {
			key, value, _ := strings.Cut(parameter, "=")
			all = append(all, `{"key":"`+key+`","value":"`+value+`"}`)
		}
		return `--modules={"libraries":[{"file":"/usr/lib/liblogrotate_container_logger.so","modules":[{"name":"` + name + `","parameters":[` + strings.Join(all, ",") + `]}]}]}`
	}
	limits := func(size, files int) rotate.Limits { return rotate.Limits{Size: size, Files: files} }
	for _, test := range []struct {
		args []string
		want container.Logger // nil: not a rotating logger
		err  string
	}{
		{nil, container.Rotating{Stdout: limits(10<<20, 5), Stderr: limits(10<<20, 5)}, ""},
		{[]string{"--container_logger=sandbox"}, nil, ""},
		{[]string{"--container_logger=rotate", "--container_log_max_size=1MB", "--container_log_max_files=2"}, container.Rotating{Stdout: limits(1<<20, 2), Stderr: limits(1<<20, 2)}, ""},
		{[]string{"--container_logger=rotate", "--container_log_max_size=1B"}, nil, "expected at least"},
		{[]string{mesos}, container.Rotating{Stdout: limits(10<<20, 1), Stderr: limits(10<<20, 1)}, ""},
		{[]string{modules("org_apache_mesos_LogrotateContainerLogger", "launcher_dir=/usr/libexec/mesos", "environment_variable_prefix=LOG_", "max_stdout_size=2MB", `logrotate_stdout_options=compress\nrotate 4`), mesos},
			container.Rotating{Stdout: limits(2<<20, 5), Stderr: limits(10<<20, 1), Prefix: "LOG_"}, ""},
		{[]string{"--container_logger=com_mesosphere_mesos_JournaldLogger", modules("com_mesosphere_mesos_JournaldLogger", "destination_type=fluentbit+logrotate", "logrotate_max_stdout_size=2MB", "logrotate_stdout_options=rotate 9")},
			container.Rotating{Stdout: limits(2<<20, 10), Stderr: limits(10<<20, 1)}, ""},
		{[]string{mesos, modules("org_apache_mesos_LogrotateContainerLogger", "colour=red")}, nil, "parameter colour of org_apache_mesos_LogrotateContainerLogger: unknown setting"},
		{[]string{modules("org_apache_mesos_TestIsolator"), "--container_logger=sandbox"}, nil, ""},
		{[]string{modules("org_apache_mesos_TestIsolator"), "--isolation=org_apache_mesos_TestIsolator"}, nil, "there is no isolator org_apache_mesos_TestIsolator"},
		{[]string{"--modules_dir=testdata/modules", mesos}, container.Rotating{Stdout: limits(3<<20, 1), Stderr: limits(10<<20, 1)}, ""},
		{[]string{"--modules_dir=/nowhere"}, nil, "flag --modules_dir: open /nowhere"},
	} {
		set := flags.On(pflag.NewFlagSet("agent", pflag.ContinueOnError))
		f := newAgentFlags(set)
		if err := set.Parse(append(test.args, "--master=127.0.0.1:5050")); err != nil {
			t.Fatal(err)
		}
		err := set.Refused()
		if test.err != "" {
			if err == nil || !strings.Contains(err.Error(), test.err) {
				t.Errorf("%q: error %v, want %q", test.args, err, test.err)
			}
			continue
		}
		logger, _ := f.loggerFlags.apply()
		if rotating, is := logger.(container.Rotating); err != nil || is != (test.want != nil) || is && rotating != test.want {
			t.Errorf("%q: %+v, %v; want %+v", test.args, logger, err, test.want)
		}
	}
}
