// Writes rows until it is ended, and goes on after each error. DriversTest runs this.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	url := os.Getenv("CLUSTER_URL")
	pool, err := pgxpool.New(context.Background(), url)
	if err != nil {
		log.Fatal(err)
	}
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		if _, err := pool.Exec(ctx, "INSERT INTO followed (client) VALUES ('pgx')"); err != nil {
			log.Print(err)
		}
		cancel()
		time.Sleep(50 * time.Millisecond)
	}
}
