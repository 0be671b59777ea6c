package driver

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// withMaster returns options with exactly one type of connection to a master. Without one, it uses the user's settings.
func (o Options) withMaster() (Options, error) {
	switch {
	case o.Wire != "" && o.HTTP != nil:
		return o, errors.New("Options.Wire and Options.HTTP can't be used together")
	case o.Wire == "" && o.HTTP == nil:
		return o.withSettings()
	case o.Master != "" || o.Context != "":
		return o, errors.New("Options.Master and Options.Context can't be used with Options.Wire or Options.HTTP")
	case o.HTTP != nil && len(o.HTTP.Masters) == 0:
		return o, errors.New("Options.HTTP.Masters must contain a master address, such as \"127.0.0.1:5050\"")
	}
	return o, nil
}

// withSettings connects over HTTP with the flags of the commands, so that variables, contexts and the files of a host have the
// same precedence as for them.
func (o Options) withSettings() (Options, error) {
	if o.TLS != nil || o.Credential != nil {
		return o, errors.New("Options.TLS and Options.Credential require Options.Wire")
	}
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	way, master := cli.DefineAccessFlags(set), cli.DefineMasterFlags(set)
	for _, flag := range [][2]string{{"master", o.Master}, {"context", o.Context}} {
		if flag[1] == "" {
			continue
		}
		if err := set.Set(flag[0], flag[1]); err != nil {
			return o, err
		}
	}
	if _, err := master.Find(); err != nil {
		return o, err
	}
	access, err := way.Access()
	if err != nil {
		return o, err
	}
	o.HTTP = &client.Config{Masters: cli.MastersOverHTTP(*master.Value), Client: access.Client, Scheme: access.Scheme}
	o.Leader, err = master.Source(access)
	return o, err
}
