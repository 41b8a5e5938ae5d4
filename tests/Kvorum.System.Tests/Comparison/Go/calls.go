package main

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/etcdserverpb"
	"go.etcd.io/etcd/api/mvccpb"
	etcd "go.etcd.io/etcd/client/v3"
	elections "go.etcd.io/etcd/server/etcdserver/api/v3election/v3electionpb"
	locks "go.etcd.io/etcd/server/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	health "google.golang.org/grpc/health/grpc_health_v1"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/types/known/emptypb"
)

// No member, lease, user or role has these.
const (
	missingID   = 1
	missingName = "missing"
)

// use is one copy of a call, with a key of its own.
type use struct {
	context.Context
	c   *etcd.Client
	o   *order
	key string
}

type call struct {
	run     func(u use) error
	isWrite bool
	// A call that would change the cluster for other calls names something that the cluster must refuse.
	isRefused bool
}

func read(run func(u use) error) call    { return call{run: run} }
func write(run func(u use) error) call   { return call{run: run, isWrite: true} }
func refused(run func(u use) error) call { return call{run: run, isWrite: true, isRefused: true} }

func only[T any](_ T, err error) error { return err }

// The server's methods by name, and LocalRange, PastWatch and Mutex.
var calls = map[string]call{
	"Range":       read(func(u use) error { return u.get() }),
	"LocalRange":  read(func(u use) error { return u.get(etcd.WithSerializable()) }),
	"RangeStream": read(use.rangeStream),
	"Put":         write(func(u use) error { return only(u.c.Put(u, u.key, "new")) }),
	"DeleteRange": write(func(u use) error { return only(u.c.Delete(u, u.key)) }),
	"Txn":         write(use.take),
	"Compact":     refused(func(u use) error { return only(u.c.Compact(u, 1<<60)) }),
	"Watch":       read(func(u use) error { return only(first(u.c.Watch(u, u.o.Shared.BusyKey))) }),
	"PastWatch":   read(use.replay),
	"Mutex":       write(func(u use) error { return only(lock(u, u.o, u.c, u.key)) }),

	"LeaseGrant":      write(func(u use) error { return only(u.c.Grant(u, 600)) }),
	"LeaseRevoke":     refused(func(u use) error { return only(u.c.Revoke(u, missingID)) }),
	"LeaseKeepAlive":  read(func(u use) error { return only(u.c.KeepAliveOnce(u, u.o.Shared.Lease)) }),
	"LeaseTimeToLive": read(func(u use) error { return only(u.c.TimeToLive(u, u.o.Shared.Lease)) }),
	"LeaseLeases":     read(func(u use) error { return only(u.c.Leases(u)) }),

	"MemberList":    read(func(u use) error { return only(u.c.MemberList(u)) }),
	"MemberAdd":     refused(func(u use) error { return only(u.c.MemberAddAsLearner(u, u.peerURLs())) }),
	"MemberUpdate":  refused(func(u use) error { return only(u.c.MemberUpdate(u, missingID, u.peerURLs())) }),
	"MemberRemove":  refused(func(u use) error { return only(u.c.MemberRemove(u, missingID)) }),
	"MemberPromote": refused(func(u use) error { return only(u.c.MemberPromote(u, missingID)) }),

	"Alarm":      read(func(u use) error { return only(u.c.AlarmList(u)) }),
	"Status":     read(func(u use) error { return only(u.maintenance().Status(u, &pb.StatusRequest{})) }),
	"Hash":       read(func(u use) error { return only(u.maintenance().Hash(u, &pb.HashRequest{})) }),
	"HashKV":     read(func(u use) error { return only(u.maintenance().HashKV(u, &pb.HashKVRequest{})) }),
	"Defragment": read(func(u use) error { return only(u.maintenance().Defragment(u, &pb.DefragmentRequest{})) }),
	"Downgrade":  refused(func(u use) error { return only(u.maintenance().Downgrade(u, &pb.DowngradeRequest{})) }),
	"MoveLeader": refused(func(u use) error { return only(u.c.MoveLeader(u, missingID)) }),
	"Snapshot":   read(use.beginSnapshot),

	"AuthStatus":   read(func(u use) error { return only(u.c.AuthStatus(u)) }),
	"AuthEnable":   refused(func(u use) error { return only(u.c.AuthEnable(u)) }),
	"AuthDisable":  write(func(u use) error { return only(u.c.AuthDisable(u)) }),
	"Authenticate": {run: func(u use) error { return only(u.c.Authenticate(u, u.o.User, u.o.Password)) }, isRefused: true},

	"UserAdd":            refused(func(u use) error { return only(u.c.UserAdd(u, u.o.Shared.Account, "new")) }),
	"UserGet":            read(func(u use) error { return only(u.c.UserGet(u, u.o.Shared.Account)) }),
	"UserList":           read(func(u use) error { return only(u.c.UserList(u)) }),
	"UserDelete":         refused(func(u use) error { return only(u.c.UserDelete(u, missingName)) }),
	"UserChangePassword": refused(func(u use) error { return only(u.c.UserChangePassword(u, missingName, "new")) }),
	"UserGrantRole":      refused(func(u use) error { return only(u.c.UserGrantRole(u, missingName, missingName)) }),
	"UserRevokeRole":     refused(func(u use) error { return only(u.c.UserRevokeRole(u, missingName, missingName)) }),
	"RoleAdd":            refused(func(u use) error { return only(u.c.RoleAdd(u, u.o.Shared.Account)) }),
	"RoleGet":            read(func(u use) error { return only(u.c.RoleGet(u, u.o.Shared.Account)) }),
	"RoleList":           read(func(u use) error { return only(u.c.RoleList(u)) }),
	"RoleDelete":         refused(func(u use) error { return only(u.c.RoleDelete(u, missingName)) }),
	"RoleGrantPermission": refused(func(u use) error {
		return only(u.c.RoleGrantPermission(u, missingName, u.key, "", etcd.PermissionType(etcd.PermRead)))
	}),
	"RoleRevokePermission": refused(func(u use) error {
		return only(u.c.RoleRevokePermission(u, missingName, u.key, ""))
	}),

	"Lock": write(func(u use) error {
		return only(u.locks().Lock(u, &locks.LockRequest{Name: []byte(u.key), Lease: int64(u.o.Shared.Lease)}))
	}),
	"Unlock": write(func(u use) error { return only(u.locks().Unlock(u, &locks.UnlockRequest{Key: []byte(u.key)})) }),
	"Campaign": write(func(u use) error {
		request := &elections.CampaignRequest{Name: []byte(u.key), Lease: int64(u.o.Shared.Lease)}
		return only(u.elections().Campaign(u, request))
	}),
	"Proclaim": refused(func(u use) error {
		return only(u.elections().Proclaim(u, &elections.ProclaimRequest{Leader: u.formerLeader()}))
	}),
	"Resign": write(func(u use) error {
		return only(u.elections().Resign(u, &elections.ResignRequest{Leader: u.formerLeader()}))
	}),
	"Leader":  read(func(u use) error { return only(u.elections().Leader(u, u.election())) }),
	"Observe": read(use.observe),

	"Check": read(func(u use) error {
		return only(health.NewHealthClient(u.c.ActiveConnection()).Check(u, &health.HealthCheckRequest{}))
	}),
	"ServerReflectionInfo": read(use.listServices),
}

