package main

import (
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk/named"
)

// routes returns the web app. It has no authentication.
func routes(client *named.Client) http.Handler {
	ask := func(w http.ResponseWriter, r *http.Request, kind string, msg actors.Message) {
		reply, err := client.Ask(r.Context(), named.Address{Kind: kind, Name: r.PathValue("name")}, msg)
		switch {
		case errors.Is(err, named.ErrNotHandled): // The request had no effect.
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case err != nil: // It may have had its effect.
			http.Error(w, err.Error(), http.StatusGatewayTimeout)
		default:
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintln(w, protojson.MarshalOptions{EmitUnpopulated: true}.Format(reply))
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /carts/{name}", func(w http.ResponseWriter, r *http.Request) { ask(w, r, "cart", &Show{}) })
	mux.HandleFunc("POST /carts/{name}/items/{item}", func(w http.ResponseWriter, r *http.Request) {
		ask(w, r, "cart", &Add{Item: r.PathValue("item")})
	})
	mux.HandleFunc("POST /carts/{name}/checkout", func(w http.ResponseWriter, r *http.Request) { ask(w, r, "cart", &Checkout{}) })
	mux.HandleFunc("GET /products/{name}", func(w http.ResponseWriter, r *http.Request) { ask(w, r, "product", &Show{}) })
	return mux
}
