package job

import (
	"fmt"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// addContainer adds the values of --image and --volume to a job.
func addContainer(job map[string]any, image string, volumes []string) error {
	if image == "" && len(volumes) == 0 {
		return nil
	}
	container, _ := job["container"].(map[string]any)
	if container == nil {
		container = map[string]any{}
		job["container"] = container
	}
	if image != "" {
		container["image"] = image
	} else if container["image"] == nil && container["type"] == nil {
		container["type"] = "MESOS"
	}
	for _, value := range volumes {
		flag, err := cli.ParseVolumeFlag(value)
		if err != nil {
			return err
		}
		if flag.Name == "" || flag.Size > 0 {
			return fmt.Errorf("flag --volume=%s: expected NAME:PATH, with a volume of `troupe volume create`", value)
		}
		list, _ := container["volumes"].([]any)
		container["volumes"] = append(list, map[string]any{
			"containerPath": flag.Path, "mode": map[bool]string{false: "RW", true: "RO"}[flag.ReadOnly], "persistent": map[string]any{"name": flag.Name},
		})
	}
	return nil
}
