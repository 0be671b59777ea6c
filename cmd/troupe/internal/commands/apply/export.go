package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/roleapi"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

func newExportCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "export --dir=FOLDER",
		Short: "Write all apps and jobs to files for troupe apply",
		Long: `Write the definitions of all apps, pods, groups and jobs to YAML files, one for each: the app /shop/web to FOLDER/apps/shop/web.yaml, its
group to FOLDER/apps/shop.yaml, and the job report to FOLDER/jobs/report.yaml. Quotas and weights are in FOLDER/roles.yaml, and grants in
FOLDER/access.yaml. Fields with default values are left out. Configuration files are in folders such as web_files.
Only you can read the files. Existing files are not replaced.`,
		Example: "  troupe export --dir=cluster && troupe plan cluster",
		Args:    cli.NoArguments,
	})
	set := flags.On(command.Flags())
	folder := set.Text("dir", "", "folder for the files; it is created if necessary")
	planner := definePlanner(set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if err := set.Required("dir"); err != nil {
			return cli.UsageError{Err: err}
		}
		found, err := planner.existing(command.Context())
		if err != nil {
			return cli.ForScripts(err)
		}
		if len(found) == 0 {
			return errors.New("the cluster has no apps or jobs")
		}
		if at := slices.IndexFunc(found, func(one definition) bool { return hasHiddenValues(one.fields) }); at >= 0 {
			return cli.ForScripts(hiddenError(found[at].kind, found[at].id))
		}
		plain, files := make([][]string, len(found)), map[string]string{}
		for i, one := range found { // Nothing is written unless all files can be.
			paths := []string{filepath.Join(*folder, one.file())}
			plain[i] = secretsIn(one.fields)
			for name, content := range one.extractFiles() {
				paths = append(paths, filepath.Join(filepath.Dir(paths[0]), name))
				files[paths[len(paths)-1]] = content
			}
			if at := slices.IndexFunc(paths, exists); at >= 0 {
				return fmt.Errorf("%s already exists; use an empty folder", paths[at])
			}
		}
		for _, path := range slices.Sorted(maps.Keys(files)) {
			if err := writeNew(path, []byte(files[path])); err != nil {
				return err
			}
			fmt.Fprintln(command.OutOrStdout(), cli.Printable(path))
		}
		for i, one := range found {
			path := filepath.Join(*folder, one.file())
			if err := writeDefinition(path, one.fields); err != nil {
				return err
			}
			fmt.Fprintln(command.OutOrStdout(), cli.Printable(path))
			if names := plain[i]; len(names) > 0 {
				fmt.Fprintf(command.ErrOrStderr(), "warning: %s contains secrets in plain text: %s; replace them with ${var.NAME} before you commit it\n",
					cli.Printable(path), cli.Printable(strings.Join(names, ", ")))
			}
		}
		return nil
	}
	return command
}

