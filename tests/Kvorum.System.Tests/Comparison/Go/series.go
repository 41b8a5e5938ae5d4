package main

import (
	"context"
	"fmt"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

// Longer than the 500 ms in which a node leaves a new connection open.
const seriesPause = 600 * time.Millisecond

// series makes puts and gets by turns until the round ends. With one call at a time, a retry takes the next endpoint.
func series(round context.Context, o *order) {
	deadline := time.Duration(o.DeadlineMs) * time.Millisecond
	var client *etcd.Client
	for number := 0; round.Err() == nil; number++ {
		var err error
		if client == nil {
			client, err = connect(round, o, deadline)
		}
		time.Sleep(seriesPause)
		call := calls[[]string{"Put", "Range"}[number%2]]
		if err == nil {
			ctx, end := context.WithTimeout(round, deadline)
			err = call.run(use{ctx, client, o, o.Key})
			end()
		}
		report(o, fmt.Sprint("call ", number), classify(err, call))
	}
}
