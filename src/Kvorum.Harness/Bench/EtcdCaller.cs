using System.Diagnostics;
using Kvorum.Harness.Bench.Http2;

namespace Kvorum.Harness.Bench;

/// <summary>A closed-loop caller, which starts each call when the previous one ends.</summary>
/// <param name="rangeKeys">How many keys a range reads.</param>
/// <param name="calls">The request templates. A mixed load has a second one for its puts.</param>
internal sealed class EtcdCaller(
    int number, Func<int, ReadOnlyMemory<byte>> keyOf, int rangeKeys, EtcdCall[] calls) : GrpcStream
{
    private readonly byte[][] _requests = [.. calls.Select(call => call.NewRequest())];
    private XorShiftRandom _random = new(number);
    private EtcdCall _call = calls[0];

    /// <summary>When the call in flight began.</summary>
    public long Began { get; private set; }

    public int ResponseBytes { get; set; }

    /// <summary>An error message if the response was too short to hold the requested data; otherwise null.</summary>
    public string? SizeError => ResponseBytes >= _call.ResponseBytesMin
        ? null
        : $"a response of {ResponseBytes} bytes instead of {_call.ResponseBytesMin} or more";

    /// <summary>Prepares the caller's next request.</summary>
    /// <returns>False if the measurement needs no more calls.</returns>
    public bool TryNext(LoadControl stage, out EtcdCall call, out byte[] request)
    {
        var isNext = stage.TryNext(ref _random, out var key, out var isPut);
        var which = isPut ? calls.Length - 1 : 0;
        _call = calls[which];
        request = _requests[which];
        call = _call;
        if (isNext)
        {
            call.SetKeys(request, keyOf(key).Span, keyOf(key + rangeKeys).Span);
            call.SetValue(request, key);
            ResponseBytes = 0;
            Began = Stopwatch.GetTimestamp();
        }

        return isNext;
    }
}
