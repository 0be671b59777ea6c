// Package dockerrun translates an image and the parameters of a container of the type DOCKER to a launch that behaves
// like `docker run`, without a Docker engine.
//
//	options, err := dockerrun.Parse(order)          // checks the parameters
//	err = options.Configure(spec, image)            // when the image is available: program, user, privileges, mounts
//	err = options.Finish(spec, image)               // after all isolators: what depends on the network
//	record := dockerrun.ParseRecord(spec.Memo)      // what the agent needs while the container is running
//
// TestDockerIsTheOracle in package isolators compares the result with a real engine. The allowed differences are listed
// in docs/reference/containers.md.
package dockerrun