// file returns the path of a definition in an exported folder. A group and an app can't have the same ID.
func (d definition) file() string {
	switch d.kind {
	case job:
		return filepath.Join("jobs", d.id+".yaml")
	case groupAccess:
		return "access.yaml"
	case quota:
		return "roles.yaml"
	}
	return filepath.Join("apps", filepath.FromSlash(d.id)+".yaml")
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func writeDefinition(path string, fields map[string]any) error {
	written, err := definitionText(fields)
	if err != nil {
		return err
	}
	return writeNew(path, written)
}

// writeNew writes a new file that only its owner can read, because any text can contain a password. It never replaces a
// file, because users may have edited it.
func writeNew(path string, written []byte) error {
	return durable.File{Path: path, Mode: 0o600, FolderMode: 0o755, Existing: durable.Refuse}.Write(written)
}

func definitionText(fields map[string]any) ([]byte, error) {
	node, err := definitionNode(fields)
	if err != nil {
		return nil, err
	}
	return cli.YAML(node)
}

// definitionNode returns the YAML of a definition.
func definitionNode(fields map[string]any) (*yaml.Node, error) {
	text, err := json.Marshal(fields) // yaml.Node.Encode would change texts with unusual indentation.
	if err != nil {
		return nil, err
	}
	node, err := cli.JSONNode(cli.NewJSONDecoder(text))
	if err != nil {
		return nil, err
	}
	escapeVariables(node)
	for i := 0; i < len(node.Content); i += 2 {
		if name := node.Content[i].Value; name == "id" || name == "name" { // People expect it first.
			pair := slices.Clone(node.Content[i : i+2])
			node.Content = slices.Concat(pair, node.Content[:i], node.Content[i+2:])
		}
	}
	return node, nil
}

// escapeVariables makes texts that look like ${var.NAME} stand for themselves in files.
func escapeVariables(node *yaml.Node) {
	if node.Kind == yaml.ScalarNode {
		node.Value = reference().ReplaceAllString(node.Value, "$$$0")
	}
	for i, part := range node.Content {
		if isKey := node.Kind == yaml.MappingNode && i%2 == 0; !isKey { // Variables in keys aren't replaced.
			escapeVariables(part)
		}
	}
}

// existing returns the definitions of everything that runs, without default values.
func (p planner) existing(ctx context.Context) ([]definition, error) {
	readSettings := cli.Ahead(func() (*roleapi.Settings, error) { return p.settings(ctx) })
	readAccess := cli.Ahead(func() ([]definition, error) { return p.existingAccess(ctx) })
	readJobs := cli.Ahead(func() ([]map[string]any, error) { return p.chronos.Definitions(ctx) })
	existing, err := p.marathon.Existing(ctx)
	if err != nil && !cli.IsNotFound(err) { // Clusters can have only one of Marathon and Chronos.
		return nil, err
	}
	var found []definition
	for _, service := range existing.Services {
		one := definition{kind: app, id: service.ID, fields: service.Fields}
		if service.Pod {
			one.kind = pod
		}
		if apps.HasComputedInstances(one.fields) || one.fields["members"] != nil && document.Instances(one.fields) > 0 {
			delete(one.fields, "instances")
		}
		found = append(found, one)
	}
	if len(found) > 0 {
		if err := p.shorten(ctx, found); err != nil {
			return nil, err
		}
	}
	for _, id := range slices.Sorted(maps.Keys(existing.Groups)) {
		fields := existing.Groups[id]
		maps.DeleteFunc(fields, func(_ string, value any) bool { return isZero(value) })
		if id != "/" && (len(fields) > 0 || appid.Parent(id) == "/") {
			fields["id"], fields["apps"] = id, []any{} // A group with a document of its own can be pruned.
			found = append(found, definition{kind: group, id: id, fields: fields})
		}
	}
	settings, err := readSettings()
	if err != nil {
		return nil, err
	}
	if roles := settings.Roles(); len(roles) > 0 {
		found = append(found, definition{kind: quota, id: "roles", fields: roles})
	}
	granted, err := readAccess()
	if err != nil {
		return nil, err
	}
	found = append(found, granted...)
	scheduled, err := readJobs()
	if cli.IsNotFound(err) {
		err = nil
	}
	for _, fields := range scheduled {
		found = append(found, definition{kind: job, id: fmt.Sprint(fields["name"]), fields: fields})
	}
	return found, err
}

// essential are the fields that an app needs. The default values of others can depend on them.
var essential = []string{"id", "cmd", "args", "container", "containers", "networks", "instances", "healthChecks", "scaling", "labels"}

// shorten removes the fields that have default values. Marathon itself determines these, and whether the rest still
// describes the same app.
func (p planner) shorten(ctx context.Context, all []definition) error {
	skeletons := make([]map[string]any, len(all))
	for i, one := range all {
		skeletons[i] = maps.Clone(one.fields)
		maps.DeleteFunc(skeletons[i], func(name string, value any) bool {
			return !slices.Contains(essential, name) || name == "networks" && reflect.DeepEqual(value, []any{map[string]any{"mode": "host"}})
		})
	}
	completed, _, err := p.marathon.Plan(ctx, skeletons, true)
	if err != nil || completed == nil {
		return err
	}
	short := make([]map[string]any, len(all))
	for i, one := range all {
		short[i] = maps.Clone(one.fields)
		maps.DeleteFunc(short[i], func(name string, value any) bool {
			_, isEssential := skeletons[i][name]
			isRelease := one.fields["release"] != nil && (name == "release" || name == "instances") // An empty one requires 0 instances.
			return !isEssential && reflect.DeepEqual(value, completed[i].After[name]) || isZero(value) && !isRelease
		})
	}
	planned, _, err := p.marathon.Plan(ctx, short, true)
	for i, one := range planned {
		if one.Same {
			all[i].fields = short[i]
		}
	}
	return err
}

// isZero reports whether a value is an empty list, object or text, false or 0.
func isZero(value any) bool {
	text, err := json.Marshal(value)
	return err == nil && slices.Contains([]string{"[]", "{}", `""`, "false", "0", "null"}, string(text))
}

// secretsIn returns the names of variables whose values look like secrets.
func secretsIn(fields map[string]any) []string {
	var names []string
	for _, difference := range diff.Differences(map[string]any{}, withoutReferences("", fields).(map[string]any)) {
		if strings.Contains(fmt.Sprint(difference.After)+difference.Diff, diff.Hidden) {
			names = append(names, difference.Path)
		}
	}
	return names
}

// withoutReferences returns a copy of a field's value without the objects that only name a stored secret.
func withoutReferences(field string, value any) any {
	switch value := value.(type) {
	case []any:
		list := make([]any, len(value))
		for i, element := range value {
			list[i] = withoutReferences(field, element)
		}
		return list
	case map[string]any:
		object := map[string]any{}
		secret, _ := value["secret"].(string)
		if hasFreeKeys := slices.Contains([]string{"env", "environment", "labels"}, field); field == "secrets" || secret != "" && !hasFreeKeys {
			return object
		}
		for name, member := range value {
			if member = withoutReferences(name, member); !isZero(member) {
				object[name] = member
			}
		}
		return object
	}
	return value
}
