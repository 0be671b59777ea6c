package view

// TasksWithVolumes returns the active, unreachable and completed tasks of a framework that mount anything.
func (v *OfMaster) TasksWithVolumes(framework string) (found []*Task) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	node := v.frameworks.Get(framework)
	if node == nil {
		return nil
	}
	for shelf := range node.tasks {
		for task := range node.tasks[shelf].Read {
			if len(task.GetContainer().GetVolumes()) > 0 {
				found = append(found, task)
			}
		}
	}
	return found
}
