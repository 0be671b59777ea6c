package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"example.com/shop/prices"
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/framework"
)

type cart struct {
	mu    sync.Mutex
	items map[string]int
}

func (c *cart) Receive(ctx actors.Context, msg actors.Message) {
	c.mu.Lock()         // reported: (*sync.Mutex).Lock
	for range c.items { // reported: the order of a map is random
	}
	for range c.items { // any order: the loop is empty
	}
	fmt.Println(ctx.Now(), c.expired(), net.JoinHostPort("a", "1"), os.ErrNotExist, prices.Net(3))
	fmt.Println(prices.Current()) // reported: prices.Current, because of prices.go:12: an actor must not call os.ReadFile
}

func (c *cart) expired() bool {
	return time.Now().IsZero() // reported: time.Now: use ctx.Now
}

func Offers(s *framework.Session) {
	go fmt.Println(s) // reported: goroutine
}

// An adapter may block.
func (c *cart) Store(messenger actors.Messenger) { os.WriteFile("cart", nil, 0o600) }

func main() {
	fmt.Println(time.Now(), prices.Current(), func(s *custom.Session) {
		fmt.Println(rand.Int()) // reported: math/rand/v2.Int
	})
}
