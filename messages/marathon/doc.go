// Package marathon defines the apps, pods, calls, events and stored records of Marathon.
package marathon
