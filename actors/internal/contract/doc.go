// Package contract tests whether a runtime implements the interfaces in package actors correctly. The live runtime, the
// simulation and actortest run the same tests, so an actor that works in one of them works in the others.
//
// actortest runs only a single actor. Children, watches and messages to others are effects that the test handles. It
// therefore uses only OneActor, while the others also use SeveralActors.
package contract
