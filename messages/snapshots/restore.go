package snapshots

// Names returns the names of the restored volumes.
func (x *VolumeRestore) Names() (names []string) {
	for _, one := range x.Volumes {
		names = append(names, one.Name)
	}
	return names
}
