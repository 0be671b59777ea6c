package flags

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/zookeeper"
)

func address(flag, given string) (string, error) {
	set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
	value := set.Text(flag, "", "")
	set.Gather(nil)
	if err := set.Parse([]string{"--" + flag + "=" + given}); err != nil {
		return "", err
	}
	return *value, set.Refused()
}

func TestAddressFormats(t *testing.T) {
	for given, want := range map[string]string{
		"h:5050":                                "h:5050",
		"master@h:5050":                         "master@h:5050",
		" a:1, b:2 ,c:3\r\n":                    "a:1,b:2,c:3",
		"a:1\nb:2\n":                            "a:1,b:2",
		"http://h:5050/":                        "h:5050",
		"http://h:5050/#/agents":                "h:5050",
		"h:5050/":                               "h:5050",
		"[::1]:5050":                            "[::1]:5050",
		"\ufeffzk://a:2181, b:2181/mesos\u00a0": "zk://a:2181,b:2181/mesos",
		"zk://joe:p, w@a/mesos":                 "zk://joe:p, w@a/mesos",
		"":                                      "",
	} {
		if got, err := address("master", given); err != nil || got != want {
			t.Errorf("%q: %q, %v, want %q", given, got, err, want)
		}
	}
}

func TestInvalidAddresses(t *testing.T) {
	for given, want := range map[string]string{
		"a:2181/mesos":                       `invalid ZooKeeper URL "a:2181/mesos": expected zk://host:port/path`,
		"zk://a:2181":                        "expected a path after the servers",
		"zk://a:1/m,b:2/m":                   "write it once, after the last one",
		"zk://joe:secret@a:1/m,b:2/m":        "write it once, after the last one",
		"zk://joe:secret@a:x/m":              `invalid address "zk://***"`,
		"zk://joe:secret@a:99999/m":          `"99999" is not a port`,
		"zk://joe:secret/m":                  `invalid address "zk://***"`,
		"zk:/joe:secret@a:1/m":               `invalid ZooKeeper URL "a:1/m"`,
		"zk://joe:secret@a:1/m zk://b:1/m":   "write it once, after the last one",
		"joe:secret":                         `invalid address "***"`,
		"file:///dev/null/joe:secret@a:1/zk": "read file",
	} {
		if _, err := address("zk", given); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "secret") && !strings.HasPrefix(given, fileScheme) {
			t.Errorf("%q: %v, want %q", given, err, want)
		}
	}
}

// pflag includes rejected values in its errors, so commands that don't gather errors must reject the address
// themselves.
func TestPasswordsWithoutGathering(t *testing.T) {
	for _, given := range []string{"zk:/joe:secret@a:1/m", "zk://joe:secret/m", "zk://joe:secret@a:1/m,b:2/m"} {
		set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
		value := set.Text("zk", "", "")
		if err := set.Parse([]string{"--zk=" + given}); err != nil {
			t.Errorf("%s: %v", given, err)
		}
		if _, err := zookeeper.Parse(*value); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s was parsed as %q: %v", given, *value, err)
		}
	}
}

// Addresses can contain credentials for the masters, once or in each address of a list.
func TestCredentialsInAddresses(t *testing.T) {
	for given, want := range map[string]string{
		"http://joe:p%40ss@a:5050":                            "a:5050",
		"joe:p@ss@a:5050,b:5050":                              "a:5050,b:5050",
		"http://joe:p%40ss@a:5050, http://joe:p%40ss@b:5050/": "a:5050,b:5050",
		"joe:p%40ss@a:5050,joe:p%40ss@b:5050":                 "a:5050,b:5050",
	} {
		set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
		set.TakeLogin()
		value := set.Text("master", "", "")
		err := set.Parse([]string{"--master=" + given})
		if name, secret, _ := set.Login(); err != nil || *value != want || name != "joe" || secret != "p@ss" {
			t.Errorf("%s: address %q, user %q with password %q, %v", given, *value, name, secret, err)
		}
	}
}
