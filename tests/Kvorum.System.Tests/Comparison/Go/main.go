// The Go client of the comparison with a release. Order.cs describes its input and its output.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// The classes of an outcome, from the best to the worst.
const (
	right = iota
	noEffect
	unknown
	wrong
)

// A new client spreads its calls over its endpoints only once it has connected to them.
const connectTime = 300 * time.Millisecond

var errWrong = errors.New("wrong result")

type order struct {
	Action, Call, Key, User, Password string
	ID, Attempts, Copies, DeadlineMs  int
	Endpoints                         []string
	Links                             map[string]string
	RequiresLeader, Holds             bool
	Value                             struct {
		Key    string
		Length int
	}
	Shared struct {
		BusyKey, IdleKey, LastValue, Election, Account, PeerURL string
		Lease                                                   etcd.LeaseID
		Revision                                                int64
		LockSeconds                                             int
	}
}

type outcome struct {
	class int
	err   error
}

var output sync.Mutex

func report(o *order, part string, result outcome) {
	output.Lock()
	defer output.Unlock()
	line := map[string]any{"Id": o.ID, "Part": part, "Class": result.class, "Error": ""}
	if result.err != nil {
		line["Error"] = result.err.Error()
	}
	_ = json.NewEncoder(os.Stdout).Encode(line)
}

func main() {
	fmt.Println(strings.Join(slices.Sorted(maps.Keys(calls)), ","))
	round, endRound := context.WithCancel(context.Background())
	var established sync.Map
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		o := new(order)
		if err := json.Unmarshal(input.Bytes(), o); err != nil {
			panic(err)
		}
		switch o.Action {
		case "establish":
			go establish(round, o, &established)
		case "call":
			client, _ := established.LoadAndDelete(o.ID)
			go func(ctx context.Context) { report(o, "call", run(ctx, o, client)) }(round)
		case "series":
			go series(round, o)
		case "control":
			go control(o)
		case "close":
			endRound()
			round, endRound = context.WithCancel(context.Background())
		}
	}
	endRound()
}

func connect(round context.Context, o *order, timeout time.Duration) (*etcd.Client, error) {
	client, err := etcd.New(etcd.Config{
		Context: round, Endpoints: o.Endpoints, Username: o.User, Password: o.Password,
		DialTimeout: timeout, MaxUnaryRetries: uint(o.Attempts), Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(o.dial)},
	})
	if err == nil {
		context.AfterFunc(round, func() { _ = client.Close() })
	}
	return client, err
}

func (o *order) dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", cmp.Or(o.Links[address], address))
}

func (o *order) context(round context.Context) context.Context {
	if o.RequiresLeader {
		return etcd.WithRequireLeader(round)
	}
	return round
}

// establish repeats its steps, to outlast the timeouts of a busy machine.
func establish(round context.Context, o *order, established *sync.Map) {
	for round.Err() == nil {
		client, err := connect(round, o, 0)
		if err == nil {
			if err = begin(o.context(round), o, client); err == nil {
				established.Store(o.ID, client)
				report(o, "established", outcome{})
				return
			}
			_ = client.Close()
		}
		fmt.Fprintln(os.Stderr, err)
	}
}

func begin(ctx context.Context, o *order, client *etcd.Client) error {
	if !o.Holds {
		return only(client.Put(ctx, o.Key, "connected"))
	}
	session, err := lock(ctx, o, client, o.Key+"/held")
	if err != nil {
		return err
	}
	watches := map[string]etcd.WatchChan{}
	for part, key := range map[string]string{"idle watch": o.Shared.IdleKey, "busy watch": o.Shared.BusyKey} {
		watches[part] = client.Watch(ctx, key, etcd.WithCreatedNotify())
		if first := <-watches[part]; !first.Created {
			return fmt.Errorf("no watch of %s: %w", key, first.Err())
		}
	}
	for part, watch := range watches {
		go func() { report(o, part, classify(follow(watch, o.Shared.LastValue), call{})) }()
	}
	go func() {
		<-session.Done()
		report(o, "lock", outcome{noEffect, errors.New("the session has ended")})
	}()
	return nil
}

func lock(ctx context.Context, o *order, client *etcd.Client, name string) (*concurrency.Session, error) {
	session, err := concurrency.NewSession(
		client, concurrency.WithContext(ctx), concurrency.WithTTL(o.Shared.LockSeconds))
	if err != nil {
		return nil, err
	}
	return session, concurrency.NewMutex(session, name).Lock(ctx)
}

// follow reads a key's changes, which must have no gap, until it has the last value.
func follow(watch etcd.WatchChan, last string) error {
	var version int64
	for response := range watch {
		if response.Err() != nil {
			return response.Err()
		}
		for _, event := range response.Events {
			if version != 0 && event.Kv.Version != version+1 {
				return errWrong
			}
			if string(event.Kv.Value) == last {
				return nil
			}
			version = event.Kv.Version
		}
	}
	return errSilent
}

// run makes copies of a call at once, so that round robin gives each endpoint one. The worst outcome counts.
func run(round context.Context, o *order, established any) outcome {
	deadline := time.Duration(o.DeadlineMs) * time.Millisecond
	client, isEstablished := established.(*etcd.Client)
	if !isEstablished {
		var err error
		if client, err = connect(round, o, deadline); err != nil {
			return outcome{noEffect, fmt.Errorf("login: %w", err)}
		}
		if o.Copies > 1 {
			time.Sleep(connectTime)
		}
	}
	ctx := o.context(round)
	if deadline > 0 {
		var end context.CancelFunc
		ctx, end = context.WithTimeout(ctx, deadline)
		defer end()
	}
	call, outcomes := calls[o.Call], make(chan outcome)
	for number := range o.Copies {
		go func() { outcomes <- classify(call.run(use{ctx, client, o, fmt.Sprint(o.Key, "/", number)}), call) }()
	}
	var worst outcome
	for range o.Copies {
		if one := <-outcomes; one.class > worst.class {
			worst = one
		}
	}
	return worst
}
