package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containernetworking/cni/libcni"
	"github.com/containernetworking/cni/pkg/version"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/text"
)

// catalog contains the networks in the configuration folders. It is read again for each container that joins a network,
// so that changes take effect immediately.
type catalog struct {
	networks map[string]*libcni.NetworkConfigList
	// replaced lists the networks whose port mapper of Mesos was replaced.
	replaced []string
	// invalid lists the errors of invalid files, each with its path.
	invalid []error
}

// readCatalog reads all files in the folders, regardless of their extension, as Mesos does. If several files define the
// same network, the first one is used.
func readCatalog(directories []string) catalog {
	found, from := catalog{networks: map[string]*libcni.NetworkConfigList{}}, map[string]string{}
	for _, directory := range directories {
		entries, err := os.ReadDir(directory)
		if err != nil {
			found.invalid = append(found.invalid, err)
			continue
		}
		for _, entry := range entries {
			path := filepath.Join(directory, entry.Name())
			if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || isEditorFile(entry.Name()) {
				continue
			}
			network, err := readConfiguration(path)
			switch {
			case err != nil:
				found.invalid = append(found.invalid, fmt.Errorf("%s: %w", path, err))
			case from[network.Name] != "":
				found.invalid = append(found.invalid, fmt.Errorf("%s: the network '%s' is already defined in %s", path, network.Name, from[network.Name]))
			default:
				found.networks[network.Name], from[network.Name] = network, path
				if content, _ := os.ReadFile(path); strings.Contains(string(content), portMapper) {
					found.replaced = append(found.replaced, network.Name)
				}
			}
		}
	}
	return found
}

func isEditorFile(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~")
}

// find returns a network. If there is none, the error lists the available networks and invalid files.
func (c catalog) find(name string) (*libcni.NetworkConfigList, error) {
	if network := c.networks[name]; network != nil {
		return network, nil
	}
	if builtInPlugins[name] != "" {
		return builtInNetwork(name), nil
	}
	known := "this agent has " + strings.Join(slices.Compact(slices.Sorted(slices.Values(append(slices.Collect(maps.Keys(c.networks)), container.BridgeNetwork)))), ", ")
	return nil, errors.Join(append([]error{fmt.Errorf("unknown CNI network '%s': %s", name, known)}, c.invalid...)...)
}

// readConfiguration reads a network configuration list or the configuration of a single plugin.
func readConfiguration(path string) (*libcni.NetworkConfigList, error) {
	saved, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	content, err := text.DecodeJSON(saved)
	if err != nil {
		return nil, err
	}
	var single struct{ Name, Type string }
	if err := json.Unmarshal([]byte(content), &single); err != nil {
		return nil, err
	}
	var list *libcni.NetworkConfigList
	if single.Type == "" {
		list, err = readList([]byte(content), filepath.Dir(path))
	} else if plugin, bad := libcni.NetworkPluginConfFromBytes([]byte(content)); bad != nil {
		err = bad
	} else {
		list, err = libcni.ConfListFromConf(plugin)
	}
	switch {
	case err != nil:
		return nil, err
	case list.Name == "":
		return nil, errors.New("the network has no name")
	}
	return list, replacePortMapper(list)
}

// readList does the same as libcni.NetworkConfFromFile, for content that was already read.
func readList(content []byte, directory string) (*libcni.NetworkConfigList, error) {
	list, err := libcni.NetworkConfFromBytes(content)
	if err != nil {
		return nil, err
	}
	if !list.LoadOnlyInlinedPlugins {
		more, err := libcni.NetworkPluginConfsFromFiles(directory, list.Name)
		if err != nil {
			return nil, err
		}
		list.Plugins = append(list.Plugins, more...)
	}
	if len(list.Plugins) == 0 {
		return nil, errors.New("the network has no plugins")
	}
	return list, nil
}

// portMapper is a plugin that only Mesos includes. It runs another plugin, its delegate, and then maps ports. The
// standard plugin `portmap` replaces it.
const portMapper = "mesos-cni-port-mapper"

func replacePortMapper(list *libcni.NetworkConfigList) error {
	at := slices.IndexFunc(list.Plugins, func(p *libcni.PluginConfig) bool { return p.Network.Type == portMapper })
	if at < 0 {
		return nil
	}
	var outer struct{ Delegate json.RawMessage }
	if err := json.Unmarshal(list.Plugins[at].Bytes, &outer); err != nil {
		return err
	}
	if outer.Delegate == nil {
		return fmt.Errorf("the plugin %s requires a 'delegate'", portMapper)
	}
	delegate, err := libcni.NetworkPluginConfFromBytes(outer.Delegate)
	if err != nil {
		return fmt.Errorf("'delegate': %w", err)
	}
	portmap, err := libcni.NetworkPluginConfFromBytes([]byte(`{"type":"portmap","snat":true,"capabilities":{"portMappings":true}}`))
	if err != nil {
		return err
	}
	list.Plugins = slices.Replace(list.Plugins, at, at+1, delegate, portmap)
	const passesResults = "0.4.0" // the first version that passes the previous result to plugins in DEL calls
	if new, err := version.GreaterThanOrEqualTo(list.CNIVersion, passesResults); err != nil {
		return err
	} else if !new {
		list.CNIVersion = passesResults
	}
	return nil
}
