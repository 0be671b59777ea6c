package engine

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
)

// Network faults. Simultaneous faults of one link don't accumulate: the last one applies, and the first one that ends
// restores the link.

func (s *Storm) delay() {
	n := s.anyNode()
	weather := simulation.Weather{Latency: s.Between(time.Millisecond, 500*time.Millisecond), Jitter: s.Between(time.Millisecond, 2*time.Second)}
	links := n.Links()
	for _, l := range links {
		l.SetWeather(weather)
	}
	s.During(time.Second, 2*time.Minute, func() { clearUp(links) })
}

func clearUp(links []simulation.Link) {
	for _, l := range links {
		l.SetWeather(simulation.Weather{})
	}
}

// loss breaks some of the node's connections at several moments.
func (s *Storm) loss() {
	n := s.anyNode()
	for range 1 + s.dice.Intn(5) {
		s.cluster.World.After(s.Between(time.Millisecond, 30*time.Second), func() {
			if s.Over {
				return
			}
			for _, l := range n.Links() {
				if s.dice.Intn(2) == 0 {
					l.Cut()
				}
			}
		})
	}
}

// disturbCalls only affects a framework's calls to masters: see Duplicate.
func (s *Storm) disturbCalls(weather simulation.Weather) {
	weather.Latency, weather.Jitter = time.Millisecond, s.Between(time.Millisecond, time.Second)
	var links []simulation.Link
	framework := s.anyFramework()
	for _, master := range s.cluster.Masters {
		l := s.cluster.World.Link(framework.Node, master)
		l.SetWeatherTo(weather)
		links = append(links, l)
	}
	s.During(time.Second, 2*time.Minute, func() { clearUp(links) })
}

// partition separates one node from all others, or some agents from the masters.
func (s *Storm) partition() {
	links := s.someLinks()
	for _, l := range links {
		l.Part()
	}
	s.During(time.Second, 3*time.Minute, func() { heal(links) })
}

func (s *Storm) oneWay() {
	links := s.someLinks()
	back := s.dice.Intn(2) == 0
	for _, l := range links {
		if back {
			l = l.Reverse()
		}
		l.Block()
	}
	s.During(time.Second, 3*time.Minute, func() { heal(links) })
}

func heal(links []simulation.Link) {
	for _, l := range links {
		l.Heal()
	}
}

func (s *Storm) someLinks() []simulation.Link {
	c := s.cluster
	if len(c.Agents) == 0 || s.dice.Intn(2) == 0 {
		return s.linksOf(s.anyNode())
	}
	var links []simulation.Link
	for range 1 + s.dice.Intn(min(len(c.Agents), 20)) {
		agent := s.AnyAgent()
		for _, master := range c.Masters {
			links = append(links, c.World.Link(agent.Node, master))
		}
	}
	return links
}

// linksOf returns the node's links, in half of the cases without the one to the coordination service. The node then
// leads, or knows the leader, but can't act on it.
func (s *Storm) linksOf(n *simulation.Node) []simulation.Link {
	links := n.Links()
	if s.dice.Intn(2) == 0 {
		return links
	}
	return slices.DeleteFunc(links, func(l simulation.Link) bool {
		_, peer := l.Nodes()
		return peer == s.cluster.service
	})
}
