package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/docker/cli/cli/config/types"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// readConfig parses --docker_config, which is either JSON or the path of a file.
func readConfig(given string) (*configfile.ConfigFile, error) {
	if !strings.HasPrefix(given, "/") {
		return parseConfig(given)
	}
	content, err := os.ReadFile(given)
	if err != nil {
		return nil, err
	}
	return parseConfig(string(content))
}

// parseConfig parses credentials in the format of ~/.docker/config.json or the older ~/.dockercfg. The error never
// contains any of them.
func parseConfig(given string) (*configfile.ConfigFile, error) {
	if text.Trim(given) == "" {
		given = "{}"
	}
	content, err := text.DecodeJSON([]byte(given))
	if err != nil {
		return nil, err
	}
	parsed, err := config.LoadFromReader(strings.NewReader(withAuths(content)))
	if err != nil {
		return nil, errors.New(`expected the JSON of a ~/.docker/config.json: {"auths": {"registry": {"auth": "…"}}}`)
	}
	return parsed, nil
}

// withAuths converts a .dockercfg, which contains only registries, by adding the key "auths".
func withAuths(content string) string {
	var keys map[string]json.RawMessage
	if json.Unmarshal([]byte(content), &keys) != nil || keys["auths"] != nil {
		return content
	}
	for _, value := range keys { // any order: one valid entry is enough
		var registry types.AuthConfig
		if json.Unmarshal(value, &registry) == nil && registry != (types.AuthConfig{}) {
			return `{"auths":` + content + `}`
		}
	}
	return content
}

// CheckCredentials returns an error if the agent's --docker_config is invalid.
func CheckCredentials(given string) error {
	_, err := readConfig(given)
	return err
}

// AgentCredentials returns the credentials for a registry from the agent's --docker_config.
func AgentCredentials(given, registry string) (types.AuthConfig, error) {
	config, err := readConfig(given)
	if err != nil {
		return types.AuthConfig{}, err
	}
	return lookUp(config, registry)
}

// TaskCredentials returns the credentials for a registry from the content of a task's file.
func TaskCredentials(text, registry string) (types.AuthConfig, error) {
	config, err := parseTaskConfig(text)
	if err != nil {
		return types.AuthConfig{}, err
	}
	return lookUp(config, registry)
}

func parseTaskConfig(text string) (*configfile.ConfigFile, error) {
	config, err := parseConfig(text)
	if err != nil {
		return nil, err
	}
	config.CredentialsStore, config.CredentialHelpers = "", nil // These settings name programs, which tasks must not run on the agent.
	return config, nil
}

// credentials returns the credentials for an image: its own, or those of the agent. Files are read for each pull, so that
// `docker login` takes effect immediately.
func (s *Store) credentials(image *mesos.Image_Docker) (keychain, error) {
	if image.GetConfig() != nil {
		own, err := parseTaskConfig(string(image.GetConfig().GetValue().GetData()))
		if err != nil {
			return keychain{}, errors.New("docker.config: " + err.Error())
		}
		return keychain{[]*configfile.ConfigFile{own}, []string{"the config of the image"}, true}, nil
	}
	found := keychain{[]*configfile.ConfigFile{s.config}, []string{"--docker_config"}, false}
	if s.options.Config == "" && len(s.options.CredentialFiles) > 0 {
		found = keychain{}
	}
	for _, file := range s.options.CredentialFiles {
		found.places = append(found.places, file)
		config, err := readConfig(file)
		if err == nil {
			found.configs = append(found.configs, config)
		} else if !errors.Is(err, os.ErrNotExist) {
			s.options.Log.Warn().Err(err).Str("file", file).Msg("ignored invalid registry credentials")
		}
	}
	return found, nil
}

// keychain finds the credentials for a registry in the same way as Docker. The first file with an entry is used.
type keychain struct {
	configs []*configfile.ConfigFile
	// places names the files, including missing ones.
	places []string
	// own reports whether the credentials are those of a task, not of the agent.
	own bool
}

func (k keychain) Resolve(target authn.Resource) (authn.Authenticator, error) {
	if target.RegistryStr() == images.Host {
		return authn.Anonymous, nil
	}
	for _, config := range k.configs {
		for _, key := range []string{target.String(), target.RegistryStr()} {
			found, err := lookUp(config, key)
			if err != nil {
				return nil, err
			}
			if found != (types.AuthConfig{}) {
				return authn.FromConfig(authn.AuthConfig{
					Username: found.Username, Password: found.Password, Auth: found.Auth,
					IdentityToken: found.IdentityToken, RegistryToken: found.RegistryToken,
				}), nil
			}
		}
	}
	return authn.Anonymous, nil
}

// lookUp returns the credentials for a registry, which can be empty. A failure of the helper for all registries
// (credsStore) matters only if the file lists the registry. Otherwise public images would depend on it.
func lookUp(config *configfile.ConfigFile, registry string) (types.AuthConfig, error) {
	if registry == name.DefaultRegistry || registry == "docker.io" {
		registry = authn.DefaultAuthKey
	}
	helper, required := config.CredentialHelpers[registry]
	if !required {
		helper = config.CredentialsStore
		_, required = config.AuthConfigs[registry]
	}
	var found types.AuthConfig
	err := checkHelper(helper)
	if err == nil {
		found, err = config.GetAuthConfig(registry)
	}
	if err != nil && helper != "" && !required {
		return types.AuthConfig{}, nil
	}
	found.ServerAddress = "" // It is always set.
	return found, err
}

// checkHelper returns an error if the program of a credential helper is missing.
func checkHelper(name string) error {
	if name == "" {
		return nil
	}
	program := "docker-credential-" + name
	if _, err := exec.LookPath(program); err != nil {
		return fmt.Errorf("the credential helper %s is not in the agent's PATH (%s)", program, os.Getenv("PATH"))
	}
	return nil
}
