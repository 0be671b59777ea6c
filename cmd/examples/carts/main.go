// Command carts keeps shopping carts in named actors, behind a web app. docs/frameworks/named-actors.md explains it.
//
//	carts        runs the actors, and the web app for a first try
//	carts web    runs only the web app, as another service of the group
//
// With DATABASE_URL, the states are in PostgreSQL. PASSWORD_SECRET names the secret with its password.
package main

import (
	"log"
	"net/http"
	"os"
	"time"

	"github.com/troupe-project/troupe/actors/sdk/named/postgres"
	"github.com/troupe-project/troupe/cmd/driver/nameddriver"
)

func main() {
	if len(os.Args) == 2 && os.Args[1] == "web" {
		log.Fatal(serveWeb())
	}
	options := nameddriver.Options{Handler: routes}
	if url := os.Getenv("DATABASE_URL"); url != "" {
		store, err := postgres.Open(url, app.Name)
		if err != nil {
			log.Fatal(err)
		}
		options.Store, options.Task.Env = store, map[string]string{"DATABASE_URL": url}
	}
	if secret := os.Getenv("PASSWORD_SECRET"); secret != "" {
		options.Task.SecretEnv = map[string]string{"PGPASSWORD": secret}
	}
	nameddriver.Main(app, options)
}

func serveWeb() error {
	client, disconnect, err := nameddriver.Connect(app.Name)
	if err != nil {
		return err
	}
	defer disconnect()
	server := http.Server{Addr: ":8080", Handler: routes(client), ReadHeaderTimeout: 10 * time.Second}
	return server.ListenAndServe()
}
