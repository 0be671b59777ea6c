// Package marathon defines the apps, pods, calls, events and stored records of Marathon. It is not meant for use
// outside Troupe.
package marathon
