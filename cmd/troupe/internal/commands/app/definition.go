package app

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
)

// appFlags defines an app by a file, by flags, which take precedence, or by both.
type appFlags struct {
	set     *flags.Set
	file    *string
	values  map[string]any // by flag name
	env     map[string]string
	secrets cli.SecretFlag
	image   *string
	build   imageapi.BuildFlags
	volumes *[]string
	port    *uint16
	health  *string
	network networkFlags
	domains domainFlags
	// hasNetwork is set by read if the file or a flag chooses the network.
	hasNetwork *bool
	// built is the result of --build. The method read sets it.
	built *imageapi.Pushed
	// mustExist prevents a build for an unknown app.
	mustExist bool
}

// defineApp defines the flags with the defaults of the app; 0: no default.
func defineApp(set *flags.Set, instances uint32, cpus, mem float64) appFlags {
	return appFlags{set: set, file: set.FlagSet.String("file", "", "file with the app definition in Marathon's JSON; -: standard input"), values: map[string]any{
		"command":   set.Text("command", "", "shell command to run"),
		"instances": set.Uint32("instances", instances, "number of instances"),
		"cpus":      set.Float64("cpus", cpus, "CPUs per instance"),
		"mem":       set.Megabytes("mem", mem, "memory per instance"),
	}, env: set.Variables("env", "environment variable"),
		secrets: cli.DefineSecretFlag(set),
		domains: defineDomains(set),
		network: defineNetwork(set), hasNetwork: new(bool),
		image:   set.Text("image", "", "Docker image for the instances"),
		build:   imageapi.DefineBuild(set),
		built:   new(imageapi.Pushed),
		volumes: set.FlagSet.StringArray("volume", nil, "named volume, [NAME:]PATH[:SIZE][:ro], by default with the app's name and no limit; can be repeated"),
		port:    set.Uint16("port", 0, "port of the program in the image; each instance gets its own port on the host that leads to it"),
		health:  set.Text("health", "", "path for HTTP health checks, such as /health")}
}

// read returns the app in the API's format, and its ID, which may be the command's argument. Of the fields in kept, flags
// change only their part; the rest is that of the file or of the existing app.
func (f appFlags) read(command *cobra.Command, args []string, marathon apps.Marathon, kept ...string) (id string, app map[string]any,
	err error) {
	if err := f.set.Refused(); err != nil {
		return "", nil, cli.UsageError{Err: err}
	}
	app = map[string]any{}
	if *f.file != "" {
		if app, err = cli.ReadDefinition(*f.file, command.InOrStdin(), "app"); err != nil {
			return "", nil, err
		}
	}
	if len(args) == 1 {
		app["id"] = args[0]
	}
	for name, value := range f.values {
		if f.set.Changed(name) {
			app[strings.Replace(name, "command", "cmd", 1)] = value
		}
	}
	if id, _ = app["id"].(string); id == "" {
		return "", nil, cli.UsageError{Err: errors.New("missing app id: set it as an argument, or as \"id\" in the file")}
	}
	if err := f.buildImage(command, id, marathon); err != nil {
		return "", nil, err
	}
	*f.hasNetwork = f.network.changed() || app["networks"] != nil
	if err := f.addCurrent(command.Context(), app, marathon, append(kept, "networks", "labels", "secrets")); err != nil {
		return "", nil, err
	}
	if err := f.addParts(app); err != nil {
		return "", nil, cli.UsageError{Err: err}
	}
	if err := f.keepPrivate(command.Context(), app, marathon); err != nil {
		return "", nil, err
	}
	return id, app, f.network.apply(command.Context(), app, marathon)
}

