package main

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk/named"
)

var app = named.App{Name: "carts", Kinds: map[string]named.Kind{
	"cart":    named.Durable(cart),
	"product": named.Durable(product),
}}

// cart has the name of its customer.
func cart(c *named.Context, state *Cart, msg actors.Message) {
	switch msg := msg.(type) {
	case *Add:
		state.Items = append(state.Items, msg.Item)
	case *Checkout:
		for _, item := range state.Items {
			c.Send(named.Address{Kind: "product", Name: item}, &Sold{})
		}
		state.Items = nil
	}
	c.Reply(state)
}

// product counts sales for a statistic. It can miss one during a fault, because messages arrive at most once.
func product(c *named.Context, state *Product, msg actors.Message) {
	if _, ok := msg.(*Sold); ok {
		state.Sold++
	}
	c.Reply(state)
}
