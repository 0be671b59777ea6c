// Command program prints the image of an actor whose types are in package main.
package main

import (
	"log"
	"os"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
)

type shard struct{ name string }

// list has the path of its argument's package in its name.
type list[T any] struct{ items []T }

type store struct {
	shards list[shard]
	leader any
}

var _ = image.Types(&shard{})

func (*store) Receive(actors.Context, actors.Message) {}

func filled() *store { return &store{list[shard]{[]shard{{"a"}}}, &shard{"b"}} }

func main() {
	data, err := image.Encode(filled())
	if err != nil {
		log.Fatal(err)
	}
	os.Stdout.Write(data)
}
