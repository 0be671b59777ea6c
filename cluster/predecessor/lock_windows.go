package predecessor

import "fmt"

func checkUnused(folder string) error {
	return fmt.Errorf("%s: reading the log of a Mesos master needs Linux", folder)
}
