using System.Diagnostics;
using Kvorum.Commands;
using Kvorum.Harness.Bench.Http2;

namespace Kvorum.Harness.Bench;

/// <summary>A gRPC connection that several benchmark callers share. Each caller has one call in flight.</summary>
internal sealed class CallerLink : GrpcLink
{
    /// <summary>The back-off after a failed call, as a real client would use.</summary>
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(10);

    private readonly EtcdCaller[] _callers;
    private readonly LoadControl _stage;
    private readonly Tally _tally;
    private readonly Dictionary<string, GrpcPath> _paths = [];
    private readonly Queue<(EtcdCaller Caller, long Since)> _resting = [];

    public CallerLink(Uri endpoint, string? token, EtcdCaller[] callers, LoadControl stage, Tally tally)
        : base(endpoint, token)
    {
        _callers = callers;
        _stage = stage;
        _tally = tally;
        if (callers.Length > CallsMax)
        {
            throw new CommandFailedException(
                ExitCode.Usage,
                $"--connections: {endpoint} allows {CallsMax} calls per connection, found {callers.Length}.");
        }
    }

    /// <summary>Sends the callers' requests until the measurement is over and every call has completed.</summary>
    public void Run()
    {
        foreach (var caller in _callers)
        {
            Call(caller);
        }

        while (Calls > 0 || _resting.Count > 0)
        {
            while (_resting.TryPeek(out var rest) && Stopwatch.GetElapsedTime(rest.Since) >= FailurePause)
            {
                Call(_resting.Dequeue().Caller);
            }

            if (_resting.Count == 0 ? Calls > 0 : HasInput(FailurePause))
            {
                Exchange();
            }
        }
    }

    protected override void OnMessage(GrpcStream stream, ReadOnlySpan<byte> message) =>
        ((EtcdCaller)stream).ResponseBytes = message.Length;

    protected override void OnEnd(GrpcStream stream, string? reset)
    {
        var caller = (EtcdCaller)stream;
        if ((reset ?? caller.Failure ?? caller.SizeError) is { } failure)
        {
            _tally.RecordFailure(failure);
            _resting.Enqueue((caller, Stopwatch.GetTimestamp()));
            return;
        }

        if (_stage.IsMeasuring)
        {
            _tally.Record(Stopwatch.GetElapsedTime(caller.Began));
        }

        Call(caller);
    }

    private void Call(EtcdCaller caller)
    {
        if (caller.TryNext(_stage, out var call, out var request))
        {
            if (!_paths.TryGetValue(call.Path, out var path))
            {
                path = new GrpcPath(call.Path);
                _paths[call.Path] = path;
            }

            Begin(caller, path, request, isLast: true);
        }
    }
}
