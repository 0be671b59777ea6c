// Package quorum connects the actor of actors/quorum to a master's node.
//
//	Log      the adapter that stores the actor's log in a file with checksums, and syncs each write before it responds
//	Masters  the adapter that receives the current leader from the actor, and stores the registry of an epoch through it
package quorum
