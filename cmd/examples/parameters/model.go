package main

import (
	"fmt"

	"github.com/troupe-project/troupe/actors"
)

// All numbers are integers, so a sum doesn't depend on the order in which its parts arrive.
const (
	unit            = 1_000_000
	shards          = 12
	samplesPerShard = 50
	// slowness is the inverse of the learning rate.
	slowness = 1000
)

// truth contains the weights from which the data is generated.
var truth = []int64{3 * unit, -2 * unit, unit / 2}

func initialModel() *Model { return &Model{Weights: make([]int64, len(truth))} }

// gradient returns the gradient of the squared error for the samples of a shard.
func gradient(model *Model, shard uint32) *Gradient {
	result := &Gradient{Round: model.Round, Shard: shard, Values: make([]int64, len(truth))}
	dice, features := actors.NewDice(fmt.Sprint(shard)), make([]int64, len(truth))
	for range samplesPerShard {
		var residual int64
		for i := range features {
			features[i] = int64(dice.Intn(21) - 10)
			residual += (model.Weights[i] - truth[i]) * features[i]
		}
		for i, feature := range features {
			result.Values[i] += residual * feature
		}
	}
	return result
}

// next returns the model after a round with these gradients.
func next(model *Model, gradients []*Gradient) *Model {
	after := &Model{Round: model.Round + 1}
	for i, weight := range model.Weights {
		var sum int64
		for _, g := range gradients {
			sum += g.Values[i]
		}
		after.Weights = append(after.Weights, weight-sum/(shards*samplesPerShard*slowness))
	}
	return after
}

func summary(model *Model) string {
	return fmt.Sprintf("weights after %d rounds, in millionths: %v", model.Round, model.Weights)
}