// addImageDefaults makes a new app with --image behave like `docker run`: it gets its own network and the health check of
// its image, unless the definition has others. It reports whether it added the check.
func (f appFlags) addImageDefaults(command *cobra.Command, app map[string]any, marathon apps.Marathon) (checked bool, err error) {
	container, _ := app["container"].(map[string]any)
	if *f.image == "" || container["type"] != "DOCKER" {
		return false, nil
	}
	if _, err := marathon.App(command.Context(), fmt.Sprint(app["id"])); !cli.IsNotFound(err) {
		return false, err
	}
	has := func(name string) bool { return app[name] != nil }
	if !*f.hasNetwork && !slices.ContainsFunc([]string{"portDefinitions", "ports", "ipAddress"}, has) && object(container, "docker")["network"] == nil {
		app["networks"] = defaultNetwork(command, marathon)
	}
	isBridged := reflect.DeepEqual(app["networks"], bridgeNetwork())
	if (isBridged || sharedEntry(app) != nil) && (!*f.hasNetwork || f.network.changed()) && container["portMappings"] == nil {
		container["portMappings"] = []any{map[string]any{"name": "default", "hostPort": 0, privateField: true}} // like Marathon's default
	}
	if has("healthChecks") {
		return false, nil
	}
	app["healthChecks"] = []any{map[string]any{"protocol": "IMAGE", "maxConsecutiveFailures": 0}}
	return true, nil
}

// addCurrent adds those of the fields that flags change in part, unless the file contains them or the app is new.
func (f appFlags) addCurrent(ctx context.Context, app map[string]any, marathon apps.Marathon, fields []string) error {
	changed := map[string]bool{"env": len(f.env) > 0, "container": *f.image != "" || *f.port != 0 || len(*f.volumes) > 0}
	changed["networks"] = *f.port != 0 || f.network.changed()
	changed["labels"], changed["secrets"] = f.domains.changed(), f.set.Changed("env_secret")
	changed["env"] = changed["env"] || changed["secrets"]
	fields = slices.DeleteFunc(fields, func(name string) bool { return !changed[name] || app[name] != nil })
	if len(fields) == 0 {
		return nil
	}
	existing, err := marathon.App(ctx, fmt.Sprint(app["id"]))
	if cli.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	definition := existing.Fields()
	for _, name := range fields {
		if definition[name] != nil {
			app[name] = definition[name]
		}
	}
	return nil
}

// object returns the object in a field. It adds an empty one if there is none.
func object(in map[string]any, name string) map[string]any {
	value, _ := in[name].(map[string]any)
	if value == nil {
		value = map[string]any{}
		in[name] = value
	}
	return value
}

// addParts adds settings that are not plain values in the API. The rest of the app's variables and container stays.
func (f appFlags) addParts(app map[string]any) error {
	f.domains.apply(app)
	for name, value := range f.env {
		object(app, "env")[name] = value
	}
	if err := f.addSecrets(app); err != nil {
		return err
	}
	if *f.image != "" {
		container := object(app, "container")
		if container["type"] == nil {
			container["type"] = "DOCKER"
		}
		object(container, "docker")["image"] = *f.image
	}
	if *f.port != 0 {
		container, _ := app["container"].(map[string]any)
		if container == nil {
			return errors.New("flag --port requires --image or --build; other programs listen on the port in the variable PORT0")
		}
		container["portMappings"] = []any{map[string]any{"containerPort": *f.port, "hostPort": 0}}
		if sharedEntry(app) == nil {
			app["networks"] = bridgeNetwork()
		}
	}
	if err := addVolumes(app, *f.volumes); err != nil {
		return err
	}
	if *f.health != "" {
		if !strings.HasPrefix(*f.health, "/") {
			return fmt.Errorf("flag --health: expected a path such as /health, got %q", *f.health)
		}
		app["healthChecks"] = []any{map[string]any{"protocol": "MESOS_HTTP", "path": *f.health, "portIndex": 0, "delaySeconds": 0, "intervalSeconds": 5}}
	}
	return nil
}

// addSecrets implements --env_secret. The entry in the app's secrets has the name of the variable.
func (f appFlags) addSecrets(app map[string]any) error {
	variables, err := f.secrets.Read()
	for _, v := range variables {
		object(app, "secrets")[v.Name] = map[string]any{"source": v.Secret}
		object(app, "env")[v.Name] = map[string]any{"secret": v.Name}
	}
	return err
}
