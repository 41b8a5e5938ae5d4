package main

import (
	"errors"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errSilent = errors.New("the watch has reported nothing")

// The errors after which a write is known to have had no effect.
var refusals = []string{"no leader", "no connection available", "too many requests", "auth token", "user name is empty"}

func classify(err error, c call) outcome {
	has := func(text string) bool { return strings.Contains(err.Error(), text) }
	switch {
	case err == nil || c.isRefused && isDecision(err) && !slices.ContainsFunc(refusals, has):
		return outcome{}
	case errors.Is(err, errWrong):
		return outcome{wrong, err}
	case errors.Is(err, errSilent) || c.isWrite && !slices.ContainsFunc(refusals, has):
		return outcome{unknown, err}
	}
	return outcome{noEffect, err}
}

// isDecision tells the refusal that a healthy cluster gives from a failure to serve the call.
func isDecision(err error) bool {
	code := status.Code(err)
	if known := new(rpctypes.EtcdError); errors.As(err, known) {
		code = known.Code()
	}
	return strings.Contains(err.Error(), "election: ") || slices.Contains([]codes.Code{
		codes.NotFound, codes.FailedPrecondition, codes.InvalidArgument, codes.OutOfRange, codes.Unimplemented,
	}, code)
}
