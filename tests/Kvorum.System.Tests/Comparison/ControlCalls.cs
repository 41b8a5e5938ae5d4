using System.Collections.Concurrent;
using System.Diagnostics;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// Measures a round's noise. Beside their trials, the client programs ask a running member for its version, each time
/// on a new connection. That needs no quorum and no login, so only a lack of CPU time makes it slow.
/// </summary>
internal sealed class ControlCalls(ClientProgram[] programs)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentQueue<(ClientProgram By, int Id, long SentAt)> _sent = [];

    /// <summary>A call without a response counts with its time so far.</summary>
    public Noise Noise => new([.. _sent.Select(call => Stopwatch.GetElapsedTime(
        call.SentAt,
        call.By.Reports.TryGetValue((call.Id, Report.Control), out var found) ? found.At : Stopwatch.GetTimestamp()))]);

    /// <summary>Makes control calls on one side until <paramref name="work"/> has ended.</summary>
    public async Task AccompanyAsync(Member member, Task work)
    {
        // etcd serves its client port only once it has had a quorum.
        var url = member.Etcd is null ? member.ClientUrl : member.PeerUrl;
        var start = Stopwatch.GetTimestamp();
        for (var number = 0; !work.IsCompleted; number++)
        {
            // A call counts from its planned time, so a stall of this process is noise too.
            var planned = start + (long)(number * Interval.TotalSeconds * Stopwatch.Frequency);
            var (program, id) = (programs[number % programs.Length], Order.NextId());
            _sent.Enqueue((program, id, planned));
            program.Send(new(Order.Control) { Id = id, Endpoints = [url] });
            var left = Interval - Stopwatch.GetElapsedTime(planned);
            await work.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await work;
    }
}
