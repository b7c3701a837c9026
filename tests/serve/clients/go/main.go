// Prints the table `kinds` as pgx gives it, in each of its modes. The connection comes from libpq's variables.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/jackc/pgx/v5"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	connection, err := pgx.Connect(ctx, "")
	check(err)
	check(connection.Ping(ctx))
	show := func(query string, arguments ...any) {
		rows, err := connection.Query(ctx, query, arguments...)
		check(err)
		for rows.Next() {
			values, err := rows.Values()
			check(err)
			for i, value := range values {
				fmt.Printf("%s %T %v\n", rows.FieldDescriptions()[i].Name, value, value)
			}
		}
		check(rows.Err())
	}
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeDescribeExec,
		pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		show("SELECT * FROM kinds ORDER BY id", mode)
		show("SELECT * FROM kinds WHERE id = $1", mode, 2)
		show("SELECT id FROM kinds WHERE instant < $1 AND words <> $2 ORDER BY id LIMIT $3", mode, time.Unix(2e9, 0), "it's", 2)
	}
	show("SELECT id FROM kinds WHERE id = ANY($1) ORDER BY id", []int64{1, 3})
}