func (u use) peerURLs() []string { return []string{u.o.Shared.PeerURL} }

func (u use) locks() locks.LockClient { return locks.NewLockClient(u.c.ActiveConnection()) }

func (u use) elections() elections.ElectionClient {
	return elections.NewElectionClient(u.c.ActiveConnection())
}

func (u use) maintenance() pb.MaintenanceClient {
	return etcd.RetryMaintenanceClient(u.c, u.c.ActiveConnection())
}

func (u use) election() *elections.LeaderRequest {
	return &elections.LeaderRequest{Name: []byte(u.o.Shared.Election)}
}

func (u use) formerLeader() *elections.LeaderKey {
	return &elections.LeaderKey{Name: []byte(u.key), Key: []byte(u.key + "/1"), Rev: 1, Lease: int64(u.o.Shared.Lease)}
}

func (u use) check(found ...*mvccpb.KeyValue) error {
	if len(found) != 1 || len(found[0].Value) != u.o.Value.Length {
		return errWrong
	}
	return nil
}

func (u use) get(options ...etcd.OpOption) error {
	response, err := u.c.Get(u, u.o.Value.Key, options...)
	if err != nil {
		return err
	}
	return u.check(response.Kvs...)
}

func (u use) take() error {
	response, err := u.c.Txn(u).Then(etcd.OpGet(u.key), etcd.OpDelete(u.key)).Commit()
	if err != nil {
		return err
	}
	return u.check(response.Responses[0].GetResponseRange().Kvs...)
}

func first(watch etcd.WatchChan) (etcd.WatchResponse, error) {
	for response := range watch {
		if len(response.Events) > 0 || response.Err() != nil && !errors.Is(response.Err(), context.DeadlineExceeded) {
			return response, response.Err()
		}
	}
	return etcd.WatchResponse{}, errSilent
}

func (u use) replay() error {
	response, err := first(u.c.Watch(u, u.o.Value.Key, etcd.WithRev(u.o.Shared.Revision)))
	if response.CompactRevision > 0 {
		return nil
	}
	if err != nil {
		return err
	}
	return u.check(response.Events[0].Kv)
}

// The client of etcd 3.5 lacks this method.
func (u use) rangeStream() error {
	description := &grpc.StreamDesc{ServerStreams: true}
	stream, err := u.c.ActiveConnection().NewStream(u, description, "/etcdserverpb.KV/RangeStream")
	if err != nil {
		return err
	}
	_ = stream.SendMsg(&pb.RangeRequest{Key: []byte(u.o.Value.Key)}) // The response reports any failure.
	return stream.RecvMsg(&emptypb.Empty{})
}

func (u use) beginSnapshot() error {
	snapshot, err := u.c.Snapshot(u)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	return only(io.ReadFull(snapshot, make([]byte, 1)))
}

func (u use) observe() error {
	stream, err := u.elections().Observe(u, u.election())
	if err != nil {
		return err
	}
	return only(stream.Recv())
}

func (u use) listServices() error {
	stream, err := reflection.NewServerReflectionClient(u.c.ActiveConnection()).ServerReflectionInfo(u)
	if err != nil {
		return err
	}
	list := &reflection.ServerReflectionRequest_ListServices{}
	_ = stream.Send(&reflection.ServerReflectionRequest{MessageRequest: list}) // The response reports any failure.
	return only(stream.Recv())
}
